/* Threads are coroutines, and the seed chooses which runs next. Time passes only while all of them wait. A switch also
 * exchanges the thread-local variables, and the extension's static ones if the next thread has another process. */
#include "sqlsim.h"
#include "wire/posix/min_max.h"

#include <errno.h>
#include <link.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <ucontext.h>

#ifdef __SANITIZE_ADDRESS__
#include <sanitizer/asan_interface.h>
#endif

#define THREADS_MAX 96u
#define STACK_BYTES (384u * 1024)
#define GUARD_BYTES 65536u
#define STEPS_MAX   5000000u /* at one moment */

struct thread {
    bool runs;
    uint64_t number;
    char name[32];
    struct sqlsim_process *process;
    void *(*run)(void *);
    void *argument;
    const void *channel;
    const char *what;
    uint64_t wake_ns;
    uint8_t *stack;
    uint8_t *locals;
    ucontext_t context;
};

extern uint8_t variables_begin[] __asm__("__start_process_variables");
extern uint8_t variables_end[] __asm__("__stop_process_variables");

static struct thread threads[THREADS_MAX];
static struct thread *threads_end = threads;
static struct thread *current;
static struct sqlsim_process *loaded; /* whose variables are in place */
static uint8_t *first_variables;
static uint8_t *locals;
static uint8_t *first_locals;
static size_t local_bytes;
static unsigned steps;

/* It also copies the sanitizer's gaps between variables. */
__attribute__((no_sanitize_address)) static void copy_raw(volatile uint8_t *to, const uint8_t *from, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        to[i] = from[i];
    }
}

static uint8_t *duplicate(const uint8_t *bytes, size_t size)
{
    uint8_t *copy = sqlsim_allocate(size);
    copy_raw(copy, bytes, size);
    return copy;
}

static size_t variable_bytes(void)
{
    return (uintptr_t)variables_end - (uintptr_t)variables_begin;
}

static void enter_thread(struct thread *next)
{
    if (next->process != NULL && next->process != loaded) {
        if (loaded != NULL) {
            copy_raw(loaded->variables, variables_begin, variable_bytes());
        }
        loaded = next->process;
        copy_raw(variables_begin, loaded->variables, variable_bytes());
    }

    copy_raw(locals, next->locals, local_bytes);
    current = next;
    world.process = next->process;
#ifdef __SANITIZE_ADDRESS__
    __sanitizer_start_switch_fiber(NULL, next->stack, STACK_BYTES);
    __sanitizer_finish_switch_fiber(NULL, NULL, NULL);
#endif
}

static struct thread *choose_thread(void)
{
    struct thread *due[THREADS_MAX];
    size_t count = 0;
    uint64_t first_ns = SQLSIM_NEVER;

    for (struct thread *thread = threads; thread < threads_end; thread++) {
        const uint64_t wake_ns = dgraft_max(thread->wake_ns, world.now_ns);
        if (thread->runs && wake_ns <= first_ns) {
            if (wake_ns < first_ns) {
                count = 0;
            }
            first_ns = wake_ns;
            due[count++] = thread;
        }
    }

    steps = first_ns > world.now_ns ? 0 : steps + 1;
    if (count == 0 || first_ns == SQLSIM_NEVER || steps > STEPS_MAX) {
        sqlsim_threads_print();
        sqlsim_fail(steps > STEPS_MAX ? "threads spin without waiting" : "all threads wait for ever");
    }

    world.now_ns = first_ns;
    return due[draw(0, count - 1)];
}

void sqlsim_wait(const void *channel, uint64_t end_ns, const char *what)
{
    struct thread *self = current;
    const int error = errno;
    self->channel = channel;
    self->wake_ns = end_ns;
    self->what = what;
    struct thread *next = choose_thread();
    if (next != self) {
        copy_raw(self->locals, locals, local_bytes);
        enter_thread(next);
        (void)swapcontext(&self->context, &next->context);
    }

    self->channel = NULL;
    errno = error;
}

/* A static variable of the extension has the same address in all processes, so threads of others may wake early. */
void sqlsim_wake(const void *channel)
{
    for (struct thread *thread = threads; thread < threads_end; thread++) {
        if (thread->channel == channel) {
            thread->wake_ns = 0;
        }
    }
}

