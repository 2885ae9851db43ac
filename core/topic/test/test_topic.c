/* Topics on one node. How nodes tell each other: core/hub/test/test_topics.c. */
#include "proc/test/rig.h"
#include "topic/topic.h"

typedef struct town {
  rig r;
  ph_sys *sys;
  ph_topics topics;
} town;

static void town_init(town *x) {
  rig_init(&x->r, 1);
  x->sys = &x->r.node[0].sys;
  assert_int_equal(ph_topics_init(&x->topics, x->sys), 0);
}

static void town_end(town *x) {
  ph_topics_deinit(&x->topics);
  rig_end(&x->r);
}

static int subscribe(town *x, const probe *p, const char *name, size_t limit, bool presence) {
  ph_topic_options o = {.limit = limit, .presence = presence};
  return ph_subscribe(&x->topics, p->p, name, strlen(name), &o);
}

static void publish(town *x, const char *name, uint8_t number) {
  ph_publish(&x->topics, name, strlen(name), &number, 1); /* below 128: packed as it is */
}

/* An event as "topic a 7". Of others than the main ones the pid is left out. */
static void show(const ph_msg *m, char *out, size_t size) {
  ph_reader r;
  ph_token t;
  uint32_t fields;
  size_t at = 0;
  assert_int_equal(m->form, PH_F_SHARED);
  ph_reader_init(&r, m->value->data, m->value->len);
  assert_int_equal(ph_r_array(&r, &fields), 0);
  *out = 0;
  while (fields-- && ph_r_next(&r, &t) == 0) {
    if (t.type == PH_T_EXT) continue;
    if (t.type == PH_T_STR)
      at += (size_t)snprintf(out + at, size - at, "%.*s ", (int)t.len, (const char *)t.ptr);
    else
      at += (size_t)snprintf(out + at, size - at, "%d ", t.type == PH_T_BOOL ? t.b : (int)t.u);
  }
  if (at) out[at - 1] = 0;
}

#define CHECK_EVENT(x, i, text)                                                                    \
  do {                                                                                             \
    char shown_[200];                                                                              \
    assert_true((x)->count > (i));                                                                 \
    show((x)->log[i], shown_, sizeof shown_);                                                      \
    assert_string_equal(shown_, text);                                                             \
  } while (0)

static void subscribers_hear_what_is_published_after_they_came(void **) {
  town x;
  probe a, b;
  town_init(&x);
  assert_true(probe_start(&a, x.sys) && probe_start(&b, x.sys));
  assert_int_equal(subscribe(&x, &a, "room", 10, true), 0);
  publish(&x, "room", 1);
  publish(&x, "other", 2);
  assert_int_equal(subscribe(&x, &b, "room", 10, false), 0);
  publish(&x, "room", 3);
  assert_true(ph_unsubscribe(&x.topics, b.p, "room", 4));
  assert_false(ph_unsubscribe(&x.topics, b.p, "room", 4));
  publish(&x, "room", 4);
  rig_run(&x.r);
  assert_int_equal(a.count, 5);
  CHECK_EVENT(&a, 0, "topic room 1");
  CHECK_EVENT(&a, 1, "topic_joined room 1");
  CHECK_EVENT(&a, 2, "topic room 3");
  CHECK_EVENT(&a, 3, "topic_left room 1");
  CHECK_EVENT(&a, 4, "topic room 4");
  assert_int_equal(b.count, 1);
  probe_clear(&a);
  probe_clear(&b);
  town_end(&x);
}

static void publishers_give_way_until_a_subscriber_has_had_its_turn(void **) {
  town x;
  probe a;
  town_init(&x);
  assert_true(probe_start(&a, x.sys));
  assert_int_equal(subscribe(&x, &a, "room", 10, false), 0);
  for (uint8_t i = 1; i <= 8; i++) {
    publish(&x, "room", i);
    assert_int_equal(ph_topics_ahead(&x.topics), i >= 5);
  }
  rig_run(&x.r);
  publish(&x, "room", 9);
  assert_false(ph_topics_ahead(&x.topics));
  rig_run(&x.r);
  probe_clear(&a);
  town_end(&x);
}

