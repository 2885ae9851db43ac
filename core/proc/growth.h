/* Notices mailboxes that keep growing, for operators. It changes nothing else.
 *
 * Nothing is watched until a mailbox is crowded. It is then sampled each second, until it no longer
 * is. It grows if its least length has risen from each window of 10 s to the next for a minute. So
 * bursts do not count, and neither does a backlog that is steady or shrinks. */
#ifndef PH_PROC_GROWTH_H
#define PH_PROC_GROWTH_H

#include "proc/proc.h"

enum { PH_CROWDED = 1024 }; /* messages */

/* The next process whose mailbox keeps growing, or NULL. */
const ph_proc *ph_next_growing(ph_sys *s, ph_index_iter *it);

/* The mailbox has reached a multiple of PH_CROWDED. Without memory, the next one tries again. */
void ph__growth_watch(const ph_proc *p);
void ph__growth_deinit(ph_sys *s);

#endif
