/* The record of a move, and a child's state on its way out of a process and into the next one. */
#include "hub/children/handover.h"

#include <string.h>

#include "hub/host/state.h"
#include "hub/internal.h"

/* ---- The record */

static void on_timer(ph_timer *t) {
  ph_move *m = PH_CONTAINER(t, ph_move, timer);
  m->late = true;
  ph__move_wake(m);
}

void ph__state_release(ph_move *m) {
  ph_bytes_unref(m->hub->env, m->state);
  m->state = NULL;
  m->install_due = 0;
}

void ph__move_reason(ph_move *m, ph_bytes *reason) {
  ph_bytes_unref(m->hub->env, m->reason);
  m->reason = reason;
}

/* Many may be asked at once. It may have had no turn since. */
static bool is_in_queue(const ph_move *m) {
  const ph_proc *p = m->child->proc;
  return p && ph_wants_turn(p) && !p->held;
}

void ph__state_cancel(ph_move *m) {
  ph_wait_cancel(&m->ask);
  ph_timer_stop(&m->hub->sys->timers, &m->patience);
}

static void on_answer(ph_waiter *w, int err, ph_msg *msg, ph_bytes *reason) {
  ph_move *m = PH_CONTAINER(w, ph_move, ask);
  ph_hub *h = m->hub;
  ph_timer_stop(&h->sys->timers, &m->patience);
  if (err == PH_ETIMEOUT && is_in_queue(m)) err = PH_EAGAIN;
  if (!err && msg && m->step == PH_AWAITS_CAPTURE) {
    PH_ASSERT(!m->state);
    m->state = ph_bytes_new(h->env, msg->data, msg->len);
    m->state_at = ph_now(h->env);
    m->is_reported = false;
    if (!m->state) err = PH_ENOMEM;
    if (m->state) ph__instance_handed_over(m->child);
  }
  m->answered = true;
  m->err = err;
  if (err)
    ph__move_reason(m, reason ? ph_bytes_ref(reason)
                              : ph_reason_str(h->sys, ph_err_text(err), strlen(ph_err_text(err))));
  ph_msg_free(h->sys, msg);
  ph__move_wake(m);
}

bool ph__is_standby(const ph_child *c) {
  if (ph__is_secret(c)) return ph__move_of(c)->from_standby;
  if (!ph__has_replicas(c->hub, c->row)) return ph__has_only_stood_by(c);
  return ph__one_active(c->hub) && !ph__own_fact(c)->role;
}

bool ph__delays_active(const ph_move *m) {
  if (!ph__is_standby(m->child)) return false;
  for (const ph_fact *f = m->child->row->facts; f; f = f->next)
    if (ph__is_active_leaver(f)) return true;
  return false;
}

/* A server has more time to install a state that no other node can keep, unless the state is needed
 * elsewhere, or its place is needed for the active state. */
static bool has_time_to_install(const ph_move *m) {
  const ph_hub *h = m->hub;
  const ph_member *from = m->kind == PH_MV_ARRIVAL ? ph__move_peer(m) : NULL;
  if (!ph__is_installing(m) || ph__delays_active(m)) return false;
  if (h->self.leaving || ph__delays_replica(m->child)) return false;
  if (from && from->leaving) return true; /* until that node commits early, or has left */
  bool retries_restore = m->kind == PH_MV_RESTORE && m->child->extra->restore_failed;
  bool has_no_alternative = ph__holds_only_state(m) || retries_restore;
  return has_no_alternative && ph_now(h->env) - m->asked_at < PH_MS(PH_INSTALL_MS);
}

/* Where a node leaves, a state is lost that comes too late. So nobody is hurried who still finishes
 * a callback, or has to share the CPU with many others. */
static bool may_go_on(const ph_move *m) {
  const ph_proc *p = m->child->proc;
  const ph_member *from = ph__move_peer(m);
  if (!p) return false; /* a plain process has exited, which does not answer the request */
  if (has_time_to_install(m)) return true;
  if (m->step == PH_AWAITS_ALTER) return ph_wants_turn(p) && (!from || from->leaving);
  return ph__leave_left(m->hub) && (ph_wants_turn(p) || !p->held || p->handover == PH_HANDS_CALLS);
}

