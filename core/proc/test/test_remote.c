/* Two or three process systems joined by queues. */
#include "pair.h"

static void messages_travel_in_order(void **) {
  pair x;
  pair_init(&x);
  SEND_TEXT(x.sa, x.b_at_a, "one");
  assert_int_equal(ph_send(x.sa, x.b_at_a, msg_text(x.sa, PH_C_CAST, "two"), false), 0);
  assert_int_equal(ph_send(x.sa, x.b_at_a, ph_msg_host(x.sa, PH_C_INFO, 8), false), 0);
  assert_int_equal(x.r.node[0].dropped_host, 1); /* it travelled as bytes */
  ph_msg *m = ph_msg_host(x.sa, PH_C_INFO, 7);
  assert_int_equal(ph_send(x.sa, x.b_at_a, m, false), PH_ENOTSERIAL);
  ph_msg_free(x.sa, m);
  m = ph_msg_bytes(x.sa, PH_C_STOP, NULL, 0);
  m->reason = reason_text(x.sa, "halt");
  assert_int_equal(ph_send(x.sa, x.b_at_a, m, false), 0);
  assert_int_equal(ph_register(x.b.p, "srv", 3), 0);
  ph_nodeent *at = ph_sys_node_named(x.sa, "n1@rig", 6);
  assert_non_null(at);
  assert_int_equal(ph_send_named(x.sa, "srv", 3, at, msg_text(x.sa, PH_C_INFO, "named"), false), 0);
  assert_int_equal(ph_send_named(x.sa, "nix", 3, at, msg_text(x.sa, PH_C_INFO, "lost"), false), 0);
  m = msg_text(x.sa, PH_C_DOWN, "no message of a process");
  assert_int_equal(ph_send(x.sa, x.b_at_a, m, false), PH_EINVAL);
  ph_msg_free(x.sa, m);
  rig_run(&x.r);
  assert_int_equal(x.b.count, 5);
  CHECK_MSG(&x.b, 0, PH_C_INFO, "one");
  CHECK_MSG(&x.b, 1, PH_C_CAST, "two");
  assert_int_equal(x.b.log[2]->len, 1);
  assert_int_equal(x.b.log[2]->data[0], 8);
  CHECK_MSG(&x.b, 3, PH_C_STOP, "halt");
  CHECK_MSG(&x.b, 4, PH_C_INFO, "named");
  assert_int_equal(x.sb->unknown_frames, 0);
  pair_end(&x);
}

static void a_node_that_is_down_takes_nothing(void **) {
  pair x;
  noted n;
  ph_ref ref;
  pair_init(&x);
  ph_nodeent *at = ph_sys_node_named(x.sa, "n1@rig", 6);
  rig_down(&x.r, 0, 1);
  assert_null(ph_sys_node_named(x.sa, "n1@rig", 6));
  SEND_TEXT(x.sa, x.b_at_a, "into the void");
  ph_msg *m = msg_text(x.sa, PH_C_INFO, "x");
  assert_int_equal(ph_send_named(x.sa, "srv", 3, at, m, false), PH_ENOCONN);
  ph_msg_free(x.sa, m);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "ping", &n, PH_NEVER);
  assert_int_equal(ph_signal(x.sa, 0, x.b_at_a, ph_reason_get(x.sa, PH_REASON_KILL), true), 0);
  assert_int_equal(ph_monitor(x.a.p, x.b_at_a, &ref), 0);
  x.a.p->trap_exit = 1;
  assert_int_equal(ph_link_procs(x.a.p, x.b_at_a), 0);
  rig_run(&x.r);
  assert_int_equal(n.err, PH_ENOCONN);
  CHECK_MSG(&x.a, 0, PH_C_DOWN, "noconnection");
  assert_true(x.a.log[0]->ref == ref && x.a.log[0]->from == x.b_at_a);
  CHECK_MSG(&x.a, 1, PH_C_EXIT, "noconnection");
  assert_int_equal(x.r.frames, 0);
  no_traces(x.sa);
  pair_end(&x);
}

