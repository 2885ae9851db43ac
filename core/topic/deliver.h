/* How much a subscriber's mailbox takes before the subscriber misses messages. */
#ifndef PH_TOPIC_DELIVER_H
#define PH_TOPIC_DELIVER_H

#include "topic/topic.h"

/* Replaces the limit of 1 MiB of unread bytes for p's subscription, if there is one. A move does
 * not carry the new limit over. */
void ph_topic_set_byte_limit(ph_topics *ts, const ph_proc *p, const char *name, size_t n,
                             size_t bytes);

#endif
