/* Interrupts for a profiler, at a fixed rate of the CPU time of the interpreter's thread.
 *
 * The kernel sends them while that thread runs. So they meet slices of any length, also if the
 * standby gets no core meanwhile, and they never reach a thread that sleeps in a system call. */
#ifndef PH_SAMPLING_H
#define PH_SAMPLING_H

#include "net/tcp/loop.h"

/* Called in the signal's handler, and only during a slice. It stands for `count` intervals. */
typedef void (*ph_sample_fn)(void *ctx, int count);

/* interval: ns, below a second. Returns 0, or an errno. A loop has one sampler at a time. */
[[nodiscard]] int ph_sampling_start(ph_loop *l, long interval, ph_sample_fn sample, void *ctx);
void ph_sampling_stop(ph_loop *l);

#endif
