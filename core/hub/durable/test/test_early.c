/* Early claims in a database: the arbiter's lookup claims an actor's row, or reserves a new one.
 * In each test, node 1 calls the child, and node 0 is its arbiter. */
#include "hub/test/hubsim.h"

enum { ARBITER, CALLER };
enum { TRIP_MS = 5, ROUND_TRIP_MS = 2 * TRIP_MS, SLEEP_AFTER_MS = 1000, PATIENCE_MS = 30000 };

typedef struct world {
  hs *s;
  int id;
  char name[16];
  uint64_t wake_at; /* the timer of a child that falls asleep; wall-clock ms */
  int inherited, released;
} world;

static world w;

static void reply_with_count(void *, hs_kid *k, ph_msg *m) {
  if (m->cls != PH_C_CALL) return;
  ph_hub_reply(k->proc, m->ref, hs_number_msg(k->proc->sys, PH_C_REPLY, ++k->heard));
}

static bool is_idle(void *, hs_kid *, uint64_t *wake_at) {
  *wake_at = w.wake_at;
  return true;
}

static void count_note(void *, hs_node *, const char *what, const char *, size_t) {
  w.inherited += strcmp(what, "a handle inherits an early claim") == 0;
  w.released += strcmp(what, "an early claim is released") == 0;
}

static int begin(void **) {
  hs *s = hs_new(1);
  w = (world){.s = s, .id = -1, .wake_at = UINT64_MAX};
  s->hooks = (hs_hooks){.message = reply_with_count, .is_idle = is_idle, .note = count_note};
  s->durable = s->has_actors = true;
  s->sleep_after = SLEEP_AFTER_MS;
  s->hb_timeout = PATIENCE_MS;
  hs_database(s, 1);
  hs_form(s, 2);
  ph_memnet_delay(s->net, ARBITER, CALLER, 1000 * TRIP_MS, 1000 * TRIP_MS);
  ph_memdb_delay(s->database, PH_MS(TRIP_MS), PH_MS(ROUND_TRIP_MS));
  do snprintf(w.name, sizeof w.name, "c%d", ++w.id);
  while (hs_home(s, w.name, strlen(w.name), 0) != ARBITER);
  hs_ms(s, 2300); /* between two beats */
  return 0;
}

static int end(void **) {
  hs_free(w.s);
  return 0;
}

/* ---- The database */

static ph_key child_id(void) {
  return (ph_key){w.name, strlen(w.name)};
}

static ph_memdb_faults *faults(void) {
  return ph_memdb_faults_of(w.s->database);
}

/* The first row of the reply that belongs to the operation, without its bytes; kind 0: none. */
static ph_db_row execute(ph_db_head head, ph_db_op op) {
  ph_buf request, reply;
  ph_reader r;
  uint32_t count;
  ph_db_row row = {0};
  ph_buf_init(&request, &w.s->te.env);
  ph_buf_init(&reply, &w.s->te.env);
  ph_db_w_head(&request, &head);
  ph_db_w_op(&request, &op);
  (void)faults(); /* executes what has arrived */
  ph_key bytes = {ph_buf_at(&request), ph_buf_size(&request)};
  uint64_t identity = w.s->n[CALLER].hub->session->identity;
  assert_int_equal(ph_memdb_execute(w.s->database, identity, bytes, &reply), 0);
  ph_reader_init(&r, ph_buf_at(&reply), ph_buf_size(&reply));
  assert_int_equal(ph_r_array(&r, &count), 0);
  for (uint32_t i = 0; i < count && i < 2; i++) assert_int_equal(ph_db_r_row(&r, &row), 0);
  ph_buf_deinit(&request);
  ph_buf_deinit(&reply);
  return (ph_db_row){.kind = row.kind, .x = row.x, .z = row.z};
}

static ph_db_row child_row(void) {
  return execute((ph_db_head){.type = PH_DB_READ},
                 (ph_db_op){.kind = PH_DB_FIND, .id = child_id()});
}

static int64_t session_of(int node) {
  return w.s->n[node].hub->session->id;
}

/* As another hub would. */
static void close_session(int node) {
  enum { OUTSIDER = 2 };
  ph_db_op op = {.kind = PH_DB_CLOSE, .n = session_of(node), .m = -1};
  (void)execute((ph_db_head){.type = PH_DB_WRITE, .session = OUTSIDER}, op);
  (void)execute((ph_db_head){.type = PH_DB_WRITE, .session = OUTSIDER, .batch = 1}, op);
}

static bool has_due(hs *, void *due) {
  ph_db_row row = child_row();
  return row.kind == PH_DB_CHILD && row.x == *(const int64_t *)due;
}

