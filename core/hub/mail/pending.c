/* Messages that wait for their child, and what a child has not read.
 *
 * A child's end or move loses no message and keeps each sender's order:
 *
 *  - What an instance has not read when it ends waits here for the next one, and so does what comes
 *    before its senders know of the end. If one of several instances is active, another one may be
 *    next: then both go back to the senders, or to that one if a sender leaves (role.c).
 *  - Before a child leaves this node, all that it has not read goes back to the hubs that sent it,
 *    and goes first there. The move goes on once they have it.
 *
 * So wherever the child runs next, each hub sends its own messages there, in their order. After a
 * cut, an instance that gives way to another one does the same. */
#include <string.h>

#include "hub/internal.h"

enum { NEWS_MS = 100 /* of the end of a process */, ASK_AGAIN_MS = 250, LOOK_AGAIN_MS = 1000 };
enum { RETURNS_MS = 1000 };

/* ---- Those that wait for one id */

static bool same_id(const void *item, const void *key) {
  const ph_pending *p = item;
  return ph_key_is(key, p->id, p->id_len);
}

ph_pending *ph__pending_find(ph_hub *h, const char *id, size_t n) {
  ph_key k = {id, n};
  if (ph_index_count(&h->mail.pendings) == 0) return NULL;
  return ph_index_find(&h->mail.pendings, ph_hash64(ph_ring_hash(id, n) ^ h->seed), same_id, &k);
}

static void drop(ph_hub *h, ph_pending *p) {
  ph_index_remove(&h->mail.pendings, ph_hash64(p->hash ^ h->seed), p);
  ph_list_remove(&p->ready);
  ph__fence_end(&p->barrier);
  ph__fence_end(&p->returned);
  ph_timer_stop(&h->sys->timers, &p->returned_by);
  ph_timer_stop(&h->sys->timers, &p->news);
  ph_bytes_unref(h->env, p->why);
  ph__origin_end(h, &p->previous);
  if (!PH_BROKEN(MEMORY)) ph_free(h->env, p);
}

void ph__pending_look(ph_hub *h, ph_pending *p) {
  if (ph_list_empty(&p->ready)) ph_list_push(&h->mail.routed, &p->ready);
  ph__kick(h);
}

bool ph__pending_has_routable(const ph_pending *p) {
  return !ph_list_empty(&p->routes) || !ph_list_empty(&p->late) || !ph_list_empty(&p->mail);
}

bool ph__pending_is_empty(const ph_pending *p) {
  return !ph__pending_has_routable(p) && ph_list_empty(&p->after_stop);
}

void ph__pending_check(ph_hub *h, ph_pending *p) {
  if (p->answering || ph__fence_waits(&p->returned) || ph__pending_has_routable(p)) return;
  ph_list_empty(&p->after_stop) ? drop(h, p) : ph__pending_look(h, p);
}

static void stop_awaiting_returns(ph_pending *p) {
  ph_hub *h = p->hub;
  ph__fence_end(&p->returned);
  ph_timer_stop(&h->sys->timers, &p->returned_by);
  ph__pending_look(h, p);
  ph__pending_check(h, p);
}

static void all_returned(ph_hub *, ph_fence *f) {
  stop_awaiting_returns(PH_CONTAINER(f, ph_pending, returned));
}

static void returns_are_late(ph_timer *t) {
  stop_awaiting_returns(PH_CONTAINER(t, ph_pending, returned_by));
}

/* The old node's acknowledgement follows the messages that it returns. The barrier includes all
 * members, so the wait has a limit: an unrelated member must not block a healthy child. */
int ph__pending_await_returns(ph_hub *h, const ph_row *r) {
  ph_pending *p = ph__pending_find(h, r->id, r->id_len);
  if (!p) p = ph__pending_new(h, r->id, r->id_len);
  if (!p) return PH_ENOMEM;
  int err = ph_timer_start(&h->sys->timers, &p->returned_by, ph_due(h->env, RETURNS_MS));
  if (err)
    ph__pending_check(h, p);
  else
    ph__fence(h, &p->returned, PH_ACTORS, all_returned);
  return err;
}

