/* Children and their parents, timers, the run queue, and what ids and reasons are made of. */
#include "rig.h"

/* ---- children -------------------------------------------------------------------------------- */

typedef struct parent {
  ph_sys *sys;
  probe self, next;
  int exits;
  bool name_free;
} parent;

static ph_pid parent_pid(const void *owner) {
  return ((const parent *)owner)->self.pid;
}

static void child_exit(ph_proc *p, void *owner, ph_bytes *) {
  parent *o = owner;
  o->exits++;
  o->name_free = ph_whereis(o->sys, "kid", 3) == 0;
  assert_true(ph_list_empty(&p->ties->names));
  assert_true(probe_start(&o->next, o->sys)); /* a restart takes the name over */
  assert_int_equal(ph_register(o->next.p, "kid", 3), 0);
}

static void the_owner_hears_first_and_may_start_the_next(void **) {
  rig r;
  probe a;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  parent o = {.sys = s};
  assert_true(probe_start(&a, s));
  assert_int_equal(ph_register(a.p, "kid", 3), 0);
  assert_true(probe_start(&o.self, s));
  ph_adopt(a.p, &(ph_parent){.ended = child_exit, .pid = parent_pid}, &o);
  assert_int_equal(ph_signal(s, 0, a.pid, ph_reason_get(s, PH_REASON_KILL), true), 0);
  rig_run(&r);
  assert_int_equal(o.exits, 1);
  assert_true(o.name_free);
  assert_true(ph_whereis(s, "kid", 3) == o.next.pid);
  rig_end(&r);
  assert_int_equal(o.next.ended, 1); /* by the end of the system */
  assert_string_equal(o.next.reason, "shutdown");
}

static void child_ended(ph_proc *, void *owner, ph_bytes *) {
  ((parent *)owner)->exits++;
}

static const ph_parent a_parent = {.ended = child_ended, .pid = parent_pid};

/* a child that was linked to its parent before it was adopted */
static void family(rig *r, parent *o, probe *child) {
  rig_init(r, 1);
  ph_sys *s = &r->node[0].sys;
  *o = (parent){.sys = s};
  assert_true(probe_start(&o->self, s) && probe_start(child, s));
  assert_int_equal(ph_link_procs(child->p, o->self.pid), 0);
  ph_adopt(child->p, &a_parent, o);
}

static void end_child(rig *r, probe *child) {
  child->exit_with = reason_text(&r->node[0].sys, "boom");
  ph_ready(child->p);
  rig_run(r);
}

static void a_child_s_link_to_its_parent_takes_no_record(void **) {
  rig r;
  probe a;
  parent o;
  family(&r, &o, &a);
  ph_sys *s = &r.node[0].sys;
  assert_int_equal(ph_index_count(&s->links), 0);
  assert_null(a.p->ties);
  assert_int_equal(ph_link_procs(a.p, o.self.pid), 0); /* it is there */
  assert_int_equal(ph_link_procs(o.self.p, a.pid), 0);
  assert_int_equal(ph_index_count(&s->links), 0);
  o.self.p->trap_exit = 1;
  end_child(&r, &a);
  assert_int_equal(a.ended, 1);
  assert_int_equal(o.exits, 1);
  assert_int_equal(o.self.count, 0); /* it has heard already */
  rig_end(&r);
}

static void an_end_of_the_parent_comes_to_linked_children(void **) {
  enum { PLAIN, TRAPS, NO_MEMORY, UNLINKED, UNLINKED_BY_PARENT, ABANDONED, CASES };
  for (int i = 0; i < CASES; i++) {
    rig r;
    probe a;
    parent o;
    family(&r, &o, &a);
    ph_sys *s = &r.node[0].sys;
    a.p->trap_exit = i == TRAPS || i == NO_MEMORY;
    if (i == UNLINKED) ph_unlink(a.p, o.self.pid);
    if (i == UNLINKED_BY_PARENT) ph_unlink(o.self.p, a.pid);
    if (i == ABANDONED) ph_abandon(a.p);
    ph_bytes *why = reason_text(s, "boom");
    if (i == NO_MEMORY) te_fail_in(&r.t, 1);
    ph_parent_ended(a.p, why);
    te_fail_in(&r.t, 0);
    ph_parent_ended(a.p, why); /* once */
    ph_bytes_unref(s->env, why);
    rig_run(&r);
    assert_int_equal(a.ended, i == PLAIN || i == NO_MEMORY);
    if (a.ended) assert_string_equal(a.reason, "boom");
    assert_int_equal(o.exits, a.ended);
    assert_int_equal(a.count, i == TRAPS);
    if (i == TRAPS) {
      CHECK_MSG(&a, 0, PH_C_EXIT, "boom");
      assert_true(a.log[0]->from == o.self.pid);
    }
    probe_clear(&a);
    rig_end(&r);
  }
}

