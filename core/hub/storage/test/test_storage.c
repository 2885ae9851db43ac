/* quick: storages */
/* Hubs with storages, where random histories (spec/core/sim/outages.c) do not get. */
#include "hub/durable/paxos/writer.h"
#include "hub/test/hubsim.h"

enum { KIDS = 40 };

static hs *world(uint64_t seed, int nodes) {
  hs *s = hs_new(seed);
  s->durable = s->disks = s->always = true;
  hs_form(s, nodes);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_ms(s, 1000);
  return s;
}

static void power_cut(hs *s) {
  for (int i = 0; i < s->count; i++)
    if (s->n[i].up) hs_crash(s, i);
}

static void comes_back(hs *s, int i, int to) {
  hs_restart(s, i);
  if (to != i) hs_join(s, i, to);
  hs_ms(s, 3000);
}

static void forget(hs *s, int by, int gone) {
  assert_int_equal(ph_node_forget(&s->n[by].node, s->n[gone].name, strlen(s->n[gone].name)), 0);
  hs_ms(s, 3000);
}

static int waiting_for_state(hs *s, int node) {
  int n = 0;
  for (int id = 0; id < KIDS; id++) {
    const char *why = ph_row_waiting(s->n[node].hub, hs_row(s, node, id));
    n += why && strcmp(why, "state") == 0;
  }
  return n;
}

static void each_node_that_is_missed_has_to_be_back_or_forgotten(void **) {
  hs *s = world(1, 4);
  power_cut(s);
  comes_back(s, 0, 0);
  comes_back(s, 1, 0);
  forget(s, 0, 2);
  assert_int_equal(s->running, 0);
  assert_int_equal(waiting_for_state(s, 1), KIDS);
  assert_string_equal(ph_hub_awaited(s->n[1].hub, NULL), s->n[3].name);
  forget(s, 0, 3);
  assert_int_equal(s->running, KIDS);
  hs_free(s);
}

static bool run(hs *s, void *n) {
  return s->running == *(int *)n;
}

static int unsaved(hs *s) { /* children whose second node does not have their state yet */
  int n = 0;
  for (int i = 0; i < s->count; i++)
    PH_EACH(const ph_writer, w, &s->n[i].hub->durable.writers.all, all)
      n += !ph__handle_is_committed(w->handle);
  return n;
}

static void answers(void *, hs_kid *k, ph_msg *m) {
  if (m->cls == PH_C_CALL)
    ph_hub_reply(k->proc, m->ref, ph_msg_bytes(k->proc->sys, PH_C_REPLY, "\x01", 1));
}

static bool is_answered(hs *, void *call) {
  return !((hs_call *)call)->busy;
}

static void children_begin_before_their_states_are_saved_anew(void **) {
  int many = 6000;
  hs *s = world(1, 3);
  hs_start_all(s, 0, KIDS, many - KIDS, "ok");
  hs_ms(s, 1000);
  power_cut(s);
  for (int i = 0; i < 3; i++) s->n[i].disk.ms = 20;
  comes_back(s, 0, 0);
  comes_back(s, 1, 0);
  hs_restart(s, 2);
  hs_join(s, 2, 0);
  assert_true(hs_until(s, run, &many, 5000));
  const ph_list *unhurried =
      &s->n[0].hub->durable.scheduler.queues[PH_JOB_UNHURRIED][PH_NEEDS_TIME];
  assert_false(ph_list_empty(unhurried));
  const ph_row *last = PH_CONTAINER(unhurried->prev, ph_writer, job.list)->reg->row;
  hs_call call = {.s = s, .node = 1, .value = {1}};
  call.id = hs_id_of(last->id, last->id_len);
  s->hooks.message = answers;
  hs_call_begin(&call);
  assert_true(hs_until(s, is_answered, &call, 5000));
  assert_int_equal(call.err, 0);
  assert_true(unsaved(s) > 1000); /* the answer has not waited for them */
  hs_ms(s, 2000);
  assert_int_equal(unsaved(s), 0);
  hs_free(s);
}

static void nobody_waits_for_nodes_that_the_others_have_gone_on_without(void **) {
  hs *s = world(2, 3);
  hs_crash(s, 2);
  hs_ms(s, 2000);
  hs_leave(s, 1);
  hs_ms(s, 2000);
  power_cut(s);
  comes_back(s, 0, 0);
  assert_int_equal(s->running, KIDS);
  hs_free(s);
}

/* Nothing saves a state, so the hub has no voters. The disk of node 2 still has the start. */
static void a_forgotten_node_brings_no_stopped_plain_child_back(void **) {
  hs *s = hs_new(5);
  s->disks = s->always = true;
  hs_form(s, 3);
  hs_start_all(s, 2, 0, 1, "ok");
  hs_ms(s, 1000);
  hs_crash(s, 2);
  hs_ms(s, 3000);
  hs_stop_all(s, 0, 0, 1);
  forget(s, 0, 2);
  hs_ms(s, 180000);
  assert_false(ph__has_voters(s->n[0].hub));
  comes_back(s, 2, 0);
  hs_ms(s, 10000);
  assert_int_equal(s->running, 0);
  hs_rest(s, 0);
  hs_free(s);
}

