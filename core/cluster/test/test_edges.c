/* What nodes say of their links, against a model; and what a view of many nodes costs. */
#include <time.h>

#include "sim.h"

enum { NAMES = 150, LATER = 40, ALL = NAMES + LATER };

/* Names come, go and come back with other incarnations; LATER are keys that never have a node. */
typedef struct model {
  sim s;
  ph_cluster *c;
  ph__node *node[NAMES];
  uint64_t key[ALL];
  bool known[NAMES];
  bool says[NAMES][ALL];
  int failures; /* for lack of memory */
} model;

static const char *name_of(int i) {
  static char name[16];
  snprintf(name, sizeof name, "p%03d@sim", (i * 37) % NAMES);
  return name;
}

/* node i is seen with this incarnation */
static void meet(model *m, int i, uint64_t incarnation) {
  const char *name = name_of(i);
  m->node[i] = ph__node_get(m->c, name, strlen(name));
  assert_non_null(m->node[i]);
  m->node[i]->incarnation = incarnation;
  m->key[i] = m->node[i]->key = ph__key(name, strlen(name), incarnation);
}

static void hold(const model *m) {
  for (int i = 0; i < NAMES; i++)
    for (int k = 0; m->known[i] && k < NAMES; k++)
      if (ph__edge(m->node[i], m->node[k]) != m->says[i][k])
        fail_msg("%d says of %d: %d", i, k, !m->says[i][k]);
}

static void put(ph_buf *b, uint64_t key) {
  assert_int_equal(ph_buf_append(b, &key, sizeof key), 0);
}

static void written(const model *m, int i) {
  ph_buf b;
  size_t n = 0;
  ph_buf_init(&b, &m->c->env);
  ph__edges_write(m->node[i], put, &b);
  for (int k = 0; k < ALL; k++) {
    bool found = false;
    for (size_t at = 0; at < ph_buf_size(&b); at += sizeof(uint64_t))
      found |= memcmp(ph_buf_at(&b) + at, &m->key[k], sizeof(uint64_t)) == 0;
    assert_int_equal(found, m->says[i][k]);
    n += found;
  }
  assert_int_equal(ph_buf_size(&b), n * sizeof(uint64_t));
  ph_buf_deinit(&b);
}

static void say(model *m, int i) {
  te *t = &m->s.te;
  uint64_t added[ALL], removed[ALL];
  bool next[ALL], whole = !m->known[i] || te_below(t, 4) == 0;
  size_t a = 0, r = 0;
  for (int k = 0; k < ALL; k++) next[k] = !whole && m->says[i][k];
  for (uint64_t n = te_below(t, 60); n > 0; n--) {
    uint64_t k = te_below(t, ALL);
    if (te_below(t, 3) == 0) {
      removed[r++] = m->key[k];
      next[k] = false;
    }
  }
  for (uint64_t n = te_below(t, 60); n > 0; n--) {
    uint64_t k = te_below(t, ALL);
    added[a++] = m->key[k];
    next[k] = true;
  }
  if (te_below(t, 3) == 0) te_fail_in(&m->s.n[0].te, 1 + (long)te_below(t, 4));
  int err = ph__edges_set(m->node[i], whole, added, a, removed, r);
  te_fail_in(&m->s.n[0].te, 0);
  if (err) {
    assert_int_equal(err, PH_ENOMEM);
    if (m->failures++ % 8 == 0) hold(m);
    return;
  }
  m->known[i] = true;
  memcpy(m->says[i], next, sizeof next);
}

/* Its state is forgotten; what the others say of it stays, of that incarnation. */
static void forget(model *m, int i, bool renew) {
  ph__edges_forget(m->node[i]);
  memset(m->says[i], 0, sizeof m->says[i]);
  m->known[i] = false;
  if (!renew) return;
  for (int x = 0; x < NAMES; x++) m->says[x][i] = false; /* that is another key's */
  meet(m, i, m->node[i]->incarnation + 1);
}

