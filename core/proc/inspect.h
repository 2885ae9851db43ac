/* Reads of a process that few callers need. They change nothing, and the system must not change
 * between the calls of one iteration. */
#ifndef PH_PROC_INSPECT_H
#define PH_PROC_INSPECT_H

#include "proc/proc.h"

/* The i-th registered name of p, from 0. */
bool ph_name_at(const ph_proc *p, size_t i, ph_key *out);

/* The message of the next timer that will send to p, or NULL. An iteration scans all refs. */
ph_msg *ph_next_timer(const ph_proc *p, ph_index_iter *it, uint64_t *due);

bool ph_is_timer_pending(ph_sys *s, ph_ref timer); /* of ph_send_after */
bool ph_is_linked(ph_proc *p, ph_pid other);       /* but not as a child to its parent */

#endif