void sqlsim_sleep(uint64_t duration_ns)
{
    sqlsim_wait(NULL, world.now_ns + duration_ns, "a pause");
}

/* A thread sometimes loses its processor for a while, so that threads that wait for a disk or a message overtake it. */
void sqlsim_yield(void)
{
    if (current != NULL && chance(world.switch_percent)) {
        sqlsim_sleep(chance(3) ? draw(0, 2 * NS_PER_MS) : 0);
    }
}

static void run_thread(void)
{
    (void)current->run(current->argument);
    current->runs = false;
    sqlsim_wake(current);
    sqlsim_wait(NULL, SQLSIM_NEVER, "nothing");
}

static void make_context(struct thread *thread)
{
    (void)getcontext(&thread->context);
    thread->context.uc_stack = (stack_t){.ss_sp = thread->stack, .ss_size = STACK_BYTES};
    makecontext(&thread->context, run_thread, 0);
    thread->context.uc_stack.ss_size = 0; /* or the sanitizer would clear its marks of the whole stack at each switch */
}

uint64_t sqlsim_spawn(struct sqlsim_process *process, const char *name, void *(*run)(void *), void *argument)
{
    static uint64_t count;
    struct thread *thread = threads;
    while (thread < threads_end && thread->runs) {
        thread++;
    }

    if (thread == threads_end) {
        uint8_t *memory = mmap(NULL, GUARD_BYTES + STACK_BYTES, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
        if (thread == threads + THREADS_MAX || memory == MAP_FAILED ||
            mprotect(memory + GUARD_BYTES, STACK_BYTES, PROT_READ | PROT_WRITE) != 0) {
            sqlsim_fail("there are too many threads");
        }
        thread->stack = memory + GUARD_BYTES;
        threads_end++;
    }
#ifdef __SANITIZE_ADDRESS__
    __asan_unpoison_memory_region(thread->stack, STACK_BYTES); /* a killed thread has left its frames */
#endif
    if (process != NULL && process->variables == NULL) {
        process->variables = duplicate(first_variables, variable_bytes());
    }

    *thread = (struct thread){.runs = true,
                              .number = ++count * THREADS_MAX + (uint64_t)(thread - threads),
                              .process = process,
                              .run = run,
                              .argument = argument,
                              .what = "its start",
                              .stack = thread->stack,
                              .locals = duplicate(first_locals, local_bytes)};
    (void)snprintf(thread->name, sizeof thread->name, "%u/%s.%u", process != NULL ? process->member->id : 0, name,
                   (unsigned)(thread - threads));
    make_context(thread);
    return thread->number;
}

void sqlsim_join(uint64_t number)
{
    const struct thread *thread = &threads[number % THREADS_MAX];
    while (thread->runs && thread->number == number) {
        sqlsim_wait(thread, SQLSIM_NEVER, "a thread");
    }
}

const char *sqlsim_thread_name(void)
{
    return current != NULL ? current->name : "";
}

void sqlsim_threads_end(const struct sqlsim_process *process)
{
    for (struct thread *thread = threads; thread < threads_end; thread++) {
        thread->runs = thread->runs && thread->process != process;
    }
}

void sqlsim_threads_print(void)
{
    for (const struct thread *thread = threads; thread < threads_end; thread++) {
        if (thread->runs) {
            sqlsim_trace("%s waits for %s", thread->name, thread->what);
        }
    }
}

/* The program itself comes first. */
static int find_locals(struct dl_phdr_info *program, size_t size, void *unused)
{
    (void)size, (void)unused;
    locals = program->dlpi_tls_data;
    for (size_t i = 0; i < program->dlpi_phnum; i++) {
        if (program->dlpi_phdr[i].p_type == PT_TLS) {
            local_bytes = program->dlpi_phdr[i].p_memsz;
        }
    }
    return 1;
}

void sqlsim_threads_run(void *(*run)(void *))
{
    (void)dl_iterate_phdr(find_locals, NULL);
    first_locals = duplicate(locals, local_bytes);
    first_variables = duplicate(variables_begin, variable_bytes());
    sqlsim_spawn(NULL, "world", run, NULL);
    enter_thread(threads);
    (void)setcontext(&threads->context);
    sqlsim_fail("cannot start a thread");
}
