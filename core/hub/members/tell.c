/* What the other hubs are told: single messages at once, rows gathered and sent at the end of the
 * turn (ph__flush), or before anything that rests on them. */
#include "hub/internal.h"

static int command(const ph_hub *h, const ph_member *m, uint32_t type, const ph_buf *b) {
  const ph_port *port = &h->sys->port;
  if (!m->node->peer) return 0;
  ph_sys_before_send(h->sys);
  return port->command(port->ctx, type, m->node->peer, 0, ph_buf_at(b), ph_buf_size(b));
}

static int send(const ph_hub *h, const ph_member *m, const ph_buf *b) {
  return command(h, m, PH_CMD_SEND, b);
}

int ph__send(ph_hub *h, const ph_member *to, ph_buf *b) {
  int err = b->oom ? PH_ENOMEM : 0;
  if (to && !err) err = send(h, to, b);
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (!to && !err && ph__hears(m)) err = send(h, m, b);
  if (err == PH_ETOOLARGE)
    ph_logf(h->env, PH_LOG_ERROR,
            "hub %s: a message of %zu bytes cannot be sent: raise max_message", h->id,
            ph_buf_size(b));
  ph_buf_deinit(b);
  return err;
}

void ph__link_reset(ph_hub *h, const ph_member *m) {
  const ph_port *port = &h->sys->port;
  uint64_t peer = m->node->peer;
  if (peer && port->command(port->ctx, PH_CMD_RESET, peer, 0, NULL, 0)) ph__oom(h);
}

int ph__send_number(ph_hub *h, const ph_member *to, uint64_t type, uint64_t value) {
  ph_buf b;
  ph__head(h, &b, type, 1);
  ph_w_uint(&b, value);
  return ph__send(h, to, &b);
}

int ph__send_urgent(ph_hub *h, const ph_member *to, uint64_t type, uint64_t value) {
  ph_buf b;
  ph__head(h, &b, type, 1);
  ph_w_uint(&b, value);
  int err = b.oom ? PH_ENOMEM : command(h, to, PH_CMD_URGENT, &b);
  ph_buf_deinit(&b);
  return err;
}

int ph__send_id(ph_hub *h, const ph_member *to, uint64_t type, const char *id, size_t n) {
  ph_buf b;
  ph__head(h, &b, type, 1);
  ph_w_str(&b, id, n);
  return ph__send(h, to, &b);
}

/* ---- Rows */

static inline bool has_rows(const ph_batch *b) {
  return b && (ph_buf_size(&b->body) > 0 || b->body.oom);
}

int ph__batch_send(ph_hub *h, ph_batch **slot, ph_member *to) {
  ph_batch *b = *slot;
  if (!has_rows(b)) return 0;
  ph_buf out;
  int err = ph__batch_pack(h, b, &out);
  if (err)
    ph_buf_deinit(&out);
  else if (to)
    err = ph__send(h, to, &out);
  else if (b->type == PH_H_CHANGES)
    err = ph__synchronization(h)->spread(ph__self(h, PH_SYNCHRONIZATION), h, &out);
  else
    err = ph__send(h, NULL, &out);
  ph__batch_reset(h, b);
  return err;
}

ph_batch *ph__out(ph_hub *h, ph_member *m, int which) {
  static const uint64_t types[PH_OUT_COUNT] = {
      PH_H_START, PH_H_STOP,    PH_H_RESULT, PH_H_SETTLED,     PH_H_UNSURE,   PH_H_MAIL,
      PH_H_MOVE,  PH_H_CHANGES, PH_H_PERMIT, PH_H_PERMIT_BACK, PH_H_REGISTER, PH_H_REMOVE};
  const ph_batch *b = m->out[which], *stops = m->out[PH_OUT_STOP];
  if (b && ph__batch_size(b) > PH_BATCH_BYTES) ph__flush(h); /* what it rests on goes first */
  /* A stop that was asked for first must not end a start that was asked for later. */
  if (which == PH_OUT_START && stops && ph_buf_size(&stops->body) > 0) ph__flush(h);
  return ph__batch(h, &m->out[which], types[which]);
}

static ph_batch *changes(ph_hub *h, const ph_row *r) {
  size_t i = ph__bucket(r->hash);
  h->registry.filling[i / 8] &=
      (uint8_t) ~(1u << (i % 8)); /* from now on it has a word of this hub's own */
  if (ph__alone(h)) return NULL;
  if (h->members.changes && ph__batch_size(h->members.changes) > PH_BATCH_BYTES &&
      ph__batch_send(h, &h->members.changes, NULL))
    ph__oom(h);
  return ph__batch(h, &h->members.changes, PH_H_CHANGES);
}

