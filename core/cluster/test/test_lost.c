/* skip: valgrind (too slow there) */
/* Nodes that went without leaving: newcomers look for them when all that knew them are gone. */
#include "net/test/netenv.h"
#include "sim.h"

enum { LOST = 2, DAY = 24 * 3600 * 1000 };

static void cut_off(sim *s, int i, bool cut) {
  for (int k = 0; k < s->count; k++) {
    if (k != i) sim_cut(s, k, i, cut);
  }
}

static void leave(sim *s, int i) {
  assert_int_equal(sim_command(s, i, PH_CMD_LEAVE, 0, 0, NULL, 0), 0);
  sim_ms(s, 3000);
  assert_true(ph_cluster_left(s->n[i].c));
  sim_crash(s, i);
}

static int newcomer(sim *s, int to) {
  int i = sim_add(s);
  sim_cut(s, i, LOST, true);
  sim_join(s, i, to);
  sim_ms(s, 2000);
  assert_non_null(sim_peer_of(s, i, sim_name(to)));
  return i;
}

static void heals(sim *s) {
  assert_int_equal(sim_ups(s, LOST), 0);
  cut_off(s, LOST, false);
  assert_true(sim_until(s, sim_mesh, 30000));
  sim_talk(s);
}

/* n2 is cut off for so long that it is down, then n3 and n4 join, then n0 and n1 leave. */
static void newcomers_are_told(void **) {
  sim s;
  sim_world(&s, 1, 3);
  cut_off(&s, LOST, true);
  sim_ms(&s, 20000);
  (void)newcomer(&s, 0);
  (void)newcomer(&s, 1);
  leave(&s, 0);
  leave(&s, 1);
  sim_ms(&s, 200000); /* nobody remembers who has left */
  heals(&s);
  for (int i = 3; i < s.count; i++) {
    const ph__node *node = sim_node_at(&s, i, LOST);
    assert_true(!node->lost && !node->by_word && !node->target);
  }
  assert_int_equal(sim_ups(&s, LOST), 2);
  sim_end(&s);
}

/* n3 comes when nobody has noticed yet: it knows n2 by what n0 said of its links. */
static void newcomers_see_a_member_go(void **) {
  sim s;
  sim_world(&s, 2, 3);
  cut_off(&s, LOST, true);
  sim_ms(&s, 1000);
  int i = newcomer(&s, 0);
  assert_true(sim_node_at(&s, i, LOST)->in_view);
  sim_ms(&s, 60000);
  assert_true(sim_node_at(&s, i, LOST)->by_word);
  leave(&s, 0);
  leave(&s, 1);
  sim_ms(&s, 200000);
  heals(&s);
  sim_end(&s);
}

static void newcomers_tell_the_next(void **) {
  sim s;
  sim_world(&s, 3, 3);
  cut_off(&s, LOST, true);
  sim_ms(&s, 20000);
  leave(&s, 1);
  for (int old = 0, k = 0; k < 3; k++) {
    int i = newcomer(&s, old);
    leave(&s, old);
    old = i;
  }
  sim_ms(&s, 60000);
  heals(&s);
  sim_end(&s);
}

/* n3 is told, and as n2 is cut off from n0 alone it finds it: that is no reason to end anything. */
static void a_told_node_that_is_found(void **) {
  sim s;
  sim_world(&s, 4, 3);
  leave(&s, 1);
  cut_off(&s, LOST, true);
  sim_ms(&s, 20000);
  int i = sim_add(&s);
  sim_join(&s, i, 0);
  assert_true(sim_until(&s, sim_view, 5000));
  assert_int_equal(s.n[i].c->by_word, 0);
  assert_int_equal(sim_links(&s, i), 2);
  sim_cut(&s, 0, LOST, false);
  assert_true(sim_until(&s, sim_mesh, 30000));
  for (int k = 0; k < s.count; k++) assert_int_equal(sim_told(&s, k, PH_EV_REPLACED, NULL), 0);
  sim_end(&s);
}

static bool nobody_is_told(sim *s) {
  for (int i = 0; i < s->count; i++) {
    if (s->n[i].c && s->n[i].c->by_word) return false;
  }
  return true;
}

