/* Which records of the storage have changed since they were last written. Each is noted once,
 * however often it changes. */
#include <string.h>

#include "hub/internal.h"

static bool same_key(const void *item, const void *key) {
  const ph_record_key *k = item;
  return ph_key_is(key, k->bytes, k->len);
}

ph_key ph__record_key(ph_record_kind kind, const void *name, size_t n, char *out) {
  out[0] = (char)kind;
  memcpy(out + 1, name, n);
  return (ph_key){out, 1 + n};
}

bool ph__record_keys_have(const ph_hub *h, const ph_index *keys, ph_key key) {
  return ph_index_find(keys, ph_hash(key.p, key.n, h->seed), same_key, &key) != NULL;
}

void ph__unstored(ph_hub *h, ph_record_kind kind, const void *name, size_t n) {
  ph_unstored *u = &h->registry.unstored;
  if (!u->noted || u->all) return;
  char bytes[1 + PH_RECORD_NAME];
  n = ph__record_key(kind, name, n, bytes).n;
  uint64_t hash = ph_hash(bytes, n, h->seed);
  if (ph_index_find(&u->keys, hash, same_key, &(ph_key){bytes, n})) return;
  if (ph_index_count(&u->keys) == 0) ph__kick(h);
  ph_record_key *k = ph_index_new(&u->keys, hash, sizeof *k + n);
  if (!k) {
    ph__unstored_all(h);
    return;
  }
  k->len = (uint16_t)n;
  memcpy(k->bytes, bytes, n);
}

void ph__unstored_all(ph_hub *h) {
  h->registry.unstored.all = h->registry.unstored.noted;
  ph__kick(h);
}

void ph__record_keys_free(ph_index *keys) {
  const ph_env *env = keys->env;
  ph_index_iter it = {0};
  for (void *k; (k = ph_index_next(keys, &it));) ph_free(env, k);
  ph_index_deinit(keys);
  ph_index_init(keys, env);
}