static void a_call_goes_there_and_back(void **) {
  pair x;
  noted n, named, nobody, unknown;
  pair_init(&x);
  x.b.echo = true;
  assert_int_equal(ph_register(x.b.p, "srv", 3), 0);
  ph_nodeent *at = ph_sys_node_named(x.sa, "n1@rig", 6);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "ping", &n, x.r.t.now + PH_MS(5000));
  noted_init(&named, x.sa);
  assert_int_equal(ph_call_named(x.sa, 0, "srv", 3, at, msg_text(x.sa, PH_C_CALL, "by name"),
                                 &named.w, PH_NEVER),
                   0);
  noted_init(&nobody, x.sa);
  assert_int_equal(
      ph_call_named(x.sa, 0, "nix", 3, at, msg_text(x.sa, PH_C_CALL, "lost"), &nobody.w, PH_NEVER),
      0);
  CALL_TEXT(x.sa, 0, ph_pid_make(at->index, 999), "lost", &unknown, PH_NEVER);
  rig_run(&x.r);
  assert_int_equal(n.err, 0);
  assert_string_equal(n.text, "ping");
  assert_string_equal(named.text, "by name");
  assert_int_equal(nobody.err, PH_ENOPROC);
  assert_int_equal(unknown.err, PH_ENOPROC);
  assert_true(x.b.log[0]->from == x.a_at_b);
  assert_true(x.b.log[1]->from == 0);
  assert_int_equal(x.sb->unknown_frames, 0);
  no_traces(x.sa);
  no_traces(x.sb);
  pair_end(&x);
}

static void a_remote_target_that_ends_answers_its_calls(void **) {
  pair x;
  noted n;
  pair_init(&x);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "ping", &n, PH_NEVER);
  rig_run(&x.r);
  assert_int_equal(n.calls, 0);
  assert_false(ph_list_empty(&x.b.p->watched));
  assert_int_equal(ph_signal(x.sa, x.a.pid, x.b_at_a, ph_reason_get(x.sa, PH_REASON_KILL), true),
                   0);
  rig_run(&x.r);
  assert_string_equal(x.b.reason, "killed");
  assert_int_equal(n.calls, 1);
  assert_int_equal(n.err, PH_EEXIT);
  assert_string_equal(n.text, "killed");
  no_traces(x.sb);
  pair_end(&x);
}

static void a_call_that_is_given_up_leaves_nothing_there(void **) {
  pair x;
  noted n, m;
  pair_init(&x);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "slow", &n, x.r.t.now + PH_MS(10));
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "dropped", &m, PH_NEVER);
  rig_run(&x.r);
  ph_wait_cancel(&m.w);
  x.r.t.now += PH_MS(10);
  rig_run(&x.r);
  assert_int_equal(n.err, PH_ETIMEOUT);
  assert_int_equal(m.calls, 0);
  no_traces(x.sb); /* DEMONITOR has come */
  ph_ref ref = x.b.log[0]->ref;
  assert_true(ph_id_node(ref) != PH_SELF);
  assert_int_equal(ph_reply(x.sb, x.a_at_b, ref, msg_text(x.sb, PH_C_REPLY, "late")), 0);
  rig_run(&x.r); /* nobody waits */
  assert_int_equal(n.calls, 1);
  no_traces(x.sa);
  pair_end(&x);
}

/* b passes the call on, and a third node answers it */
static void a_third_node_may_reply(void **) {
  rig r;
  probe a, b;
  noted n, slept;
  rig_init(&r, 3);
  for (int i = 0; i < 3; i++) rig_up(&r, i, (i + 1) % 3);
  ph_sys *sa = &r.node[0].sys, *sb = &r.node[1].sys, *sc = &r.node[2].sys;
  assert_true(probe_start(&a, sa) && probe_start(&b, sb));
  CALL_TEXT(sa, a.pid, rig_pid(sa, sb, b.pid), "who?", &n, PH_NEVER);
  noted_init(&slept, sa);
  assert_int_equal(ph_wait(&slept.w, PH_NEVER), 0);
  rig_run(&r);
  uint64_t serial = ph_id_serial(b.log[0]->ref);
  ph_nodeent *at = ph_sys_node_named(sc, "n0@rig", 6);
  ph_ref ref = PH_TAG_REF | (uint64_t)at->index << PH_SERIAL_BITS | serial;
  ph_ref other = PH_TAG_REF | (uint64_t)at->index << PH_SERIAL_BITS | ph_id_serial(slept.w.obj.ref);
  assert_int_equal(ph_reply(sc, 0, other, msg_text(sc, PH_C_REPLY, "no call waits")), 0);
  assert_int_equal(ph_reply(sc, 0, ref, msg_text(sc, PH_C_REPLY, "the third")), 0);
  assert_int_equal(ph_reply(sc, 0, ref, msg_text(sc, PH_C_REPLY, "again")), 0);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_string_equal(n.text, "the third");
  assert_int_equal(slept.calls, 0);
  ph_wait_cancel(&slept.w);
  no_traces(sa);
  no_traces(sb);
  probe_clear(&a);
  probe_clear(&b);
  rig_end(&r);
}

