-- Wireshark's dissector of what dgraft sends: frames, their records, and fragments. docs/wire-format.md has every byte.
--
--     wireshark -X lua_script:tools/wireshark/dgraft.lua        or copy it into ~/.local/lib/wireshark/plugins/
--     tshark -X lua_script:tools/wireshark/dgraft.lua -i lo -Y 'dgraft.type == 4'
--
-- Datagrams are known by their first four bytes, whatever their ports; so are clients' TCP connections, and those of the
-- transports over nng when the capture has their beginning. Checksums are not computed here: `raftctl decode FILE`
-- does that, and prints each frame as the field dgraft.text has it.

-- Types of messages, and their bodies in the order of the wire: name, width; "-" is reserved. Made from
-- wire/frames/messages.def: the test unit/messages_table says what must stand between the marks.
-- messages.def: begin
local MESSAGES = {
    [1] = {"PRE_VOTE_REQUEST", {"term", 8}, {"last_index", 8}, {"last_term", 8}, {"transfer", 4}, {"-", 4}},
    [2] = {"PRE_VOTE_GRANT", {"term", 8}, {"reason", 4}, {"-", 4}},
    [3] = {"PRE_VOTE_REFUSE", {"term", 8}, {"reason", 4}, {"-", 4}},
    [4] = {"VOTE_REQUEST", {"term", 8}, {"last_index", 8}, {"last_term", 8}, {"transfer", 4}, {"-", 4}},
    [5] = {"VOTE_GRANT", {"term", 8}, {"reason", 4}, {"-", 4}},
    [6] = {"VOTE_REFUSE", {"term", 8}, {"reason", 4}, {"-", 4}},
    [7] = {"APPEND", {"prev_index", 8}, {"prev_term", 8}, {"commit", 8}, {"round", 8}, {"count", 4}, {"-", 4}},
    [8] = {"APPEND_ACK", {"match", 8}, {"round", 8}},
    [9] = {"APPEND_REFUSE", {"prev_index", 8}, {"hint_index", 8}, {"hint_term", 8}, {"round", 8}, {"reason", 4}, {"-", 4}},
    [10] = {"TIMEOUT_NOW", {"last_index", 8}, {"last_term", 8}},
    [11] = {"SNAPSHOT_CHUNK", {"index", 8}, {"term", 8}, {"size", 8}, {"digest", 8}, {"offset", 8}, {"round", 8}, {"bytes", 4}, {"given", 4}},
    [12] = {"SNAPSHOT_ACK", {"index", 8}, {"term", 8}, {"size", 8}, {"digest", 8}, {"offset", 8}, {"round", 8}},
    [13] = {"FETCH", {"first", 8}, {"last", 8}, {"anchor_index", 8}, {"anchor_term", 8}},
    [14] = {"FETCH_ANSWER", {"first", 8}, {"anchor_index", 8}, {"anchor_term", 8}, {"here_index", 8}, {"here_term", 8}, {"verdict", 4}, {"count", 4}},
    [16] = {"READ_REQUEST", {"token", 8}},
    [17] = {"READ_ANSWER", {"token", 8}, {"index", 8}},
    [18] = {"ABOUT", {"birth", 8}, {"knows_store", 8}, {"understands", 4}, {"instance", 4}, {"settled", 4}, {"asks", 4}},
    [19] = {"LEADER_STORED", {"index", 8}, {"receiver_store", 8}},
    [24] = {"FORWARD", {"stream", 8}, {"sent_at", 8}, {"offset", 8}, {"after", 8}},
    [25] = {"FORWARD_ACK", {"stream", 8}, {"sent_at", 8}, {"offset", 8}, {"state", 4}, {"keeps_early", 4}},
    [26] = {"REPORT", {"first", 8}, {"last", 8}, {"results", 8}, {"digest", 8}, {"has_digest", 4}, {"instance", 4}, {"version", 4}, {"-", 4}},
    [27] = {"EXTRAS", {"snapshot", 8}, {"removed", 8}, {"index", 8}, {"digest", 8}},
    [28] = {"CONSENT", {"snapshot", 8}, {"kind", 4}, {"-", 4}},
    [32] = {"CLIENT_REQUEST", {"client", 8}, {"sequence", 8}, {"payload_bytes", 4}, {"kind", 4}},
    [33] = {"CLIENT_ANSWER", {"client", 8}, {"sequence", 8}, {"index", 8}, {"payload_bytes", 4}, {"kind", 4}, {"result", 4}, {"leader", 4}},
}
-- messages.def: end

