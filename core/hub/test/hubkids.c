/* The children of a simulated world: small machines in C. */
#include "hubsim.h"

enum { LAZY_MS = 400, BRIEF_MS = 8000 };

/* SIM_ID=n: tells of that child */
static void trace(const hs_kid *k, const char *what) {
  const char *wanted = getenv("SIM_ID");
  if (wanted && atoi(wanted) == k->id)
    fprintf(stderr, "%10.3f ms %s: c%d %s\n", (double)ph_memnet_now(k->n->s->net) / 1e6, k->n->name,
            k->id, what);
}

/* Its state: how many messages it has heard. */
static void hand_over(ph_sys *s, const hs_kid *k, ph_ref to) {
  if (ph_memnet_now(k->n->s->net) < k->n->s->captures_fail_until) {
    ph_refuse(s, to, PH_EBADRESULT, ph_reason_get(s, PH_REASON_NOPROC));
    return;
  }
  ph_buf b;
  ph_buf_init(&b, s->env);
  ph_w_uint(&b, k->heard);
  ph_msg *m = b.oom ? NULL : ph_msg_bytes(s, PH_C_REPLY, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  if (!m) ph_refuse(s, to, PH_ENOMEM, ph_reason_get(s, PH_REASON_NOMEM));
  if (m && ph_reply(s, 0, to, m)) ph_msg_free(s, m);
}

static void take_over(ph_sys *s, hs_kid *k, const ph_msg *m) {
  ph_reader r;
  uint64_t heard;
  ph_reader_init(&r, m->data, m->len);
  if (ph_r_uint(&r, &heard) != 0) {
    assert_true(k->n->s->has_fuzzed_peer);
    heard = 0;
  }
  k->heard += heard;
  ph_msg *done = m->ref ? ph_msg_bytes(s, PH_C_REPLY, NULL, 0) : NULL;
  if (m->ref && !done) ph_refuse(s, m->ref, PH_ENOMEM, ph_reason_get(s, PH_REASON_NOMEM));
  if (done && ph_reply(s, 0, m->ref, done)) ph_msg_free(s, done);
}

/* false: there is no memory for it, and the kid is about to end */
static bool save(ph_proc *p, hs_kid *k) {
  ph_buf b;
  ph_buf_init(&b, p->sys->env);
  ph_w_uint(&b, k->heard);
  int err = b.oom ? PH_ENOMEM : ph_hub_save(p, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  if (err) {
    k->ends = true;
    ph_exit(p, ph_reason_get(p->sys, PH_REASON_NOMEM));
  }
  return !err;
}

static ph_run kid_run(ph_sys *s, ph_proc *p) {
  hs_kid *k = p->data;
  const hs_hooks *hooks = &k->n->s->hooks;
  ph_msg *m;
  if (k->kind == 'h' || (k->kind == 'l' && !k->awake)) return PH_RUN_WAIT;
  while (!p->killed && (m = ph_recv(p))) {
    if (m->cls == PH_C_MARK)
      ph_marked(p);
    else if (m->cls == PH_C_CAPTURE)
      hand_over(s, k, m->ref);
    else if (ph_msg_hands_over(m))
      take_over(s, k, m);
    else if (hooks->message)
      hooks->message(hooks->ctx, k, m);
    ph_msg_free(s, m);
    if (k->exits) {
      ph_exit(p, ph_reason_get(s, PH_REASON_NORMAL));
      return PH_RUN_WAIT;
    }
    if (p->saves && !save(p, k)) return PH_RUN_WAIT;
  }
  return PH_RUN_WAIT;
}

static void kid_ended(ph_sys *s, ph_proc *p, ph_bytes *reason) {
  hs_kid *k = p->data;
  hs_node *n = k->n;
  const hs_hooks *hooks = &n->s->hooks;
  trace(k, "ended");
  ph_list_remove(&k->list);
  ph_timer_stop(&s->timers, &k->timer);
  n->s->live[n->host][k->id]--;
  n->s->runs[k->id]--;
  n->s->running--;
  if (hooks->kid) hooks->kid(hooks->ctx, k, reason);
  ph_free(n->node.env, k);
}

static const ph_behaviour kid_behaviour = {"kid", kid_run, kid_ended};

void hs_kid_end(hs_kid *k, const char *why) {
  k->ends = true;
  ph_sys *s = &k->n->node.sys;
  ph_bytes *reason = ph_reason_str(s, why, strlen(why));
  if (reason) (void)ph_signal(s, k->proc->pid, k->proc->pid, reason, true);
  ph_bytes_unref(k->n->node.env, reason);
}

/* a lazy one reads now and then only; a brief one ends by itself */
static void kid_timer(ph_timer *t) {
  hs_kid *k = PH_CONTAINER(t, hs_kid, timer);
  static const char *const reasons[] = {"normal", "oops", "oops"};
  if (k->kind == 'b') {
    const char *why = reasons[te_below(&k->n->s->te, 3)];
    hs_kid_end(k, why);
    return;
  }
  k->awake = !k->awake;
  if (k->awake) ph_ready(k->proc);
  (void)ph_timer_start(&k->proc->sys->timers, t, ph_due(&k->n->env, k->awake ? 1 : LAZY_MS));
}

static ph_pid kid_new(hs_node *n, int id, char kind, const ph_spec *spec, ph_number num) {
  hs *s = n->s;
  assert_true(id >= 0 && id < s->ids);
  hs_kid *k = ph_zalloc(&n->env, sizeof *k);
  if (!k) return 0;
  ph_proc *p = ph_spawn(&n->node.sys, &kid_behaviour, k);
  if (!p) {
    ph_free(&n->env, k);
    return 0;
  }
  *k = (hs_kid){.n = n,
                .id = id,
                .kind = kind,
                .serial = ++s->kids,
                .proc = p,
                .num = num,
                .restart = spec->restart};
  ph_timer_init(&k->timer, kid_timer);
  ph_list_push(&n->kids, &k->list);
  p->trap_exit = kind == 'd';
  p->handover = PH_HANDS_CALLS;
  if (kind == 'l')
    k->awake = ph_timer_start(&n->node.sys.timers, &k->timer, ph_due(&n->env, LAZY_MS)) != 0;
  if (kind == 'b')
    (void)ph_timer_start(&n->node.sys.timers, &k->timer,
                         ph_due(&n->env, 1 + te_below(&s->te, BRIEF_MS)));
  s->live[n->host][id]++;
  s->running++;
  trace(k, "runs");
  s->starts[id]++;
  if (++s->runs[id] > s->most[id]) s->most[id] = s->runs[id];
  if (s->hooks.kid) s->hooks.kid(s->hooks.ctx, k, NULL);
  return p->pid;
}

/* ---- Starts under way */

typedef struct slow {
  ph_list list;
  ph_timer timer;
  hs_node *n;
  ph_hub *hub;
  uint64_t token;
  const ph_spec *spec; /* the child's, which waits for this start */
  ph_number num;
  int id;
  bool never;
  hs_slow_start plan;
} slow;

static void slow_end(slow *w, ph_pid pid) {
  hs_node *n = w->n;
  uint64_t token = w->token;
  ph_timer_stop(&n->node.sys.timers, &w->timer);
  ph_list_remove(&w->list);
  ph_hub *hub = w->hub;
  ph_free(&n->env, w);
  ph_hub_started(hub, token, pid, NULL);
}

void hs_starts_forget(hs_node *n, const ph_hub *hub) {
  PH_EACH_SAFE(slow, w, &n->slow, list) {
    if (hub && w->hub != hub) continue;
    ph_timer_stop(&n->node.sys.timers, &w->timer);
    ph_list_remove(&w->list);
    ph_free(&n->env, w);
  }
}

static void slow_ready(ph_timer *t) {
  slow *w = PH_CONTAINER(t, slow, timer);
  slow_end(w, w->plan.fails ? 0 : kid_new(w->n, w->id, 's', w->spec, w->num));
}

int hs_id_of(const char *id, size_t n) {
  char text[16] = "";
  assert_true(n > 1 && n < sizeof text);
  memcpy(text, id + 1, n - 1);
  return atoi(text);
}

/* The fuzzer's peer may name any function. */
static bool has_function(const hs_node *n, char kind) {
  return kind >= 'a' && kind <= 'z' && !(n->lacks & HS_KIND(kind));
}

static bool is_known_id(const hs *s, const char *id, size_t len) {
  enum { LONGEST = 9 };
  if (len < 2 || len > LONGEST) return false;
  int i = hs_id_of(id, len);
  return i >= 0 && i < s->ids;
}

static void host_start(void *ctx, ph_hub *hub, const char *id, size_t len, const ph_spec *spec,
                       uint64_t token) {
  hs_node *n = ctx;
  const hs_hooks *hooks = &n->s->hooks;
  if (n->s->has_fuzzed_peer && !is_known_id(n->s, id, len)) {
    ph_hub_started(hub, token, 0, ph_reason_str(&n->node.sys, "unknown id", 10));
    return;
  }
  int i = hs_id_of(id, len);
  char f = spec->function[0];
  const ph_row *r = ph__row_find(hub, id, len);
  ph_number num = ph__child_num(r->child);
  if (!has_function(n, f)) {
    ph_hub_lacks(hub, token, PH_ENOMODULE, "there is no module c");
    return;
  }
  if (hooks->begins) hooks->begins(hooks->ctx, n, i, num);
  if (f == 's' || f == 'n') {
    slow *w = ph_zalloc(&n->env, sizeof *w);
    if (!w) {
      ph_hub_started(hub, token, 0, NULL);
      return;
    }
    *w = (slow){
        .n = n, .hub = hub, .token = token, .spec = spec, .num = num, .id = i, .never = f == 'n'};
    w->plan = hooks->plan_start ? hooks->plan_start(hooks->ctx, n)
                                : (hs_slow_start){.ms = n->s->slow_start_ms};
    ph_timer_init(&w->timer, slow_ready);
    ph_list_push(&n->slow, &w->list);
    if (f == 's' && ph_timer_start(&n->node.sys.timers, &w->timer, ph_due(&n->env, w->plan.ms)))
      slow_end(w, 0);
    return;
  }
  bool fails = f == 'f' || n->refuses & HS_KIND(f) || (f == 'm' && te_below(&n->s->te, 3) == 0);
  ph_pid pid = fails ? 0 : kid_new(n, i, f, spec, num);
  ph_hub_started(hub, token, pid, pid ? NULL : ph_reason_str(&n->node.sys, "will not", 8));
}

static void host_check(void *ctx, ph_hub *hub, const ph_entry *e, uint64_t token) {
  const hs_node *n = ctx;
  int err = has_function(n, e->function[0]) ? 0 : PH_ENOMODULE;
  ph_hub_checked(hub, token, err, "there is no module c");
}

static void host_abandon(void *ctx, ph_hub *hub, uint64_t token) {
  hs_node *n = ctx;
  PH_EACH(slow, w, &n->slow, list) {
    if (w->hub != hub || w->token != token) continue;
    if (w->plan.can_be_abandoned) w->plan.fails = true;
    bool ends_now = w->never || w->plan.can_be_abandoned;
    if (ends_now && ph_timer_start(&n->node.sys.timers, &w->timer, 0)) slow_end(w, 0);
    return;
  }
}

static bool host_is_idle(void *ctx, ph_proc *p, uint64_t *wake_at) {
  const hs_hooks *hooks = &((hs_node *)ctx)->s->hooks;
  *wake_at = PH_WAKE_NEVER;
  return !hooks->is_idle || hooks->is_idle(hooks->ctx, p->data, wake_at);
}

static void no_drop(void *, uint64_t) {}

static int no_pack(void *, uint64_t, ph_buf *) {
  return PH_ENOTSERIAL;
}

ph_sys_host hs_sys_host(hs_node *n) {
  return (ph_sys_host){.ctx = n, .drop = no_drop, .pack = no_pack};
}

ph_hub_host hs_hub_host(hs_node *n) {
  return (ph_hub_host){.ctx = n,
                       .start = host_start,
                       .check = host_check,
                       .abandon = host_abandon,
                       .is_idle = host_is_idle};
}
