/* Changes that reach most members through others: all hear of them, whatever happens on their way.
 */
#include "hub/test/hubsim.h"

enum { NODES = 9, CHILDREN = 300 };

static int asked; /* how often changes had to be asked for */

static void count(void *, hs_node *, const char *what, const char *, size_t) {
  asked += strcmp(what, "changes that came through others are asked for") == 0;
}

static hs *world(uint64_t seed) {
  hs *s = hs_new(seed);
  s->hooks.note = count;
  hs_strategy(s, PH_SYNCHRONIZATION, "gossip recipients=2 sync_interval=600000");
  hs_form(s, NODES);
  hs_ms(s, 1000);
  asked = 0;
  return s;
}

static void changes_reach_all_unasked(void **) {
  hs *s = world(1);
  for (int i = 0; i < NODES; i++) hs_start_all(s, i, i * CHILDREN, CHILDREN, "ok");
  hs_rest(s, NODES * CHILDREN);
  assert_int_equal(asked, 0);
  for (int i = 0; i < NODES; i++) assert_true(ph_list_empty(&s->n[i].hub->relays.waiting));
  hs_ms(s, 1000); /* all have acknowledged them */
  for (int i = 0; i < NODES; i++) assert_true(ph_list_empty(&s->n[i].hub->relays.sent));
  hs_free(s);
}

static bool others_know(hs *s, void *arg) {
  for (int i = 0; i < s->count; i++)
    if (!s->n[i].paused && hs_known(s, i) != *(int *)arg) return false;
  return true;
}

/* A node that hangs keeps those behind it from nothing. */
static void what_does_not_come_is_asked_for(void **) {
  int known = 0;
  hs *s = world(2);
  hs_pause(s, 4, true);
  for (int i = 0; i < 60; i++) {
    char id[16];
    if (hs_home(s, id, (size_t)snprintf(id, sizeof id, "c%d", i), 0) == 4) continue;
    hs_start_all(s, i % 4, i, 1, "ok");
    known++;
  }
  assert_true(hs_until(s, others_know, &known, 200));
  assert_int_equal(s->n[0].hub->members.others, NODES - 1); /* it is still there for them */
  assert_true(asked > 0);
  hs_pause(s, 4, false);
  hs_rest(s, known);
  hs_free(s);
}

/* Starts one child after the other, with so many ms between them, but none that belongs to the node
 * that hangs (-1: none does). Soon after the last one all know them. */
static void all_know_in_time(hs *s, int children, uint64_t gap, int hangs) {
  hs_op *o = calloc((size_t)children, sizeof *o);
  int known = 0;
  assert_non_null(o);
  for (int i = 0; i < children; i++) {
    char id[16];
    size_t n = (size_t)snprintf(id, sizeof id, "c%d", i);
    if (hangs >= 0 && hs_home(s, id, n, 0) == hangs) continue;
    assert_int_equal(hs_start(s, 0, &o[known++], i, 1, "ok", "permanent"), 0);
    hs_ms(s, gap);
  }
  assert_true(hs_until(s, others_know, &known, 300));
  for (int i = 0; i < known; i++) hs_op_end(&o[i]);
  free(o);
}

/* However many changes a node that hangs has kept back, none is later than one alone. */
static void many_that_do_not_come_are_no_later(void **) {
  hs *s = hs_new(7);
  hs_strategy(s, PH_SYNCHRONIZATION, "gossip");
  hs_form(s, 6);
  hs_pause(s, 5, true);
  all_know_in_time(s, 1500, 2, 5);
  hs_free(s);
}

/* A strategy of the host's that loses all changes */
static void lose(void *, const ph_buf *, bool) {}

static int spread(void *self, ph_hub *h, ph_buf *changes) {
  return ph__relay_by(h, changes, lose, self);
}

static void tick(void *, ph_hub *h) {
  ph__send_digest(h, NULL, false);
}

static uint64_t interval(void *) {
  return 15000;
}

static const ph_synchronization loses = {
    .is = {.name = "loses", .version = 1},
    .spread = spread,
    .tick = tick,
    .interval = interval,
};

static void what_a_strategy_loses_is_no_later(void **) {
  hs *s = hs_new(9);
  s->config.own[PH_SYNCHRONIZATION] = &loses.is;
  hs_strategy(s, PH_SYNCHRONIZATION, "loses");
  hs_form(s, 3);
  all_know_in_time(s, 1000, 10, -1);
  hs_free(s);
}

