/* The order of values, and the patches between them. */
#include "hub/internal.h"

static int compare(uint64_t a, uint64_t b) {
  return (a > b) - (a < b);
}

int ph__epoch_compare(ph_epoch a, ph_epoch b) {
  if (a.counter != b.counter) return compare(a.counter, b.counter);
  return a.owner != b.owner ? compare(a.owner, b.owner) : compare(a.second, b.second);
}

int ph__copy_compare(const ph_copy *a, const ph_copy *b) {
  int order = ph__epoch_compare(a->epoch, b->epoch);
  return order ? order : (a->version > b->version) - (a->version < b->version);
}

size_t ph__copy_size(const ph_copy *c) {
  if (c->is_evicted) return c->state_len + ph__records_size(c);
  return (c->state ? c->state->len : 0) + ph__records_size(c);
}

/* ---- Patches */

/* How many bytes are the same in both, from the first ones on, or (step -1) up to the last ones? */
static size_t common(const uint8_t *a, const uint8_t *b, size_t most, ptrdiff_t step) {
  size_t n = 0;
  for (size_t run = 64; run > 0; run /= 8)
    while (n + run <= most) {
      ptrdiff_t at = step > 0 ? (ptrdiff_t)n : -(ptrdiff_t)(n + run);
      if (memcmp(a + at, b + at, run) != 0) break;
      n += run;
    }
  return n;
}

bool ph__narrow_patch(const ph_bytes *old, ph_key state, size_t *head, size_t *tail) {
  const uint8_t *p = state.p;
  size_t most = state.n < old->len ? state.n : old->len, first = common(old->data, p, most, 1);
  if (first == state.n && state.n == old->len) return false;
  size_t last = common(old->data + old->len, p + state.n, most - first, -1);
  if (first < *head) *head = first;
  if (last < *tail) *tail = last;
  return true;
}

int ph__r_bytes(ph_reader *r, ph_key *out) {
  const uint8_t *p = NULL;
  out->n = 0;
  int err = ph_r_is_nil(r) ? 0 : ph_r_bin(r, &p, &out->n, UINT32_MAX);
  out->p = p;
  return err;
}

void ph__w_patch(ph_buf *b, const ph_patch *p) {
  ph_w_uint(b, p->from);
  ph_w_uint(b, p->to);
  ph_w_uint(b, p->wake_at);
  ph_w_bool(b, p->may_be_fork);
  ph_w_uint(b, p->head);
  ph_w_uint(b, p->tail);
  ph__w_bytes(b, p->middle.p, p->middle.n);
  ph__w_bytes(b, p->changes.p, p->changes.n);
  ph_w_nil(b); /* unused */
}

int ph__r_patch(ph_reader *r, ph_patch *out) {
  if (ph_r_uint(r, &out->from) || ph_r_uint(r, &out->to) || ph_r_uint(r, &out->wake_at) ||
      ph_r_bool(r, &out->may_be_fork) || ph_r_u32(r, &out->head) || ph_r_u32(r, &out->tail) ||
      ph__r_bytes(r, &out->middle) || ph__r_bytes(r, &out->changes) || ph_r_skip(r))
    return PH_EMALFORMED;
  return ph__keyed_check(out->changes) ? PH_EMALFORMED : 0;
}
