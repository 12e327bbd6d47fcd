# What raftd and raftctl share.
add_library(dgraft_cli STATIC cli_amount.c cli_stub.c cli_config.c cli_descriptors.c cli_escape.c cli_file.c
    cli_heap.c cli_nearest.c cli_notify.c cli_number.c cli_parse.c cli_setting.c cli_standard.c cli_subcommand.c
    cli_text.c cli_value.c cli_words.c cli_wrap.c time/cli_rfc3339.c time/cli_when.c time/cli_when_fields.c)
dgraft_compile_options(dgraft_cli)
target_compile_definitions(dgraft_cli PRIVATE _GNU_SOURCE)
target_link_libraries(dgraft_cli PRIVATE dgraft::dgraft)