/* by the node that was called, and by another one that it was passed on to */
static void a_call_may_be_refused_from_afar(void **) {
  rig r;
  probe a, b;
  noted n, m;
  rig_init(&r, 3);
  for (int i = 0; i < 3; i++) rig_up(&r, i, (i + 1) % 3);
  ph_sys *sa = &r.node[0].sys, *sb = &r.node[1].sys, *sc = &r.node[2].sys;
  assert_true(probe_start(&a, sa) && probe_start(&b, sb));
  ph_pid b_at_a = rig_pid(sa, sb, b.pid);
  CALL_TEXT(sa, a.pid, b_at_a, "one", &n, PH_NEVER);
  CALL_TEXT(sa, a.pid, b_at_a, "two", &m, PH_NEVER);
  rig_run(&r);
  ph_nodeent *at = ph_sys_node_named(sc, "n0@rig", 6);
  ph_ref passed = PH_TAG_REF | (uint64_t)at->index << PH_SERIAL_BITS | ph_id_serial(b.log[1]->ref);
  ph_bytes *why = reason_text(sb, "it cannot travel"), *other = reason_text(sc, "nor can this");
  ph_refuse(sb, b.log[0]->ref, PH_ETOOLARGE, why);
  ph_refuse(sb, b.log[0]->ref, PH_ETOOLARGE, why);
  ph_refuse(sc, passed, PH_ETOOLARGE, other);
  ph_bytes_unref(sb->env, why);
  ph_bytes_unref(sc->env, other);
  rig_run(&r);
  assert_int_equal(n.calls, 1);
  assert_int_equal(n.err, PH_ETOOLARGE);
  assert_string_equal(n.text, "it cannot travel");
  assert_int_equal(m.calls, 1);
  assert_string_equal(m.text, "nor can this");
  no_traces(sa);
  no_traces(sb);
  probe_clear(&a);
  probe_clear(&b);
  rig_end(&r);
}

static void a_node_that_leaves_knows_of_its_open_calls(void **) {
  pair x;
  noted open, given_up, late;
  pair_init(&x);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "slow", &open, PH_NEVER);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "dropped", &given_up, PH_NEVER);
  rig_run(&x.r);
  assert_int_equal(ph_calls_end(x.sa), 2);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "late", &late, PH_NEVER);
  rig_run(&x.r);
  assert_int_equal(late.err, PH_ENOCONN);
  assert_int_equal(x.b.count, 2);
  ph_wait_cancel(&given_up.w);
  assert_int_equal(ph_calls_end(x.sa), 1);
  assert_int_equal(
      ph_reply(x.sb, x.b.log[0]->from, x.b.log[0]->ref, msg_text(x.sb, PH_C_REPLY, "")), 0);
  rig_run(&x.r);
  assert_int_equal(open.err, 0);
  assert_int_equal(ph_calls_end(x.sa), 0);
  /* it starts as a node again */
  assert_int_equal(ph_sys_name(x.sa, "n0@rig", 6, 99), 0);
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "again", &late, PH_NEVER);
  assert_int_equal(x.sa->calls, 1);
  rig_down(&x.r, 0, 1);
  rig_run(&x.r);
  assert_int_equal(x.sa->calls, 0);
  pair_end(&x);
}