static void await_due(int64_t due) {
  assert_true(hs_until(w.s, has_due, &due, PATIENCE_MS));
}

/* ---- Calls */

static void begin_call(hs_call *c, int node, const char *fn) {
  *c = (hs_call){.s = w.s, .node = node, .id = w.id, .fn = fn, .number = 1};
  hs_call_begin(c);
}

static bool is_over(hs *, void *call) {
  return !((const hs_call *)call)->busy;
}

/* The count, or an error. */
static int64_t finish_call(hs_call *c) {
  assert_true(hs_until(w.s, is_over, c, PATIENCE_MS));
  return c->err ? c->err : (int64_t)c->result;
}

static int64_t call(const char *fn) {
  hs_call c;
  begin_call(&c, CALLER, fn);
  return finish_call(&c);
}

static void create_sleeper(void) {
  assert_int_equal(call("ok"), 1);
  await_due(ph__due_of(w.wake_at));
  hs_ms(w.s, 100);
  w.inherited = 0;
}

/* ---- Tests */

static void a_new_child_and_a_sleeper_inherit_the_claim_of_their_lookup(void **) {
  assert_int_equal(call("ok"), 1);
  assert_int_equal(w.inherited, 1);
  await_due(PH_DB_NEVER);
  hs_ms(w.s, 100);
  assert_int_equal(call("ok"), 2);
  assert_int_equal(w.inherited, 2);
  assert_int_equal(w.released, 0);
}

static void other_children_than_actors_get_no_early_claim(void **) {
  w.s->has_actors = false;
  create_sleeper();
  assert_int_equal(call("ok"), 2);
  assert_int_equal(w.inherited + w.released, 0);
}

static void nothing_runs_before_the_claim_is_confirmed(void **) {
  hs_call c;
  faults()->warns = 1;
  begin_call(&c, CALLER, "ok");
  hs_ms(w.s, 2000);
  assert_int_equal(w.s->starts[w.id], 0);
  faults()->warns = 0;
  assert_int_equal(finish_call(&c), 1);
}

static void a_call_that_is_over_before_the_answer_starts_nothing(void **) {
  hs_call c;
  hs_away(w.s, ARBITER, 700);
  begin_call(&c, CALLER, "ok");
  hs_ms(w.s, 500);
  hs_call_cancel(&c);
  await_due(PH_DB_WITHDRAWN);
  hs_ms(w.s, PATIENCE_MS);
  assert_int_equal(child_row().kind, 0);
  assert_int_equal(w.s->starts[w.id], 0);
}

/* The caller is stalled, so it neither requests the start nor declines the reservation. */
static void reserve_in_vain(void) {
  hs_call c;
  begin_call(&c, CALLER, "ok");
  hs_ms(w.s, 1);
  hs_call_cancel(&c);
  hs_away(w.s, CALLER, 900);
  await_due(PH_DB_WITHDRAWN);
  hs_ms(w.s, 100);
}

static int64_t call_from_arbiter(const char *fn) {
  hs_call c;
  begin_call(&c, ARBITER, fn);
  return finish_call(&c);
}

static void a_crash_of_the_arbiter_deletes_its_reservation(void **) {
  reserve_in_vain();
  hs_crash(w.s, ARBITER);
  hs_ms(w.s, 3 * PATIENCE_MS);
  assert_int_equal(w.s->starts[w.id], 0);
  assert_int_equal(call(NULL), PH_ENOCHILD);
}

static void the_next_call_uses_a_reservation(void **) {
  reserve_in_vain();
  assert_int_equal(call_from_arbiter("ok"), 1);
  assert_int_equal(w.inherited, 1);
  assert_int_equal(w.released, 0);
}

static void a_reservation_does_not_decide_the_spec_of_a_later_call(void **) {
  reserve_in_vain();
  assert_int_equal(call_from_arbiter("slow"), 1);
  assert_int_equal(PH_FIRST(hs_kid, &w.s->n[ARBITER].kids, list)->kind, 's');
  assert_int_equal(w.s->starts[w.id], 1);
}

static void a_start_that_comes_after_its_reservation_succeeds(void **) {
  hs_call c;
  begin_call(&c, CALLER, "ok");
  hs_ms(w.s, 1);
  hs_away(w.s, CALLER, 2000);
  assert_int_equal(finish_call(&c), 1);
  assert_int_equal(w.released, 1);
  assert_int_equal(c.attempt.tries, 0);
}

static void a_failed_first_start_is_reported_and_leaves_no_row(void **) {
  assert_int_equal(call("fail"), PH_ESTARTFAILED);
  assert_int_equal(w.inherited, 1);
  assert_int_equal(child_row().kind, 0);
  assert_int_equal(call("ok"), 1);
}