static void a_child_that_is_not_linked_may_be_later(void **) {
  rig r;
  probe a;
  parent o;
  family(&r, &o, &a);
  ph_sys *s = &r.node[0].sys;
  ph_unlink(a.p, o.self.pid);
  assert_int_equal(ph_link_procs(a.p, o.self.pid), 0); /* like any two processes */
  assert_int_equal(ph_index_count(&s->links), 1);
  o.self.p->trap_exit = 1;
  end_child(&r, &a);
  assert_int_equal(o.exits, 1);
  assert_int_equal(o.self.count, 1);
  CHECK_MSG(&o.self, 0, PH_C_EXIT, "boom");
  probe_clear(&o.self);
  rig_end(&r);
}

/* ---- timers ---------------------------------------------------------------------------------- */

static void timers_send_later_or_are_cancelled(void **) {
  rig r;
  probe a;
  ph_ref one, two, three;
  uint64_t left = 0;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(probe_start(&a, s));
  assert_int_equal(ph_register(a.p, "a", 1), 0);
  uint64_t now = r.t.now;
  assert_int_equal(ph_send_after(s, now + PH_MS(20), a.pid, msg_text(s, PH_C_INFO, "late"), &one),
                   0);
  assert_int_equal(
      ph_send_after_named(s, now + PH_MS(10), "a", 1, NULL, msg_text(s, PH_C_INFO, "soon"), &two),
      0);
  assert_int_equal(
      ph_send_after(s, now + PH_MS(15), a.pid, msg_text(s, PH_C_INFO, "never"), &three), 0);
  assert_true(ph_sys_next(s) == now + PH_MS(10));
  rig_run(&r);
  assert_int_equal(a.count, 0);
  r.t.now += PH_MS(12);
  rig_run(&r);
  assert_int_equal(a.count, 1);
  CHECK_MSG(&a, 0, PH_C_INFO, "soon");
  assert_false(ph_cancel_timer(s, two, &left));
  assert_true(ph_cancel_timer(s, three, &left));
  assert_int_equal(left, 3);
  assert_false(ph_cancel_timer(s, three, &left));
  r.t.now += PH_MS(100);
  rig_run(&r);
  assert_int_equal(a.count, 2);
  CHECK_MSG(&a, 1, PH_C_INFO, "late");
  /* one to a name that is not there, and one that never fires */
  assert_int_equal(ph_send_after_named(s, now, "b", 1, NULL, msg_text(s, PH_C_INFO, "x"), &one), 0);
  assert_int_equal(ph_send_after(s, PH_NEVER, a.pid, msg_text(s, PH_C_INFO, "x"), &two), 0);
  rig_run(&r);
  assert_int_equal(a.count, 2);
  probe_clear(&a);
  rig_end(&r);
}

/* ---- the run queue --------------------------------------------------------------------------- */

static rig *clock_rig;
static ph_run busy_run(ph_sys *, ph_proc *p) {
  clock_rig->t.now += PH_MS(2);
  ++*(int *)p->data;
  return PH_RUN_AGAIN;
}
static void nothing_ended(ph_sys *, ph_proc *, ph_bytes *) {}
static const ph_behaviour busy = {"busy", busy_run, nothing_ended};

static void a_run_is_fair_and_keeps_to_its_budget(void **) {
  rig r;
  int runs[5] = {0};
  rig_init(&r, 1);
  clock_rig = &r;
  ph_sys *s = &r.node[0].sys;
  for (int i = 0; i < 5; i++) ph_ready(ph_spawn(s, &busy, &runs[i]));
  assert_true(ph_sys_run(s, PH_NEVER));
  for (int i = 0; i < 5; i++) assert_int_equal(runs[i], 1); /* each once */
  assert_true(ph_sys_run(s, PH_MS(5)));                     /* three fit */
  assert_true(runs[0] == 2 && runs[2] == 2 && runs[3] == 1);
  assert_true(ph_sys_run(s, 0)); /* at least one */
  assert_int_equal(runs[3], 2);
  while (runs[4] < 2) assert_true(ph_sys_run(s, PH_MS(5))); /* now all of them are preempted */
  memset(runs, 0, sizeof runs);
  for (int i = 0; i < 4; i++) assert_true(ph_sys_run(s, PH_MS(5)));
  for (int i = 0; i < 5; i++) assert_in_range(runs[i], 2, 3);
  assert_int_equal(runs[0] + runs[1] + runs[2] + runs[3] + runs[4], 4 * 3);
  rig_end(&r);
}

