/* Stops of children that have a register. Such a start ends only after a tombstone is committed,
 * which the register's owner writes. So the stop is passed on to the node that holds the child, or
 * to the arbiter if no node does.
 *
 * A stop names one start, and its requester sends it again until that start has ended. It cannot
 * delete the state of a later start, however often it arrives. The tombstone and the news of the
 * end carry the stop's identity as their cause, so of concurrent stops only one succeeds.
 *
 * A row of PH_H_REMOVE: id, the start's number, cause, hops. */
#include "hub/internal.h"

enum { MOST_HOPS = 6 };

typedef struct stop {
  struct stop *next; /* of the same row, in the order of arrival */
  ph_row *row;
  ph_number start;
  uint64_t cause, hops;
  bool passed_on;
} stop;

static bool is_of_row(const void *item, const void *row) {
  return ((const stop *)item)->row == row;
}

static uint64_t slot_of(const ph_hub *h, const ph_row *r) {
  return ph_hash64(r->hash ^ h->seed);
}

static stop *first_of(const ph_hub *h, const ph_row *r) {
  const ph_index *all = &h->requests.stops;
  return ph_index_count(all) ? ph_index_find(all, slot_of(h, r), is_of_row, r) : NULL;
}

/* The first one stays in the index, as the head of the list. */
static int keep(ph_hub *h, const stop *x) {
  stop *last = first_of(h, x->row);
  if (!last && !(last = ph_index_new(&h->requests.stops, slot_of(h, x->row), sizeof *last)))
    return PH_ENOMEM;
  last->row = x->row;
  for (; last->next; last = last->next) {
    if (last->next->cause != x->cause || !ph_number_eq(last->next->start, x->start)) continue;
    last->next->passed_on = false;
    return 0;
  }
  if (!(last->next = ph_alloc(h->env, sizeof *x))) return PH_ENOMEM;
  *last->next = *x;
  return 0;
}

static ph_member *holder_of(const ph_row *r) {
  const ph_fact *best = r->facts;
  for (const ph_fact *f = best; f; f = f->next)
    if (f->state == PH_FACT_RUNNING || (best->state == PH_FACT_STOPPING && f->state != best->state))
      best = f;
  return best ? best->owner : NULL;
}

static void pass_on(ph_hub *h, stop *x, ph_member *to) {
  x->passed_on = true;
  ph_batch *b = to && to != &h->self && x->hops < MOST_HOPS ? ph__out(h, to, PH_OUT_REMOVE) : NULL;
  if (!b) return;
  ph__w_numbered(b, x->row, x->start);
  ph_w_uint(&b->body, x->cause);
  ph_w_uint(&b->body, x->hops + 1);
}

/* A first start that has failed is deleted only through the handle whose claim found no state. */
static int delete_failed(ph_hub *h, stop *x) {
  ph_child *c = x->row->child;
  x->passed_on = true; /* the holder reports the failure again if the start is still there */
  if (c->state != PH_CH_FAILED || !ph_number_eq(ph__child_num(c), x->start)) return 0;
  if (!ph__saver_of(c)) return ph__end_for(h, x->row, x->start, PH_CAUSE_WITHDRAWN);
  if (ph__has_fresh_register(c)) return ph__saved_ends(h, c, x->cause);
  ph__child_failed(h, c);
  return 0;
}

/* A child with exactly_once ends by itself, once nobody needs its records. The stop stays in the
 * list until then, so that each instance is asked. */
static int stop_here(ph_hub *h, const stop *x) {
  ph_child *c = x->row->child;
  if (!ph__once_must_ask(c)) return ph__saved_ends(h, c, x->cause);
  ph__sleeper_awaited(h, x->row);
  ph__once_ask_to_stop(h, c, x->cause);
  return 0;
}

/* ... so the arbiter deletes such a child only if no node has its code. Otherwise the stop stays in
 * the list until the child has a holder. */
static int stop_unattended(ph_hub *h, const stop *x) {
  bool awaits_holder = x->row->live->spec->exactly_once && !ph_row_lacks(h, x->row);
  return awaits_holder ? 0 : ph__unattended_remove(h, x->row, x->start, x->cause);
}

