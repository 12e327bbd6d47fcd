/* Runs the user's decoder (log_decoder.h). Both pipes are polled together, so that a program which answers before it has
 * read a long line cannot block the exchange. */
#include "log_decoder.h"

#include "tools/common/cli/cli_escape.h"
#include "wire/posix/clock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

static const char too_many[] = "printed more than one line for a command, so earlier texts may be on the wrong entries";

/* One question and its answer. */
struct exchange {
    const char *question;
    size_t unsent;
    size_t received;
    bool answered;
};

bool log_decoder_split(char *command, char *words[LOG_DECODER_WORDS_MAX + 1])
{
    size_t count = 0;
    char *out = command;
    const char *at = command + strspn(command, " \t");

    while (*at != '\0' && count < LOG_DECODER_WORDS_MAX) {
        char quote = '\0';
        words[count++] = out;
        for (; *at != '\0' && (quote != '\0' || (*at != ' ' && *at != '\t')); at++) {
            if (*at == quote) {
                quote = '\0';
            } else if (quote == '\0' && (*at == '\'' || *at == '"')) {
                quote = *at;
            } else {
                const bool escapes = quote == '\0' || (quote == '"' && (at[1] == '"' || at[1] == '\\'));
                at += *at == '\\' && at[1] != '\0' && escapes ? 1 : 0;
                *out++ = *at;
            }
        }
        if (quote != '\0') {
            return false;
        }
        at += strspn(at, " \t");
        *out++ = '\0';
    }

    words[count] = NULL;
    return count > 0 && *at == '\0';
}

static int spawn(pid_t *process, char *const *words, int input, int output)
{
    posix_spawn_file_actions_t actions;
    int error = posix_spawn_file_actions_init(&actions);
    if (error != 0) {
        return error;
    }

    error = posix_spawn_file_actions_adddup2(&actions, input, STDIN_FILENO);
    if (error == 0) {
        error = posix_spawn_file_actions_adddup2(&actions, output, STDOUT_FILENO);
    }
    if (error == 0) {
        error = posix_spawnp(process, words[0], &actions, NULL, words, environ);
    }

    (void)posix_spawn_file_actions_destroy(&actions);
    return error;
}

static void close_pipe_end(int *end)
{
    if (*end >= 0) {
        (void)close(*end);
    }
    *end = -1;
}

/* Kills the program, unless it has ended. */
static void release(struct log_decoder *decoder)
{
    if (decoder->process != 0) {
        (void)kill(decoder->process, SIGKILL);
        (void)waitpid(decoder->process, NULL, 0);
    }
    close_pipe_end(&decoder->input);
    close_pipe_end(&decoder->output);
    free(decoder->answer);
    decoder->answer = NULL;
    decoder->process = 0;
}

bool log_decoder_start(struct log_decoder *decoder, char *const *words, uint64_t timeout_ns)
{
    int input[2] = {-1, -1};
    int output[2] = {-1, -1};
    char escaped[256];
    pid_t process = 0;

    *decoder = (struct log_decoder){.timeout_ns = timeout_ns, .answer = malloc(LOG_DECODER_ANSWER_BYTES_MAX + 1)};
    const bool ready = decoder->answer != NULL && pipe2(input, O_CLOEXEC) == 0 && pipe2(output, O_CLOEXEC) == 0 &&
                       fcntl(input[1], F_SETFL, O_NONBLOCK) == 0;
    const int error = ready ? spawn(&process, words, input[0], output[1]) : errno;
    close_pipe_end(&input[0]);
    close_pipe_end(&output[1]);
    decoder->input = input[1];
    decoder->output = output[0];
    if (!ready || error != 0) {
        (void)fprintf(stderr, "raftctl log: cannot start the decoder '%s': %s; it runs without a shell\n",
                      cli_escape_text(words[0], escaped, sizeof escaped), strerror(error));
        release(decoder);
        return false;
    }

    decoder->process = process;
    return true;
}

static int64_t now_ms(void)
{
    return (int64_t)(clock_now_ns(CLOCK_MONOTONIC) / NS_PER_MS);
}

/* SIGPIPE must end raftctl when its own reader has gone, but not when the decoder has. */
static const char *send_some(const struct log_decoder *decoder, struct exchange *exchange)
{
    struct sigaction previous;
    (void)sigaction(SIGPIPE, &(struct sigaction){.sa_handler = SIG_IGN}, &previous);
    const ssize_t sent = write(decoder->input, exchange->question, exchange->unsent);
    const bool failed = sent < 0 && errno != EAGAIN && errno != EINTR;
    (void)sigaction(SIGPIPE, &previous, NULL);
    if (sent > 0) {
        exchange->question += sent;
        exchange->unsent -= (size_t)sent;
    }
    return failed ? "has ended" : NULL;
}