/* Of those that are dead for good no word is left after a day, however often it is told. */
static void word_lasts_a_day(void **) {
  sim s;
  sim_world(&s, 5, 3);
  sim_pause(&s, LOST, true);
  sim_ms(&s, 20000);
  for (int k = 0, old = 0; k < 4; k++) {
    int i = newcomer(&s, old);
    assert_int_equal(s.n[i].c->by_word, 1);
    sim_ms(&s, DAY / 5);
    leave(&s, old);
    old = i;
  }
  assert_false(nobody_is_told(&s));
  sim_ms(&s, DAY / 5);
  assert_true(nobody_is_told(&s));
  int i = s.count - 1;
  assert_int_equal(s.n[i].c->lost, 0);
  assert_null(sim_node_at(&s, i, LOST));
  sim_end(&s);
}

/* One that has gone for good is not sought, and no word of it begins the search again. */
static void a_forgotten_node_is_not_sought(void **) {
  sim s;
  sim_world(&s, 7, 3);
  cut_off(&s, LOST, true);
  sim_ms(&s, 20000);
  assert_true(sim_node_at(&s, 0, LOST)->lost);
  assert_int_equal(sim_command(&s, 0, PH_CMD_FORGET, 0, 0, "n2@sim", 6), 0);
  assert_int_equal(sim_command(&s, 0, PH_CMD_FORGET, 0, 0, "n1@sim", 6), 0); /* it is there */
  sim_ms(&s, 1000);
  assert_false(sim_node_at(&s, 0, LOST)->lost);
  assert_null(sim_node_at(&s, 0, LOST)->target);
  ph_memnet_break(s.net, 0, 1); /* then n1 tells whom it has lost */
  sim_ms(&s, 5000);
  assert_true(sim_node_at(&s, 1, LOST)->lost);
  assert_false(sim_node_at(&s, 0, LOST)->lost);
  assert_non_null(sim_peer_of(&s, 0, sim_name(1)));
  heals(&s); /* but it may come back */
  sim_end(&s);
}

/* n1 says of node upon node that it is lost; n0 goes on looking for n2, which it has lost itself.
 */
static void talk_is_bounded(void **) {
  sim s;
  sim_world(&s, 6, 3);
  cut_off(&s, LOST, true);
  sim_ms(&s, 20000);
  ph_cluster *c = s.n[1].c;
  for (int k = 0; k < 3000; k++) {
    char name[32], address[32];
    snprintf(name, sizeof name, "lie%d@sim", k);
    snprintf(address, sizeof address, "mem:%d:%d", 90 + k % 10, k);
    ph_buf *b = ph__control(c, PH_M_LOST, 4);
    ph_w_cstr(b, name);
    ph_w_uint(b, 7);
    ph_w_cstr(b, address);
    ph_w_uint(b, k ? 100000 : UINT64_MAX);
    assert_int_equal(ph__control_end(sim_node_at(&s, 1, 0)->link), 0);
    if (k % 100 == 0) sim_ms(&s, 1);
  }
  sim_ms(&s, 60000);
  c = s.n[0].c;
  assert_int_equal(c->by_word, PH__TOLD_MAX);
  assert_in_range(c->lost, 1, PH__TOLD_MAX + 1);
  assert_true(sim_node_at(&s, 0, LOST)->lost);
  const ph__node *lie = ph__node_find(c, "lie0@sim", 8);
  assert_true(lie->lost_until <= ph_memnet_now(s.net) + PH_MS(DAY));
  sim_node_at(&s, 1, LOST)->lost = false; /* n0 alone looks for it */
  sim_ms(&s, 60000);
  assert_int_equal(c->by_word, 1);
  assert_int_equal(c->lost, 2);
  heals(&s);
  sim_end(&s);
}

/* ---- all come and go, but for n0 ---- */

enum { HOSTS = 7, STAYS = 0 };

typedef struct town {
  sim s;
  bool cut[HOSTS][HOSTS];
  int names;
} town;

static int any(town *x) {
  return (int)te_below(&x->s.te, HOSTS);
}

