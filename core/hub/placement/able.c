/* What members say of start functions. There are few of these, so each member has a plain list. */
#include <string.h>

#include "hub/internal.h"

enum { LOOK_MS = 1000, LOOK_MAX_MS = 30000, SOON_MS = 20 };

static bool is_lack(int err) {
  return err == PH_ENOMODULE || err == PH_ENOFUNCTION;
}

static ph_able *find(const ph_member *m, const ph_entry *e) {
  PH_EACH(ph_able, a, &m->able, list)
    if (a->entry == e) return a;
  return NULL;
}

static void drop(ph_hub *h, ph_able *a) {
  ph_list_remove(&a->list);
  ph_timer_stop(&h->sys->timers, &a->timer);
  a->entry->lacking -= is_lack(a->err);
  ph_entry_unref(&h->specs, a->entry);
  ph_free(h->env, a->child);
  ph_free(h->env, a->why);
  ph_free(h->env, a);
}

static void look_again(ph_timer *t);

static ph_able *able_of(ph_hub *h, ph_member *m, ph_entry *e) { /* NULL: no memory */
  ph_able *a = find(m, e);
  if (a) return a;
  a = ph_zalloc(h->env, sizeof *a);
  if (!a) return NULL;
  a->by = m;
  a->entry = e;
  a->err = PH_EAGAIN;
  e->refs++;
  ph_timer_init(&a->timer, look_again);
  ph_list_push(&m->able, &a->list);
  return a;
}

/* Placement looks at all children again, for another node may be theirs. */
static void set(ph_hub *h, ph_able *a, int err) {
  if (a->err == err) return;
  a->entry->lacking += is_lack(err) - is_lack(a->err);
  a->err = err;
  h->reconcile.all_due = true;
  ph__kick(h);
}

int ph__lacks(const ph_member *m, const ph_entry *e) {
  const ph_able *a = e->lacking ? find(m, e) : NULL;
  return a && is_lack(a->err) ? a->err : 0;
}

int ph__cannot_run(const ph_member *m, const ph_spec *s) {
  return ph__qualifies(m, s) ? ph__lacks(m, s->entry) : PH_EPLACEMENT;
}

bool ph__others_may_run(const ph_hub *h, const ph_spec *s) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && !ph__cannot_run(m, s)) return true;
  return false;
}

bool ph__others_may_have(const ph_hub *h, const ph_entry *e) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && !ph__lacks(m, e)) return true;
  return false;
}

/* ---- What is said */

static void write_entry(ph_buf *b, const ph_entry *e) {
  ph_w_str(b, e->module, e->module_len);
  ph_w_str(b, e->function, e->function_len);
}

/* to one member, or to all (NULL) */
static void tell(ph_hub *h, ph_member *to, const ph_able *a) {
  ph_buf b;
  ph__head(h, &b, PH_H_ABLE, 3);
  write_entry(&b, a->entry);
  ph_w_uint(&b, (uint64_t)-a->err);
  if (ph__send(h, to, &b)) ph__oom(h);
}

static bool has(ph_hub *h, ph_member *m, const ph_row *r, ph_entry *e) {
  if (PH_BROKEN(LACKS)) return true;
  const ph_able *a = find(m, e);
  if (a) return a->err == 0;
  if (!able_of(h, m, e)) {
    ph__oom(h);
    return false;
  }
  ph_buf b;
  ph__head(h, &b, PH_H_ABLE_ASK, 3);
  write_entry(&b, e);
  ph_w_str(&b, r->id, r->id_len);
  if (ph__send(h, m, &b)) ph__oom(h);
  return false;
}

bool ph__has(ph_hub *h, ph_member *m, const ph_row *r) {
  return !r->live || has(h, m, r, r->live->spec->entry); /* without a start it is about to end */
}

bool ph__able_asks(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    PH_EACH(const ph_able, a, &m->able, list)
      if (a->err == PH_EAGAIN) return true;
  return false;
}

void ph__able_tell(ph_hub *h, ph_member *to) {
  PH_EACH(const ph_able, a, &h->self.able, list)
    if (a->err != PH_EAGAIN) tell(h, to, a);
}

void ph__able_forget(ph_hub *h, ph_member *m) {
  for (ph_able *a; (a = PH_FIRST(ph_able, &m->able, list));) drop(h, a);
}

/* What no spec names any more can be asked again. A lack is told only once, so the member that has
 * it says when it is forgotten. */
static void forget_unnamed(ph_hub *h, ph_member *m) {
  PH_EACH_SAFE(ph_able, a, &m->able, list) {
    if (a->entry->specs > 0 || a->token || (is_lack(a->err) && m != &h->self)) continue;
    if (is_lack(a->err)) {
      set(h, a, PH_EAGAIN);
      tell(h, NULL, a);
    }
    drop(h, a);
  }
}

void ph__able_tick(ph_hub *h) {
  forget_unnamed(h, &h->self);
  PH_EACH(ph_able, a, &h->self.able, list)
    if (is_lack(a->err) && !ph_timer_armed(&a->timer)) look_again(&a->timer); /* no memory then */
  PH_EACH(ph_member, m, &h->members.all, all) forget_unnamed(h, m);
}

/* ---- This node's own */