void ph__tell_row(ph_hub *h, const ph_row *r) {
  ph_batch *b = changes(h, r);
  if (b) h->members.changes_add = true;
  if (b) ph__w_starts(h, b, r);
}

void ph__tell_stopped(ph_hub *h, const ph_row *r) {
  ph_batch *b = changes(h, r);
  if (b) ph__w_ended(b, r, r->stopped->num, false);
}

int ph__end_for(ph_hub *h, ph_row *r, ph_number num, uint64_t cause) {
  int err = ph__ended_add(h, r, num, cause);
  if (err < 0) return err;
  ph_batch *b = changes(h, r);
  if (b) ph__w_ended(b, r, num, false);
  return 0;
}

int ph__end(ph_hub *h, ph_row *r, ph_number num) {
  return ph__end_for(h, r, num, PH_CAUSE_PLAIN);
}

int ph__end_intent(ph_hub *h, ph_row *r, const ph_intent *in, uint64_t cause) {
  const ph_static *x = h->statics.highest ? ph__static_of(h->statics.highest, r) : NULL;
  ph_stopped s = {.num = in->num, .version = h->statics.highest ? h->statics.highest->version : 0};
  bool is_static = h->statics.highest ? x != NULL : in->proposed;
  if (is_static) s.spec = ph__spec_hash(x ? x->spec : in->spec);
  s.round = ph__next_round(r);
  s.over = !is_static; /* a start of the program's has inherited a retired state, which ends now */
  int err = is_static || ph__is_retired(r) ? ph__stopped_add(h, r, &s) : 0;
  return err < 0 ? err : ph__end_for(h, r, s.num, cause);
}

void ph__own_fact_changed(ph_child *c) {
  ph_hub *h = c->hub;
  if (ph__alone(h) || !ph_list_empty(&c->to_tell) || ph__own_fact(c)->state == PH_FACT_ARRIVING)
    return;
  ph_list_push(&h->members.facts_to_tell, &c->to_tell);
  ph__kick(h);
}

void ph__own_fact_gone(ph_child *c) {
  ph_hub *h = c->hub;
  ph_fact *f = ph__own_fact(c);
  ph_list_remove(&c->to_tell);
  if (!ph__alone(h) && f->state != PH_FACT_ARRIVING) {
    ph_batch *b = ph__batch(h, &h->members.facts, PH_H_FACTS);
    ph__fact_update(f, 0, c->served ? PH_HAS_SERVED : 0);
    if (b) ph__w_fact(b, f);
    if (b && ph__batch_size(b) > PH_BATCH_BYTES) ph__flush(h);
  }
  ph__fact_drop(h, f);
}

static void tell_pass(ph_hub *h, const ph_fact *f) {
  ph_batch *b = ph__alone(h) ? NULL : ph__batch(h, &h->members.passes, PH_H_PASSED);
  if (b) ph__w_fact(b, f);
  if (b && ph__batch_size(b) > PH_BATCH_BYTES) ph__flush(h);
}

int ph__own_pass(ph_child *c) {
  ph_hub *h = c->hub;
  ph_number num = ph__own_fact(c)->num;
  const ph_fact *old = ph__pass_find(c->row, &h->self);
  uint64_t times = old && ph_number_eq(old->num, num) ? old->serial + 1 : 1;
  int err = ph__pass_set(h, c->row, &h->self, num, times, 0);
  if (err) return err;
  ph_fact *f = ph__pass_find(c->row, &h->self);
  f->ran = c->ran;
  ph__pass_of(f)->restore_failed = c->extra->restore_failed;
  ph__pass_of(f)->has_hung = c->extra->has_hung;
  ph_bytes_unref(h->env, ph__pass_of(f)->reason);
  ph__pass_of(f)->reason = ph_bytes_ref(c->extra->reason);
  tell_pass(h, f);
  return 0;
}

void ph__own_pass_ends(ph_hub *h, ph_fact *f) {
  ph_fact gone = *f;
  gone.state = 0;
  tell_pass(h, &gone);
  ph__fact_drop(h, f);
}

void ph__own_pass_over(ph_hub *h, ph_fact *f) {
  if (!f->since) {
    ph__own_pass_ends(h, f);
  } else if (f->serial) {
    f->serial = 0;
    tell_pass(h, f);
  }
}