static void no_news(ph_timer *t) {
  ph_pending *p = PH_CONTAINER(t, ph_pending, news);
  p->dead = 0;
  if (p->inquiry == PH_ASKS_LATER) p->inquiry = PH_UNASKED;
  ph__pending_look(p->hub, p);
}

void ph__pending_ask_later(ph_pending *p) {
  const ph_hub *h = p->hub;
  p->inquiry = PH_ASKS_LATER;
  if (ph_timer_start(&h->sys->timers, &p->news, ph_due(h->env, ASK_AGAIN_MS))) ph__oom(p->hub);
}

void ph__pending_look_later(ph_pending *p) {
  const ph_hub *h = p->hub;
  if (ph_timer_armed(&p->news)) return;
  if (ph_timer_start(&h->sys->timers, &p->news, ph_due(h->env, LOOK_AGAIN_MS))) ph__oom(p->hub);
}

void ph__pending_look_at(ph_pending *p, uint64_t due) {
  if (p->dead || p->inquiry == PH_ASKS_LATER) return; /* The timer is in use, and fires soon. */
  if (ph_timer_start(&p->hub->sys->timers, &p->news, due)) ph__oom(p->hub);
}

void ph__pending_dead(ph_pending *p, ph_pid dead) {
  const ph_hub *h = p->hub;
  p->dead = dead;
  if (ph_timer_start(&h->sys->timers, &p->news, ph_due(h->env, NEWS_MS))) no_news(&p->news);
}

ph_pending *ph__pending_new(ph_hub *h, const char *id, size_t n) {
  uint64_t hash = ph_ring_hash(id, n);
  ph_pending *p = ph_index_new(&h->mail.pendings, ph_hash64(hash ^ h->seed), sizeof *p + n);
  if (!p) return NULL;
  p->hub = h;
  p->hash = hash;
  p->since = ph_now(h->env);
  ph_timer_init(&p->news, no_news);
  ph_timer_init(&p->returned_by, returns_are_late);
  p->id_len = (uint16_t)n;
  memcpy(p->id, id, n);
  ph_list_init(&p->routes);
  ph_list_init(&p->late);
  ph_list_init(&p->after_stop);
  ph_list_init(&p->mail);
  ph_list_init(&p->ready);
  return p;
}

void ph__pendings_take(ph_hub *h, ph_list *all) {
  ph_index_iter it = {0};
  for (ph_pending *p; (p = ph_index_next(&h->mail.pendings, &it));) {
    ph_list_remove(&p->ready);
    ph_list_push(all, &p->ready);
  }
}

/* ---- Messages among them */

/* Its sender was lost since and is back: it may have sent later ones to another instance. */
static bool is_old(const ph_hub *h, const ph_msg *m) {
  const ph_nodeent *from = m->from ? h->sys->nodes[ph_id_node(m->from)] : NULL;
  return from && from->peer && (from->losses & PH_SERIAL_MASK) != ph_id_serial(m->from);
}

static void deliver(ph_route *r, int err, ph_pid pid) {
  ph_mail *x = PH_CONTAINER(r, ph_mail, route);
  ph_hub *h = r->hub;
  if (!err && ph_id_node(pid) != PH_SELF && is_old(h, x->m)) err = PH_ENOCONN;
  x->m->tries = r->tries & 3;
  if (!err) err = ph_send(h->sys, pid, x->m, true);
  if (err) {
    h->mail.unread += h->self.leaving || h->life.stage == PH_ENDS;
    ph_logf(h->env, PH_LOG_DEBUG, "hub %s: a message to a child was dropped: %s", h->id,
            ph_err_text(err));
    ph_msg_free(h->sys, x->m);
  }
  ph__mail_free(h, x);
}

void ph__mail_unread(ph_hub *h, const ph_proc *p) {
  for (const ph_msg *m = p->mailbox.head; m; m = m->next)
    h->mail.unread += m->by_id && (m->cls == PH_C_CAST || m->cls == PH_C_INFO);
}

