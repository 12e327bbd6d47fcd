#include "bench_meter.h"

#include "bench_child.h"

void bench_meter_open(struct bench_meter *meter, uint64_t begin_ns, uint64_t end_ns, bool each_second)
{
    bench_histogram_clear(&meter->all);
    bench_histogram_clear(&meter->second);
    meter->begin_ns = begin_ns;
    meter->end_ns = end_ns;
    meter->second_end_ns = each_second ? begin_ns + NS_PER_S : 0;
}

static void report_until(struct bench_meter *meter, uint64_t now_ns)
{
    while (meter->second_end_ns != 0 && now_ns >= meter->second_end_ns) {
        static const struct bench_counts none;
        struct bench_message message = {.kind = BENCH_MESSAGE_SECOND};
        bench_child_sum_up(&meter->second, NS_PER_S, &none, &message.sample);
        bench_child_send(&message);
        bench_histogram_clear(&meter->second);
        meter->second_end_ns += NS_PER_S;
    }
}

void bench_meter_add(struct bench_meter *meter, uint64_t now_ns, uint64_t latency_ns)
{
    if (now_ns < meter->begin_ns || now_ns >= meter->end_ns) {
        return;
    }
    report_until(meter, now_ns);
    bench_histogram_add(&meter->all, latency_ns);
    if (meter->second_end_ns != 0) {
        bench_histogram_add(&meter->second, latency_ns);
    }
}

void bench_meter_close(struct bench_meter *meter)
{
    report_until(meter, meter->end_ns);
}