static void links_are_those_that_were_said(void **) {
  for (uint64_t seed = 1; seed <= te_seeds(20); seed += te_stride()) {
    model *m = calloc(1, sizeof *m);
    sim_world(&m->s, seed, 2);
    m->c = m->s.n[0].c;
    for (int i = 0; i < NAMES; i++) meet(m, i, 5);
    for (int k = NAMES; k < ALL; k++) m->key[k] = te_random64(&m->s.te);
    for (int step = 0; step < 1500; step++) {
      int i = (int)te_below(&m->s.te, NAMES);
      /* of a renewed one the others still say the old key: told anew, for the model has no such */
      if (te_below(&m->s.te, 6) == 0) {
        bool renew = te_below(&m->s.te, 2) == 0;
        uint64_t old = m->key[i];
        forget(m, i, renew);
        for (int x = 0; renew && x < NAMES; x++)
          if (m->known[x]) assert_int_equal(ph__edges_set(m->node[x], false, NULL, 0, &old, 1), 0);
      } else {
        say(m, i);
      }
      if (step % 100 == 0) hold(m);
      if (m->known[i]) written(m, i);
    }
    hold(m);
    sim_end(&m->s);
    free(m);
  }
}

/* ---- what a view costs ---- */

enum { INVENTED = 2000 };

static void put_key(ph_buf *b, uint64_t key) {
  uint8_t bytes[8];
  for (int i = 0; i < 8; i++) bytes[i] = (uint8_t)(key >> (8 * i));
  assert_int_equal(ph_buf_append(b, bytes, 8), 0);
}

/* the peer n1 says, of itself or in another's name, whom that one is linked to besides */
static void told(sim *s, const char *name, uint64_t incarnation, uint64_t from, uint64_t number,
                 const ph_buf *keys) {
  ph_cluster *c = s->n[0].c;
  ph_buf b;
  ph_reader r;
  uint32_t fields, type;
  ph_buf_init(&b, &s->te.env);
  ph_w_array(&b, 9);
  ph_w_uint(&b, PH_M_STATE);
  ph_w_cstr(&b, name);
  ph_w_uint(&b, incarnation);
  ph_w_uint(&b, from);
  ph_w_uint(&b, number);
  ph_w_uint(&b, 0);
  ph_w_cstr(&b, "mem:1");
  ph_w_bin(&b, ph_buf_at(keys), ph_buf_size(keys));
  ph_w_bin(&b, "", 0);
  ph_reader_init(&r, ph_buf_at(&b), ph_buf_size(&b));
  assert_int_equal(ph_r_array(&r, &fields), 0);
  assert_int_equal(ph_r_u32(&r, &type), 0);
  ph__link *l = PH_CONTAINER(c->links.next, ph__link, in_all);
  assert_int_equal(ph__state_receive(l, &r, fields - 1, ph_buf_at(&b), ph_buf_size(&b)), 0);
  ph_buf_deinit(&b);
}

static uint64_t key_of(int i, char name[16]) {
  snprintf(name, 16, "z%04d@sim", i);
  return ph__key(name, strlen(name), 7);
}

/* CPU of one look at a view of so many invented nodes, one behind the other or all at the peer */
static double cost(bool chain) {
  sim s;
  ph_buf keys;
  char name[16];
  sim_world(&s, 5, 2);
  sim_ms(&s, 100); /* both have said whom they are linked to */
  ph_cluster *c = s.n[0].c;
  ph__node *peer = sim_node_at(&s, 0, 1);
  ph__enter(c);
  ph_buf_init(&keys, &s.te.env);
  for (int i = 0; i < INVENTED; i++) {
    if (i == 0 || !chain) put_key(&keys, key_of(i, name));
  }
  told(&s, peer->name, peer->incarnation, peer->number, peer->number + 1, &keys);
  for (int i = 0; i < INVENTED; i++) {
    ph_buf_reset(&keys);
    put_key(&keys, i && chain ? key_of(i - 1, name) : peer->key);
    if (chain) put_key(&keys, key_of(i + 1, name));
    (void)key_of(i, name);
    told(&s, name, 7, 0, 1, &keys);
  }
  ph_buf_deinit(&keys);
  double best = 0;
  for (int i = 0; i < 7; i++) {
    clock_t before = clock();
    c->view_dirty = true;
    ph__view_update(c);
    double took = (double)(clock() - before);
    if (i == 0 || took < best) best = took;
  }
  assert_int_equal(c->members, INVENTED + 2);
  ph__exit(c);
  sim_end(&s);
  return best + 1;
}

/* which is what a proven peer can make of a few hundred kilobytes */
static void a_long_chain_costs_no_more_than_a_wide_star(void **) {
  double star = cost(false), chain = cost(true);
  if (chain > 20 * star) fail_msg("chain %.0f us, star %.0f us", chain, star);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(links_are_those_that_were_said),
      cmocka_unit_test(a_long_chain_costs_no_more_than_a_wide_star),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