static void a_process_that_ends_has_left(void **) {
  town x;
  probe a, b;
  town_init(&x);
  assert_true(probe_start(&a, x.sys) && probe_start(&b, x.sys));
  assert_int_equal(subscribe(&x, &a, "room", 10, true), 0);
  assert_int_equal(subscribe(&x, &b, "room", 10, false), 0);
  assert_int_equal(subscribe(&x, &b, "other", 10, false), 0);
  b.exit_with = reason_text(x.sys, "bye");
  ph_ready(b.p);
  rig_run(&x.r);
  assert_int_equal(a.count, 2);
  CHECK_EVENT(&a, 1, "topic_left room 1");
  ph_subscribers it = {0};
  assert_false(ph_subscribers_next(&x.topics, "other", 5, &it));
  probe_clear(&a);
  town_end(&x);
}

static void subscribing_again_changes_options_and_info(void **) {
  town x;
  probe a, b;
  const uint8_t info = 7;
  ph_topic_options with_info = {.limit = 10, .info = &info, .n = 1};
  town_init(&x);
  assert_true(probe_start(&a, x.sys) && probe_start(&b, x.sys));
  assert_int_equal(subscribe(&x, &a, "room", 10, true), 0);
  assert_int_equal(subscribe(&x, &b, "room", 10, true), 0);
  assert_int_equal(subscribe(&x, &b, "room", 10, false), 0); /* no news to others */
  assert_int_equal(ph_subscribe(&x.topics, b.p, "room", 4, &with_info), 0);
  rig_run(&x.r);
  assert_int_equal(a.count, 3);
  CHECK_EVENT(&a, 0, "topic_joined room 1");
  CHECK_EVENT(&a, 1, "topic_left room 1");
  CHECK_EVENT(&a, 2, "topic_joined room 7");
  assert_int_equal(b.count, 0); /* nor to itself */
  probe_clear(&a);
  town_end(&x);
}

static void one_that_does_not_read_costs_no_more_than_its_limit(void **) {
  town x;
  probe a;
  town_init(&x);
  assert_true(probe_start(&a, x.sys));
  a.leave = true;
  assert_int_equal(subscribe(&x, &a, "room", 3, false), 0);
  for (int i = 1; i <= 10; i++) publish(&x, "room", (uint8_t)i);
  size_t bytes = x.r.t.bytes;
  for (int i = 0; i < 100000; i++) publish(&x, "room", 11);
  assert_int_equal(x.r.t.bytes, bytes);
  a.leave = false;
  rig_run(&x.r);
  publish(&x, "room", 12);
  rig_run(&x.r);
  assert_int_equal(a.count, 5);
  CHECK_EVENT(&a, 2, "topic room 3");
  CHECK_EVENT(&a, 3, "topic_missed room 100007");
  CHECK_EVENT(&a, 4, "topic room 12");
  probe_clear(&a);
  a.leave = true; /* a new gap is counted anew */
  for (int i = 1; i <= 5; i++) publish(&x, "room", (uint8_t)i);
  a.leave = false;
  rig_run(&x.r);
  CHECK_EVENT(&a, 3, "topic_missed room 2");
  probe_clear(&a);
  town_end(&x);
}

static void records_of_messages_are_used_again_and_then_freed(void **) {
  enum { N = 200 };
  town x;
  probe a;
  town_init(&x);
  assert_true(probe_start(&a, x.sys));
  a.leave = true;
  assert_int_equal(subscribe(&x, &a, "room", N, false), 0);
  publish(&x, "room", 1);
  long before = (long)x.r.t.live - 2; /* a record, and the value */
  for (int round = 0; round < 3; round++) {
    while (a.p->mailbox.count < N) publish(&x, "room", 1);
    assert_in_range(x.r.t.live, before + 2 * N, before + 2 * N + 1);
    for (ph_msg *m; (m = ph_recv(a.p));) ph_msg_free(x.sys, m);
    assert_int_equal(x.r.t.live, before + N + 1);
  }
  x.r.t.now += PH_MS(1000);
  rig_run(&x.r);
  assert_int_equal(x.r.t.live, before);
  town_end(&x);
}

