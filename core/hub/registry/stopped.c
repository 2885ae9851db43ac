/* Static children that were stopped, or have ended for good. */
#include "hub/internal.h"

/* The latest stop counts, by the list under which it was asked for. Once a list has ended it, that
 * stays so: a node that has missed that list hears of it. */
static int compare(const ph_hub *h, const ph_stopped *a, const ph_stopped *b) {
  if (a->version != b->version) return a->version > b->version ? 1 : -1;
  if (a->round != b->round) return a->round > b->round ? 1 : -1;
  int later = ph__number_compare(h, a->num, b->num);
  if (later) return later;
  if (a->over != b->over) return a->over - b->over;
  if (a->keeps_state != b->keeps_state) return a->keeps_state - b->keeps_state;
  return (a->spec > b->spec) - (a->spec < b->spec);
}

/* The release before has the same hash, so it leaves the spec out as long as there is no list. */
uint64_t ph__stopped_hash(const ph_hub *h, const ph_row *r) {
  const ph_stopped *s = r->stopped;
  const ph_nodeent *a = h->sys->nodes[s->num.node];
  uint64_t x = ph_hash64(r->hash ^ ph_ring_hash(a->name, a->name_len)) + a->incarnation;
  x = ~ph_hash64(x ^ s->num.counter) + s->keeps_state;
  return s->version || s->over ? ph_hash64(x ^ s->spec) + s->version * 2 + s->over : x;
}

/* A later list that changes or drops the spec of a stopped child ends the stop. A stop records
 * only the spec's hash, so a change of `durable` is found by comparing with the previous list. */
static bool is_over(const ph_hub *h, const ph_stopped *s, const ph_statics *previous) {
  if (!h->statics.highest || s->over || s->version >= h->statics.highest->version ||
      PH_BROKEN(STOP_STAYS))
    return false;
  const ph_static *x = ph__static_of(h->statics.highest, s->row);
  const ph_static *was = previous ? ph__static_of(previous, s->row) : NULL;
  if (x && was && x->spec->durable != was->spec->durable) return true;
  return !ph__stop_is_of(s, x);
}

bool ph__stop_judge(ph_hub *h, ph_stopped *s, const ph_statics *previous) {
  if (!is_over(h, s, previous)) return false;
  ph__digest_flip(h, s->row, ph__stopped_hash(h, s->row));
  s->over = true;
  s->spec = 0; /* the same on all nodes, whatever each of them had heard of the stop */
  ph__digest_flip(h, s->row, ph__stopped_hash(h, s->row));
  ph__row_dirty(h, s->row);
  return true;
}

int ph__stopped_add(ph_hub *h, ph_row *r, const ph_stopped *s) {
  ph_stopped *x = r->stopped;
  if (x && compare(h, x, s) >= 0) return 0;
  if (!x && !(x = ph_zalloc(h->env, sizeof *x))) return PH_ENOMEM;
  if (r->stopped)
    ph__digest_flip(h, r, ph__stopped_hash(h, r));
  else
    ph_list_push(&h->registry.stops, &x->all);
  ph_list all = x->all;
  *x = *s;
  x->all = all;
  x->row = r;
  r->stopped = x;
  ph__digest_flip(h, r, ph__stopped_hash(h, r));
  (void)ph__stop_judge(h, x, NULL);
  ph__row_dirty(h, r);
  return 1;
}

void ph__stops_forget(ph_hub *h) {
  while (!ph_list_empty(&h->registry.stops)) {
    ph_row *r = PH_CONTAINER(h->registry.stops.next, ph_stopped, all)->row;
    ph__digest_flip(h, r, ph__stopped_hash(h, r));
    ph__stopped_free(h, r);
    ph__row_dirty(h, r);
  }
}

void ph__stopped_free(ph_hub *h, ph_row *r) {
  if (r->stopped) ph_list_remove(&r->stopped->all);
  ph_free(h->env, r->stopped);
  r->stopped = NULL;
}
