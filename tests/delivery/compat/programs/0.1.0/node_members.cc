// node_members DIRECTORY: a program for the nodes of version 0.1.0, in C++. Three nodes commit in a session, read,
// hand leadership over, make a snapshot, add a fourth node and remove the first one.
#include <dgraft/node.h>

#include <chrono>
#include <condition_variable>
#include <cstdio>
#include <cstdlib>
#include <memory>
#include <mutex>
#include <string>
#include <thread>

namespace
{

constexpr int kNodes = 4;

struct member {
    dgraft_node *node = nullptr;
    std::string directory;
    std::string address;
    std::string text; // the state machine: all commands, one behind the other. Only callbacks touch it
};

// What a callback says, for the thread that waits for it.
struct answer {
    std::mutex mutex;
    std::condition_variable changed;
    bool came = false;
    bool retained = false; // what was proposed is still the node's
    int how = 0;
    dgraft_index index = 0;
    bool repeated = false;

    void give(int said, dgraft_index at = 0, bool again = false)
    {
        const std::lock_guard<std::mutex> guard(mutex);
        how = said;
        index = at;
        repeated = again;
        came = true;
        changed.notify_all();
    }
    void give_back()
    {
        const std::lock_guard<std::mutex> guard(mutex);
        retained = false;
        changed.notify_all();
    }
    int wait()
    {
        std::unique_lock<std::mutex> guard(mutex);
        changed.wait(guard, [this] { return came && !retained; });
        came = false;
        return how;
    }
};

member members[kNodes + 1];

[[noreturn]] void fail(const char *what, const char *why = "")
{
    std::fprintf(stderr, "%s: %s\n", what, why);
    std::_Exit(1);
}

void apply(void *context, const dgraft_applied *entries, std::size_t count)
{
    for (std::size_t i = 0; i < count; i++) {
        const auto *bytes = reinterpret_cast<const char *>(entries[i].payload);
        static_cast<member *>(context)->text.append(bytes, entries[i].payload_bytes);
        if (entries[i].remembered != nullptr) {
            entries[i].remembered->size = 1;
        }
    }
}

bool save(void *context, dgraft_snapshot_writer *writer)
{
    const std::string &text = static_cast<member *>(context)->text;
    return dgraft_snapshot_write(writer, text.data(), text.size());
}

bool load(void *context, const std::uint8_t *bytes, std::size_t size)
{
    static_cast<member *>(context)->text.assign(reinterpret_cast<const char *>(bytes), size);
    return true;
}

void on_answer(void *context, const dgraft_proposal_answer *said)
{
    static_cast<answer *>(context)->give(said->fate, said->position.index, said->repeated);
}

// Proposes by `how`; returns whether it was committed.
template <typename How> bool commit(dgraft_proposal *proposal, answer *said, How how)
{
    proposal->context = said;
    proposal->answered = on_answer;
    proposal->released = [](void *context) { static_cast<answer *>(context)->give_back(); };
    said->retained = true;
    if (how() != DGRAFT_OK) {
        said->retained = false;
        return false;
    }
    return said->wait() == DGRAFT_PROPOSAL_COMMITTED;
}

void open(int id)
{
    dgraft_why why{};
    dgraft_node_options options{};
    options.directory = members[id].directory.c_str();
    options.listen = members[id].address.c_str();
    options.machine = {&members[id], apply, save, load, nullptr};
    options.election_timeout_ns = 1000000000;
    if (dgraft_node_open(&options, &members[id].node, &why) != DGRAFT_OK) {
        fail("a node does not open", why.text);
    }
}

// Tries at each node in turn until one, the leader, has done it: attempt(node) says whether.
template <typename Attempt> int patiently(const char *what, Attempt attempt)
{
    for (int tries = 0; tries < 12000; tries++) {
        const int id = 1 + tries % kNodes;
        if (members[id].node != nullptr && attempt(members[id].node)) {
            return id;
        }
        std::this_thread::sleep_for(std::chrono::milliseconds(5));
    }
    fail(what, "nobody does it");
}

int propose(dgraft_index session, std::uint64_t sequence, const char *text, answer *said)
{
    const std::string bytes = text;
    const iovec piece = {const_cast<char *>(bytes.data()), bytes.size()};
    dgraft_proposal proposal{};
    proposal.pieces = &piece;
    proposal.piece_count = 1;
    proposal.session = session;
    proposal.sequence = sequence;
    return patiently("a proposal", [&](dgraft_node *node) {
        return commit(&proposal, said, [&] { return dgraft_node_propose(node, &proposal); });
    });
}

void change(dgraft_change_kind kind, int id)
{
    answer said;
    dgraft_change wanted{};
    wanted.kind = kind;
    wanted.member = static_cast<dgraft_node_id>(id);
    wanted.address = members[id].address.c_str();
    wanted.context = &said;
    wanted.answered = [](void *context, const dgraft_change_answer *how) {
        static_cast<answer *>(context)->give(how->fate == DGRAFT_PROPOSAL_COMMITTED ? DGRAFT_OUTCOME_DONE
                                                                                    : how->reason);
    };
    bool may_be_done = false; // after an election, a change that is in force already is refused as invalid
    patiently("a change", [&](dgraft_node *node) {
        const int how = dgraft_node_change(node, &wanted) == DGRAFT_OK ? said.wait() : DGRAFT_OUTCOME_BUSY;
        may_be_done = may_be_done || how == DGRAFT_OUTCOME_UNKNOWN;
        return how == DGRAFT_OUTCOME_DONE || (may_be_done && how == DGRAFT_OUTCOME_INVALID);
    });
}

} // namespace

