/* A world with a supervisor, for its tests. Its host starts kids: processes whose beginnings
 * ("+a"), ends ("-a") and refused starts ("!a") are written into one journal. */
#ifndef PH_TEST_SUPWORLD_H
#define PH_TEST_SUPWORLD_H

#include "rig.h"

#include "proc/supervisor.h"

enum { KIDS = 8 };

typedef struct kid {
  struct world *w;
  ph_sup_spec spec;
  bool traps;     /* ends by the exit signal of its own accord, and only ... */
  bool stubborn;  /* ... if it is not this */
  bool later;     /* its start function waits */
  bool gone;      /* its process has ended when the start function returns */
  bool own_way;   /* is stopped by the host */
  int refusals;   /* that many starts fail */
  ph_pid foreign; /* what its start function gives, if not 0 */
  uint64_t token;
  ph_proc *p;
  int released, dropped, abandoned;
} kid;

typedef struct world {
  rig r;
  ph_sys *sys;
  ph_sup *sup; /* until it has ended */
  ph_pid pid;
  probe parent;
  char journal[512];
  kid kids[KIDS];
  ph_sup_child *restarting; /* seen by the last look */
  int specs, active;
} world;

static inline void note(world *w, char sign, const kid *k) {
  size_t n = strlen(w->journal);
  assert_true(n + 3 < sizeof w->journal);
  w->journal[n] = sign;
  w->journal[n + 1] = k->spec.id[0];
  w->journal[n + 2] = '\0';
}

#define JOURNAL(w, text)                                                                           \
  do {                                                                                             \
    assert_string_equal((w)->journal, text);                                                       \
    (w)->journal[0] = '\0';                                                                        \
  } while (0)

/* ---- kids ------------------------------------------------------------------------------------ */

static inline ph_run kid_run(ph_sys *s, ph_proc *p) {
  kid *k = p->data;
  for (ph_msg *m; (m = ph_recv(p));) {
    ph_bytes *reason = m->cls == PH_C_EXIT && !k->stubborn ? ph_bytes_ref(m->reason) : NULL;
    ph_msg_free(s, m);
    if (!reason) continue;
    ph_exit(p, reason);
    ph_bytes_unref(s->env, reason);
    return PH_RUN_WAIT;
  }
  return PH_RUN_WAIT;
}

static inline void kid_ended(ph_sys *, ph_proc *p, ph_bytes *) {
  kid *k = p->data;
  k->p = NULL;
  note(k->w, '-', k);
}

static const ph_behaviour kid_bh = {"kid", kid_run, kid_ended};

static inline ph_bytes *no(ph_sys *s) {
  return ph_reason_str(s, "no", 2);
}

static inline void kid_answer(kid *k, ph_sup *s, uint64_t token) {
  world *w = k->w;
  if (k->refusals > 0) {
    k->refusals--;
    note(w, '!', k);
    ph_sup_started(s, token, 0, no(w->sys));
    return;
  }
  if (k->foreign) {
    ph_sup_started(s, token, k->foreign, NULL);
    return;
  }
  ph_proc *p = ph_spawn(w->sys, &kid_bh, k);
  if (!p) {
    ph_sup_started(s, token, 0, NULL);
    return;
  }
  p->trap_exit = k->traps;
  k->p = p;
  note(w, '+', k);
  ph_pid pid = p->pid;
  if (k->gone) {
    k->gone = false;
    (void)ph_link_procs(p, w->pid);
    ph_bytes *why = ph_reason_str(w->sys, "early", 5);
    ph_exit(p, why ? why : ph_reason_get(w->sys, PH_REASON_NOMEM));
    ph_bytes_unref(w->sys->env, why);
  }
  ph_sup_started(s, token, pid, NULL);
}

static inline void host_start(void *, ph_sup *s, ph_sup_child *c, uint64_t token) {
  kid *k = c->user;
  assert_null(k->p); /* never two at a time */
  if (k->later)
    k->token = token;
  else
    kid_answer(k, s, token);
}

static inline void host_abandon(void *, ph_sup_child *c) {
  kid *k = c->user;
  assert_true(k->token != 0);
  k->abandoned++;
}

static inline bool host_stop(void *, ph_sup_child *c) {
  kid *k = c->user;
  if (k->own_way) note(k->w, '~', k);
  return k->own_way;
}

static inline void host_release(void *, ph_sup_child *c) {
  ((kid *)c->user)->released++;
}

static inline void host_drop(void *, void *user) {
  ((kid *)user)->dropped++;
}

static inline void host_look(void *ctx, ph_sup *s, ph_sup_op, ph_pid from, ph_ref ref) {
  world *w = ctx;
  w->specs = w->active = 0;
  w->restarting = NULL;
  for (ph_sup_child *c = NULL; (c = ph_sup_next(s, c)); w->specs++) {
    if (c->proc) w->active++;
    if (c->restarting) w->restarting = c;
  }
  ph_msg *m = ph_msg_bytes(w->sys, PH_C_REPLY, NULL, 0);
  if (m) assert_int_equal(ph_reply(w->sys, from, ref, m), 0);
}

/* ---- asking ---------------------------------------------------------------------------------- */

typedef struct asked {
  ph_waiter w;
  int calls, err;
  ph_sup_answer a;
  ph_msg *m;
  char reason[32], id[8];
} asked;

