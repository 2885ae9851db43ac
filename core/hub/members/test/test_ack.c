/* Fences: what waits until others know. */
#include "hub/test/hubsim.h"

enum { FENCES = 3 };

static ph_fence fences[FENCES];
static int fired[FENCES], count;

static void done(ph_hub *, ph_fence *f) {
  fired[count++] = (int)(f - fences);
}

/* ms: between one and the next */
static void fence_all(hs *s, ph_audience who, uint64_t ms) {
  count = 0;
  for (int i = 0; i < FENCES; i++) {
    ph__fence(s->n[0].hub, &fences[i], who, done);
    hs_ms(s, ms);
  }
}

static void fences_fire_in_their_order_once_all_know(void **) {
  hs *s = hs_world(1, 3);
  hs_pause(s, 2, true);
  fence_all(s, PH_ALL, 10);
  ph__fence_end(&fences[1]);
  assert_int_equal(count, 0);
  hs_pause(s, 2, false);
  hs_ms(s, 10);
  assert_int_equal(count, 2);
  assert_int_equal(fired[0], 0);
  assert_int_equal(fired[1], 2);
  for (int i = 0; i < FENCES; i++) assert_false(ph__fence_waits(&fences[i]));
  hs_free(s);
}

static void a_member_whose_link_breaks_is_asked_again(void **) {
  hs *s = hs_world(2, 3);
  const ph_port *port = &s->n[0].hub->sys->port;
  const ph_nodeent *last = PH_CONTAINER(s->n[0].hub->members.all.prev, ph_member, all)->node;
  ph_memnet_delay(s->net, 0, 2, 20000, 20000);
  fence_all(s, PH_ALL, 1);
  assert_int_equal(port->command(port->ctx, PH_CMD_RESET, last->peer, 0, NULL, 0), 0);
  hs_ms(s, 1000);
  assert_int_equal(count, FENCES);
  hs_free(s);
}

static void a_second_holder_that_hangs_is_replaced(void **) {
  hs *s = hs_world(3, 3);
  fence_all(s, PH_SECOND, 10);
  assert_int_equal(count, FENCES);
  hs_pause(s, strcmp(s->n[0].hub->acks.holder->node->name, s->n[1].name) == 0 ? 1 : 2, true);
  fence_all(s, PH_SECOND, 1);
  assert_int_equal(count, 0);
  hs_ms(s, 150);
  assert_int_equal(count, FENCES);
  fence_all(s, PH_SECOND, 1); /* without waiting for that one again */
  assert_int_equal(count, FENCES);
  hs_free(s);
}

int main(void) {
  const struct CMUnitTest tests[] = {
      cmocka_unit_test(fences_fire_in_their_order_once_all_know),
      cmocka_unit_test(a_member_whose_link_breaks_is_asked_again),
      cmocka_unit_test(a_second_holder_that_hangs_is_replaced),
  };
  return cmocka_run_group_tests(tests, NULL, NULL);
}