/* Its last changes have reached some, and all come to the same. */
static void the_writer_ends_at_once(void **) {
  for (uint64_t seed = 10; seed < 22; seed += te_stride()) {
    hs_op o, p;
    hs *s = world(seed);
    hs_start_all(s, 1, 0, 50, "ok");
    assert_int_equal(hs_start(s, 3, &o, 50, 50, "ok", "permanent"), 0);
    assert_int_equal(hs_stop(s, 3, &p, 0, 50), 0);
    for (uint64_t i = 0; i < seed - 10; i++) {
      hs_ms(s, 1);
    }
    if (seed % 3 == 0)
      hs_leave(s, 3);
    else
      hs_crash(s, 3);
    bool ok = hs_until(s, hs_quiet, NULL, 30000);
    if (!ok) hs_dump(s);
    assert_true(ok);
    hs_op_end(&o);
    hs_op_end(&p);
    hs_free(s);
  }
}

/* So much waits for them that its link is made anew, and no other. */
static void a_member_never_sends_its_changes(void **) {
  enum { FRAMES = 70, BYTES = 1 << 20 };
  hs *s = world(3);
  ph_hub *h = s->n[0].hub;
  ph_member *m = PH_CONTAINER(h->members.all.next, ph_member, all);
  uint64_t resets = s->n[0].resets;
  uint8_t *frame = calloc(1, BYTES);
  ph_reader r;
  assert_non_null(frame);
  frame[0] = 7;
  ph_reader_init(&r, frame, 1);
  ph__frame(h, m->node, PH_H_TOLD, &r);
  for (int i = 0; i < FRAMES; i++) {
    ph_reader_init(&r, frame, BYTES);
    ph__frame(h, m->node, PH_H_ACKREQ, &r);
  }
  free(frame);
  assert_false(h->turns.lossy);
  assert_true(m->unreadable);
  hs_start_all(s, 0, 0, 100, "ok");
  hs_rest(s, 100);
  assert_false(m->unreadable);
  assert_true(ph_list_empty(&m->told.held));
  assert_int_equal(s->n[0].resets, resets + 1);
  hs_free(s);
}

static void say(ph_hub *h, const ph_member *m, uint64_t type, uint8_t *frame, size_t n) {
  ph_reader r;
  ph_reader_init(&r, frame, n);
  ph__frame(h, m->node, type, &r);
}

/* Changes without rows, of this writer */
static void come(ph_hub *h, ph_hub *writer, uint64_t number) {
  ph_batch *b = NULL;
  ph_buf changes, out;
  assert_non_null(ph__batch(writer, &b, PH_H_CHANGES));
  assert_int_equal(ph__batch_pack(writer, b, &changes), 0);
  ph_buf_init(&out, writer->env);
  ph__relay_write(writer, number, ph_buf_at(&changes), ph_buf_size(&changes), &out);
  assert_int_equal(ph_hub_sync_apply(h, ph_buf_at(&out), ph_buf_size(&out)), 0);
  ph_buf_deinit(&out);
  ph_buf_deinit(&changes);
  ph__batch_free(writer, b);
}

static te *poor; /* a node's memory, which lacks room for one large message */

static void *refuse_one(void *, void *p, size_t n) {
  if (!p && n > 8000 && poor->failed == 0) {
    poor->failed++;
    return NULL;
  }
  return poor->env.realloc(poor, p, n);
}

static ph_member *first_of_last(hs *s) { /* node 1, as the newcomer sees it */
  ph_hub *h = s->n[s->count - 1].hub;
  const ph_nodeent *n = ph_sys_node_named(h->sys, "n1@sim", 6);
  return n ? ph__member(h, n) : NULL;
}

static bool has_met(hs *s, void *) {
  const ph_member *m = first_of_last(s);
  return m && m->phase == PH_MEETING && m->gen == 0;
}

/* A newcomer hears what runs on a node while changes of that node are on their way to it, and has
 * no memory to keep all of it until they come. */