ph_mail *ph__mail_new(ph_hub *h, ph_msg *m, uint64_t start) {
  ph_mail *x = ph_zalloc(h->env, sizeof *x);
  if (!x) return NULL;
  x->m = m;
  x->start = start;
  x->route.needs = m->needs;
  x->route.tries = m->tries;
  x->route.done = deliver;
  ph_list_init(&x->route.list);
  x->bytes = m->len;
  h->mail.count++;
  h->mail.bytes += x->bytes;
  return x;
}

void ph__mail_free(ph_hub *h, ph_mail *x) {
  h->mail.count--;
  h->mail.bytes -= x->bytes;
  ph__origin_end(h, &x->route.origin);
  ph_free(h->env, x);
}

ph_mail *ph__mail_of(ph_route *r) {
  return r->done == deliver ? PH_CONTAINER(r, ph_mail, route) : NULL;
}

/* How the child is started that a message needs, as far as this node knows. */
static ph_origin origin_of(ph_hub *h, const char *id, size_t n, const ph_msg *m) {
  const ph_row *row = m->needs ? ph_hub_find(h, id, n) : NULL;
  if (row) return (ph_origin){row->live->spec, row->live->meta};
  const ph_pending *p = m->needs ? ph__pending_find(h, id, n) : NULL;
  return p ? p->previous : (ph_origin){0};
}

void ph__mail_send(ph_hub *h, ph_member *to, const char *id, size_t n, const ph_mail *x) {
  ph_msg *m = x->m;
  ph_batch *b = ph__out(h, to, PH_OUT_MAIL);
  ph_origin by = x->route.origin.spec ? x->route.origin : origin_of(h, id, n, m);
  ph_buf value;
  ph_buf_init(&value, h->env);
  int err = ph_msg_pack(h->sys, &value, m);
  uint64_t kind = ph_msg_kind(m);
  if (b && !err && !value.oom)
    ph__w_letter(h, b,
                 &(ph_letter){.id = id,
                              .id_len = n,
                              .kind = kind,
                              .value = ph_buf_at(&value),
                              .len = ph_buf_size(&value),
                              .spec = by.spec,
                              .meta = by.meta,
                              .start = x->start});
  else
    ph_logf(h->env, PH_LOG_ERROR, "hub %s: a message to %.*s was lost as it moved: %s", h->id,
            (int)n, id, ph_err_text(err ? err : PH_ENOMEM));
  ph_buf_deinit(&value);
  ph_msg_free(h->sys, m);
}

/* It waits for the child, before all that was accepted here. */
static int wait_first(ph_hub *h, const char *id, size_t n, ph_msg *m, uint64_t start) {
  ph_pending *p = ph__pending_find(h, id, n);
  if (!p) p = ph__pending_new(h, id, n);
  ph_mail *x = p ? ph__mail_new(h, m, start) : NULL;
  if (!x) {
    if (p) ph__pending_check(h, p);
    return PH_ENOMEM;
  }
  x->route.hub = h;
  x->route.pending = p;
  ph_timer_init(&x->route.timer, NULL);
  ph_list_push(&p->mail, &x->route.list);
  ph__need_waits(p, &x->route, ph_hub_find(h, id, n));
  return 0;
}

/* The child has ended for good. It begins anew if something that waits for it needs it. */
static void look_again(ph_hub *h, const char *id, size_t n, const ph_origin *by, uint64_t start) {
  ph_pending *p = ph__pending_find(h, id, n);
  if (!p) return;
  ph__previous_set(p, by, start);
  ph__pending_look(h, p);
}

static bool needs_another(ph_hub *h, const char *id, size_t n, const ph_msg *m,
                          const ph_origin *by) {
  return m->needs && by->spec && !ph_hub_find(h, id, n);
}

