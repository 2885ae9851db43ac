/* The order of turns. Time passes only as the processes say, so these tests count turns. */
#include "rig.h"

enum { SLICE_US = 5000, HOPS = 6 };

typedef struct actor {
  rig *r;
  ph_proc *p;
  uint64_t us; /* that each turn takes */
  ph_run result;
  struct actor *wakes; /* at the end of each turn, `left` more times */
  int left, turns;
  bool yields;
} actor;

static ph_run act(ph_sys *s, ph_proc *p) {
  actor *a = p->data;
  if (a->yields) ph_yield(s);
  a->r->t.now += a->us * 1000;
  a->turns++;
  if (a->wakes && a->left-- > 0) ph_ready(a->wakes->p);
  return a->result;
}

static void ended(ph_sys *, ph_proc *p, ph_bytes *) {
  ((actor *)p->data)->p = NULL;
}

static const ph_behaviour acting = {"actor", act, ended};

static void spawn(rig *r, actor *a, uint64_t us, ph_run result) {
  *a = (actor){.r = r, .us = us, .result = result};
  a->p = ph_spawn(&r->node[0].sys, &acting, a);
  if (result == PH_RUN_AGAIN) ph_ready(a->p);
}

/* Two processes that wake each other so many times each. */
static void spawn_pair(rig *r, actor pair[2], uint64_t us, int times) {
  for (int i = 0; i < 2; i++) {
    spawn(r, &pair[i], us, PH_RUN_WAIT);
    pair[i].wakes = &pair[1 - i];
    pair[i].left = times;
  }
  ph_ready(pair[0].p);
}

static void run(rig *r) {
  (void)ph_sys_run(&r->node[0].sys, PH_MS(5));
}

static void run_for(rig *r, uint64_t ms) {
  for (uint64_t end = r->t.now + PH_MS(ms); r->t.now < end;) run(r);
}

static void calls_do_not_wait_for_preempted_processes(void **) {
  rig r;
  actor busy[3], pair[2];
  rig_init(&r, 1);
  for (int i = 0; i < 3; i++) spawn(&r, &busy[i], SLICE_US, PH_RUN_AGAIN);
  run_for(&r, 100);
  int before = busy[0].turns + busy[1].turns + busy[2].turns;
  spawn_pair(&r, pair, 1, HOPS);
  while (pair[0].turns <= HOPS) run(&r);
  assert_int_equal(busy[0].turns + busy[1].turns + busy[2].turns, before);
  rig_end(&r);
}

static void preempted_processes_share_half_of_the_time(void **) {
  static const uint64_t slices[] = {2000, SLICE_US}, turns[] = {10, 900, SLICE_US};
  for (int i = 0; i < 6; i++) {
    rig r;
    actor busy[3], pair[2];
    uint64_t slice = slices[i % 2];
    rig_init(&r, 1);
    for (int k = 0; k < 3; k++) spawn(&r, &busy[k], slice, PH_RUN_AGAIN);
    spawn_pair(&r, pair, turns[i / 2], INT32_MAX);
    run_for(&r, 3000);
    for (int k = 0; k < 3; k++) assert_in_range(busy[k].turns * slice / 1000, 450, 550);
    rig_end(&r);
  }
}

/* Flow control between local processes relies on this. */
static void a_process_that_gives_way_waits_for_preempted_ones(void **) {
  rig r;
  actor busy, sender;
  rig_init(&r, 1);
  spawn(&r, &busy, SLICE_US, PH_RUN_AGAIN);
  spawn(&r, &sender, 1, PH_RUN_AGAIN);
  run_for(&r, 100);
  assert_in_range(sender.turns, busy.turns - 1, busy.turns + 1);
  rig_end(&r);
}

static void a_process_that_yields_keeps_its_place_after_a_long_turn(void **) {
  rig r;
  actor yielder, pair[2];
  rig_init(&r, 1);
  spawn(&r, &yielder, 1000, PH_RUN_AGAIN);
  yielder.yields = true;
  spawn_pair(&r, pair, 1, HOPS);
  while (pair[0].turns <= HOPS) run(&r);
  assert_int_equal(yielder.turns, pair[0].turns + pair[1].turns);
  rig_end(&r);
}

static void a_killed_process_ends_before_later_ones_run(void **) {
  rig r;
  actor busy, later;
  rig_init(&r, 1);
  ph_sys *s = &r.node[0].sys;
  spawn(&r, &busy, SLICE_US, PH_RUN_AGAIN);
  spawn(&r, &later, 1, PH_RUN_WAIT);
  run_for(&r, 20);
  ph_bytes *kill = ph_reason_get(s, PH_REASON_KILL);
  assert_int_equal(ph_signal(s, later.p->pid, busy.p->pid, kill, true), 0);
  ph_ready(later.p);
  while (later.turns == 0) run(&r);
  assert_null(busy.p);
  rig_end(&r);
}

typedef struct bulk {
  ph_timer timer;
  rig *r;
  int slices;
} bulk;

static void do_slice(ph_timer *t) {
  bulk *b = PH_CONTAINER(t, bulk, timer);
  b->r->t.now += PH_MS(1);
  b->slices++;
  assert_int_equal(ph_timer_start(&b->r->node[0].sys.timers, t, 0), 0);
}

static void start_bulk(rig *r, bulk *b) {
  *b = (bulk){.r = r};
  ph_timer_init(&b->timer, do_slice);
  assert_int_equal(ph_timer_start(&r->node[0].sys.timers, &b->timer, 0), 0);
}

static void calls_wait_for_one_slice_of_a_timer_s_work(void **) {
  rig r;
  bulk b;
  actor pair[2];
  rig_init(&r, 1);
  start_bulk(&r, &b);
  spawn_pair(&r, pair, 1, HOPS);
  while (pair[0].turns <= HOPS) run(&r);
  assert_int_equal(b.slices, 1);
  rig_end(&r);
}

static void a_timer_s_work_goes_on_beside_busy_processes(void **) {
  rig r;
  bulk b;
  actor busy, pair[2];
  rig_init(&r, 1);
  start_bulk(&r, &b);
  spawn(&r, &busy, SLICE_US, PH_RUN_AGAIN);
  spawn_pair(&r, pair, 100, INT32_MAX);
  run_for(&r, 1000);
  assert_in_range(b.slices, 200, 300);
  assert_in_range(busy.turns, 90, 110);
  rig_end(&r);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(calls_do_not_wait_for_preempted_processes),
      cmocka_unit_test(preempted_processes_share_half_of_the_time),
      cmocka_unit_test(a_process_that_gives_way_waits_for_preempted_ones),
      cmocka_unit_test(a_process_that_yields_keeps_its_place_after_a_long_turn),
      cmocka_unit_test(a_killed_process_ends_before_later_ones_run),
      cmocka_unit_test(calls_wait_for_one_slice_of_a_timer_s_work),
      cmocka_unit_test(a_timer_s_work_goes_on_beside_busy_processes),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