local CIPHERS = {"XChaCha20-Poly1305", "AES-256-GCM"}
local DIRECTIONS = {"node to node", "client to node", "node to client"}
-- raftd's requests with a condition, and the one byte of their answers: the result OK does not say whether it held.
local CONDITIONS = {[20] = "PUT_IF_ABSENT", [21] = "PUT_IF_VALUE", [22] = "DELETE_IF_VALUE"}
local OUTCOMES = {"held", "failed"}
-- Callers' requests (node/protocol/request_kinds.h), and what the index of their refusals means.
local CALLER_OPEN, CALLER_CLOSE, CALLER_SUBMIT, CALLER_QUERY = 0x6467000a, 0x6467000b, 0x6467000c, 0x6467000d
local LOG, EVENTS = 0x6467000f, 0x64670010
local CALLS = {[CALLER_OPEN] = "CALLER_OPEN", [CALLER_CLOSE] = "CALLER_CLOSE", [CALLER_SUBMIT] = "CALLER_SUBMIT",
               [CALLER_QUERY] = "CALLER_QUERY", [0x6467000e] = "CALLER_OPEN_EXTRA", [LOG] = "LOG",
               [EVENTS] = "EVENTS"}
local REFUSALS = {[0] = "declined", "rejected", "outdated", "postponed", "gap", "queued", "no feed"}
local KINDS = {[1] = "command", [2] = "no-op", [3] = "membership", [4] = "session"}
local WORDS = { -- what numbers of some fields mean
    reason = {"term", "log", "voted", "leader alive", "mismatch", "recovering", "full"},
    verdict = {"have", "have not", "damaged", "compacted"},
    state = {"appended", "gap", "busy"},
    result = {"ok", "not leader", "busy", "unknown", "refused", "no session"},
}

local HEADER_BYTES, RECORD_BYTES, FRAGMENT_BYTES = 64, 40, 48
local CLIENT_REQUEST, CLIENT_ANSWER = 32, 33
local RESULT_OK, RESULT_REFUSED = 1, 5
local CALL_HEAD_BYTES, FEED_REQUEST_BYTES, FEED_ANSWER_BYTES = 8, 32, 24

local dgraft = Proto("dgraft", "dgraft")
local fields, body_fields = dgraft.fields, {}

local function field(make, name, title, ...)
    local made = make("dgraft." .. name, title, ...)
    fields[name] = made
    return made
end

local type_names = {}
for number, message in pairs(MESSAGES) do
    type_names[number] = message[1]
    for i = 2, #message do
        local name, width = message[i][1], message[i][2]
        if name ~= "-" and not body_fields[name] then
            local filter = name == "version" and "report.version" or name -- dgraft.version is the header's
            body_fields[name] = field(width == 8 and ProtoField.uint64 or ProtoField.uint32, filter, name, base.DEC,
                                      WORDS[name])
        end
    end
end