static int begin_anew(ph_hub *h, const char *id, size_t n, ph_msg *m, const ph_origin *by,
                      uint64_t start) {
  int err = wait_first(h, id, n, m, start);
  if (!err) look_again(h, id, n, by, start);
  return err;
}

static void lost(ph_hub *h, const char *id, size_t n, ph_msg *m) {
  ph_logf(h->env, PH_LOG_ERROR, "hub %s: a message to %.*s was lost: %s", h->id, (int)n, id,
          ph_err_text(PH_ENOMEM));
  ph_msg_free(h->sys, m);
}

static int mail_in(ph_hub *h, const char *id, size_t n, ph_msg *m, uint64_t start) {
  ph_row *row = ph_hub_find(h, id, n);
  const ph_pending *p = ph__pending_find(h, id, n);
  bool is_awaited = p && ph__pending_has_routable(p);
  bool is_outdated = row ? start && !m->needs && !ph__lives_on(h, row, start)
                         : !is_awaited && h->directory->denial(h) != PH_NEEDS_LOOKUP;
  if (is_outdated) {
    ph_note(h->env, "mail comes for a child that was stopped", id, n);
    ph_msg_free(h->sys, m);
    return 0;
  }
  const ph_child *c = row ? row->child : NULL;
  /* What an instance that restarts has not read goes first, so this goes behind it. */
  bool restarts = c && ph__restarts_here(c);
  bool here = c && (c->state == PH_CH_RUNNING || c->state == PH_CH_HOLDING || restarts) && c->proc;
  if (here && ph__one_active(h)) here = ph__own_fact(c)->role == PH_ACTS; /* it may stand by */
  if (here && !c->proc->killed && (!p || ph_list_empty(&p->mail))) {
    ph_deliver(c->proc, m); /* also to one that is about to move: it goes with the others */
    return 0;
  }
  int err = wait_first(h, id, n, m, start);
  if (!err && row) ph__row_dirty(h, row);                                  /* it may run by now */
  if (!err && !row && !p) ph__pending_look(h, ph__pending_find(h, id, n)); /* it may be asleep */
  return err;
}

int ph__on_mail(ph_hub *h, ph_member *, ph_rows *in) {
  ph_letter x;
  int err = ph__r_letter(h, in, &x);
  if (err) return err;
  ph_msg *m = ph_msg_bytes(h->sys, (ph_class)ph_kind_class(x.kind), x.value, x.len);
  if (m) {
    m->by_id = true;
    ph_msg_marked(m, x.kind);
    const ph_origin by = {x.spec, x.meta};
    err = needs_another(h, x.id, x.id_len, m, &by) ? begin_anew(h, x.id, x.id_len, m, &by, 0)
                                                   : mail_in(h, x.id, x.id_len, m, x.start);
    if (err) ph_msg_free(h->sys, m);
  }
  ph_bytes_unref(h->env, x.meta);
  return m ? err : PH_ENOMEM;
}

void ph__mail_read(ph_hub *h, const ph_child *c) {
  const ph_row *r = c->row;
  ph_pending *p = ph__pending_find(h, r->id, r->id_len);
  if (!p || !c->proc || c->proc->killed || ph__row_reader(h, r) != c->proc->pid) return;
  if (ph__need_holds(p, ph_hub_find(h, r->id, r->id_len))) return;
  ph__drop_outdated(h, p, r);
  for (ph_route *route; (route = PH_POP(ph_route, &p->mail, list));) {
    route->tries = p->tries;
    deliver(route, 0, c->proc->pid);
  }
  ph__pending_check(h, p);
}

/* ---- Of a child that ends, or moves */

typedef struct last { /* an instance that has ended */
  ph_fence fence;     /* until every member knows, messages may come for it */
  uint64_t start;     /* ph__start_tag */
  uint64_t serial;    /* of its process */
  ph_origin by;       /* how it was started */
  bool served;        /* ph_proc.served */
  bool back;          /* ... which go back to their senders */
  bool over;          /* it has exited for good, though its start may live until its tombstone */
  uint16_t id_len;
  char id[];
} last;

