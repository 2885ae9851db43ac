#include "counters.h"

enum { LATEST = 4096 };

ct_state ct;

/* ---- Children */

static void count(ct_counter *k, const ph_msg *m) {
  ph_reader r;
  uint64_t v;
  ph_reader_init(&r, m->data, m->len);
  assert_int_equal(ph_r_uint(&r, &v), 0);
  if (v % LATEST != k->got[v / LATEST]) ct.wrong++;
  k->got[v / LATEST]++;
  ct.heard[k->id]++;
}

static ph_msg *state_of(ph_sys *s, const ct_counter *k) {
  ph_buf b;
  ph_buf_init(&b, s->env);
  ph_w_array(&b, CT_SENDERS + 1);
  for (int i = 0; i < CT_SENDERS; i++) ph_w_uint(&b, k->got[i]);
  char *rest = calloc(1, ct.ballast + 1);
  ph_w_bin(&b, rest, ct.ballast);
  free(rest);
  ph_msg *m = b.oom ? NULL : ph_msg_bytes(s, PH_C_REPLY, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return m;
}

static void reply(ph_sys *s, ph_ref to, ph_msg *m) {
  if (m)
    assert_int_equal(ph_reply(s, 0, to, m), 0);
  else
    ph_refuse(s, to, PH_ENOMEM, ph_reason_get(s, PH_REASON_NOMEM));
}

/* A new instance takes the state over, one that works already adds it to its own. */
static void take_state(ct_counter *k, const ph_msg *m) {
  ph_reader r;
  uint32_t n;
  uint64_t v;
  ph_reader_init(&r, m->data, m->len);
  assert_int_equal(ph_r_array(&r, &n), 0);
  for (int i = 0; i < CT_SENDERS; i++) {
    assert_int_equal(ph_r_uint(&r, &v), 0);
    k->got[i] = (uint32_t)v + (m->cls == PH_C_ALTER ? 0 : k->got[i]);
  }
}

static bool has_no_turn(const ph_proc *p, const ct_counter *k) {
  const ph_msg *m = ct.busy.s ? ph_unread(p, NULL) : NULL;
  uint64_t now = ph_now(p->sys->env);
  if (!m || m->cls != ct.busy.with) return false;
  if (!ct.busy.until) {
    ct.busy.node = k->node;
    ct.busy.until = now + PH_MS(4000);
    hs_away(ct.busy.s, k->node, 4000);
  }
  return k->node == ct.busy.node && now < ct.busy.until;
}

static void hands_over(ph_sys *s, ct_counter *k, const ph_msg *m) {
  if (m->cls == PH_C_CAPTURE) {
    reply(s, m->ref, state_of(s, k));
    return;
  }
  ct.merged += m->cls == PH_C_MERGE;
  take_state(k, m);
  if (m->ref) reply(s, m->ref, ph_msg_bytes(s, PH_C_REPLY, NULL, 0));
}

/* Those that work at the same time share the CPU of their node. True: it has done its work. */
static bool works(ph_sys *s, ct_counter *k, const ph_msg *m) {
  uint64_t now = ph_now(s->env), *free = &ct.free[k->node], ms = ct.work;
  if (!ph_msg_hands_over(m) && m->cls != PH_C_EXIT) return true;
  if (m->cls == PH_C_ALTER) ms *= 3;
  if (m->cls == PH_C_EXIT) ms += ct.exit_work;
  if (!ms) return true;
  if (!k->done) k->done = *free = (*free > now ? *free : now) + PH_MS(ms);
  if (now < k->done) return false;
  k->done = 0;
  return true;
}

static ph_run run(ph_sys *s, ph_proc *p) {
  ct_counter *k = p->data;
  if (has_no_turn(p, k)) return PH_RUN_AGAIN;
  for (ph_msg *m; (m = k->request ? k->request : ph_recv(p)); ph_msg_free(s, m)) {
    k->request = (ct.work || ct.exit_work) && !works(s, k, m) ? m : NULL;
    if (k->request) return PH_RUN_AGAIN;
    if (m->cls == PH_C_MARK) ph_marked(p);
    if (m->cls == PH_C_CAST) count(k, m);
    if (ph_msg_hands_over(m)) hands_over(s, k, m);
    if (m->cls != PH_C_EXIT) continue;
    ph_exit(p, m->reason);
    ph_msg_free(s, m);
    return PH_RUN_WAIT;
  }
  return PH_RUN_WAIT;
}

static void ended(ph_sys *s, ph_proc *p, ph_bytes *) {
  ct_counter *k = p->data;
  ph_msg_free(s, k->request);
  ph_list_remove(&k->list);
  ph_free(s->env, k);
}

static const ph_behaviour behaviour = {"counter", run, ended};

static void start(void *ctx, ph_hub *hub, const char *id, size_t n, const ph_spec *,
                  uint64_t token) {
  hs_node *node = ctx;
  if (ct.refuses && node->host == ct.refusing) {
    ph_hub_started(hub, token, 0, ph_reason_str(&node->node.sys, "will not", 8));
    return;
  }
  ct_counter *k = ph_zalloc(&node->env, sizeof *k);
  ph_proc *p = k ? ph_spawn(&node->node.sys, &behaviour, k) : NULL;
  if (!p) {
    ph_free(&node->env, k);
    ph_hub_started(hub, token, 0, NULL);
    return;
  }
  k->id = hs_id_of(id, n);
  k->node = node->host;
  k->proc = p;
  k->proc->trap_exit = ct.work || ct.exit_work;
  k->proc->handover = ct.stateless ? PH_HANDS_NOTHING : PH_HANDS_CALLS;
  ph_list_push(&ct.all, &k->list);
  ph_hub_started(hub, token, k->proc->pid, NULL);
}

/* ---- The world */

void ct_cast(hs *s, int sender, int id, uint32_t seq) {
  hs_cast(s, sender, id, (uint64_t)sender * LATEST + seq);
}

void ct_all_send(hs *s, int senders, uint32_t seq) {
  for (int id = 0; id < CT_KIDS; id++)
    for (int k = 0; k < senders; k++) ct_cast(s, k, id, seq);
}

int ct_add(hs *s) {
  int n = hs_add(s);
  s->n[n].node.hub_host.start = start;
  return n;
}

hs *ct_new(uint64_t seed, bool hot) {
  hs *s = hs_new(seed);
  ph_list_init(&ct.all);
  ct.refuses = false;
  hs_strategy(s, PH_MIGRATION, hot ? "hot_swap handover=true" : "cold_swap handover=true");
  return s;
}

void ct_form(hs *s, int nodes) {
  for (int i = 0; i < nodes; i++) ct_add(s);
  assert_true(hs_until(s, hs_formed, NULL, 30000));
  hs_start_all(s, 0, 0, CT_KIDS, "read");
  hs_ms(s, 10);
  ct.wrong = ct.merged = 0;
  memset(ct.heard, 0, sizeof ct.heard);
}

hs *ct_world(uint64_t seed, int nodes, bool hot) {
  hs *s = ct_new(seed, hot);
  ct_form(s, nodes);
  return s;
}

void ct_some_time(hs *s) {
  hs_ms(s, 0);
  ph_memnet_advance(s->net, ph_memnet_now(s->net) + te_below(&s->te, 100000));
}

bool ct_moves(hs *s, void *) {
  return !ph_list_empty(&s->n[1].hub->moves.all);
}

int ct_on_node(int node) {
  int n = 0;
  PH_EACH(ct_counter, x, &ct.all, list) n += x->node == node;
  return n;
}

void ct_expect(hs *s, int senders, uint32_t n) {
  int seen[CT_KIDS] = {0};
  assert_int_equal(ct.wrong, 0);
  PH_EACH(const ct_counter, k, &ct.all, list) {
    seen[k->id]++;
    for (int i = 0; i < senders; i++) assert_int_equal(k->got[i], n);
  }
  for (int id = 0; id < CT_KIDS; id++) assert_int_equal(seen[id], 1);
  for (int i = 0; i < s->count; i++)
    if (s->n[i].hub) assert_true(ph_list_empty(&s->n[i].hub->moves.all));
}