int main(int argc, char **argv)
{
    dgraft_why why{};
    answer said;
    std::string list;
    if (argc != 2) {
        return 2;
    }
    for (int id = 1; id <= kNodes; id++) {
        members[id].directory = std::string(argv[1]) + "-" + std::to_string(id);
        members[id].address = "127.83.1." + std::to_string(id) + ":7001";
        list += id < kNodes ? (id > 1 ? "," : "") + std::to_string(id) + "=" + members[id].address : "";
    }
    for (int id = 1; id < kNodes; id++) {
        if (dgraft_node_format(members[id].directory.c_str(), "members", static_cast<dgraft_node_id>(id), list.c_str(),
                               &why) != DGRAFT_OK) {
            fail("a directory is not made", why.text);
        }
        open(id);
    }

    dgraft_proposal session{};
    int leader = patiently("a session", [&](dgraft_node *node) {
        return commit(&session, &said, [&] { return dgraft_node_session_open(node, &session, 3600000000000); });
    });
    const dgraft_index id = said.index;
    propose(id, 1, "one ", &said);
    propose(id, 1, "one ", &said);
    if (!said.repeated) {
        fail("a retry", "was done again");
    }

    const int next = leader % 3 + 1;
    dgraft_transfer transfer{};
    transfer.context = &said;
    transfer.target = static_cast<dgraft_node_id>(next);
    transfer.ended = [](void *context, dgraft_outcome how, dgraft_node_id) {
        static_cast<answer *>(context)->give(how);
    };
    patiently("a transfer", [&](dgraft_node *node) {
        return dgraft_node_transfer(node, &transfer) == DGRAFT_OK && said.wait() == DGRAFT_OUTCOME_DONE;
    });
    leader = propose(id, 2, "two ", &said);
    if (dgraft_node_snapshot(members[leader].node) != DGRAFT_OK) {
        fail("a snapshot", "is not made");
    }

    auto status = std::make_unique<struct dgraft_driver_status>();
    dgraft_node_status(members[leader].node, status.get());
    if (dgraft_node_format_joiner(members[4].directory.c_str(), "members", status->identity.cluster, 4, &why) !=
        DGRAFT_OK) {
        fail("the fourth directory is not made", why.text);
    }
    open(4);
    change(DGRAFT_CHANGE_ADD_VOTER, 4);
    change(DGRAFT_CHANGE_REMOVE, 1);
    dgraft_node_close(members[1].node);
    members[1].node = nullptr;
    propose(id, 3, "three", &said);

    // A read at each of the others waits for all that is committed.
    dgraft_read read{};
    read.context = &said;
    read.ready = [](void *context, dgraft_status how, dgraft_node_id) { static_cast<answer *>(context)->give(how); };
    for (int reader = 2; reader <= kNodes; reader++) {
        while (dgraft_node_read(members[reader].node, &read) != DGRAFT_OK || said.wait() != DGRAFT_OK) {
            std::this_thread::sleep_for(std::chrono::milliseconds(5));
        }
    }
    for (int reader = 2; reader <= kNodes; reader++) {
        dgraft_node_close(members[reader].node);
        if (members[reader].text != "one two three") {
            fail("a node has other text", members[reader].text.c_str());
        }
    }
    std::printf("three nodes say: %s\n", members[4].text.c_str());
    return 0;
}
