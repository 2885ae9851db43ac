#include "app/hubs/key_queue.h"

#define KEY_QUEUE "phub.once.key_queue"

typedef struct queue {
  lph_queued_key *keys; /* the user value */
  size_t count, capacity;
} queue;

static queue *check_queue(lua_State *L, int at) {
  return luaL_checkudata(L, at, KEY_QUEUE);
}

static bool is_before(lph_queued_key a, lph_queued_key b) {
  return a.expires != b.expires ? a.expires < b.expires : a.hash < b.hash;
}

void lph_key_queue_new(lua_State *L) {
  *(queue *)lua_newuserdatauv(L, sizeof(queue), 1) = (queue){0};
  luaL_newmetatable(L, KEY_QUEUE);
  lua_setmetatable(L, -2);
}

void lph_key_queue_push(lua_State *L, int at, lph_queued_key key) {
  queue *q = check_queue(L, at);
  if (q->count == q->capacity) {
    size_t capacity = 2 * q->capacity + 1;
    lph_queued_key *keys = lua_newuserdatauv(L, capacity * sizeof *keys, 0);
    if (q->count) memcpy(keys, q->keys, q->count * sizeof *keys);
    lua_setiuservalue(L, at, 1);
    q->keys = keys;
    q->capacity = capacity;
  }
  size_t i = q->count++;
  for (; i && is_before(key, q->keys[(i - 1) / 2]); i = (i - 1) / 2)
    q->keys[i] = q->keys[(i - 1) / 2];
  q->keys[i] = key;
}

static void remove_first(queue *q) {
  lph_queued_key last = q->keys[--q->count];
  size_t i = 0;
  for (size_t child; (child = 2 * i + 1) < q->count; i = child) {
    if (child + 1 < q->count && is_before(q->keys[child + 1], q->keys[child])) child++;
    if (!is_before(q->keys[child], last)) break;
    q->keys[i] = q->keys[child];
  }
  q->keys[i] = last;
}

bool lph_key_queue_pop(lua_State *L, int at, lph_queued_key *out) {
  queue *q = check_queue(L, at);
  if (!q->count) return false;
  *out = q->keys[0];
  while (q->count && !is_before(*out, q->keys[0])) remove_first(q);
  return true;
}

size_t lph_key_queue_count(lua_State *L, int at) {
  return check_queue(L, at)->count;
}