local f_frame = field(ProtoField.none, "frame", "Frame")
local f_text = field(ProtoField.string, "text", "as text")
local f_length = field(ProtoField.uint32, "length", "length")
local f_checksum = field(ProtoField.uint64, "checksum", "checksum (XXH3-64)", base.HEX)
local f_version = field(ProtoField.uint8, "version", "version")
local f_flags = field(ProtoField.uint8, "flags", "flags", base.HEX)
local f_type = field(ProtoField.uint16, "type", "type", base.DEC, type_names)
local f_from = field(ProtoField.uint32, "from", "from")
local f_cluster = field(ProtoField.uint64, "cluster", "cluster", base.HEX)
local f_group = field(ProtoField.uint32, "group", "group")
local f_generation = field(ProtoField.uint32, "generation", "generation")
local f_to = field(ProtoField.uint64, "to", "to", base.HEX)
local f_store = field(ProtoField.uint64, "store", "store", base.HEX)
local f_frame_term = field(ProtoField.uint64, "frame_term", "frame term")
local f_payload = field(ProtoField.bytes, "payload", "payload")
local f_call = field(ProtoField.uint32, "call", "call", base.HEX, CALLS)
local f_call_program = field(ProtoField.uint32, "call.program", "program (CRC32C of its name)", base.HEX)
local f_call_version = field(ProtoField.uint32, "call.version", "version of the commands")
local f_call_command = field(ProtoField.bytes, "call.command", "command")
local f_call_question = field(ProtoField.bytes, "call.question", "query")
local f_call_result_lost = field(ProtoField.bool, "call.result_lost", "result lost", 32, nil, 1)
local f_call_reply_lost = field(ProtoField.bool, "call.reply_lost", "reply lost", 32, nil, 2)
local f_call_result = field(ProtoField.bytes, "call.result", "result")
local f_call_reply = field(ProtoField.bytes, "call.reply", "reply")
local f_call_fingerprint = field(ProtoField.uint64, "call.fingerprint", "fingerprint", base.HEX)
local f_call_after = field(ProtoField.uint64, "call.after", "after")
local f_call_due = field(ProtoField.uint64, "call.due", "due")
local f_call_prefix = field(ProtoField.bytes, "call.prefix", "prefix")
local f_call_through = field(ProtoField.uint64, "call.through", "through")
local f_call_newest = field(ProtoField.uint64, "call.newest", "newest")
local f_call_page = field(ProtoField.bytes, "call.page", "page")
local f_call_refusal = field(ProtoField.string, "call.refusal", "refusal")
local f_call_why = field(ProtoField.string, "call.why", "why")
local f_record = field(ProtoField.none, "record", "Record")
local f_record_bytes = field(ProtoField.uint32, "record.payload_bytes", "payload length")
local f_record_kind = field(ProtoField.uint8, "record.kind", "kind", base.DEC, KINDS)
local f_record_flags = field(ProtoField.uint8, "record.flags", "flags", base.HEX)
local f_record_tag = field(ProtoField.uint16, "record.tag", "tag")
local f_record_index = field(ProtoField.uint64, "record.index", "index")
local f_record_term = field(ProtoField.uint64, "record.term", "term")
local f_record_time = field(ProtoField.uint64, "record.log_time", "log time (ns)")
local f_record_payload_sum = field(ProtoField.uint32, "record.payload_checksum", "payload checksum (CRC32C)", base.HEX)
local f_record_header_sum = field(ProtoField.uint32, "record.header_checksum", "header checksum (CRC32C)", base.HEX)
local f_fragment = field(ProtoField.none, "fragment", "Fragment")
local f_fragment_kind = field(ProtoField.uint8, "fragment.kind", "kind", base.DEC, {"piece", "acknowledgement"})
local f_fragment_number = field(ProtoField.uint16, "fragment.number", "number")
local f_fragment_whole = field(ProtoField.uint32, "fragment.message_bytes", "message length")
local f_fragment_stream = field(ProtoField.uint64, "fragment.stream", "stream", base.HEX)
local f_fragment_message = field(ProtoField.uint64, "fragment.message", "message")
local f_fragment_burst = field(ProtoField.bool, "fragment.burst", "burst", 8, nil, 0x80)
local f_fragment_bytes = field(ProtoField.uint32, "fragment.bytes", "fragment length")
local f_fragment_bits = field(ProtoField.uint64, "fragment.received", "received", base.HEX)
local f_sealed = field(ProtoField.none, "sealed", "Encrypted datagram")
local f_probe = field(ProtoField.none, "probe", "Probe of how large a datagram may be")
local f_sealed_version = field(ProtoField.uint8, "sealed.version", "cipher", base.DEC, CIPHERS)
local f_sealed_direction = field(ProtoField.uint8, "sealed.way", "direction", base.DEC, DIRECTIONS)
local f_sealed_key = field(ProtoField.uint16, "sealed.key", "which key", base.HEX)
local f_sealed_nonce = field(ProtoField.bytes, "sealed.nonce", "nonce")