static void on_patience(ph_timer *t) {
  ph_move *m = PH_CONTAINER(t, ph_move, patience);
  const ph_hub *h = m->hub;
  if (m->ask.state == PH_W_WOKEN) return; /* it has just answered */
  /* The timer has just fired, so there is room for it. */
  if (may_go_on(m) && !ph_timer_start(&h->sys->timers, t, ph_due(h->env, m->how.data_wait + 1)))
    return;
  ph_wait_cancel(&m->ask);
  on_answer(&m->ask, PH_ETIMEOUT, NULL, NULL);
}

ph_move *ph__move_new(ph_child *c, ph_move_kind kind, ph_nodeent *peer) {
  ph_hub *h = c->hub;
  PH_ASSERT(!ph__move_of(c));
  ph_move *m = ph__child_extra(c) ? ph_zalloc(h->env, sizeof *m) : NULL;
  if (!m) return NULL;
  c->extra->move = m;
  m->kind = kind;
  m->hub = h;
  m->child = c;
  m->peer = peer;
  ph_timer_init(&m->timer, on_timer);
  ph_timer_init(&m->patience, on_patience);
  ph_waiter_init(h->sys, &m->ask, on_answer);
  ph_list_init(&m->due);
  ph_list_push(&h->moves.all, &m->all);
  return m;
}

bool ph__owns_state(const ph_move *m) {
  if (!m || !m->state || m->is_reported) return false;
  const ph_child *c = m->child;
  bool is_kept_elsewhere = m->kind == PH_MV_ARRIVAL || c->spec->durable || ph__is_surplus(c);
  bool is_stopped = ph__is_over(c) || ph__is_ending(c) || m->hub->life.stage == PH_ENDS;
  return !is_kept_elsewhere && !is_stopped;
}

bool ph__ends_homeless(ph_hub *h, const ph_row *r) {
  if (!ph__is_homeless(h, r)) return false;
  const ph_child *c = r->child;
  bool has_state = c && (ph__has_unsaved_state(h, c) || ph__owns_state(ph__move_of(c)));
  return !has_state || !ph__has_stalled_home(h, r);
}

void ph__move_free(ph_move *m) {
  if (!m) return;
  ph_hub *h = m->hub;
  PH_ASSERTF(!ph__owns_state(m), "child %.*s: an unreported loss in step %d",
             (int)m->child->row->id_len, m->child->row->id, m->step);
  ph__state_cancel(m);
  ph_timer_stop(&h->sys->timers, &m->timer);
  ph_list_remove(&m->all);
  ph_list_remove(&m->due);
  ph__fence_end(&m->fence);
  ph_bytes_unref(h->env, m->state);
  ph_bytes_unref(h->env, m->reason);
  ph_bytes_unref(h->env, m->refusal);
  ph_free(h->env, m);
}

ph_member *ph__move_peer(const ph_move *m) {
  ph_member *p = m->peer ? ph__member(m->hub, m->peer) : NULL;
  return p && p != &m->hub->self && p->phase == PH_INCLUDED ? p : NULL;
}

void ph__moves_avoid(ph_hub *h, const ph_nodeent *node) {
  PH_EACH(ph_move, m, &h->moves.all, all) {
    if (m->peer != node || !ph__is_departing(m) || m->step == PH_AWAITS_TAKEN) continue;
    m->late = true;
    ph__move_wake(m);
  }
}

