/* The expired idempotency keys that a sweep has yet to remove: a binary heap in Lua's memory. */
#ifndef LPH_KEY_QUEUE_H
#define LPH_KEY_QUEUE_H

#include "lphub.h"

typedef struct lph_queued_key {
  uint64_t expires, hash;
} lph_queued_key;

void lph_key_queue_new(lua_State *L); /* pushes an empty queue */
/* `at` is the absolute index of a queue on the stack. Raises if there is no memory. */
void lph_key_queue_push(lua_State *L, int at, lph_queued_key key);
/* Takes the key that has expired first, and drops its duplicates. False: the queue is empty. */
bool lph_key_queue_pop(lua_State *L, int at, lph_queued_key *out);
size_t lph_key_queue_count(lua_State *L, int at);

#endif
