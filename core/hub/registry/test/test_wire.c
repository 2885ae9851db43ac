/* Rows gain fields: nodes that know them and nodes that do not read the same messages. */
#include "hub/test/hubsim.h"

enum { ROWS = 5 };

static hs *world(void) {
  hs *s = hs_new(1);
  hs_add(s);
  return s;
}

/* Some rows of CHANGES with an ended number each. Row i has `fields[i]` fields more. */
static void write_rows(ph_hub *h, ph_buf *out, const uint32_t *fields) {
  ph_batch *b = NULL;
  assert_non_null(ph__batch(h, &b, PH_H_CHANGES));
  for (uint32_t i = 0; i < ROWS; i++) {
    char id[8];
    snprintf(id, sizeof id, "c%u", i);
    const ph_row r = {.id = id, .id_len = 2};
    ph__w_ended(b, &r, (ph_number){.counter = 100 + i}, false);
    if (!fields[i]) continue;
    ph_buf *more = ph__batch_more(b, fields[i]);
    for (uint32_t k = 0; k < fields[i]; k++) ph_w_uint(more, 10 * i + k);
  }
  assert_int_equal(ph__batch_pack(h, b, out), 0);
  ph__batch_free(h, b);
}

static void begin(ph_hub *h, ph_reader *r, const ph_buf *b, ph_rows *in) {
  uint32_t fields;
  uint64_t type;
  const char *id;
  size_t n;
  ph_reader_init(r, ph_buf_at(b), ph_buf_size(b));
  assert_int_equal(ph_r_array(r, &fields) || ph_r_uint(r, &type) || ph_r_str(r, &id, &n, 8), 0);
  assert_int_equal(ph__rows_read(h, r, in), 0);
}

static void read_row(ph_rows *in, uint32_t i) {
  const char *id;
  size_t n;
  uint32_t intents, ended = 0;
  ph_number num;
  assert_int_equal(ph__rows_next(in), 1);
  assert_int_equal(ph__r_id(in, &id, &n), 0);
  assert_int_equal(id[1], '0' + i);
  assert_int_equal(ph_r_u32(&in->r, &intents) || ph_r_u32(&in->r, &ended), 0);
  assert_int_equal(intents, 0);
  assert_int_equal(ended, 1);
  uint64_t cause;
  assert_int_equal(ph__r_ended(in, &num, &cause), 0);
  assert_int_equal(num.counter, 100 + i);
}

/* reads at most `known` fields more of each row */
static void read_rows(const uint32_t *fields, uint32_t known) {
  hs *s = world();
  ph_hub *h = s->n[0].hub;
  ph_buf b;
  ph_reader r;
  ph_rows in;
  write_rows(h, &b, fields);
  begin(h, &r, &b, &in);
  for (uint32_t i = 0; i < ROWS; i++) {
    read_row(&in, i);
    assert_int_equal(in.more_fields, fields[i]);
    for (uint32_t k = 0; k < known && k < fields[i]; k++) {
      uint64_t v;
      assert_int_equal(ph_r_uint(&in.more, &v), 0);
      assert_int_equal(v, 10 * i + k);
      in.more_fields--;
    }
  }
  assert_int_equal(ph__rows_next(&in), 0);
  ph__rows_free(h, &in);
  ph_buf_deinit(&b);
  hs_free(s);
}

static void rows_have_fields_that_were_added_later(void **) {
  read_rows((uint32_t[ROWS]){0, 2, 0, 3, 0}, 3);
  read_rows((uint32_t[ROWS]){1, 1, 1, 1, 1}, 3);
}

static void fields_that_are_not_known_are_passed_over(void **) {
  read_rows((uint32_t[ROWS]){0, 2, 0, 3, 0}, 1);
  read_rows((uint32_t[ROWS]){2, 0, 0, 0, 4}, 0);
}

/* Its peers take the former incarnation for another node, so their numbers would differ. */
static void a_retired_incarnation_is_another_requester(void **) {
  hs *s = hs_new(1);
  hs_node *n = &s->n[hs_add_bare(s)];
  ph_sys *sys = &n->node.sys;
  size_t len = strlen(n->name);
  ph_sys_retire(sys);
  assert_int_equal(ph_node_name(&n->node, n->name, len, n->incarnation + 1), 0);
  assert_int_equal(ph_sys_node(sys, n->name, len, n->incarnation)->index, PH_SELF);
  assert_int_not_equal(ph_sys_requester(sys, n->name, len, n->incarnation)->index, PH_SELF);
  assert_int_equal(ph_sys_requester(sys, n->name, len, n->incarnation + 1)->index, PH_SELF);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(rows_have_fields_that_were_added_later),
      cmocka_unit_test(fields_that_are_not_known_are_passed_over),
      cmocka_unit_test(a_retired_incarnation_is_another_requester),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
