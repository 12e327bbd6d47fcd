/* The client's private functions are in libdgraft.a, where every name begins with dgraft_. Their prefix is not
 * dgraft_kv_, because the shared library exports all names that have it. */
#ifndef KV_LINK_NAMES_H
#define KV_LINK_NAMES_H

#define kv_address_read           dgraft_client_address_read
#define kv_ask_clear              dgraft_client_ask_clear
#define kv_ask_end                dgraft_client_ask_end
#define kv_ask_timed_out          dgraft_client_ask_timed_out
#define kv_client_aim_next        dgraft_client_aim_next
#define kv_client_begin           dgraft_client_begin
#define kv_client_call            dgraft_client_call
#define kv_client_close           dgraft_client_close
#define kv_client_drop            dgraft_client_drop
#define kv_client_encode          dgraft_client_encode
#define kv_client_expire          dgraft_client_expire
#define kv_client_finish          dgraft_client_finish
#define kv_client_flush           dgraft_client_flush
#define kv_client_fragment_at     dgraft_client_fragment_at
#define kv_client_heard           dgraft_client_heard
#define kv_client_interrupt_by    dgraft_client_interrupt_by
#define kv_client_key_confirm     dgraft_client_key_confirm
#define kv_client_key_reread      dgraft_client_key_reread
#define kv_client_look_up         dgraft_client_look_up
#define kv_client_member_add      dgraft_client_member_add
#define kv_client_open            dgraft_client_open
#define kv_client_open_with       dgraft_client_open_with
#define kv_client_probe           dgraft_client_probe
#define kv_client_receive         dgraft_client_receive
#define kv_client_resend          dgraft_client_resend
#define kv_client_search_at       dgraft_client_search_at
#define kv_client_send            dgraft_client_send
#define kv_client_server          dgraft_client_server
#define kv_client_server_add      dgraft_client_server_add
#define kv_client_server_begin    dgraft_client_server_begin
#define kv_client_server_count    dgraft_client_server_count
#define kv_client_server_found    dgraft_client_server_found
#define kv_client_server_heard    dgraft_client_server_heard
#define kv_client_server_of       dgraft_client_server_of
#define kv_client_server_remove   dgraft_client_server_remove
#define kv_client_servers_await   dgraft_client_servers_await
#define kv_client_servers_clear   dgraft_client_servers_clear
#define kv_client_servers_refresh dgraft_client_servers_refresh
#define kv_client_servers_wake    dgraft_client_servers_wake
#define kv_client_silence         dgraft_client_silence
#define kv_client_socket_close    dgraft_client_socket_close
#define kv_client_socket_open     dgraft_client_socket_open
#define kv_client_socket_renew    dgraft_client_socket_renew
#define kv_client_status_refused  dgraft_client_status_refused
#define kv_client_step            dgraft_client_step
#define kv_client_survey_asked    dgraft_client_survey_asked
#define kv_client_survey_expect   dgraft_client_survey_expect
#define kv_client_survey_leader   dgraft_client_survey_leader
#define kv_client_survey_take     dgraft_client_survey_take
#define kv_client_survey_wake     dgraft_client_survey_wake
#define kv_client_turn            dgraft_client_turn
#define kv_client_watch           dgraft_client_watch
#define kv_clock                  dgraft_client_clock
#define kv_cluster_has            dgraft_client_cluster_has
#define kv_cluster_meet           dgraft_client_cluster_meet
#define kv_cluster_take_report    dgraft_client_cluster_take_report
#define kv_condition_failure      dgraft_client_condition_failure
#define kv_list_read_begin        dgraft_client_list_read_begin
#define kv_list_read_next         dgraft_client_list_read_next
#define kv_lookup_begin           dgraft_client_lookup_begin
#define kv_lookup_release         dgraft_client_lookup_release
#define kv_lookup_result          dgraft_client_lookup_result
#define kv_outcome_read           dgraft_client_outcome_read
#define kv_payload_begin          dgraft_client_payload_begin
#define kv_report_read            dgraft_client_report_read
#define kv_request_encode         dgraft_client_request_encode
#define kv_server_address         dgraft_client_server_address
#define kv_server_learn           dgraft_client_server_learn
#define kv_server_silent          dgraft_client_server_silent
#define kv_system_host            dgraft_client_system_host

#endif
