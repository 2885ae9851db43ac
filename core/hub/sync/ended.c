/* How two hubs come to know the same ended numbers.
 *
 * BUCKETS has a digest for each bucket of ranges, and the other hub answers with its ranges in the
 * buckets that differ. So hubs that meet after a long cut exchange what is new, not a record for
 * each child. Ranges are told before rows, for a hub that knows that a start has ended does not
 * take it from a row.
 *
 * ENDED [name, incarnation, bin(ranges)]: starts that this node has asked for, and that have ended.
 * A range is two numbers: its first one, counted from the end of the range before it, and how many
 * follow that one. */
#include <string.h>

#include "hub/internal.h"

enum { LOOKS = 4096, BYTES = 48 * 1024 }; /* of ranges, in a turn */

/* ---- Telling */

void ph__ended_digests(const ph_hub *h, ph_buf *b) {
  uint8_t raw[PH_ENDED_BUCKETS * 8];
  for (size_t i = 0; i < sizeof raw; i++)
    raw[i] = (uint8_t)(h->registry.ended_digest[i / 8] >> 8 * (i % 8));
  ph_w_bin(b, raw, sizeof raw);
}

/* Writes ranges of x->next, and goes on to the one after it when all are written. Returns how many
 * were looked at. */
static int write_ranges(const ph_hub *h, ph_ended_told *x, ph_buf *out) {
  ph_range r;
  int looks = 1;
  for (uint64_t end = 0; looks < LOOKS && ph_buf_size(out) < BYTES; looks++) {
    if (x->next->forgotten || !ph_ranges_next(&x->next->ended, x->from, &r)) {
      x->next = ph__requester_after(h, x->next);
      x->from = 0;
      break;
    }
    size_t i = ph__ended_bucket(x->next, r.first);
    x->from = r.last + 1;
    if (!(x->differs[i / 8] & 1u << (i % 8))) continue;
    ph_w_uint(out, r.first - end);
    ph_w_uint(out, r.last - r.first);
    end = r.last;
  }
  return looks;
}

void ph__w_ranges(ph_hub *h, ph_buf *b, const ph_requester *q, const ph_buf *ranges) {
  ph__head(h, b, PH_H_ENDED, 3);
  ph_w_str(b, q->name, q->name_len);
  ph_w_uint(b, q->incarnation);
  ph_w_bin(b, ph_buf_at(ranges), ph_buf_size(ranges));
  if (ranges->oom) b->oom = true;
}

static void send_ranges(ph_hub *h, ph_member *m, const ph_requester *q, const ph_buf *ranges) {
  ph_buf b;
  ph__w_ranges(h, &b, q, ranges);
  if (ph__send(h, m, &b)) ph__oom(h);
}

bool ph__ended_tell(ph_hub *h, ph_member *m) {
  ph_ended_told *x = &m->sync.ended;
  ph_buf ranges;
  ph_buf_init(&ranges, h->env);
  for (int looks = 0; x->next && looks < LOOKS; ph_buf_reset(&ranges)) {
    const ph_requester *q = x->next;
    looks += write_ranges(h, x, &ranges);
    if (ph_buf_size(&ranges) > 0 || ranges.oom) send_ranges(h, m, q, &ranges);
  }
  ph_buf_deinit(&ranges);
  if (!x->next) memset(x->differs, 0, sizeof x->differs);
  return x->next != NULL;
}

/* ---- Hearing */

int ph__ended_compare(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_ended_told *x = &m->sync.ended;
  const uint8_t *raw;
  size_t n;
  if (ph_r_bin(r, &raw, &n, PH_ENDED_BUCKETS * 8) || n != PH_ENDED_BUCKETS * 8)
    return PH_EMALFORMED;
  for (size_t i = 0; i < n; i++)
    if (raw[i] != (uint8_t)(h->registry.ended_digest[i / 8] >> 8 * (i % 8)))
      x->differs[i / 64] |= (uint8_t)(1u << (i / 8 % 8));
  x->next = ph__requester_after(h, NULL);
  x->from = 0;
  return 0;
}

int ph__on_ended(ph_hub *h, ph_member *, ph_reader *r) {
  const char *name;
  const uint8_t *p;
  size_t name_len, len;
  uint64_t incarnation, gap, more, end = 0;
  if (ph_r_str(r, &name, &name_len, PH_MAX_NAME) || name_len == 0 || ph_r_uint(r, &incarnation) ||
      ph_r_bin(r, &p, &len, UINT32_MAX))
    return PH_EMALFORMED;
  for (ph_reader_init(r, p, len); ph_reader_left(r);) {
    if (ph_r_uint(r, &gap) || ph_r_uint(r, &more) || gap > UINT64_MAX - end ||
        more > UINT64_MAX - end - gap)
      return PH_EMALFORMED;
    ph_range x = {end + gap, end + gap + more};
    int err = ph__ended_learn(h, name, name_len, incarnation, x);
    if (err < 0) return err;
    end = x.last;
  }
  return 0;
}