static bool by_serial(const void *item, const void *key) {
  return ((const last *)item)->serial == *(const uint64_t *)key;
}

static void last_free(ph_hub *h, ph_fence *f) {
  last *x = PH_CONTAINER(f, last, fence);
  ph_row *r = ph__row_find(h, x->id, x->id_len);
  bool is_asleep = r && r->child && r->child->state == PH_CH_ASLEEP;
  if (is_asleep) ph__row_dirty(h, r); /* the sleeper may be unloaded now */
  ph_index_remove(&h->mail.last_at, ph_hash64(x->serial), x);
  ph__origin_end(h, &x->by);
  ph_free(h->env, x);
}

void ph__mail_ends(ph_hub *h, const ph_child *c, ph_proc *p, const ph_origin *over) {
  const ph_row *r = c->row;
  ph_msg *at = NULL, *m;
  bool served = p->served;
  uint64_t start = ph__start_tag(h, ph__child_num(c));
  /* The hub has ended the instance, for a restart or a sleep: callers repeat their unread calls. */
  bool is_replaced = ph__restarts_here(c);
  if (!PH_BROKEN(NEEDS) && !is_replaced) ph_refuse_needing(p, served ? PH_EAGAIN : PH_ENOPROC);
  if (PH_BROKEN(MAIL)) return;
  while ((m = is_replaced ? ph_take_by_id(p, &at) : ph_take_by_id_of_dead(p, &at))) {
    if (over && !m->needs) {
      ph_msg_free(h->sys, m);
      continue;
    }
    ph_msg_tried(m, served);
    ph__note(h, "unread mail waits for the next instance", r);
    if (wait_first(h, r->id, r->id_len, m, start)) lost(h, r->id, r->id_len, m);
  }
  if (over && served) ph__need_served(h, r->id, r->id_len);
  if (over) look_again(h, r->id, r->id_len, over, start);
  bool several = ph__has_replicas(h, r) && ph__one_active(h);
  bool back = !over && (several || ph__moves_on(c));
  if (back) ph__mail_back(h, c, false);
  if (ph__alone(h)) return;
  uint64_t serial = ph_id_serial(p->pid);
  last *x = ph_index_new(&h->mail.last_at, ph_hash64(serial), sizeof *x + r->id_len);
  if (!x) return;
  if (over || r->live)
    x->by = ph__origin_ref(over ? over : &(ph_origin){r->live->spec, r->live->meta});
  x->served = served;
  x->back = back;
  x->over = over != NULL;
  x->start = start;
  x->serial = serial;
  x->id_len = r->id_len;
  memcpy(x->id, r->id, r->id_len);
  ph__fence(h, &x->fence, PH_SENDERS, last_free);
}

/* The hub that has sent it; NULL: this one, or it has gone or is about to. */
static ph_member *sender(ph_hub *h, const ph_msg *m) {
  ph_member *s = m->from ? ph__member(h, h->sys->nodes[ph_id_node(m->from)]) : NULL;
  return s && ph__hears(s) && !(s->leaving && s->refuses_returns) ? s : NULL;
}

/* One that leaves may have gone when an instance fails, which this node has yet to hear. So what it
 * has sent waits here, and goes ahead to the next active instance (role.c). */
static bool may_be_gone(const ph_hub *h, const ph_row *r, const ph_member *m) {
  return m->leaving && ph__has_replicas(h, r) && ph__one_active(h);
}

/* Has the child left this node? Another one has it, or is about to. */
static bool has_left(ph_hub *h, const ph_row *r) {
  return !r->child && (r->facts || ph__home_of(h, r) != &h->self);
}

/* What comes for an ended start is dropped: it could overtake what was sent to the next one. Only
 * what needs its child is worth that, and begins it anew. If the child has left this node
 * meanwhile, its mail has gone back to the senders, and so does this, behind it. What comes after
 * that follows it, even if the child begins here again. */