/* Later acknowledgements say nothing about these states. The next agreed view repeats them. */
void ph__moves_reset(ph_hub *h, const ph_nodeent *node) {
  PH_EACH(ph_move, m, &h->moves.all, all) {
    bool has_sent = m->state && (m->step == PH_AWAITS_PREPARED || m->step == PH_AWAITS_TAKEN);
    if (m->peer != node || !has_sent || PH_BROKEN(STATE_LINK)) continue;
    m->owes_state = true;
    /* At its deadline a leaver commits without an acknowledgement of the state. A new instance that
     * waits already would take the repeated COMMIT for that of a move without a state. */
    bool is_past_deadline = h->self.leaving && !ph__leave_left(h);
    if (m->step == PH_AWAITS_TAKEN && m->how.hot && is_past_deadline)
      ph__state_lost(h, m->child, "the connection has broken");
  }
}

void ph__move_wake(ph_move *m) {
  if (ph_list_empty(&m->due)) ph_list_push(&m->hub->moves.due, &m->due);
  ph__kick(m->hub);
}

void ph__move_timer(ph_move *m, uint64_t ms) {
  m->late = false;
  if (ph_timer_start(&m->hub->sys->timers, &m->timer, ph_due(m->hub->env, ms))) on_timer(&m->timer);
}

enum { REST_MS = 100, REST_MAX_MS = 12800, LEAVING_MAX_MS = 800 };

void ph__move_end(ph_hub *h, ph_move *m) {
  ph_child *c = m->child;
  c->extra->move = NULL;
  ph__move_free(m);
  ph__row_dirty(h, c->row);
}

void ph__move_rests(ph_move *m) {
  uint64_t most = m->hub->self.leaving ? LEAVING_MAX_MS : REST_MAX_MS;
  uint64_t left = ph__leave_left(m->hub);
  if (m->install_due) most = REST_MS;       /* the child is down, and its restart backs off */
  if (left && left < most) most = left + 1; /* the last try must not miss the deadline */
  ph__move_enters(m, ph__is_local(m) ? m->failed_kind : m->kind, PH_AWAITS_RETRY);
  /* Two active replicas can hand over to each other, and each refuses while it does so itself. With
   * equal delays they would collide on every try. */
  bool can_collide = ph__is_merge(m) && ph__has_replicas(m->hub, m->child->row);
  uint64_t jitter = can_collide ? ph_random64(m->hub->env) % REST_MS : 0;
  ph__move_timer(m, ph_backoff(REST_MS + jitter, m->tries, most));
}

void ph__move_log(const ph_child *c, int level, const char *what, const char *why) {
  const ph_hub *h = c->hub;
  const ph_bytes *reason = ph__move_of(c) ? ph__move_of(c)->reason : NULL;
  char text[PH_REASON_TEXT];
  ph_logf(h->env, level, "hub %s: child %.*s %s: %s%s%s", h->id, (int)c->row->id_len, c->row->id,
          what, why, reason ? ": " : "", reason ? ph_reason_show(h->sys, reason, text) : "");
}

bool ph__is_installing(const ph_move *m) {
  const ph_proc *p = m->child->proc;
  bool is_server = p && p->handover == PH_HANDS_CALLS;
  return is_server && m->step == PH_AWAITS_ALTER;
}

bool ph_hub_start_awaits_state(ph_hub *h, uint64_t token) {
  const ph_child *c = ph_child_starting(h, token);
  return c && c->blank;
}

bool ph_hub_start_will_await_state(ph_hub *h, uint64_t token) {
  const ph_child *c = ph_child_starting(h, token);
  return c && (c->spec->durable || ph__keeps_state(h));
}

bool ph__has_refused_move(const ph_member *from, uint64_t number) {
  const ph_buf *refused = &from->refused_moves;
  for (size_t at = 0; at < ph_buf_size(refused); at += sizeof number)
    if (memcmp(ph_buf_at(refused) + at, &number, sizeof number) == 0) return true;
  return false;
}

/* A refusal matters only until the old place has received it, so the oldest ones are dropped. */
static void remember_refusal(ph_member *to, uint64_t number) {
  enum { MOST_REFUSALS = 2048 }; /* twice the moves that a node begins at a time */
  ph_buf *refused = &to->refused_moves;
  if (ph_buf_size(refused) == MOST_REFUSALS * sizeof number) ph_buf_consume(refused, sizeof number);
  /* Without memory, a repeated move may start an instance, which the old place then aborts. */
  (void)ph_buf_append(refused, &number, sizeof number);
}