static void a_late_reply_on_the_way_is_dropped(void **) {
  pair x;
  noted n;
  pair_init(&x);
  x.b.echo = true;
  CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "ping", &n, x.r.t.now + PH_MS(10));
  assert_true(rig_deliver_one(&x.r));
  ph_sys_run(x.sb, PH_NEVER); /* the reply is on its way */
  x.r.t.now += PH_MS(10);
  ph_sys_run(x.sa, PH_NEVER);
  rig_run(&x.r);
  assert_int_equal(n.calls, 1);
  assert_int_equal(n.err, PH_ETIMEOUT);
  assert_int_equal(x.sa->unknown_frames + x.sb->unknown_frames, 0);
  no_traces(x.sa);
  no_traces(x.sb);
  pair_end(&x);
}

static void remote_monitors_tell_once(void **) {
  pair x;
  ph_ref one, gone, named, dead, nobody;
  pair_init(&x);
  assert_int_equal(ph_register(x.b.p, "srv", 3), 0);
  ph_nodeent *at = ph_sys_node_named(x.sa, "n1@rig", 6);
  assert_int_equal(ph_monitor(x.a.p, x.b_at_a, &one), 0);
  assert_int_equal(ph_monitor(x.a.p, x.b_at_a, &gone), 0);
  assert_int_equal(ph_monitor_named(x.a.p, "srv", 3, at, &named), 0);
  assert_int_equal(ph_monitor(x.a.p, ph_pid_make(at->index, 999), &dead), 0);
  assert_int_equal(ph_monitor_named(x.a.p, "nix", 3, at, &nobody), 0);
  rig_run(&x.r);
  assert_int_equal(x.a.count, 2);
  CHECK_MSG(&x.a, 0, PH_C_DOWN, "noproc");
  CHECK_MSG(&x.a, 1, PH_C_DOWN, "noproc");
  assert_true(x.a.log[0]->ref == dead && ph_id_serial(x.a.log[0]->from) == 999);
  assert_true(x.a.log[1]->ref == nobody && x.a.log[1]->from == 0);
  assert_null(ph_demonitor(x.a.p, gone, NULL));
  rig_run(&x.r);
  x.b.exit_with = reason_text(x.sb, "bye");
  ph_ready(x.b.p);
  rig_run(&x.r);
  assert_int_equal(x.a.count, 4);
  CHECK_MSG(&x.a, 2, PH_C_DOWN, "bye");
  CHECK_MSG(&x.a, 3, PH_C_DOWN, "bye");
  assert_true(x.a.log[2]->ref == one && x.a.log[2]->from == x.b_at_a);
  assert_true(x.a.log[3]->ref == named && x.a.log[3]->from == x.b_at_a);
  no_traces(x.sa);
  no_traces(x.sb);
  pair_end(&x);
}

static void a_remote_watcher_that_ends_demonitors(void **) {
  pair x;
  ph_ref ref;
  pair_init(&x);
  assert_int_equal(ph_monitor(x.a.p, x.b_at_a, &ref), 0);
  rig_run(&x.r);
  assert_int_equal(ph_index_count(&x.sb->refs), 1);
  x.a.exit_with = reason_text(x.sa, "bye");
  ph_ready(x.a.p);
  rig_run(&x.r);
  no_traces(x.sa);
  no_traces(x.sb);
  pair_end(&x);
}

static void remote_links_carry_exits(void **) {
  for (int trap = 0; trap < 2; trap++) {
    pair x;
    pair_init(&x);
    x.a.p->trap_exit = trap;
    assert_int_equal(ph_link_procs(x.a.p, x.b_at_a), 0);
    assert_int_equal(ph_link_procs(x.b.p, x.a_at_b), 0); /* both at once: one link */
    rig_run(&x.r);
    assert_int_equal(ph_index_count(&x.sa->links), 1);
    assert_int_equal(ph_index_count(&x.sb->links), 1);
    x.b.exit_with = reason_text(x.sb, "boom");
    ph_ready(x.b.p);
    rig_run(&x.r);
    assert_int_equal(x.a.ended, !trap);
    if (trap) {
      CHECK_MSG(&x.a, 0, PH_C_EXIT, "boom");
      assert_true(x.a.log[0]->from == x.b_at_a);
    } else {
      assert_string_equal(x.a.reason, "boom");
    }
    no_traces(x.sa);
    no_traces(x.sb);
    pair_end(&x);
  }
}