bool ph__mail_late(ph_hub *h, uint64_t serial, ph_msg *m) {
  last *x = ph_index_find(&h->mail.last_at, ph_hash64(serial), by_serial, &serial);
  if (!x) return false;
  ph_note(h->env, "mail comes for an instance that has ended", x->id, x->id_len);
  ph_row *row = ph_hub_find(h, x->id, x->id_len);
  if (!m->needs && (x->over || !ph__lives_on(h, ph__row_find(h, x->id, x->id_len), x->start))) {
    ph_msg_free(h->sys, m);
    return true;
  }
  ph_msg_tried(m, x->served);
  if (needs_another(h, x->id, x->id_len, m, &x->by)) {
    if (begin_anew(h, x->id, x->id_len, m, &x->by, x->start)) lost(h, x->id, x->id_len, m);
    return true;
  }
  x->back |= row && has_left(h, row);
  ph_member *to = x->back ? sender(h, m) : NULL;
  if (to && !may_be_gone(h, row, to)) {
    ph__mail_send(h, to, x->id, x->id_len, &(ph_mail){.m = m, .start = x->start});
    ph__flush(h); /* before the news that another instance acts */
  } else if (mail_in(h, x->id, x->id_len, m, x->start))
    lost(h, x->id, x->id_len, m);
  return true;
}

bool ph__mail_is_expected(const ph_hub *h, uint64_t serial) {
  return ph_index_find(&h->mail.last_at, ph_hash64(serial), by_serial, &serial) != NULL;
}

bool ph__mail_served(const ph_hub *h, uint64_t serial) {
  const last *x = ph_index_find(&h->mail.last_at, ph_hash64(serial), by_serial, &serial);
  return x && x->served;
}

void ph__mail_begin(ph_hub *h) {
  ph_index_init(&h->mail.pendings, h->env);
  ph_index_init(&h->mail.last_at, h->env);
  ph_list_init(&h->mail.routed);
}

void ph__mail_end(ph_hub *h) {
  ph_index_iter it = {0};
  for (last *x; (x = ph_index_next(&h->mail.last_at, &it));) {
    ph__fence_end(&x->fence);
    ph__origin_end(h, &x->by);
    ph_free(h->env, x);
  }
  ph_index_deinit(&h->mail.last_at);
  ph_index_deinit(&h->mail.pendings);
}

void ph__mail_drop(ph_hub *h, const ph_row *r) {
  ph_pending *p = ph__pending_find(h, r->id, r->id_len);
  if (!p) return;
  PH_EACH_SAFE(ph_mail, x, &p->mail, route.list) {
    if (!sender(h, x->m)) continue;
    ph__note(h, "unread mail ends with its start", r);
    ph_list_remove(&x->route.list);
    ph_msg_free(h->sys, x->m);
    ph__mail_free(h, x);
  }
  ph__pending_check(h, p);
}

bool ph__mail_back(ph_hub *h, const ph_child *c, bool others) {
  const ph_row *r = c->row;
  ph_msg *at = NULL, *m;
  uint64_t start = ph__start_tag(h, ph__child_num(c));
  bool any = false, failed = !c->proc && !others;
  while (c->proc && (m = ph_take_by_id(c->proc, &at)))
    if (wait_first(h, r->id, r->id_len, m, start)) lost(h, r->id, r->id_len, m);
  ph_pending *p = ph__pending_find(h, r->id, r->id_len);
  if (!p) return false;
  PH_EACH_SAFE(ph_mail, x, &p->mail, route.list) {
    ph_member *to = sender(h, x->m);
    if (!to || (failed && may_be_gone(h, r, to))) continue;
    ph_list_remove(&x->route.list);
    if (others && is_old(h, x->m)) {
      ph__note(h, "mail from before a cut is dropped", r);
      ph_msg_free(h->sys, x->m);
    } else {
      ph__note(h, "unread mail goes back to its sender", r);
      ph__mail_send(h, to, r->id, r->id_len, x);
      any = true;
    }
    ph__mail_free(h, x);
  }
  ph__pending_check(h, p);
  return any;
}
