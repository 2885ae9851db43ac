/* A proven peer that lies: every message between hubs, with random fields, with fields of the right
 * shape and wrong content, and cut short. The hub must neither crash nor spin, and must answer its
 * own users afterwards. */
#include "hubsim.h"

#include "wire/proto.h"

enum { FIRST = PH_M_HUB_FIRST, TYPES = 40 };

static void refuse(void *ctx, ph_hub *hub, const char *, size_t, const ph_spec *, uint64_t token) {
  hs_node *node = ctx;
  ph_hub_started(hub, token, 0, ph_reason_str(&node->node.sys, "no", 2));
}

static void w_string(te *t, ph_buf *b) {
  char text[40];
  size_t n = te_below(t, sizeof text);
  if (te_below(t, 4) == 0) {
    snprintf(text, sizeof text, "c%d", (int)te_below(t, 100));
    n = strlen(text);
  } else {
    for (size_t i = 0; i < n; i++) text[i] = (char)te_random64(t);
  }
  ph_w_str(b, text, n);
}

static uint64_t number(te *t) {
  static const uint64_t odd[] = {0, 1, 2, 3, 5, 127, 65535, UINT32_MAX, PH_SERIAL_MASK, UINT64_MAX};
  return te_below(t, 3) ? odd[te_below(t, sizeof odd / sizeof *odd)] : te_random64(t);
}

static void w_value(te *t, ph_buf *b, int depth) {
  switch (te_below(t, depth ? 9 : 7)) {
  case 0:
    ph_w_nil(b);
    break;
  case 1:
    ph_w_bool(b, te_below(t, 2));
    break;
  case 2:
    ph_w_uint(b, number(t));
    break;
  case 3:
    ph_w_int(b, -(int64_t)te_below(t, 1000));
    break;
  case 4:
    ph_w_double(b, (double)te_below(t, 1000) / 3);
    break;
  case 5:
    w_string(t, b);
    break;
  case 6: {
    uint8_t raw[64];
    size_t n = te_below(t, sizeof raw);
    for (size_t i = 0; i < n; i++) raw[i] = (uint8_t)te_random64(t);
    if (te_below(t, 2))
      ph_w_bin(b, raw, n);
    else
      ph_w_ext(b, (int)te_below(t, 4), raw, n);
    break;
  }
  default: {
    uint32_t n = (uint32_t)te_below(t, 5);
    ph_w_array(b, n);
    while (n-- > 0) w_value(t, b, depth - 1);
  }
  }
}

static void w_spec(ph_buf *b) {
  ph_buf s;
  ph_buf_init(&s, b->env);
  ph_w_map(&s, 1);
  ph_w_cstr(&s, "start");
  ph_w_array(&s, 2);
  ph_w_cstr(&s, "c");
  ph_w_cstr(&s, "ok");
  ph_w_bin(b, ph_buf_at(&s), ph_buf_size(&s));
  ph_buf_deinit(&s);
}

/* the shape of a message with tables, the rows being values of the kinds that rows have */
static void w_batch(te *t, ph_buf *b) {
  ph_buf rows;
  ph_buf_init(&rows, b->env);
  for (int i = (int)te_below(t, 12); i > 0; i--) switch (te_below(t, 5)) {
    case 0:
      w_string(t, &rows);
      break;
    case 1:
      ph_w_uint(&rows, te_below(t, 4));
      break;
    case 2:
      ph_w_uint(&rows, number(t));
      break;
    case 3:
      ph_w_bool(&rows, te_below(t, 2));
      break;
    default:
      w_value(t, &rows, 1);
    }
  ph_w_array(b, 4);
  ph_w_cstr(b, "n0@sim");
  ph_w_uint(b, 100);
  ph_w_cstr(b, te_below(t, 2) ? "n1@sim" : "ghost@nowhere");
  ph_w_uint(b, te_below(t, 2) ? 100 : number(t));
  ph_w_array(b, 1);
  w_spec(b);
  ph_w_uint(b, number(t));
  ph_w_bin(b, ph_buf_at(&rows), ph_buf_size(&rows));
  ph_buf_deinit(&rows);
}