static void look(ph_hub *h, ph_able *a) {
  const ph_hub_host *host = &h->node->hub_host;
  if (a->token) return;
  a->token = ++h->children.next_token;
  a->looked_at = ph_now(h->env);
  if (host->check)
    host->check(host->ctx, h, a->entry, a->token);
  else
    ph_hub_checked(h, a->token, 0, NULL);
}

/* for the first time; the answer goes to all */
static void look_for(ph_hub *h, ph_able *a, const char *child, size_t n) {
  if (!a->child) a->child = ph_strndup(h->env, child, n);
  look(h, a);
}

static void look_again(ph_timer *t) {
  ph_able *a = PH_CONTAINER(t, ph_able, timer);
  look(a->by->hub, a);
}

void ph__able_look(ph_hub *h, const ph_entry *e) {
  ph_able *a = e->lacking ? find(&h->self, e) : NULL;
  if (a && is_lack(a->err) && ph_now(h->env) - a->looked_at >= PH_MS(SOON_MS)) look(h, a);
}

const ph_able *ph__able_here(ph_hub *h, ph_entry *e) {
  ph_able *a = able_of(h, &h->self, e);
  if (a && a->err == PH_EAGAIN) look_for(h, a, e->module, e->module_len);
  return a;
}

bool ph__somebody_has(ph_hub *h, const ph_row *r, ph_entry *e) {
  ph_able *a = able_of(h, &h->self, e);
  if (!a) ph__oom(h);
  if (a && a->err == PH_EAGAIN) look_for(h, a, r->id, r->id_len);
  bool any = a && a->err == 0 && !h->self.leaving;
  PH_EACH(ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && !m->leaving && has(h, m, r, e)) any = true;
  return any;
}

/* a lack: until it is there */
static void wait(ph_hub *h, ph_able *a) {
  uint64_t ms = ph_backoff(LOOK_MS, a->looks++, LOOK_MAX_MS);
  if (ph_timer_start(&h->sys->timers, &a->timer, ph_due(h->env, ms))) ph__oom(h);
}

static void log_lack(const ph_hub *h, const char *child, const char *why) {
  ph_logf(h->env, PH_LOG_WARN, "hub %s: %s cannot start child %s: %s", h->id, h->self.node->name,
          child, why);
}

static void keep_why(ph_hub *h, ph_able *a, const char *why) {
  ph_free(h->env, a->why);
  a->why = why ? ph_strndup(h->env, why, strlen(why)) : NULL;
}

int ph__lacks_here(ph_hub *h, const ph_row *r, ph_entry *e, int err, const char *why) {
  ph_able *a = able_of(h, &h->self, e);
  if (!a) return PH_ENOMEM;
  if (a->err == err) return 0;
  log_lack(h, r->id, why);
  keep_why(h, a, why);
  set(h, a, err);
  tell(h, NULL, a);
  a->looks = 0;
  a->looked_at = ph_now(h->env);
  wait(h, a);
  return 0;
}

void ph_hub_checked(ph_hub *h, uint64_t token, int err, const char *why) {
  PH_EACH(ph_able, a, &h->self.able, list) {
    if (a->token != token) continue;
    a->token = 0;
    a->is_broken = err == PH_ESTARTFAILED;
    if (a->is_broken) err = PH_ENOMODULE;
    keep_why(h, a, err ? why : NULL);
    bool news = a->err != err;
    if (news && err) log_lack(h, a->child ? a->child : "?", why);
    set(h, a, err);
    if (news) tell(h, NULL, a);
    if (err)
      wait(h, a);
    else
      a->looks = 0;
    return;
  }
}

/* ---- Messages */

static int read_entry(ph_hub *h, ph_reader *r, ph_entry **out) {
  const char *module, *function;
  size_t m, f;
  if (ph_r_str(r, &module, &m, PH_MAX_ID) || ph_r_str(r, &function, &f, PH_MAX_ID))
    return PH_EMALFORMED;
  *out = ph_entry_get(&h->specs, module, m, function, f);
  return *out ? 0 : PH_ENOMEM;
}

int ph__on_able(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_entry *e;
  uint32_t said;
  int err = read_entry(h, r, &e);
  if (err) return err;
  if (ph_r_u32(r, &said) || said > INT32_MAX) err = PH_EMALFORMED;
  int lack = err ? 0 : -(int)said;
  if (lack && !is_lack(lack) && lack != PH_EAGAIN) err = PH_EMALFORMED;
  ph_able *a = err ? NULL : able_of(h, m, e);
  if (!err && !a) err = PH_ENOMEM;
  if (a) set(h, a, lack);
  if (a && lack == PH_EAGAIN) drop(h, a);
  ph_entry_unref(&h->specs, e);
  return err;
}

int ph__on_able_ask(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_entry *e;
  const char *id;
  size_t n;
  int err = read_entry(h, r, &e);
  if (err) return err;
  if (ph_r_str(r, &id, &n, PH_MAX_ID)) err = PH_EMALFORMED;
  ph_able *a = err ? NULL : able_of(h, &h->self, e);
  if (!err && !a) err = PH_ENOMEM;
  if (a && a->err != PH_EAGAIN) {
    tell(h, m, a);
  } else if (a) {
    look_for(h, a, id, n);
  }
  ph_entry_unref(&h->specs, e);
  return err;
}