static void set_cut(town *x, int a, int b, bool cut) {
  x->cut[a][b] = x->cut[b][a] = cut;
  sim_cut(&x->s, a, b, cut);
}

/* Under a new name, at an address that others had before; who meets nobody gives up. */
static void comes(town *x, int i, int to) {
  sim *s = &x->s;
  char name[32];
  if (s->n[i].c || !s->n[to].c || x->cut[i][to]) return;
  snprintf(name, sizeof name, "guest%d@sim", x->names++);
  sim_restart(s, i, name, 100 + (uint64_t)x->names);
  sim_join(s, i, to);
  for (int k = 0; k < 30 && sim_ups(s, i) == 0; k++) sim_ms(s, 100);
  if (sim_ups(s, i) == 0) sim_crash(s, i);
}

static void goes(town *x, int i) {
  if (i == STAYS || !x->s.n[i].c) return;
  if (te_below(&x->s.te, 4)) {
    leave(&x->s, i);
  } else {
    sim_crash(&x->s, i);
  }
}

static void something(town *x) {
  int a = any(x), b = any(x);
  switch (te_below(&x->s.te, 12)) {
  case 0:
    for (int i = 1; i < HOSTS; i++) set_cut(x, STAYS, i, true);
    break;
  case 1:
  case 2:
    if (a != b) set_cut(x, a, b, true);
    break;
  case 3:
  case 4:
    if (a != b) set_cut(x, a, b, false);
    break;
  case 5:
  case 6:
  case 7:
    goes(x, a);
    break;
  default:
    comes(x, a, b);
  }
  sim_ms(&x->s, te_below(&x->s.te, 3) ? te_below(&x->s.te, 500) : te_below(&x->s.te, 30000));
}

/* Whoever came has met one that knew n0, or was told of it: so all find it at last. */
static void all_find_who_stays(void **) {
  for (uint64_t seed = 0; seed < te_seeds(150); seed++) {
    town x = {.names = 0};
    sim_world(&x.s, seed, HOSTS);
    for (int i = 0; i < 60; i++) something(&x);
    for (int a = 0; a < HOSTS; a++) {
      for (int b = 0; b < a; b++) set_cut(&x, a, b, false);
    }
    if (!sim_until(&x.s, sim_mesh, 60000)) fail_msg("seed %d: no mesh", (int)seed);
    sim_end(&x.s);
  }
}

/* Ever new names join and go; what n0 holds once it has forgotten them. */
static size_t held_after(sim *s, int from, int to, bool leaves) {
  for (int k = from; k < to; k++) {
    char name[32];
    snprintf(name, sizeof name, "guest%d@sim", k);
    sim_restart(s, LOST, name, 100 + (uint64_t)k);
    sim_join(s, LOST, 0);
    assert_true(sim_until(s, sim_mesh, 10000));
    if (leaves) {
      leave(s, LOST);
    } else {
      sim_crash(s, LOST);
      sim_ms(s, 3000);
    }
  }
  sim_ms(s, 200000);
  return s->n[0].te.bytes;
}

static void names_that_come_and_go_leave_nothing(void **) {
  for (int leaves = 0; leaves < 2; leaves++) {
    sim s;
    sim_world(&s, 8, 3);
    sim_crash(&s, LOST);
    size_t few = held_after(&s, 0, 100, leaves), many = held_after(&s, 100, 500, leaves);
    assert_in_range(many, 1, few + 64);
    sim_end(&s);
  }
}

static bool newcomer_knows(sim *s) {
  const ph__node *node = sim_node_at(s, 3, LOST);
  return node && node->by_word && node->target;
}

static void told_without_memory(void **) {
  bool tripped = true;
  for (long n = 1; tripped; n++) {
    sim s;
    sim_world(&s, 7, 3);
    cut_off(&s, LOST, true);
    sim_ms(&s, 20000);
    int i = sim_add(&s);
    sim_cut(&s, i, LOST, true);
    te_fail_in(&s.n[i].te, n);
    char address[] = "mem:0";
    while (sim_command(&s, i, PH_CMD_JOIN, 0, 0, address, strlen(address)) != 0)
      assert_true(te_tripped(&s.n[i].te));
    assert_true(sim_until(&s, newcomer_knows, 20000));
    tripped = te_tripped(&s.n[i].te);
    te_fail_in(&s.n[i].te, 0);
    leave(&s, 0);
    leave(&s, 1);
    heals(&s);
    sim_end(&s);
  }
}