/* a row that parses: an intent or a tombstone, made of numbers of this node and of others */
static void w_change(te *t, ph_buf *b) {
  ph_buf rows;
  char id[16];
  ph_buf_init(&rows, b->env);
  for (int i = (int)te_below(t, 4); i >= 0; i--) {
    bool live = te_below(t, 2);
    snprintf(id, sizeof id, "c%d", (int)te_below(t, 100));
    ph_w_cstr(&rows, id);
    ph_w_uint(&rows, live);
    if (live) {
      ph_w_uint(&rows, te_below(t, 2)); /* number */
      ph_w_uint(&rows, number(t));
      ph_w_uint(&rows, number(t)); /* clock */
      ph_w_uint(&rows, te_below(t, 2));
      ph_w_bool(&rows, te_below(t, 2));
      ph_w_uint(&rows, 0);
      ph_w_nil(&rows);
    }
    ph_w_uint(&rows, 1);
    ph_w_uint(&rows, te_below(t, 2));
    ph_w_uint(&rows, number(t));
    ph_w_bool(&rows, te_below(t, 2));
  }
  ph_w_array(b, 4);
  ph_w_cstr(b, "n0@sim");
  ph_w_uint(b, 100);
  ph_w_cstr(b, "n1@sim");
  ph_w_uint(b, 100);
  ph_w_array(b, 1);
  w_spec(b);
  ph_w_uint(b, number(t));
  ph_w_bin(b, ph_buf_at(&rows), ph_buf_size(&rows));
  ph_buf_deinit(&rows);
}

static void lie(hs *s, ph_buf *b) {
  te *t = &s->te;
  uint32_t fields = (uint32_t)te_below(t, 6);
  uint64_t type = FIRST + te_below(t, TYPES), shape = te_below(t, 4);
  ph_buf_reset(b);
  ph_w_array(b, shape < 2 ? 6 : fields + 2);
  ph_w_uint(b, shape == 0 ? (uint64_t)PH_H_CHANGES : type);
  ph_w_cstr(b, "h");
  if (shape == 0)
    w_change(t, b);
  else if (shape == 1)
    w_batch(t, b);
  else
    while (fields-- > 0) w_value(t, b, 3);
  size_t n = ph_buf_size(b);
  if (te_below(t, 8) == 0) n = te_below(t, n + 1);
  ph_nodeent *e = ph_sys_node_named(&s->n[0].node.sys, "n1@sim", 6);
  if (e && e->peer) ph_node_event(&s->n[0].node, PH_EV_FRAME, e->peer, 0, ph_buf_at(b), n);
}

static void flood(uint64_t seed, bool has_hub) {
  hs *s = hs_new(seed);
  hs_op o;
  ph_buf b;
  hs_add(s);
  if (has_hub) {
    hs_add(s);
  } else {
    hs_add_bare(s);
    hs_join(s, 1, 0);
  }
  hs_ms(s, 3000);
  hs_start_all(s, 0, 0, 20, "ok");
  void (*honest)(void *, ph_hub *, const char *, size_t, const ph_spec *, uint64_t) =
      s->n[0].node.hub_host.start;
  s->n[0].node.hub_host.start = refuse;
  if (has_hub) s->n[1].node.hub_host.start = refuse;
  ph_buf_init(&b, &s->te.env);
  for (int i = 0; i < 3000; i++) {
    lie(s, &b);
    if (i % 20 == 0) hs_ms(s, 1);
  }
  ph_buf_deinit(&b);
  hs_ms(s, 2000);
  hs_crash(s, 1);
  hs_ms(s, 10000);
  if (s->n[0].hub &&
      !s->n[0].hub->rules.mismatch) { /* a HELLO with unknown strategies may have set it apart */
    s->n[0].node.hub_host.start = honest;
    assert_int_equal(hs_start(s, 0, &o, 200, 10, "ok", "permanent"), 0);
    hs_op_wait(s, &o, 20000);
    assert_int_equal(o.started + o.failed, 10);
    hs_op_end(&o);
  }
  hs_free(s);
}

static void a_member_that_lies(void **) {
  for (uint64_t seed = 1; seed <= 20; seed += te_stride()) flood(seed, true);
}

static void a_node_without_the_hub_that_lies(void **) {
  for (uint64_t seed = 101; seed <= 110; seed += te_stride()) flood(seed, false);
}

static void digest(ph_hub *h, uint64_t x, ph_buf *out) {
  ph__head(h, out, PH_H_DIGEST, 3);
  ph_w_uint(out, x);
  ph_w_bool(out, false);
  ph_w_uint(out, 0);
}

/* Of a digest, or a greeting: a few bytes, which this node answers with those of all buckets, 8
 * KiB; but once, until it is answered itself. */
static void small_questions(bool greetings) {
  hs *s = hs_new(31);
  ph_buf b;
  ph_cluster_stats before, after;
  hs_add(s);
  hs_add(s);
  hs_ms(s, 3000);
  ph_hub *h = s->n[1].hub;
  const ph_bytes *own = h->rules.given.data;
  ph_cluster_stats_get(s->n[0].c, &before);
  const ph_nodeent *e = ph_sys_node_named(&s->n[0].node.sys, "n1@sim", 6);
  for (uint64_t i = 0; i < 1000; i++) {
    if (greetings)
      hs_greeting(h, own->data, own->len, true, &b);
    else
      digest(h, i + 1, &b);
    ph_node_event(&s->n[0].node, PH_EV_FRAME, e->peer, 0, ph_buf_at(&b), ph_buf_size(&b));
    ph_buf_deinit(&b);
  }
  hs_ms(s, 1000);
  ph_cluster_stats_get(s->n[0].c, &after);
  size_t answers = greetings ? 1000 * 250 : 0; /* a greeting is answered with one each time */
  assert_in_range(after.bytes_out - before.bytes_out, PH_BUCKETS * 8, answers + 4 * PH_BUCKETS * 8);
  assert_true(hs_until(s, hs_quiet, NULL, 1000));
  hs_free(s);
}