local malformed = ProtoExpert.new("dgraft.malformed", "What no sender of dgraft writes", expert.group.MALFORMED,
                                  expert.severity.ERROR)
dgraft.experts = {malformed}

local function complain(tree, text)
    tree:add_proto_expert_info(malformed, text)
end

local function padding(bytes)
    return -bytes % 8
end

-- The ids in a set of nodes, as "1,3".
local function set_text(set)
    local ids = {}
    for id = 1, 64 do
        if set:rshift(id - 1):band(1):tonumber() == 1 then
            ids[#ids + 1] = tostring(id)
        end
    end
    return #ids > 0 and table.concat(ids, ",") or "anyone"
end

-- Adds `count` records; returns where they end, nil when they do not fit.
local function add_records(buffer, at, count, tree)
    for _ = 1, count do
        if buffer:len() - at < RECORD_BYTES then
            return nil
        end
        local payload_bytes = buffer(at, 4):le_uint()
        local whole = RECORD_BYTES + payload_bytes + padding(payload_bytes)
        if buffer:len() - at < whole then
            return nil
        end
        local record = tree:add(f_record, buffer(at, whole))
        record:append_text(string.format(" %s of term %s: %s, %d byte%s", buffer(at + 8, 8):le_uint64(),
                                         buffer(at + 16, 8):le_uint64(), KINDS[buffer(at + 4, 1):uint()] or "?",
                                         payload_bytes, payload_bytes == 1 and "" or "s"))
        record:add_le(f_record_bytes, buffer(at, 4))
        record:add_le(f_record_kind, buffer(at + 4, 1))
        record:add_le(f_record_flags, buffer(at + 5, 1))
        record:add_le(f_record_tag, buffer(at + 6, 2))
        record:add_le(f_record_index, buffer(at + 8, 8))
        record:add_le(f_record_term, buffer(at + 16, 8))
        record:add_le(f_record_time, buffer(at + 24, 8))
        record:add_le(f_record_payload_sum, buffer(at + 32, 4))
        record:add_le(f_record_header_sum, buffer(at + 36, 4))
        if payload_bytes > 0 then
            record:add(f_payload, buffer(at + RECORD_BYTES, payload_bytes))
        end
        at = at + whole
    end
    return at
end

local function add_header(buffer, tree)
    tree:add_le(f_length, buffer(4, 4))
    tree:add_le(f_checksum, buffer(8, 8))
    tree:add_le(f_version, buffer(16, 1))
    tree:add_le(f_flags, buffer(17, 1))
    tree:add_le(f_type, buffer(18, 2))
    tree:add_le(f_from, buffer(20, 4))
    tree:add_le(f_cluster, buffer(24, 8))
    tree:add_le(f_group, buffer(32, 4))
    tree:add_le(f_generation, buffer(36, 4))
    tree:add_le(f_to, buffer(40, 8)):append_text(" (" .. set_text(buffer(40, 8):le_uint64()) .. ")")
    tree:add_le(f_store, buffer(48, 8))
    tree:add_le(f_frame_term, buffer(56, 8))
end

-- Adds a type's body. Returns where it ends (nil when it does not fit), its values by name, and them as text.
local function add_body(buffer, message, tree)
    local at, values, text = HEADER_BYTES, {}, {}
    for i = 2, #message do
        local name, width = message[i][1], message[i][2]
        if buffer:len() - at < width then
            return nil, values, text
        end
        if name ~= "-" then
            tree:add_le(body_fields[name], buffer(at, width))
            values[name] = width == 8 and buffer(at, 8):le_uint64() or buffer(at, 4):le_uint()
            text[#text + 1] = name .. "=" .. tostring(values[name])
        end
        at = at + width
    end
    return at, values, text
end

-- Adds bytes of a call, unless there are none.
local function add_bytes(tree, bytes_field, buffer, at, bytes)
    if bytes > 0 then
        tree:add(bytes_field, buffer(at, bytes))
    end
end

local function add_call_request(buffer, at, values, tree)
    local rest = values.payload_bytes - CALL_HEAD_BYTES
    if values.kind == CALLER_CLOSE then
        return
    elseif rest < 0 then
        complain(tree, "the call is shorter than its head")
        return
    end
    tree:add_le(f_call_program, buffer(at, 4))
    if values.kind == CALLER_SUBMIT then
        tree:add_le(f_call_version, buffer(at + 4, 4))
        add_bytes(tree, f_call_command, buffer, at + CALL_HEAD_BYTES, rest)
    elseif values.kind == CALLER_QUERY then
        add_bytes(tree, f_call_question, buffer, at + CALL_HEAD_BYTES, rest)
    end
end

local function add_call_result(buffer, at, values, tree)
    local rest = values.payload_bytes - CALL_HEAD_BYTES
    local result_bytes = rest >= 0 and buffer(at + 4, 4):le_uint()
    if not result_bytes or result_bytes > rest then
        complain(tree, "the answer is shorter than its result")
        return
    end
    tree:add_le(f_call_result_lost, buffer(at, 4))
    tree:add_le(f_call_reply_lost, buffer(at, 4))
    add_bytes(tree, f_call_result, buffer, at + CALL_HEAD_BYTES, result_bytes)
    add_bytes(tree, f_call_reply, buffer, at + CALL_HEAD_BYTES + result_bytes, rest - result_bytes)
end

-- These two are for LOG and EVENTS (node/protocol/feed_protocol.h).
local function add_feed_request(buffer, at, values, tree)
    if values.payload_bytes < FEED_REQUEST_BYTES then
        complain(tree, "the request is shorter than its head")
        return
    end
    tree:add_le(f_call_fingerprint, buffer(at, 8))
    tree:add_le(f_call_after, buffer(at + 8, 8))
    if values.kind == EVENTS then
        tree:add_le(f_call_due, buffer(at + 16, 8))
        tree:add_le(f_call_program, buffer(at + 24, 4))
        add_bytes(tree, f_call_prefix, buffer, at + FEED_REQUEST_BYTES, values.payload_bytes - FEED_REQUEST_BYTES)
    end
end

local function add_feed_answer(buffer, at, values, tree)
    if values.payload_bytes < FEED_ANSWER_BYTES then
        complain(tree, "the answer is shorter than its head")
        return
    end
    tree:add_le(f_call_fingerprint, buffer(at, 8))
    tree:add_le(f_call_through, buffer(at + 8, 8))
    tree:add_le(f_call_newest, buffer(at + 16, 8))
    add_bytes(tree, f_call_page, buffer, at + FEED_ANSWER_BYTES, values.payload_bytes - FEED_ANSWER_BYTES)
end

-- Adds a caller's request or its answer, whose payload begins at `at`. Returns a few words for the list of packets.
local function add_call(buffer, at, values, frame)
    local call = frame:add(f_call, buffer(at - (values.result and 12 or 4), 4), values.kind)
    local is_feed = values.kind == LOG or values.kind == EVENTS
    if not values.result and is_feed then
        add_feed_request(buffer, at, values, call)
    elseif not values.result then
        add_call_request(buffer, at, values, call)
    elseif values.result == RESULT_OK and is_feed then
        add_feed_answer(buffer, at, values, call)
    elseif values.result == RESULT_OK and values.kind == CALLER_SUBMIT then
        add_call_result(buffer, at, values, call)
    elseif values.result == RESULT_OK then
        add_bytes(call, f_call_reply, buffer, at, values.payload_bytes)
    elseif values.result == RESULT_REFUSED then
        local refusal = REFUSALS[values.index:tonumber()] or "invalid"
        call:add(f_call_refusal, refusal):set_generated()
        if refusal == "outdated" and values.payload_bytes == 4 then
            call:add_le(f_call_version, buffer(at, 4))
        else
            add_bytes(call, f_call_why, buffer, at, values.payload_bytes)
        end
        return " " .. CALLS[values.kind] .. " " .. refusal
    end
    return " " .. CALLS[values.kind]
end

-- One frame, which is all of the buffer. Returns a few words for the list of packets.
local function add_frame(buffer, tree)
    local number = buffer(18, 2):le_uint()
    local message = MESSAGES[number]
    local frame = tree:add(f_frame, buffer())
    add_header(buffer, frame)
    if not message then
        complain(frame, "type " .. number .. " is none that this dissector knows")
        return "type " .. number
    end
    local at, values, text = add_body(buffer, message, frame)
    local remark = ""
    if at and values.count then
        at = add_records(buffer, at, values.count, frame)
    elseif at then
        local payload_bytes = values.payload_bytes or values.bytes or 0
        if payload_bytes > 0 and buffer:len() - at >= payload_bytes then
            frame:add(f_payload, buffer(at, payload_bytes))
            if number >= CLIENT_REQUEST and CONDITIONS[values.kind] then
                local outcome = values.result == 1 and (OUTCOMES[buffer(at, 1):uint()] or "invalid")
                remark = " " .. CONDITIONS[values.kind] .. (outcome and " condition=" .. outcome or "")
            end
        end
        if (number == CLIENT_REQUEST or number == CLIENT_ANSWER) and CALLS[values.kind] and
            buffer:len() - at >= payload_bytes then
            remark = add_call(buffer, at, values, frame)
        end
        at = at + payload_bytes + padding(payload_bytes)
    end
    if at ~= buffer:len() then
        complain(frame, "the frame's length is not what its type and contents make it")
    end
    local to = set_text(buffer(40, 8):le_uint64())
    local whole = string.format(
        "%s from=%d to=%s cluster=%s group=%d store=%s generation=%d frame_term=%s %s bytes=%d", message[1],
        buffer(20, 4):le_uint(), to, buffer(24, 8):le_uint64():tohex(), buffer(32, 4):le_uint(),
        buffer(48, 8):le_uint64():tohex(), buffer(36, 4):le_uint(), tostring(buffer(56, 8):le_uint64()),
        table.concat(text, " "), buffer:len())
    frame:append_text(": " .. message[1] .. remark)
    frame:add(f_text, buffer(), whole):set_generated()
    local who = number >= CLIENT_REQUEST and "" or string.format(" %d > %s", buffer(20, 4):le_uint(), to)
    return message[1] .. who .. " " .. table.concat(text, " ") .. remark
end

-- Messages that travel in fragments, by who sends to whom, stream and number; and, by packet and piece, what it
-- completed.
local parts, completed = {}, {}

function dgraft.init()
    parts, completed = {}, {}
end

local function message_key(buffer, pinfo)
    return table.concat({tostring(pinfo.src), pinfo.src_port, tostring(pinfo.dst), pinfo.dst_port,
                         buffer(24, 8):le_uint64():tohex(), buffer(32, 8):le_uint64():tohex()}, " ")
end

local function remember_piece(buffer, key, place)
    local whole, unit, number = buffer(20, 4):le_uint(), buffer(40, 4):le_uint(), buffer(18, 2):le_uint()
    local message = parts[key] or {missing = unit > 0 and math.ceil(whole / unit) or 0}
    parts[key] = message
    if message[number] or message.missing == 0 then
        return
    end
    message[number] = buffer(FRAGMENT_BYTES):bytes()
    message.missing = message.missing - 1
    if message.missing == 0 then
        local bytes = ByteArray.new()
        for i = 0, math.ceil(whole / unit) - 1 do
            bytes:append(message[i])
        end
        parts[key] = {missing = 0} -- what is repeated completes nothing again
        completed[place] = bytes
    end
end

local add_datagram

local function add_fragment(buffer, pinfo, tree)
    local piece = buffer(17, 1):uint() == 1
    local is_burst = buffer(39, 1):uint() >= 0x80
    local message = UInt64(buffer(32, 4):le_uint(), buffer(36, 4):le_uint() % 0x80000000)
    local fragment = tree:add(f_fragment, buffer())
    fragment:add_le(f_length, buffer(4, 4))
    fragment:add_le(f_checksum, buffer(8, 8))
    fragment:add_le(f_version, buffer(16, 1))
    fragment:add_le(f_fragment_kind, buffer(17, 1))
    fragment:add_le(f_fragment_number, buffer(18, 2))
    fragment:add_le(f_fragment_whole, buffer(20, 4))
    fragment:add_le(f_fragment_stream, buffer(24, 8))
    fragment:add(f_fragment_message, buffer(32, 8), message)
    fragment:add(f_fragment_burst, buffer(39, 1))
    fragment:add_le(f_fragment_bytes, buffer(40, 4))
    local text = string.format("%s %d of %s %s", piece and "piece" or "acknowledgement to",
                               buffer(18, 2):le_uint(), is_burst and "burst" or "message", tostring(message))
    fragment:append_text(": " .. text)
    if not piece then
        for at = FRAGMENT_BYTES, buffer:len() - 8, 8 do
            fragment:add_le(f_fragment_bits, buffer(at, 8))
        end
        return text
    end
    fragment:add(f_payload, buffer(FRAGMENT_BYTES))
    local key = message_key(buffer, pinfo)
    local place = pinfo.number .. " " .. buffer(18, 2):le_uint() .. " " .. key
    if not pinfo.visited then
        remember_piece(buffer, key, place)
    end
    local whole = completed[place]
    if whole then
        text = text .. ", which completes it: " .. add_datagram(whole:tvb("Message from fragments"), pinfo, tree)
    end
    return text
end

-- What is sealed says whose it is, and no more. `raftctl decode --key` opens it.
local function add_sealed(buffer, tree)
    local sealed = tree:add(f_sealed, buffer())
    sealed:add(f_sealed_version, buffer(4, 1))
    sealed:add(f_sealed_direction, buffer(5, 1))
    sealed:add_le(f_sealed_key, buffer(6, 2))
    sealed:add(f_sealed_nonce, buffer(8, 24))
    return "encrypted, " .. (DIRECTIONS[buffer(5, 1):uint()] or "?")
end

-- Frames, one behind the other, or one fragment.
add_datagram = function(buffer, pinfo, tree)
    local words, at = {}, 0
    if buffer(0, 4):string() == "dgsl" then
        return add_sealed(buffer, tree)
    end
    while buffer:len() - at >= FRAGMENT_BYTES do
        local magic, length = buffer(at, 4):string(), buffer(at + 4, 4):le_uint()
        if length < FRAGMENT_BYTES or length > buffer:len() - at then
            break
        end
        local part = buffer(at, length):tvb()
        if magic == "dgrf" and length >= HEADER_BYTES then
            words[#words + 1] = add_frame(part, tree)
        elseif magic == "dgfr" then
            words[#words + 1] = add_fragment(part, pinfo, tree)
        else
            break
        end
        at = at + length
    end
    if at < buffer:len() then
        complain(tree, (buffer:len() - at) .. " bytes are neither a frame nor a fragment")
    end
    if #words > 4 then -- segments that the system has not cut yet are seen as one packet
        words = {words[1], (#words - 2) .. " more", words[#words]}
    end
    return table.concat(words, "; ")
end

-- Whoever speaks over udp asks its peers how large a datagram may be.
local PROBES = {dgpp = "probe", dgpa = "answer to a probe"}
local function probe(buffer)
    local kind = buffer:captured_len() >= 32 and PROBES[buffer(0, 4):string()]
    return kind and kind .. " of " .. buffer(4, 4):le_uint() .. " bytes"
end

local function claims(buffer)
    local magic = buffer:captured_len() >= FRAGMENT_BYTES and buffer(0, 4):string()
    return magic == "dgrf" or magic == "dgfr" or magic == "dgsl"
end

-- Returns how many bytes it has shown.
local function dissect_datagram(buffer, pinfo, tree)
    local asked = probe(buffer)
    if asked then
        pinfo.cols.protocol = "dgraft"
        pinfo.cols.info = asked
        tree:add(dgraft, buffer()):add(f_probe, buffer(0, 32))
        return buffer:len()
    end
    if not claims(buffer) then
        return 0
    end
    pinfo.cols.protocol = "dgraft"
    pinfo.cols.info = add_datagram(buffer, pinfo, tree:add(dgraft, buffer()))
    return buffer:len()
end

dgraft.dissector = dissect_datagram

dgraft:register_heuristic("udp", function(buffer, pinfo, tree)
    return dgraft.dissector(buffer, pinfo, tree) > 0
end)
-- The ports of the examples are AFS's, which would be asked first.
DissectorTable.get("udp.port"):add("7001-7009", dgraft)

-- Clients over TCP: an item has "dgst", a length, a member, a datagram, and zeros up to a multiple of 8.
local items = Proto("dgraft_tcp", "dgraft over TCP")
local f_item_length = ProtoField.uint32("dgraft_tcp.length", "length of the datagram")
local f_item_member = ProtoField.uint16("dgraft_tcp.member", "member to or from which it is relayed")
items.fields = {f_item_length, f_item_member}
local ITEM_HEAD_BYTES, ITEM_DATAGRAM_BYTES_MAX, ITEM_MEMBER_MAX = 8, 65000, 64

local function is_item(buffer, at)
    return buffer(at, 4):raw() == "dgst" and buffer(at + 4, 2):le_uint() <= ITEM_DATAGRAM_BYTES_MAX
        and buffer(at + 6, 2):le_uint() <= ITEM_MEMBER_MAX
end

local function item_bytes(buffer, _, at)
    if not is_item(buffer, at) then
        return buffer:len() - at
    end
    return ITEM_HEAD_BYTES + math.ceil(buffer(at + 4, 2):le_uint() / 8) * 8
end

local function add_item(buffer, pinfo, tree)
    local item = tree:add(items, buffer())
    if not is_item(buffer, 0) then
        pinfo.cols.info = "not an item"
        complain(item, "an item has a wrong magic, length or member")
        return buffer:len()
    end
    local length, member = buffer(4, 2):le_uint(), buffer(6, 2):le_uint()
    item:add_le(f_item_length, buffer(4, 2))
    item:add_le(f_item_member, buffer(6, 2))
    if length == 0 then
        pinfo.cols.info = member == 0 and "greeting" or "member " .. member .. " is unreachable"
    elseif length >= 8 and buffer(ITEM_HEAD_BYTES, 4):raw() == "dgro" then
        pinfo.cols.info = "offer to relay"
    elseif dissect_datagram(buffer(ITEM_HEAD_BYTES, length):tvb(), pinfo, tree) == 0 then
        complain(item, "an item holds no datagram of dgraft")
    end
    return buffer:len()
end

function items.dissector(buffer, pinfo, tree)
    pinfo.cols.protocol = "dgraft"
    dissect_tcp_pdus(buffer, tree, ITEM_HEAD_BYTES, item_bytes, add_item)
    return buffer:len()
end

items:register_heuristic("tcp", function(buffer, pinfo, tree)
    if buffer:captured_len() < ITEM_HEAD_BYTES or not is_item(buffer, 0) then
        return false
    end
    pinfo.conversation = items
    items.dissector(buffer, pinfo, tree)
    return true
end)

-- nng over TCP: each side begins with eight bytes, "\0SP\0" and its protocol; then come messages behind their length.
local stream = Proto("dgraft_nng", "dgraft over nng")
local f_hello = ProtoField.bytes("dgraft_nng.hello", "protocol")
stream.fields = {f_hello}
local HELLO = "\0SP\0"

local function part_bytes(buffer, _, at)
    return buffer(at, 4):raw() == HELLO and 8 or 8 + buffer(at + 4, 4):uint()
end

local function add_part(buffer, pinfo, tree)
    if buffer(0, 4):raw() == HELLO then
        tree:add(stream, buffer()):add(f_hello, buffer(4, 4))
        pinfo.cols.info = "nng says its protocol"
    elseif buffer:len() > 8 then
        dgraft.dissector(buffer(8):tvb(), pinfo, tree)
    end
    return buffer:len()
end

function stream.dissector(buffer, pinfo, tree)
    pinfo.cols.protocol = "dgraft"
    dissect_tcp_pdus(buffer, tree, 8, part_bytes, add_part)
    return buffer:len()
end

stream:register_heuristic("tcp", function(buffer, pinfo, tree)
    if buffer:captured_len() < 8 or buffer(0, 4):raw() ~= HELLO then
        return false
    end
    pinfo.conversation = stream
    stream.dissector(buffer, pinfo, tree)
    return true
end)