static void a_sleeper_whose_code_the_arbiter_lacks_runs_on_another_node(void **) {
  w.s->n[ARBITER].lacks = HS_KIND('s');
  assert_int_equal(call("slow"), 1);
  await_due(PH_DB_NEVER);
  hs_ms(w.s, 100);
  w.released = 0;
  assert_int_equal(call("ok"), 2);
  assert_int_equal(w.s->live[CALLER][w.id], 1);
  assert_int_equal(w.released, 1);
}

/* The arbiter leaves during the claim, so it starts no child. */
static void a_sleeper_keeps_its_timer_if_its_claim_is_not_used(void **) {
  hs_call c;
  w.wake_at = ph_wall(&w.s->n[ARBITER].env) + PATIENCE_MS;
  create_sleeper();
  begin_call(&c, CALLER, "ok");
  hs_ms(w.s, TRIP_MS + 2);
  hs_call_cancel(&c);
  hs_leave(w.s, ARBITER);
  hs_ms(w.s, PATIENCE_MS / 2);
  assert_int_equal(w.released, 1);
  assert_int_equal(child_row().x, w.wake_at);
  uint32_t starts = w.s->starts[w.id];
  w.wake_at = UINT64_MAX;
  hs_ms(w.s, PATIENCE_MS);
  assert_int_equal(w.s->starts[w.id], starts + 1);
}

/* The start of the instance has ended, but it ignores the signal, and may still save. */
static void a_lookup_claims_no_row_that_a_handle_holds(void **) {
  hs_call c;
  w.s->sleep_after = 0;
  assert_int_equal(call("deaf"), 1);
  ph_row *r = hs_row(w.s, ARBITER, w.id);
  assert_int_equal(ph__end(w.s->n[ARBITER].hub, r, r->live->num), 0);
  hs_ms(w.s, 100);
  begin_call(&c, CALLER, "deaf");
  hs_ms(w.s, 500);
  hs_call_cancel(&c);
  assert_int_equal(w.s->starts[w.id], 1);
  assert_int_equal(w.s->live[ARBITER][w.id], 1);
  assert_int_equal(child_row().z, session_of(ARBITER));
  assert_int_equal(call("deaf"), 2);
}

/* The requester is stalled between the creation of its row and its request to the arbiter. */
static void a_lookup_leaves_a_row_that_is_being_started(void **) {
  hs_op op;
  hs_call c;
  assert_int_equal(hs_start(w.s, CALLER, &op, w.id, 1, "fail", "transient"), 0);
  hs_ms(w.s, 1);
  hs_away(w.s, CALLER, 1000);
  hs_ms(w.s, 100);
  assert_int_equal(child_row().x, PH_DB_NEW);
  begin_call(&c, ARBITER, "ok");
  hs_ms(w.s, 500);
  int64_t owner = child_row().z;
  hs_op_wait(w.s, &op, PATIENCE_MS);
  int failed = op.failed;
  hs_op_end(&op);
  bool is_answered = hs_until(w.s, is_over, &c, PATIENCE_MS);
  hs_call_cancel(&c);
  assert_int_equal(failed, 1);
  assert_true(is_answered); /* by a child of its own spec, because the failed start has left none */
  assert_int_equal(c.result, 1);
  assert_int_equal(owner, session_of(CALLER));
}

static void ignore_result(ph_hub *, ph_query *, int) {}

/* A claim that is retried during a leave may be queued on either side of the close. */
static void no_claim_gives_a_row_to_a_session_that_its_batch_has_closed(void **) {
  create_sleeper();
  for (int node = ARBITER; node <= CALLER; node++) {
    ph_hub *h = w.s->n[node].hub;
    int64_t closed = session_of(node);
    ph_query claim = {.op = {.kind = PH_DB_CLAIM, .id = child_id()}, .done = ignore_result};
    h->session->close =
        (ph_query){.op = {.kind = PH_DB_CLOSE, .n = closed, .m = -1}, .done = ignore_result};
    ph_hub_query(h, node == ARBITER ? &claim : &h->session->close);
    ph_hub_query(h, node == ARBITER ? &h->session->close : &claim);
    hs_ms(w.s, 500);
    ph_hub_query_cancel(h, &claim);
    assert_int_not_equal(child_row().z, closed);
  }
}

