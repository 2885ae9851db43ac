#include "topic/inspect.h"

#include "topic/internal.h"

const ph_bytes *ph_next_topic(const ph_proc *p, const void **at) {
  const ph__own *subscription = ph__next_subscription(p, *at);
  *at = subscription;
  return subscription ? subscription->m.key.topic->name : NULL;
}