/* A name that is not found on this host is dialled at its last address. */
static void a_name_is_not_answered_by_the_next_node_at_its_address(void **) {
  sim s;
  sim_world(&s, 1, 2);
  leave(&s, 1);
  sim_restart(&s, 1, "next@sim", 7);
  assert_int_equal(sim_command(&s, 0, PH_CMD_CONNECT, 1, 3000, "n1@sim", 6), 0);
  sim_ms(&s, 4000);
  assert_int_equal(sim_told(&s, 0, PH_EV_CONNECTED, NULL), 1);
  assert_int_equal(sim_last(&s, 0, PH_EV_CONNECTED, NULL)->b, -PH_ENOTFOUND);
  sim_connect(&s, 0, 2, 1, 3000);
  sim_ms(&s, 4000);
  assert_int_equal(sim_told(&s, 0, PH_EV_CONNECTED, "next@sim"), 1);
  sim_end(&s);
}

/* Long enough for the longest pause between dials. The seed decides where in that pause, or in a
 * dial, the network heals. */
static void back_off(sim *s, uint64_t seed) {
  sim_ms(s, 200000 + 700 * seed);
}

static bool zero_sees_one(sim *s) {
  return sim_peer_of(s, 0, sim_name(1)) != NULL;
}

/* A newcomer reunites the nodes. They must not depend on it until their next regular dials. */
static void a_node_that_returns_through_a_relay_is_dialled_at_once(void **) {
  for (uint64_t seed = 0; seed < 20; seed++) {
    sim s;
    sim_world(&s, seed, 2);
    sim_cut(&s, 0, 1, true);
    back_off(&s, seed);
    sim_cut(&s, 0, 1, false);
    int relay = sim_add(&s);
    sim_join(&s, relay, 0);
    sim_join(&s, relay, 1);
    assert_true(sim_until(&s, zero_sees_one, 30000));
    sim_ms(&s, PH__REDIAL_MIN);
    assert_non_null(sim_node_at(&s, 0, 1)->link);
    sim_crash(&s, relay);
    sim_ms(&s, 20000);
    assert_int_equal(sim_told(&s, 0, PH_EV_NODE_DOWN, "n1@sim"), 1); /* in the partition */
    assert_int_equal(sim_told(&s, 1, PH_EV_NODE_DOWN, "n0@sim"), 1);
    sim_end(&s);
  }
}

/* The direct path works again, which neither end has noticed when their relay crashes. */
static void a_node_that_is_lost_with_its_relay_is_dialled_at_once(void **) {
  for (uint64_t seed = 0; seed < 20; seed++) {
    sim s;
    sim_world(&s, seed, 3);
    sim_cut(&s, 0, 1, true);
    back_off(&s, seed);
    sim_cut(&s, 0, 1, false);
    sim_crash(&s, 2);
    sim_ms(&s, PH__REDIAL_MIN);
    assert_non_null(sim_node_at(&s, 0, 1)->link);
    assert_true(sim_until(&s, sim_mesh, 30000));
    sim_talk(&s);
    sim_end(&s);
  }
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(newcomers_are_told),
      cmocka_unit_test(newcomers_see_a_member_go),
      cmocka_unit_test(newcomers_tell_the_next),
      cmocka_unit_test(a_told_node_that_is_found),
      cmocka_unit_test(word_lasts_a_day),
      cmocka_unit_test(a_forgotten_node_is_not_sought),
      cmocka_unit_test(talk_is_bounded),
      cmocka_unit_test(all_find_who_stays),
      cmocka_unit_test(names_that_come_and_go_leave_nothing),
      cmocka_unit_test(told_without_memory),
      cmocka_unit_test(a_name_is_not_answered_by_the_next_node_at_its_address),
      cmocka_unit_test(a_node_that_returns_through_a_relay_is_dialled_at_once),
      cmocka_unit_test(a_node_that_is_lost_with_its_relay_is_dialled_at_once),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