static void say(ph_hub *h, ph_member *to, const ph_moving *x) {
  if (x->word == PH_MOVE_REFUSED) remember_refusal(to, x->number);
  ph_batch *b = ph__out(h, to, PH_OUT_MOVE);
  if (b) ph__w_moving(b, x);
}

/* Cuts what stands behind the first value off. */
static ph_reader first_value(const uint8_t **p, size_t *n) {
  ph_reader r;
  ph_reader_init(&r, *p, *n);
  (void)ph_r_value(&r, p, n);
  return r;
}

ph_bytes *ph__moved_state(const ph_hub *h, const ph_moving *x) {
  ph_buf b;
  ph_buf_init(&b, h->env);
  ph_w_raw(&b, x->value, x->len);
  ph_w_raw(&b, x->timers, x->timers_len);
  ph_bytes *state = b.oom ? NULL : ph_bytes_new(h->env, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return state;
}

void ph__move_says(ph_move *m, uint8_t word, const ph_bytes *value) {
  ph_hub *h = m->hub;
  const ph_row *r = m->child->row;
  ph_member *to = ph__move_peer(m);
  if (!to) return;
  const ph_proc *p = m->child->proc;
  ph_moving x = {.word = word,
                 .id = r->id,
                 .id_len = r->id_len,
                 .num = ph__child_num(m->child),
                 .number = m->number,
                 .data_wait = m->how.data_wait,
                 .confirm = m->how.confirm,
                 .hands = word == PH_MOVE_STATE ||
                          (m->how.handover && p && p->handover != PH_HANDS_NOTHING),
                 .since = ph__own_fact(m->child)->since,
                 .value = value ? value->data : NULL,
                 .len = value ? value->len : 0};
  if (value && ph__is_outgoing(m)) x.stands_by = ph__is_standby(m->child);
  ph_reader rest = first_value(&x.value, &x.len);
  x.timers_len = ph_reader_left(&rest);
  if (x.timers_len) x.timers = rest.p;
  say(h, to, &x);
}

static void taken(ph_hub *h, ph_fence *f) {
  ph_move *m = PH_CONTAINER(f, ph_move, fence);
  ph__move_says(m, PH_MOVE_TAKEN, NULL);
  ph__move_end(h, m);
}

void ph__move_takes(ph_hub *h, ph_move *m) {
  ph__move_awaits(m, PH_AWAITS_ACKS);
  ph__fence(h, &m->fence, PH_ACTORS, taken);
}

void ph__move_answer(ph_hub *h, ph_member *to, const ph_moving *x, uint8_t word) {
  ph_moving y = *x;
  y.word = word;
  y.stands_by = false;
  y.value = y.timers = NULL;
  y.len = y.timers_len = 0;
  say(h, to, &y);
}

/* ---- Processes */

static void failed(ph_move *m, int err) {
  on_answer(&m->ask, err, NULL, NULL);
}

static void w_begin(ph_buf *b, const ph_hub *h, uint32_t n, const char *what) {
  ph_buf_init(b, h->env);
  ph_w_array(b, n);
  ph_w_cstr(b, "process_hub");
  ph_w_cstr(b, what);
}

static ph_msg *w_end(ph_hub *h, ph_buf *b) { /* NULL: no memory */
  ph_msg *m = b->oom ? NULL : ph_msg_bytes(h->sys, PH_C_INFO, ph_buf_at(b), ph_buf_size(b));
  ph_buf_deinit(b);
  return m;
}

static int wait_for_answer(ph_move *m) {
  const ph_hub *h = m->hub;
  m->asked_at = ph_now(h->env);
  return ph_timer_start(&h->sys->timers, &m->patience, ph_due(h->env, m->how.data_wait));
}

/* The `ref` of a handover message that needs no confirmation. has_unread_state looks for it. */
static const ph_ref UNCONFIRMED = 1;

/* Ends a message to a process that is no gen_server. If it is to be answered it holds the process,
 * until then or for data_wait. */
static int tell(ph_move *m, ph_msg *x, bool answered) {
  ph_hub *h = m->hub;
  if (!x) return PH_ENOMEM;
  int err = answered ? wait_for_answer(m) : 0;
  if (!err && answered) err = ph_wait(&m->ask, PH_NEVER);
  if (err) {
    ph_msg_free(h->sys, x);
    return err;
  }
  x->holds = answered;
  x->ref = answered ? m->ask.obj.ref : UNCONFIRMED;
  ph_deliver(m->child->proc, x);
  return 0;
}

static int call(ph_move *m, ph_class cls, const ph_bytes *state) {
  ph_hub *h = m->hub;
  ph_msg *x = ph_msg_bytes(h->sys, cls, state ? state->data : NULL, state ? state->len : 0);
  if (!x) return PH_ENOMEM;
  x->holds = true;
  int err = wait_for_answer(m);
  if (!err) err = ph_call(h->sys, h->pid, m->child->proc->pid, x, &m->ask, PH_NEVER);
  if (err) ph_msg_free(h->sys, x);
  return err;
}

/* Removes an unread request of an earlier try. The answer to it would count for the new request,
 * and lack the effects of the messages between the two. */
static void withdraw_earlier(ph_proc *p, const ph_msg *request) {
  for (ph_msg *prev = NULL, *x = p->mailbox.head; x; prev = x, x = x->next) {
    if (!x->holds || x->len != request->len || memcmp(x->data, request->data, x->len) != 0)
      continue;
    p->taken++;
    ph_msg_free(p->sys, ph_recv_at(p, prev));
    return;
  }
}

void ph__state_ask(ph_move *m) {
  ph_hub *h = m->hub;
  const ph_row *r = m->child->row;
  ph_buf b;
  int err;
  m->answered = false;
  if (m->child->proc->handover == PH_HANDS_CALLS) {
    err = call(m, PH_C_CAPTURE, NULL);
  } else {
    w_begin(&b, h, 5, "send_handover_state");
    ph_w_id(h->sys, &b, h->pid);
    ph_w_str(&b, r->id, r->id_len);
    ph_w_map(&b, 0);
    ph_msg *request = w_end(h, &b);
    if (request) withdraw_earlier(m->child->proc, request);
    err = tell(m, request, true);
  }
  if (err) failed(m, err);
}

/* { "process_hub", "handover", id, { state =, opts = } }. A process may confirm it though nobody
 * waits for that. */
static ph_msg *handover(const ph_child *c, const uint8_t *state, size_t n, bool confirm) {
  ph_hub *h = c->hub;
  ph_buf b;
  (void)first_value(&state, &n); /* only a gen_server has timers, and the old instance may be one */
  w_begin(&b, h, 4, "handover");
  ph_w_str(&b, c->row->id, c->row->id_len);
  ph_w_map(&b, 2);
  ph_w_cstr(&b, "state");
  ph_w_raw(&b, state, n);
  ph_w_cstr(&b, "opts");
  ph_w_map(&b, 2);
  ph_w_cstr(&b, "confirm_handover");
  ph_w_bool(&b, confirm);
  ph_w_cstr(&b, "confirmation_receiver");
  ph_w_id(h->sys, &b, h->pid);
  return w_end(h, &b);
}

void ph__state_give(ph_move *m) {
  int err;
  m->answered = false;
  if (m->child->proc->handover == PH_HANDS_CALLS) {
    ph__state_age(m);
    err = call(m, PH_C_ALTER, m->state);
    if (!err) ph_hold(m->child->proc, false);
  } else {
    bool confirm = m->how.confirm;
    err = tell(m, handover(m->child, m->state->data, m->state->len, confirm), confirm);
    if (!err && !confirm) failed(m, 0);
  }
  if (err) failed(m, err);
}

ph_msg *ph__merge_message(const ph_child *c, bool takes_over, const uint8_t *state, size_t n) {
  ph_class cls = takes_over ? PH_C_ALTER : PH_C_MERGE;
  return c->proc->handover == PH_HANDS_CALLS ? ph_msg_bytes(c->hub->sys, cls, state, n)
                                             : handover(c, state, n, false);
}

/* ---- Answers of processes that are no gen_servers */

static bool is(ph_reader *r, const char *text) {
  const char *s;
  size_t n;
  return !ph_r_str(r, &s, &n, PH_MAX_ID) && ph_same(s, n, text, strlen(text));
}

/* the value of `state` in a map; nil when there is none */
static ph_msg *state_of(ph_hub *h, ph_reader *r) {
  static const uint8_t nil = 0xc0;
  uint32_t pairs;
  const uint8_t *p = &nil, *value;
  size_t n = 1, len;
  if (ph_r_map(r, &pairs)) return NULL;
  while (pairs-- > 0) {
    ph_reader key = *r;
    if (ph_r_skip(r) || ph_r_value(r, &value, &len)) return NULL;
    if (!is(&key, "state")) continue;
    p = value;
    n = len;
  }
  return ph_msg_bytes(h->sys, PH_C_REPLY, p, n);
}

void ph__state_message(ph_hub *h, const ph_msg *x) {
  ph_buf b;
  ph_reader r;
  uint32_t fields;
  const char *id;
  size_t n;
  if (x->cls != PH_C_INFO || ph_list_empty(&h->moves.all)) return;
  ph_buf_init(&b, h->env);
  if (ph_msg_pack(h->sys, &b, x) || b.oom) goto end;
  ph_reader_init(&r, ph_buf_at(&b), ph_buf_size(&b));
  if (ph_r_array(&r, &fields) || fields < 3 || !is(&r, "process_hub")) goto end;
  ph_reader what = r;
  if (ph_r_skip(&r) || ph_r_str(&r, &id, &n, PH_MAX_ID)) goto end;
  const ph_row *row = ph_hub_find(h, id, n);
  ph_move *m = row && row->child ? ph__move_of(row->child) : NULL;
  if (!m) goto end;
  ph_reader kind = what;
  if (m->step == PH_AWAITS_CAPTURE && fields > 3 && is(&kind, "handover")) {
    ph_msg *state = state_of(h, &r);
    if (state) ph_wake(&m->ask, 0, state);
  } else if (m->step == PH_AWAITS_ALTER && is(&what, "handover_confirmed")) {
    ph_wake(&m->ask, 0, NULL);
  }
end:
  ph_buf_deinit(&b);
}

/* The answer may still be in the mailbox of the hub's process, so that is read first. */
static bool has_just_answered(const ph_move *m) {
  ph_hub *h = m->hub;
  for (ph_msg *prev = NULL, *x; h->proc && (x = ph_unread(h->proc, prev));) {
    if (x->cls != PH_C_INFO) {
      prev = x;
      continue;
    }
    ph__state_message(h, ph_recv_at(h->proc, prev));
    ph_msg_free(h->sys, x);
  }
  return m->ask.state == PH_W_WOKEN;
}

bool ph__has_sent_state(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  bool was_asked = m && m->step == PH_AWAITS_CAPTURE && c->proc->handover == PH_HANDS_MESSAGES;
  return was_asked && has_just_answered(m);
}

static bool has_unread_state(const ph_proc *p) {
  for (const ph_msg *x = p->mailbox.head; x; x = x->next)
    if (x->cls == PH_C_INFO && x->form == PH_F_BYTES && x->ref == UNCONFIRMED) return true;
  return false;
}

bool ph__has_taken_state(const ph_child *c) {
  const ph_move *m = ph__move_of(c);
  bool was_given = m && m->state && (m->step == PH_AWAITS_ALTER || m->step == PH_AWAITS_COMMIT);
  if (!was_given || c->spec->durable || c->proc->handover != PH_HANDS_MESSAGES) return false;
  if (m->answered) return !m->err && !has_unread_state(c->proc);
  return has_just_answered(m);
}
