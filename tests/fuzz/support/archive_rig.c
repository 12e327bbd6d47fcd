/* Runs an archiver beside a small cluster (archive_rig.h). */
#include "archive_rig.h"

#include "input_reader.h"
#include "node/client/kv/kv_protocol.h"
#include "node/driver/private/driver_private.h"
#include "storage/names/file_names.h"

enum { ARCHIVER = 1000, VALUE_BYTES_MAX = 3000 };

#define STEP_NS (50 * SMALL_MS)

struct archive_rig rig;

struct sender;

/* NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker chooses these names */
bool __wrap_dgraft_client_begin(struct client_engine *client, struct client_request *request);
void __wrap_dgraft_client_flush(struct client_engine *client);
void __wrap_dgraft_client_drop(struct client_engine *client, struct client_request *request);
unsigned __wrap_dgraft_client_server_count(const struct client_engine *client);
bool __wrap_dgraft_sender_answer(struct sender *sender, const struct dgraft_address *to,
                                 const struct dgraft_client_answer *answer);

bool __wrap_dgraft_client_begin(struct client_engine *client, struct client_request *request)
{
    const size_t slot = request == &rig.archiver.for_page.request;
    (void)client;
    request->outcome.state = CLIENT_UNDER_WAY;
    rig.waiting[slot] = request;
    rig.sequences[slot] = ++rig.sequence;
    return true;
}

void __wrap_dgraft_client_flush(struct client_engine *client)
{
    (void)client;
}

void __wrap_dgraft_client_drop(struct client_engine *client, struct client_request *request)
{
    (void)client;
    rig.waiting[request == &rig.archiver.for_page.request] = NULL;
}

unsigned __wrap_dgraft_client_server_count(const struct client_engine *client)
{
    (void)client;
    return 0;
}

static void end_request(struct client_request *request, const struct dgraft_client_answer *answer)
{
    if (answer->result != DGRAFT_CLIENT_OK) {
        request->outcome =
            (struct client_outcome){.state = CLIENT_NOT_DONE, .ending = ENDING_REJECTED, .index = answer->index};
        return;
    }

    size_t size = answer->payload_bytes;
    uint8_t *bytes = malloc(size);
    require(bytes != NULL);
    memcpy(bytes, answer->payload, size);
    if (rig.alter != NULL) {
        rig.alter(bytes, &size);
    }

    struct dgraft_buffer *buffer = dgraft_buffer_new(size);
    require(buffer != NULL);
    request->outcome = (struct client_outcome){
        .state = CLIENT_DONE, .answer = memcpy(buffer->bytes, bytes, size), .answer_bytes = size, .buffer = buffer};
    free(bytes);
}

bool __wrap_dgraft_sender_answer(struct sender *sender, const struct dgraft_address *to,
                                 const struct dgraft_client_answer *answer)
{
    (void)sender, (void)to;
    if (answer->result == DGRAFT_CLIENT_OK) {
        require(answer->payload_bytes > FEED_ANSWER_BYTES &&
                answer->payload_bytes <= FEED_ANSWER_BYTES + FEED_PAGE_BYTES_MAX);
        struct dgraft_driver_status status;
        dgraft_driver_status(rig.cluster.nodes[0].driver, &status);
        require(dgraft_get_u64(answer->payload + 8) <= status.core.commit);
    }

    const bool waits = answer->result == DGRAFT_CLIENT_REFUSED && answer->index == CALLER_NOT_YET;
    for (size_t slot = 0; slot < 2 && answer->client == ARCHIVER && !waits; slot++) {
        if (rig.waiting[slot] != NULL && rig.sequences[slot] == answer->sequence) {
            end_request(rig.waiting[slot], answer);
            rig.waiting[slot] = NULL;
        }
    }
    return true;
}
/* NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp) */

static dgraft_time_ns read_clock(void *context)
{
    (void)context;
    return rig.cluster.now_ns;
}

static bool draw_number(void *context, uint64_t *number)
{
    (void)context;
    *number = ++rig.sequence;
    return true;
}

static void ignore_line(void *context, enum dgraft_log_level level, const char *text)
{
    (void)context, (void)level, (void)text;
}

