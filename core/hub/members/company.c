#include "hub/members/company.h"

#include <stdio.h>
#include <string.h>

#include "hub/internal.h"

enum { MOST = 1 << 16 /* in a message */ };
enum { UNKNOWN = 2 }; /* the storage of a member that only others have told of; real ones are odd */

static void changed(ph_hub *h) {
  ph__unstored(h, PH_RECORD_COMPANY, "", 0);
}

static void miss(ph_hub *h, ph_fellow *f, bool missed) {
  h->company.missed += (size_t)missed - (size_t)f->missed;
  f->missed = missed;
  f->told = false;
}

static void drop(ph_hub *h, ph_fellow *f) {
  miss(h, f, false);
  ph_list_remove(&f->list);
  ph_free(h->env, f);
  changed(h);
}

static ph_fellow *add(ph_hub *h) { /* NULL: no memory */
  ph_fellow *f = ph_zalloc(h->env, sizeof *f);
  if (f) ph_list_push(&h->company.all, &f->list);
  return f;
}

static void name(ph_hub *h, ph_fellow *f, uint64_t storage, const char *text, size_t n) {
  f->storage = storage;
  snprintf(f->name, sizeof f->name, "%.*s", (int)n, text);
  changed(h);
}

static bool is_named(const ph_fellow *f, const char *text, size_t n) {
  return ph_same(f->name, strlen(f->name), text, n);
}

void ph__company_begin(ph_hub *h) {
  ph_list_init(&h->company.all);
  h->self.footing = (ph_footing){.founded = h->started, .step = PH_STANDS};
  if (h->cfg.store) h->self.footing.storage = ph_random64(h->env) | 1;
  h->company.is_from_backup = h->cfg.store && h->cfg.store->is_backup;
}

void ph__company_end(ph_hub *h) {
  ph__fence_end(&h->company.fence);
  for (ph_fellow *f; (f = PH_POP(ph_fellow, &h->company.all, list));) ph_free(h->env, f);
}

bool ph__is_renamed(const ph_hub *h) {
  const ph_nodeent *self = h->self.node;
  return h->company.last_name && h->company.last_name != ph_ring_hash(self->name, self->name_len);
}

/* ---- Fellows come and go */

/* A node that comes with another storage under the same name has lost the old one. */
static ph_fellow *comes_back(ph_hub *h, const ph_member *m) {
  ph_fellow *best = NULL;
  int most = 0;
  PH_EACH(ph_fellow, f, &h->company.all, list) {
    int fits =
        2 * (f->storage == m->footing.storage) + is_named(f, m->node->name, m->node->name_len);
    if (f->member || fits <= most) continue;
    best = f;
    most = fits;
  }
  return best;
}

static void stored(ph_hub *h, ph_fence *) {
  ph__include_check(h);
}

static int meet(ph_hub *h, ph_member *m, uint64_t storage) {
  ph_fellow *f = m->fellow ? m->fellow : comes_back(h, m);
  if (!f && !storage) return 0;
  if (!f && !(f = add(h))) return PH_ENOMEM;
  name(h, f, storage == UNKNOWN && f->storage ? f->storage : storage, m->node->name,
       m->node->name_len);
  f->member = m;
  m->fellow = f;
  if (h->cfg.store) ph__fence(h, &h->company.fence, PH_DISK, stored);
  return 0;
}

/* While this hub leaves or waits itself, it goes on missing even a member that has handed all on.
 */
void ph__company_gone(ph_hub *h, ph_member *m, bool handed_on) {
  ph_fellow *f = m->fellow;
  bool stays = h->life.stage == PH_WORKS && !ph__restores(h);
  m->footing = (ph_footing){0};
  m->fellow = NULL;
  if (handed_on) h->self.footing.doubled = false;
  if (!f) return;
  f->member = NULL;
  miss(h, f, true);
  if ((handed_on && stays) || !f->storage) drop(h, f);
}

static void forget(ph_hub *h, ph_fellow *f) {
  drop(h, f);
  h->self.footing.doubled = false;
  h->company.changed = true;
  ph__kick(h);
}

void ph__company_forget(ph_hub *h, const char *text, size_t n) {
  PH_EACH_SAFE(ph_fellow, f, &h->company.all, list)
    if (!f->member && is_named(f, text, n)) forget(h, f);
}

void ph__company_forget_storage(ph_hub *h, uint64_t storage) {
  PH_EACH_SAFE(ph_fellow, f, &h->company.all, list)
    if (!f->member && f->storage == storage) forget(h, f);
}

