/* Permits, at both ends. A row has at most one that was given from here, and one that this node
 * got. Few exist at a time: each lasts a round trip. */
#include "hub/internal.h"

enum { REST_MS = 30 };

typedef struct permit_key {
  const ph_row *row;
  bool given;
} permit_key;

static uint64_t hash_of(const ph_hub *h, const ph_row *r) {
  return ph_hash64(r->hash ^ h->seed);
}

static bool is_given(const ph_permit *p) {
  return p->by->node->index == PH_SELF;
}

static bool same(const void *item, const void *key) {
  const ph_permit *p = item;
  const permit_key *k = key;
  return p->row == k->row && is_given(p) == k->given;
}

static ph_permit *find(ph_hub *h, const ph_row *r, bool given) {
  permit_key k = {r, given};
  return r->permits ? ph_index_find(&h->permits.by_row, hash_of(h, r), same, &k) : NULL;
}

ph_permit *ph__permit_given(ph_hub *h, const ph_row *r) {
  return find(h, r, true);
}

ph_permit *ph__permit_got(ph_hub *h, const ph_row *r) {
  return find(h, r, false);
}

static void rest_ends(ph_timer *t);

static int add(ph_hub *h, const ph_permit *x) {
  ph_permit *p = ph_index_new(&h->permits.by_row, hash_of(h, x->row), sizeof *p);
  if (!p) return PH_ENOMEM;
  *p = *x;
  ph_timer_init(&p->rest, rest_ends);
  p->row->permits++;
  ph_list_push(&h->permits.all, &p->list);
  return 0;
}

/* reconcile.c looks at the row again, and releases it when nothing else is left. */
static void drop(ph_hub *h, ph_permit *p) {
  ph_row *r = p->row;
  ph_index_remove(&h->permits.by_row, hash_of(h, r), p);
  ph_timer_stop(&h->sys->timers, &p->rest);
  ph_list_remove(&p->list);
  ph_free(h->env, p);
  r->permits--;
  ph__row_dirty(h, r);
}

/* ---- At the arbiter */

static void rest_ends(ph_timer *t) {
  ph_permit *p = PH_CONTAINER(t, ph_permit, rest);
  drop(p->by->hub, p);
}

static void rest(ph_hub *h, ph_permit *p) {
  p->to = &h->self; /* no other node has it, or is to get it */
  p->sent = true;
  if (ph_timer_start(&h->sys->timers, &p->rest, ph_due(h->env, REST_MS))) drop(h, p);
}

void ph__permit_wait(ph_hub *h, ph_row *r) {
  ph_permit p = {.row = r, .by = &h->self};
  if (add(h, &p))
    ph__oom(h);
  else
    rest(h, ph__permit_given(h, r));
}

void ph__permit_give(ph_hub *h, ph_row *r, ph_member *to) {
  ph_permit p = {.row = r,
                 .by = &h->self,
                 .to = to,
                 .num = r->live->num,
                 .serial = ++h->permits.next,
                 .view = h->view.hash,
                 .fresh = r->live->fresh};
  if (add(h, &p)) {
    ph__oom(h);
    return;
  }
  r->live->fresh = false; /* from now on it may run somewhere */
  ph__note(h, "another node is permitted to start a child", r);
  ph__permit_send(h, ph__permit_given(h, r));
}

void ph__permit_send(ph_hub *h, ph_permit *p) {
  ph_batch *b = p->sent ? NULL : ph__out(h, p->to, PH_OUT_PERMIT);
  if (!b) return;
  p->sent = true;
  ph__w_permit(b, p);
}

/* True if the node that has declined would get the next permit too. That node knows something that
 * the arbiter does not: that it is full, or that the start has ended. Asking again at once would be
 * a busy loop. */
static bool asked_again(ph_hub *h, const ph_row *r, const ph_permit *p) {
  return p->view == h->view.hash && ph__home_of(h, r) == p->to;
}

int ph__on_permit_back(ph_hub *h, ph_member *m, ph_rows *in) {
  ph_permit x;
  const char *id;
  size_t n;
  if (ph__r_permit(in, &id, &n, &x)) return PH_EMALFORMED;
  ph_row *r = ph__row_find(h, id, n);
  ph_permit *p = r ? ph__permit_given(h, r) : NULL;
  if (!p || p->to != m || p->serial != x.serial) return 0; /* it was answered before */
  ph_intent *start = ph__intent_find(r, p->num);
  if (start && !x.used) start->fresh = p->fresh;
  if (start && !x.used && asked_again(h, r, p))
    rest(h, p);
  else
    drop(h, p);
  return 0;
}

/* ---- At the node that may start the child */

bool ph__permit_wanted(const ph_hub *h, const ph_permit *p) {
  const ph_row *r = p->row;
  return r->live && ph_number_eq(r->live->num, p->num) && h->life.stage == PH_WORKS &&
         !ph__cannot_run(&h->self, r->live->spec);
}

/* If the links are made anew meanwhile, it comes again. */
static void answer(ph_hub *h, ph_permit *p, bool used) {
  ph_batch *b = ph__out(h, p->by, PH_OUT_PERMIT_BACK);
  p->used = used;
  if (b) ph__w_permit(b, p);
}

void ph__permit_back(ph_hub *h, ph_permit *p, bool used) {
  answer(h, p, used);
  drop(h, p);
}

int ph__on_permit(ph_hub *h, ph_member *m, ph_rows *in) {
  ph_permit x;
  const char *id;
  size_t n;
  if (ph__r_permit(in, &id, &n, &x)) return PH_EMALFORMED;
  ph_row *r = ph__row_get(h, id, n);
  if (!r) return PH_ENOMEM;
  ph__row_dirty(h, r);
  x.row = r;
  x.by = m;
  x.to = &h->self;
  if (x.view != h->view.hash) { /* another arbiter's may be good */
    answer(h, &x, false);
    return 0;
  }
  ph_permit *old = ph__permit_got(h, r);
  if (old && old->by == m && old->serial == x.serial) /* sent again */
    drop(h, old);
  else if (old) /* from an earlier arbiter */
    ph__permit_back(h, old, false);
  return add(h, &x);
}

bool ph__permitted(ph_hub *h, const ph_row *r) {
  const ph_permit *p = ph__permit_got(h, r);
  if (ph__arbiter_of(h, r->hash) == &h->self) return !ph__permit_given(h, r);
  return p && ph__permit_wanted(h, p);
}

/* ---- Views and links */

/* Those that this node has got from there, or has given there; NULL: from anywhere. */
static void drop_all(ph_hub *h, const ph_member *m, bool given) {
  PH_EACH_SAFE(ph_permit, p, &h->permits.all, list)
    if (!m || p->by == m || (given && p->to == m)) drop(h, p);
}

void ph__permits_view(ph_hub *h) {
  PH_EACH_SAFE(ph_permit, p, &h->permits.all, list)
    if (!is_given(p) && p->view != h->view.hash) ph__permit_back(h, p, false);
}

/* What this node has got comes again, and what it has given is sent again. */
void ph__permits_reset(ph_hub *h, ph_member *m) {
  drop_all(h, m, false);
  PH_EACH(ph_permit, p, &h->permits.all, list) {
    if (p->to != m) continue;
    p->sent = false;
    ph__row_dirty(h, p->row);
  }
}

void ph__permits_gone(ph_hub *h, ph_member *m) {
  drop_all(h, m, true);
}