void archive_rig_open(void)
{
    rig = (struct archive_rig){.disk = memory_fs_new()};
    rig.system = (struct node_system){.fs = memory_fs_seam(rig.disk),
                                      .now_ns = read_clock,
                                      .driver_ns = read_clock,
                                      .wall_ns = read_clock,
                                      .draw = draw_number};
    small_cluster_init(&rig.cluster);
    small_cluster_start(&rig.cluster);
    small_cluster_pass(&rig.cluster, 600 * SMALL_MS);
    archiver_open(&rig.archiver, &(struct archiver_options){.root = "a",
                                                            .system = &rig.system,
                                                            .every_ns = 4 * STEP_NS,
                                                            .backup_every_ns = 30 * STEP_NS,
                                                            .idle_ns = ARCHIVER_IDLE_NS,
                                                            .piece_bytes = ARCHIVER_PIECE_BYTES,
                                                            .folder_bytes = ARCHIVER_FOLDER_BYTES,
                                                            .page_bytes = FEED_PAGE_BYTES_MIN,
                                                            .sink = {.log = ignore_line}});
}

void archive_rig_close(void)
{
    archiver_close(&rig.archiver);
    small_cluster_close(&rig.cluster);
    memory_fs_free(rig.disk);
}

static void free_proposal(void *proposal, const struct dgraft_proposal_answer *answer)
{
    (void)answer;
    free(proposal);
}

void archive_rig_put(uint8_t key, size_t size)
{
    struct put {
        struct dgraft_proposal proposal;
        struct iovec piece;
        uint8_t payload[8 + 1 + VALUE_BYTES_MAX];
    } *put = malloc(sizeof *put);
    require(put != NULL && size <= VALUE_BYTES_MAX);
    memset(put->payload, key, sizeof put->payload);
    dgraft_put_u64(put->payload, 1);
    put->piece = (struct iovec){put->payload, 8 + 1 + size};
    put->proposal = (struct dgraft_proposal){
        .pieces = &put->piece, .piece_count = 1, .tag = KV_PUT, .answered = free_proposal, .context = put};
    if (dgraft_driver_propose(rig.cluster.nodes[0].driver, &put->proposal) != DGRAFT_OK) {
        free(put);
    }
}

void archive_rig_ask(dgraft_node_id node, uint64_t client, uint64_t sequence, const uint8_t *payload, size_t size)
{
    const struct dgraft_request request = {.request = {.client = client,
                                                       .sequence = sequence,
                                                       .kind = FEED_LOG,
                                                       .payload = payload,
                                                       .payload_bytes = (uint32_t)size}};
    dgraft_driver_take_feed_request(rig.cluster.nodes[node - 1].driver, &request, "raftd");
}

void archive_rig_pass(dgraft_time_ns duration_ns)
{
    for (dgraft_time_ns passed_ns = 0; passed_ns < duration_ns; passed_ns += STEP_NS) {
        dgraft_time_ns next_ns = 0;
        struct dgraft_why why;
        require(archiver_step(&rig.archiver, &next_ns, &why) == DGRAFT_OK);
        for (size_t slot = 0; slot < 2; slot++) {
            if (rig.waiting[slot] != NULL) {
                archive_rig_ask(1, ARCHIVER, rig.sequences[slot], rig.waiting[slot]->payload, FEED_REQUEST_BYTES);
            }
        }
        small_cluster_pass(&rig.cluster, STEP_NS);
    }
}

void archive_rig_back_up(void)
{
    const struct small_node *leader = &rig.cluster.nodes[0];
    struct dgraft_driver_status status;
    (void)!dgraft_driver_snapshot(leader->driver);
    archive_rig_pass(6 * STEP_NS);
    dgraft_driver_status(leader->driver, &status);

    char name[DGRAFT_SNAPSHOT_NAME_BYTES];
    char path[ARCHIVE_PATH_BYTES];
    uint64_t size = 0;
    dgraft_snapshot_name(status.core.snapshot.position, name);
    const uint8_t *bytes = memory_fs_bytes(leader->disk, dgraft_archive_path("node", name, path), &size);
    if (bytes == NULL) {
        return;
    }

    struct archive_backup backup;
    struct dgraft_why why;
    archive_backup_clear(&rig.archiver, &backup);
    memory_fs_put(rig.disk, "a", backup.path, bytes, size);
    require(archive_backup_check(&rig.archiver, &backup, &why));
    (void)archive_backup_adopt(&rig.archiver, &backup, &why);
}
