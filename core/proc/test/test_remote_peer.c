/* What a peer may do: be slow, hold back, and lie. */
#include "pair.h"

static void xoff_stops_those_who_can_wait(void **) {
  pair x;
  noted wait, late, call;
  pair_init(&x);
  ph_nodeent *at = ph_sys_node_named(x.sa, "n1@rig", 6);
  ph_sys_xoff(x.sa, at->peer, true);
  ph_msg *m = msg_text(x.sa, PH_C_INFO, "waits");
  assert_int_equal(ph_send(x.sa, x.b_at_a, m, false), PH_EBUSY);
  assert_int_equal(ph_send_named(x.sa, "srv", 3, at, m, false), PH_EBUSY);
  ph_msg *c = msg_text(x.sa, PH_C_CALL, "waits");
  noted_init(&call, x.sa);
  assert_int_equal(ph_call(x.sa, 0, x.b_at_a, c, &call.w, PH_NEVER), PH_EBUSY);
  ph_msg_free(x.sa, c);
  assert_int_equal(ph_send(x.sa, x.b_at_a, msg_text(x.sa, PH_C_INFO, "forced"), true), 0);
  noted_init(&wait, x.sa);
  noted_init(&late, x.sa);
  assert_int_equal(ph_wait_xon(&wait.w, at, PH_NEVER), 0);
  assert_int_equal(ph_wait_xon(&late.w, at, x.r.t.now + PH_MS(5)), 0);
  x.r.t.now += PH_MS(5);
  rig_run(&x.r);
  assert_int_equal(late.err, PH_ETIMEOUT);
  assert_int_equal(wait.calls, 0);
  ph_sys_xoff(x.sa, at->peer, false);
  rig_run(&x.r);
  assert_int_equal(wait.calls, 1);
  assert_int_equal(wait.err, 0);
  assert_int_equal(ph_send(x.sa, x.b_at_a, m, false), 0);
  assert_int_equal(ph_wait_xon(&wait.w, at, PH_NEVER), 0); /* no need: woken at once */
  rig_run(&x.r);
  assert_int_equal(wait.calls, 2);
  assert_int_equal(call.calls, 0);
  assert_int_equal(x.b.count, 2);
  pair_end(&x);
}

/* ---- a peer that lies -------------------------------------------------------------------------
 */

static ph_run read_none(ph_sys *, ph_proc *) {
  return PH_RUN_WAIT;
}

static void end_none(ph_sys *, ph_proc *, ph_bytes *) {}

static const ph_behaviour sleeper = {"sleeper", read_none, end_none};

static int try_text(ph_sys *s, ph_pid to, bool force) {
  ph_msg *m = msg_text(s, PH_C_INFO, "m");
  int rc = ph_send(s, to, m, force);
  if (rc) ph_msg_free(s, m);
  return rc;
}

/* sends until it is told to stop, running the other side now and then; how many it took */
static int fill(pair *x, ph_pid to) {
  int n = 0;
  while (n < 100000 && try_text(x->sa, to, false) == 0)
    if (++n % 100 == 0) rig_run(&x->r);
  return n;
}

static void a_long_mailbox_holds_its_remote_senders_back(void **) {
  pair x;
  noted room, call_room, end_room;
  pair_init(&x);
  ph_proc *p = ph_spawn(x.sb, &sleeper, NULL);
  ph_pid at_a = rig_pid(x.sa, x.sb, p->pid);
  int n = fill(&x, at_a);
  assert_in_range(n, 10000, 20000);
  assert_int_equal(try_text(x.sa, x.b_at_a, false), 0); /* others are not held back */
  assert_int_equal(try_text(x.sa, at_a, true), 0);      /* nor what must pass */
  noted_init(&room, x.sa);
  assert_int_equal(ph_wait_room(&room.w, at_a, PH_NEVER), 0);
  noted_init(&call_room, x.sa);
  ph_msg *m = msg_text(x.sa, PH_C_CALL, "call");
  assert_int_equal(ph_call(x.sa, x.a.pid, at_a, m, &call_room.w, PH_NEVER), PH_EBUSY);
  ph_msg_free(x.sa, m);
  rig_run(&x.r);
  assert_int_equal(room.calls, 0);
  while (p->mailbox.count > 100) ph_msg_free(x.sb, ph_recv(p));
  rig_run(&x.r);
  assert_int_equal(room.calls, 1);
  assert_int_equal(room.err, 0);
  assert_true(fill(&x, at_a) > 10000);
  noted_init(&end_room, x.sa);
  assert_int_equal(ph_wait_room(&end_room.w, at_a, PH_NEVER), 0);
  ph_exit(p, ph_reason_get(x.sb, PH_REASON_NORMAL)); /* the dead take everything */
  rig_run(&x.r);
  assert_int_equal(end_room.calls, 1);
  assert_int_equal(try_text(x.sa, at_a, false), 0);
  no_traces(x.sa);
  no_traces(x.sb);
  pair_end(&x);
}