static void what_waits_is_lost_for_lack_of_memory(void **) {
  enum { KIDS = 4000 };
  uint8_t number = 7;
  hs *s = hs_new(8);
  hs_strategy(s, PH_SYNCHRONIZATION, "gossip recipients=2");
  hs_form(s, 4);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_rest(s, KIDS);
  int i = hs_add(s);
  assert_true(hs_until(s, has_met, NULL, 5000));
  say(s->n[i].hub, first_of_last(s), PH_H_TOLD, &number, 1);
  poor = &s->n[i].mem;
  s->n[i].env.realloc = refuse_one;
  hs_ms(s, 20);
  assert_int_equal(poor->failed, 1);
  come(s->n[i].hub, s->n[1].hub, number);
  hs_mark(s);
  hs_rest(s, KIDS);
  int twice = 0;
  for (int k = 0; k < KIDS; k++) twice += s->most[k] > 1;
  assert_int_equal(twice, 0);
  hs_free(s);
}

/* There are always some on their way, but little waits at a time. */
static void a_member_never_stops_to_make_changes(void **) {
  enum { BYTES = 1 << 20 };
  hs *s = world(6);
  ph_hub *h = s->n[0].hub;
  const ph_member *m = ph__member(h, ph_sys_node_named(h->sys, "n1@sim", 6));
  uint8_t *frame = calloc(1, BYTES), number = 1;
  assert_non_null(frame);
  frame[0] = 7;
  frame[1] = 0xc2; /* false */
  say(h, m, PH_H_TOLD, &number, 1);
  while (number < 100) {
    say(h, m, PH_H_ACKREQ, frame, BYTES);
    number++;
    say(h, m, PH_H_TOLD, &number, 1);
    come(h, s->n[1].hub, number - 1u);
    assert_false(m->unreadable);
  }
  come(h, s->n[1].hub, number);
  assert_int_equal(m->told.held_bytes, 0);
  free(frame);
  hs_free(s);
}

/* It lacks a strategy that the others go by, and has given all away. */
static void a_hub_that_steps_aside_waits_for_nothing(void **) {
  hs *s = world(5);
  ph_hub *h = s->n[0].hub;
  ph_member *m = PH_CONTAINER(h->members.all.next, ph_member, all);
  uint8_t number = 7;
  ph_reader r;
  ph_reader_init(&r, &number, 1);
  ph__frame(h, m->node, PH_H_TOLD, &r);
  uint64_t resets = s->n[m->node->name[1] - '0'].resets;
  ph__step_aside(h);
  hs_ms(s, 1000);
  assert_int_equal(asked, 0);
  assert_int_equal(s->n[m->node->name[1] - '0'].resets, resets);
  hs_free(s);
}

/* A synchronisation strategy gives one member after the other what that one may lack. */
static void what_a_strategy_gives_to_one_member_costs_the_others_nothing(void **) {
  hs *s = hs_world(4, 3);
  hs_start_all(s, 0, 0, 10, "ok");
  for (int i = 0; i < 100; i++) {
    ph_buf b;
    ph_hub *to = s->n[1 + i % 2].hub;
    ph_buf_init(&b, &s->n[0].env);
    assert_int_equal(ph_hub_sync_data(s->n[0].hub, NULL, &b), 0);
    assert_int_equal(ph_hub_sync_apply(to, ph_buf_at(&b), ph_buf_size(&b)), 0);
    ph_buf_deinit(&b);
  }
  for (int i = 1; i < 3; i++) {
    ph_hub *h = s->n[i].hub;
    const ph_member *m = ph__member(h, ph_sys_node_named(h->sys, "n0@sim", 6));
    assert_in_range(ph_ranges_count(&m->told.here), 0, 1);
  }
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(changes_reach_all_unasked),
      cmocka_unit_test(what_does_not_come_is_asked_for),
      cmocka_unit_test(many_that_do_not_come_are_no_later),
      cmocka_unit_test(what_a_strategy_loses_is_no_later),
      cmocka_unit_test(the_writer_ends_at_once),
      cmocka_unit_test(a_member_never_sends_its_changes),
      cmocka_unit_test(a_member_never_stops_to_make_changes),
      cmocka_unit_test(what_waits_is_lost_for_lack_of_memory),
      cmocka_unit_test(a_hub_that_steps_aside_waits_for_nothing),
      cmocka_unit_test(what_a_strategy_gives_to_one_member_costs_the_others_nothing),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