static const char *receive_some(const struct log_decoder *decoder, struct exchange *exchange)
{
    char *at = decoder->answer + exchange->received;
    const ssize_t got = read(decoder->output, at, LOG_DECODER_ANSWER_BYTES_MAX + 1 - exchange->received);
    if (got <= 0) {
        return got < 0 && errno == EINTR ? NULL : "has ended";
    }

    const char *newline = memchr(at, '\n', (size_t)got);
    if (exchange->answered || (newline != NULL && newline != at + got - 1)) {
        return too_many;
    }

    exchange->answered = newline != NULL;
    exchange->received += (size_t)got - (exchange->answered ? 1 : 0);
    return exchange->received > LOG_DECODER_ANSWER_BYTES_MAX ? "printed a line of more than 16 MiB" : NULL;
}

/* Returns NULL, or what the decoder did wrong. */
static const char *converse(const struct log_decoder *decoder, struct exchange *exchange)
{
    const int64_t deadline_ms = now_ms() + (int64_t)(decoder->timeout_ns / NS_PER_MS);
    const char *problem = NULL;
    struct pollfd unasked = {.fd = decoder->output, .events = POLLIN};
    if (poll(&unasked, 1, 0) == 1 && (unasked.revents & POLLIN) != 0) {
        return too_many;
    }

    while (problem == NULL && (!exchange->answered || exchange->unsent > 0)) {
        struct pollfd ends[2] = {{.fd = decoder->output, .events = POLLIN},
                                 {.fd = exchange->unsent > 0 ? decoder->input : -1, .events = POLLOUT}};
        const int64_t left_ms = deadline_ms - now_ms();
        if (poll(ends, 2, left_ms > 0 ? (int)left_ms : 0) == 0) {
            return "did not answer in time (--decoder-timeout); it must print and flush one line for each line it "
                   "reads";
        }
        if (ends[1].revents != 0) {
            problem = send_some(decoder, exchange);
        } else if (ends[0].revents != 0) {
            problem = receive_some(decoder, exchange);
        }
    }
    return problem;
}

const uint8_t *log_decoder_ask(struct log_decoder *decoder, const struct log_entry *entry, size_t *size)
{
    static const char digits[] = "0123456789abcdef";
    enum { NUMBERS_BYTES = 32 };
    if (decoder->process == 0) {
        return NULL;
    }

    const dgraft_index index = entry->record->entry.index;
    char *line = malloc(NUMBERS_BYTES + 2 * entry->size);
    struct exchange exchange = {.question = line};
    if (line != NULL) {
        exchange.unsent = (size_t)snprintf(line, NUMBERS_BYTES, "%" PRIu64 " %u ", index, entry->record->tag);
        for (size_t i = 0; i < entry->size; i++) {
            line[exchange.unsent++] = digits[entry->bytes[i] >> 4];
            line[exchange.unsent++] = digits[entry->bytes[i] & 15];
        }
        line[exchange.unsent++] = '\n';
    }

    const char *problem = line == NULL ? "cannot be asked: out of memory" : converse(decoder, &exchange);
    free(line);
    if (problem != NULL) {
        (void)fflush(stdout);
        (void)fprintf(stderr, "raftctl log: the decoder %s; commands from entry %" PRIu64 " on are not decoded\n",
                      problem, index);
        decoder->failed = true;
        release(decoder);
        return NULL;
    }

    *size = exchange.received - (exchange.received > 0 && decoder->answer[exchange.received - 1] == '\r' ? 1 : 0);
    return *size == 0 ? NULL : (const uint8_t *)decoder->answer;
}

/* Returns NULL if the program ends in time, successfully, and without printing more. */
static const char *await_end(struct log_decoder *decoder)
{
    const int64_t deadline_ms = now_ms() + (int64_t)(decoder->timeout_ns / NS_PER_MS);
    for (;;) {
        struct pollfd output = {.fd = decoder->output, .events = POLLIN};
        int status = 0;
        const bool ended = waitpid(decoder->process, &status, WNOHANG) != 0;
        if (ended) {
            decoder->process = 0;
        }
        if (poll(&output, 1, 0) == 1 && (output.revents & POLLIN) != 0) {
            return too_many;
        }
        if (ended) {
            return status == 0 || (WIFSIGNALED(status) && WTERMSIG(status) == SIGINT) ? NULL : "ended with an error";
        }
        if (now_ms() > deadline_ms) {
            return "did not end when its input did";
        }
        (void)poll(NULL, 0, 2);
    }
}

bool log_decoder_stop(struct log_decoder *decoder)
{
    if (decoder->process == 0) {
        return !decoder->failed;
    }
    close_pipe_end(&decoder->input);
    const char *problem = await_end(decoder);
    if (problem != NULL) {
        (void)fprintf(stderr, "raftctl log: the decoder %s\n", problem);
    }
    release(decoder);
    return problem == NULL;
}