/* An XOFF sent just before its node hears of the reset goes over the new link. */
static void an_xoff_during_a_reset_does_not_stay_on_one_side(void **) {
  pair x;
  pair_init(&x);
  ph_proc *p = ph_spawn(x.sb, &sleeper, NULL);
  ph_pid at_a = rig_pid(x.sa, x.sb, p->pid);
  ph_sys_link_reset(x.sa, x.r.links[0][1]);
  assert_in_range(fill(&x, at_a), 10000, 20000);
  ph_sys_link_reset(x.sb, x.r.links[1][0]);
  while (p->mailbox.count) ph_msg_free(x.sb, ph_recv(p));
  rig_run(&x.r);
  assert_int_equal(try_text(x.sa, at_a, false), 0);
  no_traces(x.sa);
  no_traces(x.sb);
  pair_end(&x);
}

static void senders_by_name_are_held_back_too(void **) {
  pair x;
  noted room;
  pair_init(&x);
  ph_proc *p = ph_spawn(x.sb, &sleeper, NULL);
  assert_int_equal(ph_register(p, "slow", 4), 0);
  ph_nodeent *at = ph_sys_node_named(x.sa, "n1@rig", 6);
  int n = 0, rc = 0;
  while (n < 100000 && rc == 0) {
    ph_msg *m = msg_text(x.sa, PH_C_INFO, "m");
    rc = ph_send_named(x.sa, "slow", 4, at, m, false);
    if (rc) ph_msg_free(x.sa, m);
    if (++n % 100 == 0) rig_run(&x.r);
  }
  assert_int_equal(rc, PH_EBUSY);
  noted_init(&room, x.sa);
  assert_int_equal(ph_wait_room_named(&room.w, "slow", 4, at, PH_NEVER), 0);
  rig_run(&x.r);
  assert_int_equal(room.calls, 0);
  while (p->mailbox.count) ph_msg_free(x.sb, ph_recv(p));
  rig_run(&x.r);
  assert_int_equal(room.calls, 1);
  no_traces(x.sa);
  no_traces(x.sb);
  pair_end(&x);
}

static void a_peer_can_say_that_so_many_are_full(void **) {
  pair x;
  pair_init(&x);
  ph_nodeent *at = ph_sys_node_named(x.sa, "n1@rig", 6);
  for (int twice = 0; twice < 2; twice++) {
    for (uint32_t i = 1; i <= 50000; i++) {
      uint8_t xoff[] = {0x93,       PH_M_XOFF, 0xce, 0, (uint8_t)(i >> 16), (uint8_t)(i >> 8),
                        (uint8_t)i, 0xc3};
      rig_frame(&x.r, 1, 0, xoff, sizeof xoff);
    }
    assert_int_equal(ph_index_count(&x.sa->full), 10000);
    assert_int_equal(try_text(x.sa, ph_pid_make(at->index, 10000), false), PH_EBUSY);
    assert_int_equal(try_text(x.sa, ph_pid_make(at->index, 10001), false), 0);
    ph_sys_link_reset(x.sa, at->peer);
    assert_int_equal(ph_index_count(&x.sa->full), 0);
  }
  no_traces(x.sa);
  pair_end(&x);
}

