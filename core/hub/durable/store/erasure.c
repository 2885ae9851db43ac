#include "hub/internal.h"

enum { MOST_IN_WRITE = 256 };
enum { LEAST_SHARE = 4 }; /* of the budget, in a write that other background work has filled */

typedef struct erasure {
  ph_list list; /* in ph_erasures.all */
  uint64_t seed;
  size_t name_len;
  char name[]; /* of the mark */
} erasure;

static bool has_seed(const void *item, const void *seed) {
  return ((const erasure *)item)->seed == *(const uint64_t *)seed;
}

bool ph__is_being_erased(const ph_hub *h, uint64_t seed) {
  return ph_index_find(&h->durable.erasures.by_seed, ph_hash64(seed), has_seed, &seed) != NULL;
}

void ph__erase_records(ph_hub *h, ph_key id, uint64_t seed) {
  ph_erasures *erasures = &h->durable.erasures;
  char name[PH_RECORD_NAME];
  if (!h->registry.unstored.noted) return;
  size_t n = ph__name_keyed(seed, PH_LOOSE_MARK, id, name);
  erasure *x = ph_index_new(&erasures->by_seed, ph_hash64(seed), sizeof *x + n);
  if (!x) {
    ph__unstored_all(h); /* which leaves the records out */
    return;
  }
  x->seed = seed;
  x->name_len = n;
  memcpy(x->name, name, n);
  ph_list_push(&erasures->all, &x->list);
  if (!PH_BROKEN(ERASURE_MARK)) ph__unstored(h, PH_RECORD_KEYED, name, n);
}

static void free_first(ph_hub *h) {
  erasure *x = PH_POP(erasure, &h->durable.erasures.all, list);
  ph_index_remove(&h->durable.erasures.by_seed, ph_hash64(x->seed), x);
  ph_free(h->env, x);
}

void ph__erasures_each_mark(ph_hub *h, ph_record_fn *each, void *ctx) {
  PH_EACH(const erasure, x, &h->durable.erasures.all, list)
    each(ctx, PH_RECORD_KEYED, x->name, x->name_len);
}

void ph__erasures_pack(ph_hub *h, ph_buf *changes) {
  ph_erasures *erasures = &h->durable.erasures;
  char bytes[1 + PH_RECORD_NAME];
  PH_ASSERT(erasures->in_write == 0);
  size_t room = ph__disk_room(h, 1), least = ph__budget_bytes(h) / LEAST_SHARE;
  h->cfg.store->erase_bytes = room > least ? room : least;
  PH_EACH(const erasure, x, &erasures->all, list) {
    ph_key key = ph__record_key(PH_RECORD_ERASURE, x->name, x->name_len, bytes);
    ph_w_bin(changes, key.p, key.n);
    ph_w_nil(changes);
    if (++erasures->in_write == MOST_IN_WRITE) break;
  }
}

void ph__erasures_stored(ph_hub *h, int err) {
  ph_erasures *erasures = &h->durable.erasures;
  size_t complete = erasures->in_write && !err ? h->cfg.store->erased : 0;
  PH_ASSERT(complete <= erasures->in_write);
  erasures->in_write = 0;
  for (; complete > 0; complete--) free_first(h);
}

/* Asks for the next write. A failed write is repeated anyway. */
void ph__erasures_run(ph_hub *h) {
  const erasure *x = PH_FIRST(erasure, &h->durable.erasures.all, list);
  if (!x || h->storage.writing || h->storage.err || h->durable.cluster.is_closed) return;
  ph__unstored(h, PH_RECORD_KEYED, x->name, x->name_len);
  ph__disk_spend(h, 0);
}

void ph__erasures_init(ph_hub *h) {
  ph_list_init(&h->durable.erasures.all);
  ph_index_init(&h->durable.erasures.by_seed, h->env);
}

void ph__erasures_end(ph_hub *h) {
  while (!ph_list_empty(&h->durable.erasures.all)) free_first(h);
  ph_index_deinit(&h->durable.erasures.by_seed);
}
