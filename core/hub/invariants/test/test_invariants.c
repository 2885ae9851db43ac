/* skip: valgrind (processes abort on purpose) */
/* Each case damages a healthy hub in one way, and expects the check that is meant to notice it. */
#include "base/test/violation.h"
#include "hub/test/hubsim.h"

enum { KIDS = 20 };

static hs *healthy(void) {
  hs *s = hs_new(1);
  hs_form(s, 2);
  hs_start_all(s, 0, 0, KIDS, "ok");
  hs_rest(s, KIDS);
  return s;
}

static ph_child *first_child(ph_hub *h) {
  return PH_FIRST(ph_child, &h->children.all, list);
}

static void a_wrong_counter_is_noticed(void **) {
  hs *s = healthy();
  ph_hub *h = s->n[0].hub;
  EXPECT_VIOLATION("children.count", h->children.count++, ph__check_hub(h));
  EXPECT_VIOLATION("children.starting", h->children.starting++, ph__check_hub(h));
  EXPECT_VIOLATION("children.waiting", h->children.waiting++, ph__check_hub(h));
  EXPECT_VIOLATION("moves.count", first_child(h)->then = PH_THEN_THERE, ph__check_hub(h));
  EXPECT_VIOLATION("live_count", h->registry.live_count--, ph__check_hub(h));
  EXPECT_VIOLATION("members.hellos", h->members.hellos++, ph__check_hub(h));
  EXPECT_VIOLATION("held", h->self.held++, ph__check_hub(h));
  EXPECT_VIOLATION("digest", first_child(h)->row->live->clock++, ph__check_hub(h));
  hs_free(s);
}

static void a_child_out_of_step_with_its_state_is_noticed(void **) {
  hs *s = healthy();
  ph_hub *h = s->n[0].hub;
  ph_child *c = first_child(h);
  EXPECT_VIOLATION("not on the list of its state", ph_list_remove(&c->list),
                   ph_list_push(&h->children.queue, &c->list), ph__check_hub(h));
  EXPECT_VIOLATION("PH_FACT_RUNNING", c->state = PH_CH_STOPPING, ph__check_row(h, c->row));
  EXPECT_VIOLATION("needs_process", c->proc = NULL, ph__check_row(h, c->row));
  EXPECT_VIOLATION(".then & 1u", c->then = PH_THEN_NONE, ph__check_row(h, c->row));
  EXPECT_VIOLATION("permits_timer", ph__child_extra(c)->timer_use = PH_USE_BACKOFF,
                   ph__check_row(h, c->row));
  EXPECT_VIOLATION("is_armed", (void)ph__child_set_timer(c, PH_USE_STAY, 1),
                   c->extra->timer_use = PH_USE_NONE, ph__check_row(h, c->row));
  EXPECT_VIOLATION("c->report", c->report = true, ph__check_row(h, c->row));
  EXPECT_VIOLATION("move step",
                   ph__move_new(c, PH_MV_ARRIVAL, h->self.node)->step = PH_AWAITS_COMMIT,
                   ph__check_row(h, c->row));
  hs_free(s);
}

static void live_starts_that_are_unsorted_or_ended_are_noticed(void **) {
  hs *s = healthy();
  ph_hub *h = s->n[0].hub;
  ph_row *r = first_child(h)->row;
  ph_intent larger = *r->live;
  ph_range ended = {larger.num.counter, larger.num.counter};
  larger.num.counter++;
  EXPECT_VIOLATION("ph__row_compare", r->live->next = &larger, ph__check_row(h, r));
  EXPECT_VIOLATION("a live start has ended",
                   (void)ph_ranges_add(&h->registry.own.ended, ended, NULL, NULL),
                   ph__check_idle_hub(h));
  hs_free(s);
}

#if PH_CHECKED
static void a_running_hub_checks_itself(void **) {
  hs *s = healthy();
  ph_hub *h = s->n[0].hub;
  ph_child *c = first_child(h);
  EXPECT_VIOLATION("PH_FACT_RUNNING", c->state = PH_CH_STOPPING, ph__row_dirty(h, c->row),
                   hs_ms(s, 1));
  EXPECT_VIOLATION("children.waiting", h->children.waiting++, hs_ms(s, 2 * ph__sync_interval(h)));
  hs_free(s);
}

static void a_transition_outside_the_tables_is_noticed(void **) {
  hs *s = healthy();
  ph_child *c = first_child(s->n[0].hub);
  EXPECT_VIOLATION("running -> starting", ph__child_becomes(c, PH_CH_STARTING));
  ph_move *m = ph__move_new(c, PH_MV_DEPARTURE, c->hub->self.node);
  ph__move_awaits(m, PH_AWAITS_READY);
  EXPECT_VIOLATION("ready -> departure awaiting taken", ph__move_awaits(m, PH_AWAITS_TAKEN));
  EXPECT_VIOLATION("ready -> merge awaiting ready",
                   ph__move_enters(m, PH_MV_MERGE, PH_AWAITS_READY));
  ph__move_awaits(m, PH_AWAITS_RETRY);
  EXPECT_VIOLATION("retry -> arrival", ph__move_enters(m, PH_MV_ARRIVAL, PH_AWAITS_START));
  ph__move_end(c->hub, m);
  hs_free(s);
}
#endif

int main(void) {
  const struct CMUnitTest tests[] = {
    cmocka_unit_test(a_wrong_counter_is_noticed),
    cmocka_unit_test(a_child_out_of_step_with_its_state_is_noticed),
    cmocka_unit_test(live_starts_that_are_unsorted_or_ended_are_noticed),
#if PH_CHECKED
    cmocka_unit_test(a_running_hub_checks_itself),
    cmocka_unit_test(a_transition_outside_the_tables_is_noticed),
#endif
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
