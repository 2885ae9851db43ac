/* Reads of subscriptions for people who debug a process. */
#ifndef PH_TOPIC_INSPECT_H
#define PH_TOPIC_INSPECT_H

#include "proc/proc.h"

/* The name of the next topic that p has subscribed to, or NULL. *at is NULL at first. */
const ph_bytes *ph_next_topic(const ph_proc *p, const void **at);

#endif