static void large_messages_fill_a_mailbox_sooner(void **) {
  enum { SIZE = 300 * 1024 };
  town x;
  probe a;
  ph_buf b;
  town_init(&x);
  assert_true(probe_start(&a, x.sys));
  a.leave = true;
  assert_int_equal(subscribe(&x, &a, "room", 1000, false), 0);
  char *text = ph_alloc(&x.r.t.env, SIZE);
  memset(text, 'x', SIZE);
  ph_buf_init(&b, &x.r.t.env);
  ph_w_str(&b, text, SIZE);
  for (int i = 0; i < 6; i++) ph_publish(&x.topics, "room", 4, ph_buf_at(&b), ph_buf_size(&b));
  a.leave = false;
  rig_run(&x.r);
  assert_int_equal(a.count, 5);
  CHECK_EVENT(&a, 4, "topic_missed room 2");
  probe_clear(&a);
  ph_buf_deinit(&b);
  ph_free(&x.r.t.env, text);
  town_end(&x);
}

/* So many that not all get an event at once. */
static void a_large_topic_keeps_order_and_membership(void **) {
  enum { MANY = 2500 };
  town x;
  town_init(&x);
  probe *p = calloc(MANY + 1, sizeof *p);
  for (int i = 0; i <= MANY; i++) assert_true(probe_start(&p[i], x.sys));
  for (int i = 0; i < MANY; i++) assert_int_equal(subscribe(&x, &p[i], "room", 10, false), 0);
  rig_run(&x.r);
  publish(&x, "room", 1);
  publish(&x, "room", 2);
  assert_int_equal(subscribe(&x, &p[MANY], "room", 10, false), 0);
  ph_sys_run(x.sys, PH_NEVER); /* the first 500 have both */
  for (int i = 490; i < 510; i++) assert_true(ph_unsubscribe(&x.topics, p[i].p, "room", 4));
  publish(&x, "room", 3);
  rig_run(&x.r);
  for (int i = 0; i <= MANY; i++) {
    if (i >= 490 && i < 510) {
      assert_int_equal(p[i].count, i < 500 ? 2 : 0);
    } else if (i < MANY) {
      assert_int_equal(p[i].count, 3);
      CHECK_EVENT(&p[i], 0, "topic room 1");
      CHECK_EVENT(&p[i], 1, "topic room 2");
    }
    if (i == MANY) assert_int_equal(p[i].count, 1);
    if (i < 490) CHECK_EVENT(&p[i], 2, "topic room 3");
    probe_clear(&p[i]);
  }
  town_end(&x);
  free(p);
}

/* ... and whoever changes its options meanwhile gets each message once. */
static void options_change_while_messages_wait(void **) {
  enum { MANY = 2500, STEP = 500 };
  const uint8_t info = 7;
  ph_topic_options with_info = {.limit = 50, .info = &info, .n = 1};
  town x;
  town_init(&x);
  probe *p = calloc(MANY, sizeof *p);
  for (int i = 0; i < MANY; i++) {
    assert_true(probe_start(&p[i], x.sys));
    assert_int_equal(subscribe(&x, &p[i], "room", 50, false), 0);
  }
  for (int i = 3; i < MANY; i += STEP) assert_int_equal(subscribe(&x, &p[i], "room", 50, true), 0);
  for (uint8_t i = 1; i <= 3; i++) {
    publish(&x, "room", i);
    ph_sys_run(x.sys, PH_NEVER);
    for (int k = i; k < MANY; k += STEP)
      assert_int_equal(subscribe(&x, &p[k], "room", 50, i != 3), 0);
    for (int k = i + 10; k < MANY; k += STEP)
      assert_int_equal(ph_subscribe(&x.topics, p[k].p, "room", 4, &with_info), 0);
  }
  rig_run(&x.r);
  for (int i = 0; i < MANY; i++) {
    int heard = 0;
    for (int k = 0; k < p[i].count; k++) {
      char text[100], wanted[100];
      show(p[i].log[k], text, sizeof text);
      if (strncmp(text, "topic room", 10) != 0) continue;
      snprintf(wanted, sizeof wanted, "topic room %d", ++heard);
      assert_string_equal(text, wanted);
    }
    assert_int_equal(heard, 3);
    probe_clear(&p[i]);
  }
  town_end(&x);
  free(p);
}

