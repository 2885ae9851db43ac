/* Durable children that count their calls. One client for each child checks that no answer falls
 * back behind an earlier one. */
#ifndef PH_TEST_COUNTERS_H
#define PH_TEST_COUNTERS_H

#include "hub/test/hubsim.h"

enum { KIDS = 30 };

typedef struct client {
  hs_call call;
  uint8_t told; /* the last answer */
  int answers, failures;
  bool fell_back;
} client;

static client clients[KIDS];

static inline void on_message(void *, hs_kid *k, ph_msg *m) {
  if (m->cls != PH_C_CALL) return;
  uint8_t count = (uint8_t)(++k->heard & 127);
  ph_msg *reply = ph_msg_bytes(k->proc->sys, PH_C_REPLY, &count, 1);
  assert_non_null(reply);
  ph_key key = {&(uint8_t){count % 4}, 1};
  if (k->n->s->piece_bytes) assert_int_equal(ph_hub_record(k->proc, key, (ph_key){&count, 1}), 0);
  ph_hub_reply(k->proc, m->ref, reply);
}

static inline void answered(hs_call *c) {
  client *x = c->ctx;
  x->answers += !c->err;
  x->failures += c->err != 0;
  if (c->err) return;
  x->fell_back |= (uint8_t)(c->reply - x->told) % 128 >= 64 || c->reply == x->told;
  x->told = c->reply;
}

/* Meanwhile each client calls its child every few ms. */
static inline void work(hs *s, int ms) {
  for (; ms > 0; ms -= 5) {
    for (int i = 0; i < KIDS; i++)
      if (!clients[i].call.busy) hs_call_begin(&clients[i].call);
    hs_ms(s, 5);
  }
}

static inline bool all_idle(hs *, void *) {
  for (int i = 0; i < KIDS; i++)
    if (clients[i].call.busy) return false;
  return true;
}

static inline void clients_end(hs *s, bool some_fail) {
  for (int i = 0; i < KIDS; i++) clients[i].answers = 0;
  assert_true(hs_until(s, all_idle, NULL, 30000));
  work(s, 20);
  assert_true(hs_until(s, all_idle, NULL, 30000));
  for (int i = 0; i < KIDS; i++) {
    assert_true(clients[i].answers > 0);
    assert_false(clients[i].fell_back);
    if (!some_fail) assert_int_equal(clients[i].failures, 0);
  }
}

static inline hs *populate(hs *s, int nodes) {
  s->durable = true;
  s->hooks.message = on_message;
  hs_form(s, nodes);
  hs_start_all(s, 0, 0, KIDS, "ok");
  for (int i = 0; i < KIDS; i++) {
    clients[i] = (client){0};
    clients[i].call =
        (hs_call){.s = s, .id = i, .value = {0x91, 1}, .over = answered, .ctx = &clients[i]};
  }
  work(s, 100);
  return s;
}

#endif