int ph__own_pin(ph_hub *h, ph_row *r, uint64_t since) {
  ph_fact *f = ph__pass_find(r, &h->self);
  if (!since && !(f && f->since)) return 0;
  if (!since && !f->serial) {
    ph__own_pass_ends(h, f);
    return 0;
  }
  int err =
      ph__pass_set(h, r, &h->self, since ? r->live->num : f->num, since ? 0 : f->serial, since);
  if (!err) tell_pass(h, ph__pass_find(r, &h->self));
  return err;
}

/* ---- The flush: intents before the facts that serve them, facts before the answers that rest on
 * them */

static bool flush_facts(ph_hub *h) { /* false: some are lost */
  bool ok = true;
  while (!ph_list_empty(&h->members.facts_to_tell)) {
    ph_batch *b = ph__batch(h, &h->members.facts, PH_H_FACTS);
    if (!b) return false;
    ph__w_fact(
        b, ph__own_fact(PH_CONTAINER(ph_list_pop(&h->members.facts_to_tell), ph_child, to_tell)));
    if (ph__batch_size(b) > PH_BATCH_BYTES) ok &= !ph__batch_send(h, &h->members.facts, NULL);
  }
  return !ph__batch_send(h, &h->members.facts, NULL) && ok;
}

/* Each member has batches of its own, and the next use of one may never come. So an emptied batch
 * keeps only small buffers, or an idle hub would hold the last burst once for every member. */
static void release_burst(ph_batch *b) {
  enum { KEPT_BYTES = 4096 };
  if (b->body.cap > KEPT_BYTES) ph_buf_deinit(&b->body);
  if (b->more.cap > KEPT_BYTES) ph_buf_deinit(&b->more);
  if (b->specs.cap > KEPT_BYTES) ph_buf_deinit(&b->specs);
}

void ph__flush(ph_hub *h) {
  bool ok = !ph__batch_send(h, &h->members.changes, NULL);
  ok &= !ph__batch_send(h, &h->members.passes, NULL); /* before the news that these are not held */
  ok &= flush_facts(h);
  PH_EACH(ph_member, m, &h->members.all, all) {
    /* A used permit rests on the fact that its child has begun. It comes again with the links. */
    if ((!ok || h->turns.lossy) && m->out[PH_OUT_PERMIT_BACK]) {
      ph__batch_reset(h, m->out[PH_OUT_PERMIT_BACK]);
      release_burst(m->out[PH_OUT_PERMIT_BACK]);
    }
    for (int i = 0; i < PH_OUT_COUNT; i++) {
      if (!has_rows(m->out[i])) continue;
      ok &= !ph__batch_send(h, &m->out[i], m);
      release_burst(m->out[i]);
    }
  }
  if (!ok) ph__oom(h);
}

/* ---- Small messages */

/* Whoever hears the view may act on what was told before, of which something may be lost. */
void ph__tell_view(ph_hub *h, ph_member *to) {
  ph_buf b;
  uint64_t now = ph_now(h->env), over = h->self.leases_over;
  if (h->turns.lossy) return; /* told again when the links have been made again */
  ph__head(h, &b, PH_H_VIEW, 9 + PH_COMPANY_FIELDS);
  ph_w_uint(&b, h->view.hash);
  ph_w_bool(&b, h->self.leaving);
  ph_w_uint(&b, h->rules.leader);
  ph_w_uint(&b, h->self.partitions);
  ph_w_uint(&b, over > now ? (over - now) / PH_MS(1) + 1 : 0);
  ph_w_uint(&b, h->self.drains);
  ph__w_company(h, &b, false);
  ph_w_bool(&b, ph__will_return(h));
  ph_w_bool(&b, h->self.refuses_returns);
  const ph_bytes *words = h->self.blockage;
  ph_w_str(&b, words ? (const char *)words->data : "", words ? words->len : 0);
  if (ph__send(h, to, &b)) ph__oom(h);
}

/* A member that misses this sees the node go, or asks and is told that there is no such hub. Hubs
 * that stand apart hear it, too: they wait for those that have what they lack. */
void ph__tell_bye(ph_hub *h, bool will_return) {
  PH_EACH(ph_member, m, &h->members.all, all) {
    ph_buf b;
    ph__head(h, &b, PH_H_BYE, 2);
    ph_w_bool(&b, h->life.handed_on);
    ph_w_bool(&b, will_return);
    (void)ph__send(h, m, &b);
  }
}