void ph__company_renew(ph_hub *h, uint64_t storage) {
  h->self.footing.storage = storage;
  changed(h);
}

void ph__company_restores(ph_hub *h) {
  h->self.footing.step = PH_MISSES;
}

/* ---- Messages: storage, founded, step, doubled, [storage, name ...] */

/* A record has all fellows. A message has those that are missed, once this hub works. */
static bool is_told(const ph_hub *h, const ph_fellow *f, bool record) {
  return record ? f->storage != 0 : f->missed && !ph__restores(h);
}

void ph__w_company(const ph_hub *h, ph_buf *b, bool record) {
  uint32_t n = 0;
  ph_w_uint(b, h->self.footing.storage);
  ph_w_uint(b, h->self.footing.founded);
  ph_w_uint(b, record ? PH_MISSES : h->self.footing.step);
  ph_w_bool(b, !record && h->self.footing.doubled);
  PH_EACH(const ph_fellow, f, &h->company.all, list) n += is_told(h, f, record);
  ph_w_array(b, 2 * n);
  PH_EACH(const ph_fellow, f, &h->company.all, list) {
    if (!is_told(h, f, record)) continue;
    ph_w_uint(b, f->storage);
    ph_w_cstr(b, f->name);
  }
}

static int miss_too(ph_hub *h, uint64_t storage, const char *text, size_t n, bool told) {
  if (storage == h->self.footing.storage && told) return 0;
  PH_EACH(ph_fellow, f, &h->company.all, list) {
    bool named = is_named(f, text, n), known = storage != UNKNOWN && f->storage != UNKNOWN;
    if (known ? f->storage != storage || !(told || named) : !named) continue;
    f->told = told;
    return 0;
  }
  ph_fellow *f = add(h);
  if (!f) return PH_ENOMEM;
  name(h, f, storage, text, n);
  miss(h, f, true);
  f->told = told;
  return 0;
}

static int read_missed(ph_hub *h, ph_reader *r, bool told) {
  uint32_t fields;
  int err = ph_r_array(r, &fields) || fields % 2 || fields > 2 * MOST ? PH_EMALFORMED : 0;
  for (; !err && fields > 0; fields -= 2) {
    uint64_t storage;
    const char *text;
    size_t n;
    if (ph_r_uint(r, &storage) || ph_r_str(r, &text, &n, PH_MAX_NAME)) return PH_EMALFORMED;
    err = miss_too(h, storage, text, n, told);
  }
  return err;
}

/* Releases up to 0.2.0 did not store the node's own name. */
static int read_record(ph_hub *h, ph_reader *r) {
  const char *text;
  size_t n;
  int err = read_missed(h, r, false);
  if (err || !ph_reader_left(r)) return err;
  if (ph_r_str(r, &text, &n, PH_MAX_NAME)) return PH_EMALFORMED;
  h->company.last_name = ph_ring_hash(text, n);
  return 0;
}

int ph__r_company(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_footing *own = &h->self.footing, x;
  uint64_t step;
  if (ph_r_uint(r, &x.storage) || ph_r_uint(r, &x.founded) || ph_r_uint(r, &step) ||
      step > PH_WHOLE || ph_r_bool(r, &x.doubled) || x.founded == 0)
    return PH_EMALFORMED;
  if (m->phase == PH_OBSERVES) return 0;
  bool first = !m->footing.founded;
  x.step = (ph_footing_step)step;
  m->footing = x;
  if (ph__observes(h)) return 0;
  if (m == &h->self) return read_record(h, r);
  if (first && meet(h, m, x.storage)) {
    m->footing.founded = 0;
    return PH_ENOMEM;
  }
  if ((x.storage || x.step < PH_STANDS) && x.founded < own->founded && !PH_BROKEN(FOUNDED)) {
    own->founded = x.founded; /* This hub gets its rows, and has yet to learn who else has some. */
    ph__company_restores(h);
    changed(h);
  }
  bool learns = m->phase == PH_MEETING || ph__restores(h);
  return learns && x.step >= PH_STANDS ? read_missed(h, r, true) : 0;
}

/* ---- Conclusions */

/* It shares the view of a hub that has gone on meanwhile. That one knows better who is missed. */
static void works_again(ph_hub *h, const ph_member *like) {
  PH_EACH_SAFE(ph_fellow, f, &h->company.all, list)
    if (!f->member && !f->told) drop(h, f);
  h->self.footing.step = PH_STANDS;
  h->self.footing.doubled = like->footing.doubled;
}

/* Has every member said at least that, of this view? */
static bool all_say(const ph_hub *h, ph_footing_step step) {
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED) continue;
    if (m->footing.step < step || m->view != h->view.hash) return false;
  }
  return h->self.footing.step >= step;
}