static void ids_pack_and_come_back(void **) {
  rig r;
  memset(&r, 0, sizeof r);
  te_init(&r.t, 3);
  r.tail = &r.head;
  r.count = 1;
  assert_int_equal(rig_node_init(&r, 0), 0);
  ph_sys *s = &r.node[0].sys;
  ph_buf b;
  ph_buf_init(&b, &r.t.env);
  ph_pid pid = ph_pid_make(PH_SELF, PH_SERIAL_MASK);
  ph_w_id(s, &b, pid);
  ph_w_id(s, &b, ph_ref_new(s));
  assert_int_equal(ph_sys_name(s, "", 0, 1), PH_EINVAL);
  assert_int_equal(ph_sys_name(s, "late@host", 9, 1234567), 0);
  assert_int_equal(ph_sys_name(s, "late@host", 9, 1234567), 0);
  ph_w_id(s, &b, pid);
  ph_nodeent *other = ph_sys_node(s, "o@h", 3, 5);
  assert_int_equal(other->index, 1);
  assert_ptr_equal(ph_sys_node(s, "o@h", 3, 5), other);
  assert_ptr_not_equal(ph_sys_node(s, "o@h", 3, 6), other);
  assert_int_equal(ph_sys_name(s, "o@h", 3, 5), PH_EINVAL);
  ph_w_id(s, &b, ph_pid_make(1, 9));
  assert_false(b.oom);
  uint64_t got[4];
  ph_reader rd;
  ph_reader_init(&rd, ph_buf_at(&b), ph_buf_size(&b));
  for (int i = 0; i < 4; i++) {
    ph_token t;
    assert_int_equal(ph_r_next(&rd, &t), 0);
    assert_int_equal(t.type, PH_T_EXT);
    assert_int_equal(ph_id_from_ext(s, t.ext, t.ptr, t.len, &got[i]), 0);
  }
  assert_true(got[0] == pid && got[2] == pid); /* packed before and after it got its name */
  assert_true(ph_is_ref(got[1]) && ph_id_node(got[1]) == PH_SELF);
  assert_true(got[3] == ph_pid_make(1, 9));
  uint64_t out;
  assert_int_equal(ph_id_from_ext(s, PH_EXT_PID, "abc", 3, &out), PH_EMALFORMED);
  assert_int_equal(ph_id_from_ext(s, 9, ph_buf_at(&b), 1, &out), PH_EMALFORMED);
  assert_ptr_equal(ph_sys_node_named(s, "late@host", 9), s->nodes[0]);
  assert_null(ph_sys_node_named(s, "o@h", 3)); /* known, but not up */
  ph_buf_deinit(&b);
  rig_end(&r);
}

static void reasons_are_strings(void **) {
  rig r;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  assert_true(ph_reason_is(ph_reason_get(s, PH_REASON_NORMAL), "normal"));
  assert_true(ph_reason_is(ph_reason_get(s, PH_REASON_NOCONN), "noconnection"));
  assert_false(ph_reason_is(ph_reason_get(s, PH_REASON_KILL), "killed"));
  ph_bytes *b = ph_bytes_new(s->env, "\x01", 1);
  assert_false(ph_reason_is(b, "1"));
  ph_bytes_unref(s->env, b);
  assert_true(sizeof(ph_proc) <= 200);
  rig_end(&r);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(the_owner_hears_first_and_may_start_the_next),
      cmocka_unit_test(a_child_s_link_to_its_parent_takes_no_record),
      cmocka_unit_test(an_end_of_the_parent_comes_to_linked_children),
      cmocka_unit_test(a_child_that_is_not_linked_may_be_later),
      cmocka_unit_test(timers_send_later_or_are_cancelled),
      cmocka_unit_test(a_run_is_fair_and_keeps_to_its_budget),
      cmocka_unit_test(ids_pack_and_come_back),
      cmocka_unit_test(reasons_are_strings),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
