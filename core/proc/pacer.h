/* Paces timers that are due together, so that they leave room for calls.
 *
 * A paced timer's message enters the mailbox on time, so the order of a process's messages does not
 * change. Only the process's turn waits, and any other message gives it that turn at once.
 *
 * Processes are admitted in the order of their timers. A few of them may wait for the CPU, and a
 * window of them may have work under way. A place in the window expires, so a slow or stuck process
 * does not hold up the others. The window grows while a backlog lasts, because a storage with a
 * high latency needs larger batches. Without memory, a process is admitted at once.
 *
 * A process counts once in the queue and once in the window, however many timers it has. */
#ifndef PH_PROC_PACER_H
#define PH_PROC_PACER_H

#include "proc/proc.h"

/* Paces this timer of ph_send_after, whose receiver is local. */
void ph_pace_timer(ph_sys *s, ph_ref timer);
/* True: the process is admitted. Otherwise the waiter with that ref is woken when it is, or the
 * process becomes runnable if the ref is 0. */
bool ph_pacer_enter(ph_proc *p, ph_ref waiter);

/* For those who start processes for their timers. True: PH_PACER_BATCH more may be started now.
 * `mark` belongs to the caller, and secures its share during a backlog. After false, ask again in
 * PH_PACER_POLL_MS. */
enum { PH_PACER_BATCH = 8, PH_PACER_POLL_MS = 1 };
bool ph_pacer_take_batch(const ph_sys *s, uint64_t *mark);

/* A call has caused a later start for a timer. That earns one start now, beside the batches, so
 * no number of callers can outrun the timers. */
void ph_pacer_add_credit(ph_sys *s);
size_t ph_pacer_take_credits(const ph_sys *s, uint64_t *mark); /* since the last use of `mark` */

void ph__pacer_free(ph_sys *s);

#endif