/* It sends whatever it is told; and then the one process reads, and the other never does. */
static void a_mailbox_is_bounded_for_who_is_not_held_back(void **) {
  pair x;
  pair_init(&x);
  x.sb->mailbox_max = 40000 * sizeof(ph_msg);
  ph_proc *p = ph_spawn(x.sb, &sleeper, NULL);
  ph_pid at_a = rig_pid(x.sa, x.sb, p->pid);
  uint8_t frame[64];
  for (int i = 0; i < 100000; i++) {
    if (i % 2) {
      assert_int_equal(try_text(x.sa, at_a, true), 0);
    } else { /* a call, as no honest node makes it */
      ph_buf b;
      ph_buf_init(&b, &x.r.t.env);
      ph_w_array(&b, 6);
      ph_w_uint(&b, PH_M_CALL);
      ph_w_uint(&b, ph_id_serial(p->pid));
      ph_w_uint(&b, PH_C_CALL);
      ph_w_id(x.sa, &b, x.a.pid);
      ph_w_uint(&b, (uint64_t)i + 1);
      ph_w_nil(&b);
      assert_true(!b.oom && ph_buf_size(&b) <= sizeof frame);
      memcpy(frame, ph_buf_at(&b), ph_buf_size(&b));
      rig_frame(&x.r, 0, 1, frame, ph_buf_size(&b));
      ph_buf_deinit(&b);
    }
    if (i % 100 == 0) rig_run(&x.r);
    assert_true(p->mailbox.count <= 40000);
  }
  assert_true(p->mailbox.count > 20000);
  rig_run(&x.r);
  assert_int_equal(try_text(x.sa, x.b_at_a, false), 0); /* the link is there again, for others */
  rig_run(&x.r);
  assert_int_equal(x.b.count, 1);
  while (p->mailbox.count > 100) ph_msg_free(x.sb, ph_recv(p));
  assert_int_equal(try_text(x.sa, at_a, true), 0);
  rig_run(&x.r);
  assert_int_equal(p->mailbox.count, 101);
  pair_end(&x);
}

static void a_lost_node_holds_nobody_back(void **) {
  pair x;
  noted room;
  pair_init(&x);
  ph_proc *p = ph_spawn(x.sb, &sleeper, NULL);
  ph_pid at_a = rig_pid(x.sa, x.sb, p->pid);
  fill(&x, at_a);
  noted_init(&room, x.sa);
  assert_int_equal(ph_wait_room(&room.w, at_a, PH_NEVER), 0);
  rig_down(&x.r, 0, 1);
  rig_run(&x.r);
  assert_int_equal(room.calls, 1);
  assert_int_equal(room.err, PH_ENOCONN);
  rig_up(&x.r, 0, 1);
  assert_int_equal(try_text(x.sa, at_a, false), 0);
  rig_run(&x.r); /* it is still too long, and says so again */
  assert_int_equal(try_text(x.sa, at_a, false), PH_EBUSY);
  pair_end(&x);
}

static void frame(rig *r, int from, int to, const ph_buf *b) {
  assert_false(b->oom);
  rig_frame(r, from, to, ph_buf_at(b), ph_buf_size(b));
}

static bool is_displaced_by_exit(const char *reason, bool displaces) {
  rig r;
  probe a, b;
  ph_buf f;
  rig_init(&r, 2);
  rig_up(&r, 0, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&a, s) && probe_start(&b, &r.node[1].sys));
  assert_int_equal(ph_link_procs(a.p, rig_pid(s, &r.node[1].sys, b.pid)), 0);
  ph_buf_init(&f, &r.t.env);
  ph_w_array(&f, 6);
  ph_w_uint(&f, PH_M_EXIT);
  ph_w_uint(&f, ph_id_serial(a.pid));
  ph_w_uint(&f, ph_id_serial(b.pid));
  ph_w_bool(&f, false);
  ph_w_cstr(&f, reason);
  ph_w_bool(&f, displaces);
  frame(&r, 1, 0, &f);
  assert_non_null(a.p->killed);
  bool is_displaced = ph_is_displaced(a.p);
  rig_run(&r);
  ph_buf_deinit(&f);
  rig_end(&r);
  return is_displaced;
}

static void an_exit_displaces_if_its_node_says_so(void **) {
  assert_false(is_displaced_by_exit("shutdown", false));
  assert_true(is_displaced_by_exit("killed", true));
}