/* A turn of a subscriber costs as much as a delivery, so waiting messages should share one. */
static void a_burst_in_a_large_topic_arrives_in_batches_below_the_limit(void **) {
  enum { MANY = 1200, BURST = 12 };
  const size_t limits[] = {1000, 8, 1}, first_batch[] = {BURST, 3, 1};
  town x;
  town_init(&x);
  probe *p = calloc(MANY, sizeof *p);
  for (int i = 0; i < MANY; i++) {
    assert_true(probe_start(&p[i], x.sys));
    assert_int_equal(subscribe(&x, &p[i], "room", limits[i % 3], false), 0);
  }
  rig_run(&x.r);
  for (uint8_t i = 1; i <= BURST; i++) publish(&x, "room", i);
  ph_sys_run(x.sys, PH_NEVER);
  int delivered = 0;
  for (int i = 0; i < MANY; i++) delivered += p[i].count;
  assert_in_range(delivered, 1000, 1000 + BURST);
  for (int i = 0; i < 3; i++) assert_int_equal(p[i].count, first_batch[i]);
  rig_run(&x.r);
  for (int i = 0; i < MANY; i++) {
    assert_int_equal(p[i].count, BURST);
    for (int k = 0; k < BURST; k++) {
      char wanted[100];
      snprintf(wanted, sizeof wanted, "topic room %d", k + 1);
      CHECK_EVENT(&p[i], k, wanted);
    }
    probe_clear(&p[i]);
  }
  town_end(&x);
  free(p);
}

static void a_flood_in_a_large_topic_is_counted(void **) {
  enum { MANY = 1500, FLOOD = 3000 };
  town x;
  town_init(&x);
  probe *p = calloc(MANY, sizeof *p);
  for (int i = 0; i < MANY; i++) {
    assert_true(probe_start(&p[i], x.sys));
    p[i].leave = true;
    assert_int_equal(subscribe(&x, &p[i], "room", 20, false), 0);
  }
  for (int i = 0; i < FLOOD; i++) publish(&x, "room", 1);
  rig_run(&x.r);
  for (int i = 0; i < MANY; i++) {
    p[i].leave = false;
    ph_ready(p[i].p);
  }
  rig_run(&x.r);
  for (int i = 0; i < MANY; i++) {
    assert_int_equal(p[i].count, 21);
    CHECK_EVENT(&p[i], 20, "topic_missed room 2980");
    probe_clear(&p[i]);
  }
  town_end(&x);
  free(p);
}

/* Each allocation is refused once: nothing is lost without being counted. */
static void lack_of_memory_loses_nothing_in_silence(void **) {
  for (long n = 1;; n++) {
    town x;
    probe a, b;
    town_init(&x);
    assert_true(probe_start(&a, x.sys) && probe_start(&b, x.sys));
    assert_int_equal(subscribe(&x, &a, "room", 10, true), 0);
    te_fail_in(&x.r.t, n);
    int rc = subscribe(&x, &b, "room", 10, false);
    if (rc) assert_int_equal(rc, PH_ENOMEM);
    publish(&x, "room", 1);
    publish(&x, "room", 2);
    bool over = !te_tripped(&x.r.t);
    te_fail_in(&x.r.t, 0);
    publish(&x, "room", 3);
    rig_run(&x.r);
    int heard = 0;
    for (int i = 0; i < a.count; i++) {
      char text[100];
      show(a.log[i], text, sizeof text);
      heard += strncmp(text, "topic_missed room ", 18) ? 1 : atoi(text + 18);
    }
    assert_int_equal(heard, 3 + (rc == 0));
    assert_int_equal(ph_unsubscribe(&x.topics, b.p, "room", 4), rc == 0);
    probe_clear(&a);
    probe_clear(&b);
    town_end(&x);
    if (over) return;
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(subscribers_hear_what_is_published_after_they_came),
      cmocka_unit_test(a_process_that_ends_has_left),
      cmocka_unit_test(publishers_give_way_until_a_subscriber_has_had_its_turn),
      cmocka_unit_test(subscribing_again_changes_options_and_info),
      cmocka_unit_test(one_that_does_not_read_costs_no_more_than_its_limit),
      cmocka_unit_test(records_of_messages_are_used_again_and_then_freed),
      cmocka_unit_test(large_messages_fill_a_mailbox_sooner),
      cmocka_unit_test(a_large_topic_keeps_order_and_membership),
      cmocka_unit_test(options_change_while_messages_wait),
      cmocka_unit_test(a_burst_in_a_large_topic_arrives_in_batches_below_the_limit),
      cmocka_unit_test(a_flood_in_a_large_topic_is_counted),
      cmocka_unit_test(lack_of_memory_loses_nothing_in_silence),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