/* The directory has the stop. Whoever holds the row is to look for its mark. */
static void pass_hint(ph_hub *h, stop *x, ph_member *to) {
  ph_row *r = x->row;
  pass_on(h, x, r->child ? NULL : to);
  if (r->child) h->directory->check_stops(h);
  bool has_no_holder = r->live && ph__may_attend(h, r) && ph_row_lacks(h, r);
  if (has_no_holder && ph__unattended_remove(h, r, r->live->num, PH_CAUSE_MARKED)) ph__oom(h);
}

/* Carries the stop out, or passes it on to the node that is to do so. */
static void carry_out(ph_hub *h, stop *x) {
  ph_row *r = x->row;
  ph_member *holder = holder_of(r), *arbiter = h->view.agreed ? ph__arbiter_of(h, r->hash) : NULL;
  bool is_known = ph__intent_find(r, x->start) != NULL;
  int err = 0;
  if (x->cause == PH_CAUSE_MARKED) {
    pass_hint(h, x, holder ? holder : arbiter);
    return;
  }
  if (x->cause == PH_CAUSE_FAILED && holder == &h->self)
    err = delete_failed(h, x);
  else if (x->cause == PH_CAUSE_FAILED)
    pass_on(h, x, holder);
  else if (is_known && ((arbiter == &h->self && !ph__has_register(h, r)) || PH_BROKEN(STOP)))
    err = ph__end_start(h, r, x->start, x->cause);
  else if (!is_known || !ph__has_register(h, r))
    pass_on(h, x, arbiter);
  else if (holder != &h->self && ph__may_attend(h, r))
    err = stop_unattended(h, x);
  else if (holder != &h->self)
    pass_on(h, x, holder ? holder : arbiter);
  else if (ph_number_eq(ph__child_num(r->child), x->start))
    err = stop_here(h, x);
  if (err) ph__oom(h);
}

void ph__stops_look(ph_hub *h, ph_row *r) {
  stop *head = first_of(h, r);
  if (!head) return;
  for (stop **at = &head->next, *x; (x = *at);) {
    if (!x->passed_on && !ph__is_ended(h, x->start)) carry_out(h, x);
    if (!ph__is_ended(h, x->start) && !x->passed_on) {
      at = &x->next;
      continue;
    }
    *at = x->next;
    ph_free(h->env, x);
  }
  if (head->next) return;
  ph_index_remove(&h->requests.stops, slot_of(h, r), head);
  ph_free(h->env, head);
}

void ph__remove_start(ph_hub *h, ph_row *r, ph_number start, uint64_t cause) {
  if (keep(h, &(stop){.row = r, .start = start, .cause = cause})) ph__oom(h);
}

int ph__on_remove(ph_hub *h, ph_member *, ph_rows *in) {
  const char *id;
  size_t n;
  stop x = {0};
  if (ph__r_numbered(in, &id, &n, &x.start) || ph_r_uint(&in->r, &x.cause) ||
      ph_r_uint(&in->r, &x.hops))
    return PH_EMALFORMED;
  if (ph__observes(h) || ph__is_ended(h, x.start)) return 0;
  if (!(x.row = ph__row_get(h, id, n))) return PH_ENOMEM;
  ph__sleeper_awaited(h, x.row);
  ph__row_dirty(h, x.row);
  return keep(h, &x);
}

void ph__stops_use_nodes(ph_hub *h) {
  ph_index_iter it = {0};
  for (const stop *x; (x = ph_index_next(&h->requests.stops, &it));)
    while ((x = x->next)) h->sys->nodes[x->start.node]->used = true;
}

void ph__stops_end(ph_hub *h) {
  ph_index_iter it = {0};
  for (stop *x; (x = ph_index_next(&h->requests.stops, &it));)
    for (stop *next; x; x = next) {
      next = x->next;
      ph_free(h->env, x);
    }
  ph_index_deinit(&h->requests.stops);
}