static void a_reason_too_large_to_travel_is_replaced(void **) {
  pair x;
  ph_ref ref;
  pair_init(&x);
  x.a.p->trap_exit = 1;
  assert_int_equal(ph_link_procs(x.a.p, x.b_at_a), 0);
  assert_int_equal(ph_monitor(x.a.p, x.b_at_a, &ref), 0);
  rig_run(&x.r);
  char big[500];
  memset(big, 'x', sizeof big);
  x.b.exit_with = ph_reason_str(x.sb, big, sizeof big);
  ph_ready(x.b.p);
  x.r.max_frame = 200;
  rig_run(&x.r);
  assert_int_equal(x.a.count, 2);
  CHECK_MSG(&x.a, 0, PH_C_EXIT, "too_large");
  CHECK_MSG(&x.a, 1, PH_C_DOWN, "too_large");
  pair_end(&x);
}

static void remote_unlink_and_links_to_the_dead(void **) {
  pair x;
  pair_init(&x);
  assert_int_equal(ph_link_procs(x.a.p, x.b_at_a), 0);
  rig_run(&x.r);
  ph_unlink(x.b.p, x.a_at_b);
  rig_run(&x.r);
  no_traces(x.sa);
  no_traces(x.sb);
  x.b.exit_with = reason_text(x.sb, "boom");
  ph_ready(x.b.p);
  rig_run(&x.r);
  assert_int_equal(x.a.ended, 0);
  assert_int_equal(ph_link_procs(x.a.p, x.b_at_a), 0); /* it is dead by now */
  rig_run(&x.r);
  assert_int_equal(x.a.ended, 1);
  assert_string_equal(x.a.reason, "noproc");
  pair_end(&x);
}

static void remote_signals_do_as_local_ones(void **) {
  pair x;
  pair_init(&x);
  ph_bytes *boom = reason_text(x.sa, "boom");
  x.b.p->trap_exit = 1;
  assert_int_equal(ph_signal(x.sa, x.a.pid, x.b_at_a, boom, true), 0);
  assert_int_equal(ph_signal(x.sa, x.a.pid, x.b_at_a, boom, false), 0); /* no such link: nothing */
  ph_bytes_unref(x.sa->env, boom);
  rig_run(&x.r);
  assert_int_equal(x.b.count, 1);
  CHECK_MSG(&x.b, 0, PH_C_EXIT, "boom");
  assert_true(x.b.log[0]->from == x.a_at_b);
  pair_end(&x);
}

/* What is under way when the other node falls, or the link between them is made again. */
static void a_lost_link_ends_all_that_went_over_it(void **) {
  for (int reset = 0; reset < 2; reset++) {
    pair x;
    noted call, blocked;
    ph_ref ref, back;
    probe c;
    pair_init(&x);
    assert_true(probe_start(&c, x.sa));
    x.a.p->trap_exit = 1;
    assert_int_equal(ph_monitor(x.a.p, x.b_at_a, &ref), 0);
    assert_int_equal(ph_link_procs(x.a.p, x.b_at_a), 0);
    assert_int_equal(ph_link_procs(c.p, x.b_at_a), 0);
    assert_int_equal(ph_monitor(x.b.p, x.a_at_b, &back), 0);
    x.b.p->trap_exit = 1;
    CALL_TEXT(x.sa, x.a.pid, x.b_at_a, "ping", &call, PH_NEVER);
    rig_run(&x.r);
    assert_int_equal(x.b.count, 1);
    ph_nodeent *at = ph_sys_node_named(x.sa, "n1@rig", 6);
    ph_sys_xoff(x.sa, at->peer, true);
    noted_init(&blocked, x.sa);
    assert_int_equal(ph_wait_xon(&blocked.w, at, PH_NEVER), 0);
    if (reset) {
      ph_sys_link_reset(x.sa, x.r.links[0][1]);
      ph_sys_link_reset(x.sb, x.r.links[1][0]);
    } else {
      rig_down(&x.r, 0, 1);
    }
    rig_run(&x.r);
    assert_int_equal(x.a.count, 2);
    CHECK_MSG(&x.a, 0, PH_C_DOWN, "noconnection");
    CHECK_MSG(&x.a, 1, PH_C_EXIT, "noconnection");
    assert_int_equal(c.ended, 1);
    assert_string_equal(c.reason, "noconnection");
    assert_int_equal(call.err, PH_ENOCONN);
    assert_int_equal(x.b.count, 4); /* the call, two EXITs, one DOWN */
    int exits = 0, downs = 0;
    for (int i = 1; i < 4; i++) {
      exits += x.b.log[i]->cls == PH_C_EXIT;
      downs += x.b.log[i]->cls == PH_C_DOWN;
    }
    assert_int_equal(exits, 2);
    assert_int_equal(downs, 1);
    assert_int_equal(blocked.calls, !reset); /* a reset link keeps its xoff until XON */
    if (reset) {
      ph_sys_xoff(x.sa, at->peer, false);
      rig_run(&x.r);
    }
    assert_int_equal(blocked.err, reset ? 0 : PH_ENOCONN);
    no_traces(x.sa);
    no_traces(x.sb);
    pair_end(&x);
  }
}

