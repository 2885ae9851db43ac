/* Scenarios as the user of a register, through the interface of durable.h. */
#include "scenario.h"

enum { ATTEND_MS = 500 };

/* ---- Time */

static void attend(sc *s) {
  for (int i = 0; i < s->w->count; i++) {
    ph_row *r = s->w->n[i].hub ? hs_row(s->w, i, s->id) : NULL;
    if (r && r->reg && r->reg->listed == PH_UNATTENDED) ph__attended(s->w->n[i].hub, r);
  }
}

bool sc_until(sc *s, bool (*cond)(hs *w, void *arg), void *arg, uint64_t ms) {
  for (;; ms -= ATTEND_MS) {
    attend(s);
    if (hs_until(s->w, cond, arg, ms < ATTEND_MS ? ms : ATTEND_MS)) return true;
    if (ms <= ATTEND_MS) return false;
  }
}

void sc_ms(sc *s, uint64_t ms) {
  (void)sc_until(s, NULL, NULL, ms);
}

/* ---- Handles */

static void ignore_change(ph_handle *) {}

/* For an id without a child, the first suitable peer in the node's list becomes the second. */
static void prefer_second(ph_hub *h, const char *name) {
  PH_EACH_SAFE(ph_peer, p, &h->durable.peers.all, all) {
    if (ph__is_dead(p) || strcmp(p->name, name) != 0) continue;
    ph_list_remove(&p->all);
    ph_list_push(h->durable.peers.all.next, &p->all); /* before the first one */
    return;
  }
}

sc_handle *sc_open(sc *s, int node, int second) {
  ph_hub *h = s->w->n[node].hub;
  sc_handle *x = calloc(1, sizeof *x);
  x->node = node;
  x->handle = (ph_handle){.hub = h,
                          .row = ph__row_get(h, s->name, strlen(s->name)),
                          .num = {.node = PH_SELF, .counter = h->requests.next_start++},
                          .changed = ignore_change};
  prefer_second(h, s->w->n[second].name);
  assert_int_equal(ph__handle_open(&x->handle), 0);
  ph_list_push(&s->handles, &x->list);
  return x;
}

void sc_close(sc_handle *x) {
  ph__handle_close(&x->handle);
  ph_list_remove(&x->list);
  free(x);
}

void sc_write(sc_handle *x, uint8_t value) {
  assert_int_equal(x->handle.state, PH_HANDLE_OPEN);
  assert_int_equal(x->handle.backend->write(&x->handle, &(ph_write){.state = {&value, 1}}), 0);
}

static bool is_decided(hs *, void *handle) {
  return ((ph_handle *)handle)->state != PH_HANDLE_OPENING;
}

bool sc_opens(sc *s, sc_handle *x, uint64_t ms) {
  return sc_until(s, is_decided, &x->handle, ms) && x->handle.state == PH_HANDLE_OPEN;
}

static bool has_result(hs *, void *handle) {
  return ((ph_handle *)handle)->state != PH_HANDLE_OPEN || ph__handle_is_committed(handle);
}

bool sc_commits(sc *s, sc_handle *x, uint64_t ms) {
  (void)sc_until(s, has_result, &x->handle, ms);
  return ph__handle_is_committed(&x->handle) && !x->handle.error;
}

sc_handle *sc_put(sc *s, int node, int second, uint8_t value, uint64_t ms) {
  sc_handle *x = sc_open(s, node, second);
  if (sc_opens(s, x, ms)) {
    sc_write(x, value);
    if (sc_commits(s, x, ms)) return x;
  }
  sc_close(x);
  return NULL;
}

int sc_get(sc *s, int node, int second, uint64_t ms) {
  sc_handle *x = sc_open(s, node, second);
  int value = sc_opens(s, x, ms) && sc_commits(s, x, ms) ? 0 : SC_NO_ANSWER;
  if (value == 0 && x->handle.has_state) {
    ph_bytes *state = x->handle.backend->read(&x->handle);
    value = state->data[0];
    ph_bytes_unref(x->handle.hub->env, state);
  }
  sc_close(x);
  return value;
}