static void release(ph_hub *h) {
  size_t disks = h->cfg.store != NULL;
  PH_EACH_SAFE(ph_fellow, f, &h->company.all, list) {
    disks += f->member && f->member->phase == PH_INCLUDED && f->storage;
    if (!f->member) drop(h, f);
  }
  if (h->company.is_from_backup) changed(h);
  h->company.is_from_backup = false;
  h->self.footing.doubled = disks > 1 && disks > h->members.others;
}

/* An observer waits as long as a member does. */
static void observe(ph_hub *h) {
  h->self.footing.step = PH_STANDS;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->footing.founded && m->footing.step < PH_STANDS) ph__company_restores(h);
}

/* The registers need only a majority of the voters, as in a partition. Plain children have no such
 * protection, so only hubs with a `founding_size` take this way. Backups are from different
 * moments, and the absent one may have a later roster, whose table would replace new claims. */
static bool needs_absent(const ph_hub *h, ph_roster_check *views_latest_roster) {
  if (!h->company.missed || PH_BROKEN(COMPANY)) return false;
  return h->cfg.founding_size <= 1 || h->company.is_from_backup || !views_latest_roster(h);
}

bool ph__company_look(ph_hub *h, ph_roster_check *views_latest_roster) {
  ph_footing *own = &h->self.footing, before = *own;
  if (ph__observes(h)) {
    observe(h);
    return false;
  }
  PH_EACH(ph_member, m, &h->members.all, all) {
    bool silent = m->phase == PH_INCLUDED && !m->footing.founded && !m->fellow;
    if (silent && ph__stores(h) && meet(h, m, UNKNOWN)) ph__oom(h);
  }
  PH_EACH_SAFE(ph_fellow, f, &h->company.all, list) {
    bool self = !f->member && is_named(f, h->self.node->name, h->self.node->name_len);
    if (!f->missed || !(self || (f->member && f->member->phase == PH_INCLUDED))) continue;
    self ? drop(h, f) : miss(h, f, false);
    h->self.footing.doubled = false; /* its disk may have lost something */
  }
  PH_EACH(const ph_member, m, &h->members.all, all) {
    const ph_footing *x = &m->footing;
    if (m->phase != PH_INCLUDED || x->step < PH_STANDS || x->founded > own->founded) continue;
    if (m->view != h->view.hash && ph__stores(h)) continue;
    if (x->founded < own->founded) changed(h);
    own->founded = x->founded;
    if (ph__restores(h)) works_again(h, m);
  }
  if (ph__restores(h)) own->step = needs_absent(h, views_latest_roster) ? PH_MISSES : PH_MET;
  if (own->step == PH_WHOLE && all_say(h, PH_WHOLE)) release(h);
  return own->step != before.step || (own->founded != before.founded && ph__stores(h));
}

bool ph__company_allows(ph_hub *h) {
  if (!ph__restores(h)) return true;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && m->footing.founded > h->self.footing.founded) return false;
  if (h->life.stage != PH_WORKS || !ph__all_met(h) || !all_say(h, PH_MET)) return false;
  if (h->company.missed) ph_note(h->env, "a majority resumes after an outage", NULL, 0);
  h->self.footing.step = PH_STANDS;
  ph__tell_view(h, NULL);
  return true;
}

/* ---- Who is waited for */

const char *ph__company_awaited(const ph_hub *h, const char *prev) {
  const ph_list *l = prev ? &PH_CONTAINER(prev, const ph_fellow, name)->list : &h->company.all;
  if (!ph__restores(h) && !ph__misses_states(h)) return NULL;
  while ((l = l->next) != &h->company.all)
    if (PH_CONTAINER(l, ph_fellow, list)->missed) return PH_CONTAINER(l, ph_fellow, list)->name;
  return NULL;
}

bool ph__awaits_absent(const ph_hub *h) {
  bool misses = h->self.footing.step == PH_MISSES;
  if (!ph__restores(h) || !h->view.settled || !ph__all_met(h)) return false;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED || ph__left_out(m)) continue;
    if (m->view != h->view.hash) return false;
    misses |= m->footing.step == PH_MISSES;
  }
  return misses;
}

bool ph__company_waits(const ph_hub *h) {
  if (h->life.stage != PH_WORKS) return false;
  if (!ph__restores(h)) return h->company.missed && ph__durable_format_1_rows(&h->durable);
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->footing.founded && m->footing.step == PH_MISSES) return true;
  return h->company.missed > 0;
}