static void only_children_whose_two_nodes_are_lost_wait_for_them(void **) {
  hs *s = world(3, 5);
  int elsewhere = 0;
  for (int id = 0; id < KIDS; id++)
    elsewhere += hs_row(s, 1, id)->reg->copies && hs_row(s, 2, id)->reg->copies;
  assert_in_range(elsewhere, 1, KIDS - 1);
  hs_crash(s, 1);
  hs_crash(s, 2);
  hs_ms(s, 3000);
  hs_start_all(s, 0, KIDS, 1, "ok");
  assert_int_equal(waiting_for_state(s, 0), elsewhere);
  assert_int_equal(s->running, KIDS + 1 - elsewhere);
  comes_back(s, 1, 0); /* either node of a pair has all acknowledged writes */
  assert_int_equal(s->running, KIDS + 1);
  hs_free(s);
}

static void a_hub_without_children_hears_of_full_disks_and_waits_with_the_others(void **) {
  hs *s = world(4, 2);
  s->durable = false; /* a claim waits until most disks have room */
  hs_op o;
  int front = hs_observer(s);
  hs_rest(s, KIDS);
  s->n[0].disk.fails = s->n[1].disk.fails = PH_EDISKFULL;
  assert_int_equal(hs_start(s, front, &o, KIDS, 1, "ok", "permanent"), 0);
  hs_op_wait(s, &o, 10000);
  assert_int_equal(o.err[0], PH_EDISKFULL);
  hs_op_end(&o);
  s->n[1].disk.fails = 0;
  hs_start_all(s, front, KIDS + 1, 1, "ok");
  s->n[0].disk.fails = 0;
  hs_rest(s, KIDS + 1);
  hs_ms(s, 1000);
  hs_crash(s, 0);
  hs_crash(s, 1);
  comes_back(s, 0, front);
  assert_int_equal(waiting_for_state(s, front), KIDS);
  comes_back(s, 1, 0);
  hs_rest(s, KIDS + 1);
  hs_free(s);
}

static void a_disk_that_hangs_counts_as_one_that_fails(void **) {
  hs *s = world(7, 3);
  s->n[1].disk.ms = 1000000000;
  hs_add(s);
  hs_ms(s, 11000);
  assert_int_equal(ph__disk(s->n[1].hub), PH_ESTORAGE);
  hs_rest(s, KIDS);
  hs_start_all(s, 1, KIDS, KIDS, "ok");
  hs_ms(s, 100);
  PH_EACH(const ph_writer, w, &s->n[0].hub->durable.writers.all, all)
    assert_true(ph__handle_is_committed(w->handle));
  hs_free(s);
}

static void a_start_that_no_disk_has_yet_fails_with_its_hub(void **) {
  hs *s = world(8, 1);
  s->durable = false; /* a durable child runs only once its claim is stored */
  hs_op o;
  s->n[0].disk.ms = 1000000000;
  assert_int_equal(hs_start(s, 0, &o, KIDS, 1, "ok", "permanent"), 0);
  hs_ms(s, 100);
  assert_int_equal(s->running, KIDS + 1);
  hs_hub_free(s, 0);
  assert_int_equal(o.started, 0);
  assert_true(o.done);
  hs_op_end(&o);
  hs_free(s);
}

/* The write that is under way does not reach the disk. */
static void crash_before_sync(hs *s, int i) {
  s->n[i].disk.fails = PH_ESTORAGE;
  hs_crash(s, i);
  s->n[i].disk.fails = 0;
}

static hs *alone_with_a_plain_child(uint64_t seed) {
  hs *s = hs_new(seed);
  s->disks = s->always = true;
  hs_form(s, 1);
  hs_ms(s, 1000);
  hs_start_all(s, 0, 0, 1, "ok");
  return s;
}

static void an_acknowledged_start_is_on_disk(void **) {
  hs *s = alone_with_a_plain_child(9);
  crash_before_sync(s, 0);
  comes_back(s, 0, 0);
  assert_int_equal(s->running, 1);
  hs_free(s);
}

/* Otherwise node 0 would restart without waiting for the node that has stopped its child. */
static void a_new_member_is_on_the_disks_of_others_before_it_works(void **) {
  hs *s = alone_with_a_plain_child(10);
  s->n[0].disk.ms = 5000;
  hs_form(s, 1);
  crash_before_sync(s, 0);
  hs_stop_all(s, 1, 0, 1);
  hs_crash(s, 1);
  s->n[0].disk.ms = 0;
  comes_back(s, 0, 0);
  assert_int_equal(s->running, 0);
  assert_string_equal(ph_hub_awaited(s->n[0].hub, NULL), s->n[1].name);
  hs_free(s);
}

static void a_hub_that_is_idle_writes_nothing(void **) {
  hs *s = world(5, 2);
  uint64_t before = s->n[0].disk.writes;
  hs_ms(s, 200000);
  assert_int_equal(s->n[0].disk.writes, before);
  hs_free(s);
}