static void a_flood_of_digests(void **) {
  small_questions(false);
}

static void a_flood_of_greetings(void **) {
  small_questions(true);
}

/* tables of nodes that were never there, with no row to use them */
static void a_flood_of_names(void **) {
  enum { FRAMES = 60, NAMES = 2000 };
  hs *s = hs_new(32);
  ph_buf b;
  char name[24];
  hs_add(s);
  hs_add(s);
  hs_ms(s, 3000);
  const ph_nodeent *e = ph_sys_node_named(&s->n[0].node.sys, "n1@sim", 6);
  const ph_sys *sys = &s->n[0].node.sys;
  ph_buf_init(&b, &s->te.env);
  for (int i = 0; i < FRAMES; i++) {
    ph_buf_reset(&b);
    ph_w_array(&b, 6);
    ph_w_uint(&b, PH_H_FACTS);
    ph_w_cstr(&b, "h");
    ph_w_array(&b, 2 * NAMES);
    for (int k = 0; k < NAMES; k++) {
      snprintf(name, sizeof name, "g%d@x", i * NAMES + k);
      ph_w_cstr(&b, name);
      ph_w_uint(&b, 1);
    }
    ph_w_array(&b, 0);
    ph_w_uint(&b, 0);
    ph_w_bin(&b, "", 0);
    ph_node_event(&s->n[0].node, PH_EV_FRAME, e->peer, 0, ph_buf_at(&b), ph_buf_size(&b));
    hs_ms(s, 10);
    assert_in_range(sys->node_count, 1, 50000);
  }
  ph_buf_deinit(&b);
  hs_ms(s, 20000);
  assert_in_range(sys->node_count - sys->holes, 2, 20000);
  hs_start_all(s, 0, 0, 20, "ok");
  assert_true(hs_until(s, hs_quiet, NULL, 1000));
  hs_free(s);
}

/* Words about moves that are not under way, of children that are known here, or not */
static void a_member_that_talks_of_other_moves(void **) {
  hs *s = hs_world(33, 2);
  hs_start_all(s, 0, 0, 20, "ok");
  ph_hub *h = s->n[1].hub;
  ph_member *to = PH_CONTAINER(h->members.all.next, ph_member, all);
  for (int i = 0; i < 3000; i++) {
    char id[16];
    int child = (int)te_below(&s->te, 40);
    const ph_row *r = hs_row(s, 1, child);
    ph_batch *b = ph__out(h, to, PH_OUT_MOVE);
    snprintf(id, sizeof id, "c%d", child);
    assert_non_null(b);
    ph__w_moving(b, &(ph_moving){.word = te_below(&s->te, PH_MOVE_MERGE + 2),
                                 .id = id,
                                 .id_len = strlen(id),
                                 .num = r && r->live ? r->live->num : (ph_number){1, PH_SELF},
                                 .number = te_below(&s->te, 4),
                                 .data_wait = number(&s->te),
                                 .value = (const uint8_t *)"\x01",
                                 .len = 1});
    if (i % 20 == 0) hs_ms(s, 1);
  }
  hs_rest(s, 20);
  hs_free(s);
}

/* The largest number is no number of a start: it could never end. */
static void a_start_that_could_never_end(void **) {
  hs *s = hs_world(34, 2);
  hs_op o;
  int id = 0;
  char text[16];
  while (snprintf(text, sizeof text, "c%d", id), hs_home(s, text, strlen(text), 0) != 0) id++;
  s->n[1].hub->requests.next_start = UINT64_MAX;
  assert_int_equal(hs_start(s, 1, &o, id, 1, "ok", "permanent"), 0);
  hs_ms(s, 2000);
  assert_int_equal(s->running, 0);
  hs_crash(s, 1);
  hs_rest(s, 0);
  hs_op_end(&o);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(a_member_that_lies),
      cmocka_unit_test(a_node_without_the_hub_that_lies),
      cmocka_unit_test(a_flood_of_digests),
      cmocka_unit_test(a_flood_of_greetings),
      cmocka_unit_test(a_flood_of_names),
      cmocka_unit_test(a_member_that_talks_of_other_moves),
      cmocka_unit_test(a_start_that_could_never_end),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