static inline void asked_done(ph_waiter *w, int err, ph_msg *m, ph_bytes *reason) {
  asked *q = (asked *)(void *)w;
  q->calls++;
  q->err = err;
  if (m && m->len) {
    ph_sup_answer_read(m, &q->a);
    q->err = q->a.err;
    if (q->a.reason_len) rig_text(q->a.reason, q->a.reason_len, q->reason, sizeof q->reason);
    snprintf(q->id, sizeof q->id, "%.*s", (int)q->a.id_len, q->a.id);
  }
  if (reason) rig_text(reason->data, reason->len, q->reason, sizeof q->reason);
  ph_msg_free(w->sys, m);
}

static inline int try_ask(world *w, asked *q, ph_sup_op op, const char *id, ph_sup_child *c) {
  memset(q, 0, sizeof *q);
  ph_waiter_init(w->sys, &q->w, asked_done);
  return ph_sup_ask(w->sup, w->parent.pid, op, id, id ? strlen(id) : 0, c, &q->w);
}

static inline void ask(world *w, asked *q, ph_sup_op op, const char *id) {
  assert_int_equal(try_ask(w, q, op, id, NULL), 0);
}

/* asks and runs; the answer must have come */
static inline int asks(world *w, asked *q, ph_sup_op op, const char *id) {
  ask(w, q, op, id);
  rig_run(&w->r);
  assert_int_equal(q->calls, 1);
  return q->err;
}

static inline kid *kid_of(world *w, char name) {
  return &w->kids[name - 'a'];
}

static inline kid *kid_set(world *w, char name, ph_restart restart, uint64_t shutdown) {
  static const char *const ids[KIDS] = {"a", "b", "c", "d", "e", "f", "g", "h"};
  kid *k = kid_of(w, name);
  *k = (kid){.w = w};
  k->spec = (ph_sup_spec){
      .id = ids[name - 'a'], .id_len = 1, .restart = restart, .shutdown = shutdown, .user = k};
  return k;
}

static inline kid *kid_add(world *w, char name, ph_restart restart) {
  kid *k = kid_set(w, name, restart, 5000);
  ph_sup_child *c;
  assert_int_equal(ph_sup_child_new(w->sup, &k->spec, &c), 0);
  assert_int_equal(ph_sup_add(w->sup, c), 0);
  return k;
}

static inline int adds(world *w, asked *q, char name, ph_restart restart) {
  kid *k = kid_of(w, name);
  if (!k->w) k = kid_set(w, name, restart, 5000);
  ph_sup_child *c;
  assert_int_equal(ph_sup_child_new(w->sup, &k->spec, &c), 0);
  assert_int_equal(try_ask(w, q, PH_SUP_ADD, NULL, c), 0);
  rig_run(&w->r);
  assert_int_equal(q->calls, 1);
  return q->err;
}

/* ---- worlds ---------------------------------------------------------------------------------- */

static inline void world_init(world *w, ph_sup_strategy strategy, uint32_t max, uint64_t ms) {
  memset(w, 0, sizeof *w);
  rig_init(&w->r, 1);
  w->sys = &w->r.node[0].sys;
  assert_true(probe_start(&w->parent, w->sys));
  ph_sup_config cfg = {strategy, max, PH_MS(ms)};
  ph_sup_host host = {.ctx = w,
                      .start = host_start,
                      .abandon = host_abandon,
                      .stop = host_stop,
                      .release = host_release,
                      .drop = host_drop,
                      .look = host_look};
  assert_int_equal(ph_sup_new(w->sys, &cfg, &host, w->parent.pid, &w->sup), 0);
  w->pid = ph_sup_proc(w->sup)->pid;
  assert_int_equal(ph_link_procs(ph_sup_proc(w->sup), w->parent.pid), 0);
}

/* kids by name, with a type each: P, T(ransient), t(emporary) */
static inline void world_kids(world *w, const char *names, const char *types) {
  for (; *names; names++, types++)
    kid_add(w, *names,
            *types == 'P'   ? PH_RESTART_PERMANENT
            : *types == 'T' ? PH_RESTART_TRANSIENT
                            : PH_RESTART_TEMPORARY);
}

static inline void world_up(world *w) {
  asked q;
  assert_int_equal(asks(w, &q, PH_SUP_INIT, NULL), 0);
  assert_true(q.a.pid == w->pid);
  w->journal[0] = '\0';
}

static inline void signal_from(world *w, ph_pid from, ph_pid to, const char *reason) {
  ph_bytes *b = reason_text(w->sys, reason);
  assert_int_equal(ph_signal(w->sys, from, to, b, true), 0);
  ph_bytes_unref(w->sys->env, b);
}

static inline void crash(world *w, char name, const char *reason) {
  kid *k = kid_of(w, name);
  assert_non_null(k->p);
  if (strcmp(reason, "normal") == 0 || strcmp(reason, "shutdown") == 0)
    signal_from(w, k->p->pid, k->p->pid, reason); /* "normal" counts from itself alone */
  else
    signal_from(w, 0, k->p->pid, reason);
}

static inline bool alive(world *w) {
  return ph_sup_find(w->sys, w->pid) != NULL;
}

static inline void world_end(world *w) {
  probe_clear(&w->parent);
  rig_end(&w->r);
  for (int i = 0; i < KIDS; i++) {
    if (w->kids[i].w) assert_true(w->kids[i].dropped > 0);
    assert_null(w->kids[i].p);
  }
}

#endif