static void a_reservation_ends_with_its_session(void **) {
  hs_call c;
  begin_call(&c, CALLER, "ok");
  hs_ms(w.s, 1);
  hs_away(w.s, CALLER, 900);
  hs_ms(w.s, 100);
  assert_int_equal(child_row().x, PH_DB_WITHDRAWN);
  close_session(ARBITER);
  ph__marks_look(w.s->n[ARBITER].hub); /* any request shows the end */
  assert_int_equal(finish_call(&c), 1);
  assert_int_equal(w.inherited, 0);
  assert_int_equal(child_row().z, session_of(ARBITER));
}

static void no_write_is_lost_whenever_the_session_closes(void **state) {
  for (int sleeps = 0; sleeps <= 1; sleeps++)
    for (uint64_t ms = 0; ms < 6 * ROUND_TRIP_MS; ms += 3) {
      hs_call c;
      if (sleeps) create_sleeper();
      begin_call(&c, CALLER, "ok");
      hs_ms(w.s, ms);
      close_session(ARBITER);
      int64_t first = finish_call(&c);
      hs_ms(w.s, 2000); /* until a beat has shown the end of the session */
      int64_t second = call("ok");
      if (first > 0) assert_int_equal(first, sleeps + 1);
      assert_in_range(second, sleeps + 1 + (first > 0), sleeps + 2);
      assert_int_equal(w.s->most[w.id], 1);
      end(state);
      begin(state);
    }
}

static void a_claim_without_a_load_reads_its_row_afterwards(void **) {
  faults()->is_pooled = true;
  create_sleeper();
  assert_int_equal(call("ok"), 2);
  assert_int_equal(w.inherited, 1);
}

static void a_sleeper_answers_once_its_row_has_recovered(void **state) {
  static const ph_memdb_row conditions[] = {PH_MEMDB_LOCKED, PH_MEMDB_FAILING, PH_MEMDB_UNREADABLE};
  for (size_t i = 0; i < sizeof conditions / sizeof *conditions; i++) {
    hs_call c;
    create_sleeper();
    assert_true(ph_memdb_set_row(faults(), child_id(), conditions[i]));
    begin_call(&c, CALLER, "ok");
    hs_ms(w.s, 2000);
    assert_non_null(ph_hub_row_problem(w.s->n[ARBITER].hub, child_id()));
    assert_int_equal(w.s->starts[w.id], 1);
    assert_true(ph_memdb_set_row(faults(), child_id(), PH_MEMDB_HEALTHY));
    assert_int_equal(finish_call(&c), 2);
    end(state);
    begin(state);
  }
}

static void a_damaged_offer_is_ignored(void **) {
  ph_hub *h = w.s->n[ARBITER].hub;
  ph_origin whole = {hs_spec(w.s, h, "ok", "transient"), hs_metadata(h, "tag", 3)};
  ph_buf b;
  ph_buf_init(&b, h->env);
  ph__offer_write(&b, &whole);
  for (size_t len = 0; len <= ph_buf_size(&b); len++) {
    ph_reader r;
    ph_reader_init(&r, ph_buf_at(&b), len);
    ph_origin offer = ph__offer_read(h, &r);
    assert_ptr_equal(offer.spec, len == ph_buf_size(&b) ? whole.spec : NULL);
    ph__origin_end(h, &offer);
  }
  ph_buf_deinit(&b);
  ph__origin_end(h, &whole);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)

int main(void) {
  const struct CMUnitTest tests[] = {
      TEST(a_new_child_and_a_sleeper_inherit_the_claim_of_their_lookup),
      TEST(other_children_than_actors_get_no_early_claim),
      TEST(nothing_runs_before_the_claim_is_confirmed),
      TEST(a_call_that_is_over_before_the_answer_starts_nothing),
      TEST(a_crash_of_the_arbiter_deletes_its_reservation),
      TEST(the_next_call_uses_a_reservation),
      TEST(a_reservation_does_not_decide_the_spec_of_a_later_call),
      TEST(a_start_that_comes_after_its_reservation_succeeds),
      TEST(a_failed_first_start_is_reported_and_leaves_no_row),
      TEST(a_sleeper_whose_code_the_arbiter_lacks_runs_on_another_node),
      TEST(a_sleeper_keeps_its_timer_if_its_claim_is_not_used),
      TEST(a_lookup_claims_no_row_that_a_handle_holds),
      TEST(a_lookup_leaves_a_row_that_is_being_started),
      TEST(no_claim_gives_a_row_to_a_session_that_its_batch_has_closed),
      TEST(a_reservation_ends_with_its_session),
      TEST(no_write_is_lost_whenever_the_session_closes),
      TEST(a_claim_without_a_load_reads_its_row_afterwards),
      TEST(a_sleeper_answers_once_its_row_has_recovered),
      TEST(a_damaged_offer_is_ignored),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