static void a_peer_speaks_for_its_own_node_only(void **) {
  rig r;
  probe a, b;
  noted n;
  ph_ref ref;
  ph_buf f;
  rig_init(&r, 3);
  rig_up(&r, 0, 1);
  rig_up(&r, 0, 2);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&a, s) && probe_start(&b, &r.node[1].sys));
  ph_pid b_at_a = rig_pid(s, &r.node[1].sys, b.pid);
  CALL_TEXT(s, a.pid, b_at_a, "ping", &n, PH_NEVER);
  assert_int_equal(ph_monitor(a.p, b_at_a, &ref), 0);
  assert_int_equal(ph_link_procs(a.p, b_at_a), 0);
  rig_run(&r);
  ph_buf_init(&f, &r.t.env);
  uint64_t call_serial = ph_id_serial(n.w.obj.ref);
  /* node 2 answers what node 1 was asked, ends what node 1 runs, undoes what node 1 watches */
  uint64_t stolen[] = {call_serial, ph_id_serial(ref)};
  for (int i = 0; i < 2; i++) {
    ph_buf_reset(&f);
    ph_w_array(&f, 3);
    ph_w_uint(&f, PH_M_REPLY);
    ph_w_uint(&f, i == 0 ? call_serial + 1 : stolen[i]); /* a call's own ref is not to be guessed */
    ph_w_cstr(&f, "forged");
    frame(&r, 2, 0, &f);
    ph_buf_reset(&f);
    ph_w_array(&f, 3);
    ph_w_uint(&f, PH_M_DOWN);
    ph_w_uint(&f, stolen[i]);
    ph_w_cstr(&f, "forged");
    frame(&r, 2, 0, &f);
  }
  ph_buf_reset(&f);
  ph_w_array(&f, 6);
  ph_w_uint(&f, PH_M_EXIT);
  ph_w_uint(&f, ph_id_serial(a.pid));
  ph_w_uint(&f, ph_id_serial(b.pid));
  ph_w_bool(&f, false);
  ph_w_cstr(&f, "forged");
  ph_w_bool(&f, false);
  frame(&r, 2, 0, &f);
  rig_run(&r);
  assert_int_equal(n.calls, 0);
  assert_int_equal(a.count, 0);
  assert_int_equal(a.ended, 0);
  /* a CALL from a pid of node 1, sent by node 2 */
  ph_buf_reset(&f);
  ph_w_array(&f, 6);
  ph_w_uint(&f, PH_M_CALL);
  ph_w_uint(&f, ph_id_serial(a.pid));
  ph_w_uint(&f, PH_C_CALL);
  ph_w_id(&r.node[1].sys, &f, b.pid);
  ph_w_uint(&f, 5);
  ph_w_cstr(&f, "forged");
  uint64_t unknown = s->unknown_frames;
  frame(&r, 2, 0, &f);
  assert_int_equal(s->unknown_frames, unknown + 1);
  frame(&r, 1, 0, &f); /* from its own node it is good */
  assert_int_equal(s->unknown_frames, unknown + 1);
  frame(&r, 1, 0, &f); /* but not twice */
  assert_int_equal(s->unknown_frames, unknown + 2);
  rig_run(&r);
  assert_int_equal(a.count, 1);
  /* from an earlier life of node 1 */
  ph_buf id;
  ph_buf_init(&id, &r.t.env);
  ph_w_cstr(&id, "n1@rig");
  ph_w_uint(&id, 99);
  ph_w_uint(&id, 3);
  ph_buf_reset(&f);
  ph_w_array(&f, 6);
  ph_w_uint(&f, PH_M_CALL);
  ph_w_uint(&f, ph_id_serial(a.pid));
  ph_w_uint(&f, PH_C_CALL);
  ph_w_ext(&f, PH_EXT_PID, ph_buf_at(&id), ph_buf_size(&id));
  ph_w_uint(&f, 6);
  ph_w_cstr(&f, "forged");
  frame(&r, 1, 0, &f);
  ph_buf_deinit(&id);
  assert_int_equal(s->unknown_frames, unknown + 3);
  ph_buf_deinit(&f);
  probe_clear(&a);
  probe_clear(&b);
  rig_end(&r);
}

static void w_random_value(te *t, ph_buf *b, ph_sys *s) {
  switch (te_below(t, 8)) {
  case 0:
    ph_w_uint(b, te_below(t, 12));
    break;
  case 1:
    ph_w_uint(b, te_random64(t));
    break;
  case 2:
    ph_w_cstr(b, te_below(t, 2) ? "srv" : "noproc");
    break;
  case 3:
    ph_w_bool(b, te_below(t, 2));
    break;
  case 4:
    ph_w_id(s, b, ph_pid_make(PH_SELF, te_below(t, 9)));
    break;
  case 5:
    ph_w_nil(b);
    break;
  case 6:
    ph_w_array(b, 2);
    ph_w_int(b, -5);
    ph_w_cstr(b, "kill");
    break;
  default:
    ph_w_double(b, 0.5);
  }
}

/* Frames of every type with fields of every kind, whole, cut and with flipped bits: nothing may
 * crash, and the system still works afterwards. */