/* A LINK sent just before this side hears of the reset goes over the new link. */
static void a_link_made_during_a_reset_does_not_stay_on_one_side(void **) {
  pair x;
  pair_init(&x);
  x.b.p->trap_exit = 1;
  ph_sys_link_reset(x.sb, x.r.links[1][0]);
  assert_int_equal(ph_link_procs(x.a.p, x.b_at_a), 0);
  ph_sys_link_reset(x.sa, x.r.links[0][1]);
  rig_run(&x.r);
  assert_string_equal(x.a.reason, "noconnection");
  CHECK_MSG(&x.b, 0, PH_C_EXIT, "noconnection");
  no_traces(x.sa);
  no_traces(x.sb);
  pair_end(&x);
}

static void the_same_incarnation_may_come_back_and_another_is_another(void **) {
  pair x;
  pair_init(&x);
  rig_down(&x.r, 0, 1);
  rig_up(&x.r, 0, 1);
  SEND_TEXT(x.sa, x.b_at_a, "back");
  rig_run(&x.r);
  assert_int_equal(x.b.count, 1);
  rig_down(&x.r, 0, 1);
  uint32_t peer = ++x.r.next_peer;
  assert_int_equal(ph_sys_node_up(x.sa, peer, "n1@rig", 6, 99), 0);
  x.r.links[0][1] = peer;
  long frames = x.r.frames;
  SEND_TEXT(x.sa, x.b_at_a, "to the old one"); /* which is down */
  assert_int_equal(x.r.frames, frames);
  assert_int_equal(ph_sys_node_named(x.sa, "n1@rig", 6)->incarnation, 99);
  assert_int_equal(ph_sys_node_up(x.sa, peer, "n9@rig", 6, 1), PH_EINVAL); /* peer in use */
  assert_int_equal(ph_sys_node_up(x.sa, 77, "n0@rig", 6, 1), PH_EINVAL);   /* that is this node */
  pair_end(&x);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(messages_travel_in_order),
      cmocka_unit_test(a_node_that_is_down_takes_nothing),
      cmocka_unit_test(a_call_goes_there_and_back),
      cmocka_unit_test(a_remote_target_that_ends_answers_its_calls),
      cmocka_unit_test(a_call_that_is_given_up_leaves_nothing_there),
      cmocka_unit_test(a_node_that_leaves_knows_of_its_open_calls),
      cmocka_unit_test(a_late_reply_on_the_way_is_dropped),
      cmocka_unit_test(a_third_node_may_reply),
      cmocka_unit_test(a_call_may_be_refused_from_afar),
      cmocka_unit_test(remote_monitors_tell_once),
      cmocka_unit_test(a_remote_watcher_that_ends_demonitors),
      cmocka_unit_test(remote_links_carry_exits),
      cmocka_unit_test(a_reason_too_large_to_travel_is_replaced),
      cmocka_unit_test(remote_unlink_and_links_to_the_dead),
      cmocka_unit_test(remote_signals_do_as_local_ones),
      cmocka_unit_test(a_lost_link_ends_all_that_went_over_it),
      cmocka_unit_test(a_link_made_during_a_reset_does_not_stay_on_one_side),
      cmocka_unit_test(the_same_incarnation_may_come_back_and_another_is_another),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