/* Whichever allocation fails, a storage is read whole or refused, and written whole in the end. */
static void nothing_is_lost_for_lack_of_memory(void **) {
  hs *s = hs_new(6);
  s->durable = s->disks = s->always = true;
  hs_form(s, 1);
  hs_start_all(s, 0, 0, 3, "ok");
  hs_stop_all(s, 0, 1, 1);
  hs_node *n = &s->n[0];
  for (long failing = 1, failed = -1; failed != n->mem.failed; failing++) {
    failed = n->mem.failed;
    hs_hub_free(s, 0);
    hs_ms(s, 10);
    s->config.store = hs_disk_open(&n->disk, true);
    te_fail_in(&n->mem, failing);
    int err = ph_hub_new(&n->node, &s->config, &n->hub);
    assert_true(err == 0 || err == PH_ENOMEM);
    if (err) n->hub = NULL;
    hs_ms(s, 2000);
    te_fail_in(&n->mem, 0);
    if (err) hs_hub(s, 0);
    hs_rest(s, 2);
    assert_true(hs_row(s, 0, 0)->reg->copies->state && hs_row(s, 0, 2)->reg->copies->state);
    hs_ms(s, 100); /* until the new claims are committed, or each start would have more to read */
  }
  hs_free(s);
}

static void counts(void *, hs_kid *k, ph_msg *m) {
  if (m->cls == PH_C_CALL)
    ph_hub_reply(k->proc, m->ref, hs_number_msg(k->proc->sys, PH_C_REPLY, ++k->heard));
}

static void call_again(hs_call *c) {
  int *left = c->ctx;
  assert_int_equal(c->err, 0);
  if (--*left > 0) hs_call_begin(c);
}

static uint64_t disk_writes(const hs *s) {
  uint64_t writes = 0;
  for (int i = 0; i < s->count; i++) writes += s->n[i].disk.writes;
  return writes;
}

static bool is_answered_without_group(hs *s, void *call) {
  for (int i = 0; i < s->count; i++)
    assert_true(s->n[i].hub->storage.group.until <= ph_now(s->n[i].hub->env));
  return is_answered(s, call);
}

static void many_callers_share_the_writes_of_a_fast_disk_and_one_never_waits(void **) {
  enum { CALLS = 2000 };
  hs *s = world(1, 3);
  hs_call calls[KIDS];
  int left = CALLS;
  uint64_t before = disk_writes(s);
  s->hooks.message = counts;
  for (int i = 0; i < KIDS; i++) {
    calls[i] =
        (hs_call){.s = s, .node = i % 3, .id = i, .number = 1, .over = call_again, .ctx = &left};
    hs_call_begin(&calls[i]);
  }
  for (int i = 0; i < KIDS; i++) assert_true(hs_until(s, is_answered, &calls[i], 60000));
  assert_in_range(disk_writes(s) - before, 1, CALLS / 4);
  hs_ms(s, 2);
  left = 50;
  hs_call_begin(&calls[0]);
  assert_true(hs_until(s, is_answered_without_group, &calls[0], 60000));
  hs_free(s);
}

static void children_that_fall_asleep_within_a_moment_share_their_writes(void **) {
  hs *s = world(1, 3);
  s->sleep_after = 2000;
  for (int i = 0; i < KIDS; i++) hs_start_all(s, 0, KIDS + i, 1, "ok");
  hs_ms(s, 1000);
  uint64_t before = disk_writes(s);
  assert_int_equal(s->running, 2 * KIDS);
  hs_ms(s, 2000);
  assert_int_equal(s->running, KIDS);
  assert_in_range(disk_writes(s) - before, 1, KIDS);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(each_node_that_is_missed_has_to_be_back_or_forgotten),
      cmocka_unit_test(children_begin_before_their_states_are_saved_anew),
      cmocka_unit_test(nobody_waits_for_nodes_that_the_others_have_gone_on_without),
      cmocka_unit_test(a_forgotten_node_brings_no_stopped_plain_child_back),
      cmocka_unit_test(only_children_whose_two_nodes_are_lost_wait_for_them),
      cmocka_unit_test(a_hub_without_children_hears_of_full_disks_and_waits_with_the_others),
      cmocka_unit_test(a_disk_that_hangs_counts_as_one_that_fails),
      cmocka_unit_test(a_start_that_no_disk_has_yet_fails_with_its_hub),
      cmocka_unit_test(an_acknowledged_start_is_on_disk),
      cmocka_unit_test(a_new_member_is_on_the_disks_of_others_before_it_works),
      cmocka_unit_test(a_hub_that_is_idle_writes_nothing),
      cmocka_unit_test(many_callers_share_the_writes_of_a_fast_disk_and_one_never_waits),
      cmocka_unit_test(children_that_fall_asleep_within_a_moment_share_their_writes),
      cmocka_unit_test(nothing_is_lost_for_lack_of_memory),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