static void random_frames_do_no_harm(void **) {
  pair x;
  ph_buf f;
  noted n;
  pair_init(&x);
  te *t = &x.r.t;
  x.a.leave = true;
  x.a.p->trap_exit = 1;
  assert_int_equal(ph_register(x.a.p, "srv", 3), 0);
  ph_buf_init(&f, &t->env);
  for (int i = 0; i < 200000; i++) {
    ph_buf_reset(&f);
    uint32_t fields = (uint32_t)te_below(t, 7);
    ph_w_array(&f, fields);
    ph_w_uint(&f, 31 + te_below(t, 12));
    if (te_below(t, 2)) ph_w_uint(&f, te_below(t, 4));
    for (uint32_t k = 0; k < fields; k++) w_random_value(t, &f, x.sb);
    size_t len = ph_buf_size(&f);
    if (te_below(t, 3) == 0) len = te_below(t, len + 1);
    if (te_below(t, 3) == 0 && len) ph_buf_at(&f)[te_below(t, len)] = (uint8_t)te_random64(t);
    uint8_t *exact = malloc(len ? len : 1); /* so that a read beyond the end shows */
    memcpy(exact, ph_buf_at(&f), len);
    rig_frame(&x.r, 1, 0, exact, len);
    free(exact);
    if (i % 64 == 0) {
      while (x.a.p && x.a.p->mailbox.count) ph_msg_free(x.sa, ph_recv(x.a.p));
      rig_run(&x.r);
      if (!x.a.p) {
        assert_true(probe_start(&x.a, x.sa));
        x.a.leave = true;
        x.a.p->trap_exit = 1;
        assert_int_equal(ph_register(x.a.p, "srv", 3), 0);
      }
    }
  }
  assert_true(x.sa->unknown_frames > 1000);
  ph_buf_deinit(&f);
  rig_run(&x.r);
  x.b.echo = true;
  probe_clear(&x.b);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "ping", &n, PH_NEVER);
  rig_run(&x.r);
  assert_string_equal(n.text, "ping");
  pair_end(&x);
}

static void records_for_a_peer_are_bounded_by_its_bytes(void **) {
  pair x;
  ph_buf f;
  pair_init(&x);
  te *t = &x.r.t;
  ph_buf_init(&f, &t->env);
  size_t before = t->bytes, sent = 0;
  for (uint64_t i = 1; i <= 20000; i++) {
    ph_buf_reset(&f);
    ph_w_array(&f, i % 2 ? 4 : 3);
    ph_w_uint(&f, i % 2 ? PH_M_MONITOR : PH_M_LINK);
    ph_w_uint(&f, ph_id_serial(x.a.pid));
    ph_w_uint(&f, i);
    if (i % 2) ph_w_uint(&f, i);
    frame(&x.r, 1, 0, &f);
    sent += ph_buf_size(&f);
  }
  assert_true(t->bytes - before < 100 * sent);
  rig_down(&x.r, 0, 1); /* and go with it */
  no_traces(x.sa);
  ph_buf_deinit(&f);
  pair_end(&x);
}

/* A peer names half a million nodes that nobody knows: no more are noted, and one that comes up is.
 */
static void talk_of_nodes_leaves_room(void **) {
  rig r;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  uint64_t i = 1;
  while (ph_sys_node(s, "ghost@rig", 9, i)) i++;
  assert_int_equal(s->node_count, 1u << (PH_NODE_BITS - 1));
  assert_non_null(ph_sys_node(s, "ghost@rig", 9, i - 1)); /* those noted before are still found */
  assert_int_equal(ph_sys_node_up(s, 99, "real@rig", 8, 5), 0);
  assert_non_null(ph_sys_node_named(s, "real@rig", 8));
  rig_end(&r);
}

static void a_node_that_comes_up_says_its_feature_bits(void **) {
  rig r;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_int_equal(ph_sys_node_up(s, 98 | UINT64_C(5) << PH_FEATURES_SHIFT, "x@rig", 5, 5), 0);
  assert_int_equal(ph_sys_node_named(s, "x@rig", 5)->features, 5);
  assert_ptr_equal(ph_sys_peer(s, 98), ph_sys_node_named(s, "x@rig", 5));
  rig_end(&r);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(xoff_stops_those_who_can_wait),
      cmocka_unit_test(a_long_mailbox_holds_its_remote_senders_back),
      cmocka_unit_test(an_xoff_during_a_reset_does_not_stay_on_one_side),
      cmocka_unit_test(senders_by_name_are_held_back_too),
      cmocka_unit_test(a_peer_can_say_that_so_many_are_full),
      cmocka_unit_test(a_mailbox_is_bounded_for_who_is_not_held_back),
      cmocka_unit_test(a_lost_node_holds_nobody_back),
      cmocka_unit_test(a_peer_speaks_for_its_own_node_only),
      cmocka_unit_test(an_exit_displaces_if_its_node_says_so),
      cmocka_unit_test(random_frames_do_no_harm),
      cmocka_unit_test(records_for_a_peer_are_bounded_by_its_bytes),
      cmocka_unit_test(talk_of_nodes_leaves_room),
      cmocka_unit_test(a_node_that_comes_up_says_its_feature_bits),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
