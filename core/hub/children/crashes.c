/* The crashes that do not restart a child: see hub/reports/faults.h. They decide nothing, so unlike
 * those of rejections.c they cannot stop a deploy. */
#include <string.h>

#include "hub/internal.h"
#include "hub/reports/faults.h"

enum { MOST_SERIES = 10000, REASONS_BYTES = 16 << 20 };

typedef struct series {
  ph_list by_age; /* in ph_crashes.by_age */
  uint64_t hash;
  uint64_t last_at; /* ns */
  uint32_t count;
  ph_bytes *reason;
  ph_key id, worker; /* in `names` */
  char names[];
} series;

static bool has_names(const void *item, const void *key) {
  const series *s = item, *wanted = key;
  return ph_key_is(&wanted->id, s->id.p, s->id.n) &&
         ph_key_is(&wanted->worker, s->worker.p, s->worker.n);
}

static void drop(ph_hub *h, series *s) {
  ph_index_remove(&h->children.crashes.series, s->hash, s);
  ph_list_remove(&s->by_age);
  ph_bytes_unref(h->env, s->reason);
  ph_free(h->env, s);
}

static series *oldest(const ph_hub *h) {
  return PH_FIRST(series, &h->children.crashes.by_age, by_age);
}

void ph__crashes_expire(ph_hub *h) {
  uint64_t now = ph_now(h->env);
  for (series *s; (s = oldest(h)) && now - s->last_at >= PH_MS(PH_SETTLED_MS);) drop(h, s);
}

void ph__crashes_end(ph_hub *h) {
  for (series *s; (s = oldest(h));) drop(h, s);
  ph_index_deinit(&h->children.crashes.series);
}

static series *series_new(ph_hub *h, uint64_t hash, ph_key id, ph_key worker) {
  ph_index *all = &h->children.crashes.series;
  if (ph_index_count(all) == MOST_SERIES) drop(h, oldest(h));
  series *s = ph_index_new(all, hash, sizeof *s + id.n + worker.n);
  if (!s) return NULL;
  ph_list_init(&s->by_age);
  s->hash = hash;
  s->id = (ph_key){memcpy(s->names, id.p, id.n), id.n};
  s->worker = (ph_key){memcpy(s->names + id.n, worker.p, worker.n), worker.n};
  return s;
}

void ph__note_crash(void *child, const char *worker_id, size_t n, ph_bytes *reason) {
  const ph_child *c = child;
  ph_hub *h = c->hub;
  ph_crashes *all = &h->children.crashes;
  ph_key id = {c->row->id, c->row->id_len}, worker = {worker_id, n};
  uint64_t hash = ph_hash(worker_id, n, c->row->hash);
  ph__crashes_expire(h);
  series *s = ph_index_find(&all->series, hash, has_names, &(series){.id = id, .worker = worker});
  if (!s && !(s = series_new(h, hash, id, worker))) return;
  s->count++;
  s->last_at = ph_now(h->env);
  ph_bytes_unref(h->env, s->reason);
  /* An error may be as large as a message, so it is kept only within its share. The log has it. */
  bool fits = reason->len <= REASONS_BYTES / ph_index_count(&all->series);
  s->reason = fits ? ph_bytes_ref(reason) : NULL;
  ph_list_remove(&s->by_age);
  ph_list_push(&all->by_age, &s->by_age);
}

bool ph_hub_next_crashes(ph_hub *h, ph_index_iter *it, ph_crash_series *out) {
  for (const series *s; (s = ph_index_next(&h->children.crashes.series, it));) {
    *out = (ph_crash_series){s->id, s->worker, s->reason, s->count, ph_now(h->env) - s->last_at};
    bool has_lost_supervisor = s->worker.n > 0 && !ph_hub_find(h, s->id.p, s->id.n);
    if (out->age < PH_MS(PH_SETTLED_MS) && !has_lost_supervisor) return true;
  }
  return false;
}
