/* The out-of-line form of send_emit, for messages that are sent rarely. */
#include "emit.h"

struct dgraft_action_send *dgraft_core_emit_send(struct step *step, dgraft_node_set receivers,
                                                 enum dgraft_message_type type)
{
    return send_emit(step, receivers, type);
}
