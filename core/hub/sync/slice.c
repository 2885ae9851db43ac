/* What an exchange sends, a slice each turn: the snapshot of this node's running facts, and the
 * rows of the buckets that differ. */
#include <string.h>

#include "hub/internal.h"

enum { SLICE_BYTES = 64 * 1024, ROUNDS = 2 /* at a time */ };

/* False: the slice could not be sent, and the exchange ends. The links are made again (ph__oom),
 * and a new exchange begins. */
static bool send_slice(ph_hub *h, ph_member *m, ph_batch *b, bool whole) {
  int err = ph__batch_send(h, &b, m);
  ph__batch_free(h, b);
  if (whole && !err) return true;
  m->sync.snapping = m->sync.rows_wanted = false;
  ph__cursor_end(&m->sync.snap);
  ph__oom(h);
  return false;
}

static bool snap_slice(ph_hub *h, ph_member *m) {
  ph_batch *b = NULL, *passes = NULL;
  size_t bytes = 0;
  bool whole = true;
  while (whole && m->sync.snap.at && bytes < SLICE_BYTES) {
    bool passed = m->sync.snap.at->state == PH_FACT_PASSED;
    ph_batch *x = passed ? ph__batch(h, &passes, PH_H_PASSED) : ph__batch(h, &b, PH_H_FACTS);
    whole = x != NULL;
    if (!x) break;
    bytes += 24u + m->sync.snap.at->row->id_len;
    const ph_fact *f = m->sync.snap.at;
    if (passed)
      ph__w_fact(x, f);
    else if (f->state != PH_FACT_ARRIVING)
      ph__w_fact_with(x, f, ph__testimony_for(h, f->row, m), ph__is_crashing(f));
    ph__cursor_next(h, &m->sync.snap);
  }
  if (!send_slice(h, m, passes, whole)) whole = false;
  if (!send_slice(h, m, b, whole)) return false;
  if (m->sync.snap.at) return true;
  m->sync.snapping = false;
  ph__send_snap(h, m, false);
  return false;
}

/* the rows of one bucket, or what has ended in it. Full batches go to the member, unless that is
 * NULL. */
static bool bucket_rows(ph_hub *h, ph_member *to, ph_batch **b, uint32_t i, bool live,
                        size_t *bytes) {
  PH_EACH(ph_row, r, &h->registry.buckets[i], bucket) {
    *bytes += 32; /* a row that is skipped takes time, too */
    if (!r->ended && !(live && (r->live || r->stopped))) continue;
    ph_batch *x = ph__batch(h, b, PH_H_CHANGES);
    if (!x) return false;
    size_t before = ph__batch_size(x);
    ph__w_row(h, x, r, live);
    *bytes += 32 + ph__batch_size(x) - before;
    if (to && ph__batch_size(x) > SLICE_BYTES && ph__batch_send(h, b, to)) return false;
  }
  return true;
}

int ph_hub_sync_data(ph_hub *h, const uint8_t *digest, ph_buf *out) {
  ph_batch *b = NULL;
  uint8_t own[PH_SYNC_DIGEST];
  size_t bytes = 0;
  ph_buf changes;
  bool whole = ph__batch(h, &b, PH_H_CHANGES) != NULL;
  ph_hub_sync_digest(h, own);
  for (uint32_t i = 0; whole && i < PH_BUCKETS; i++)
    if (!digest || memcmp(own + 8 * i, digest + 8 * i, 8) != 0)
      whole = bucket_rows(h, NULL, &b, i, true, &bytes);
  if (whole) {
    whole = ph__batch_pack(h, b, &changes) == 0;
    if (whole) ph__relay_write(h, 0, ph_buf_at(&changes), ph_buf_size(&changes), out);
    ph_buf_deinit(&changes);
  }
  ph__batch_free(h, b);
  return whole && !out->oom ? 0 : PH_ENOMEM;
}

static bool rows_slice(ph_hub *h, ph_member *m) {
  ph_batch *b = NULL;
  size_t bytes = 0;
  bool whole = true;
  if (m->sync.bucket_at == 0) ph__send_ranges_sent(h, m);
  for (; whole && m->sync.bucket_at < PH_BUCKETS && bytes < SLICE_BYTES; m->sync.bucket_at++) {
    uint32_t i = m->sync.bucket_at;
    bool differs = m->sync.buckets[i / 8] & (1u << (i % 8));
    m->sync.buckets[i / 8] &= (uint8_t) ~(1u << (i % 8));
    if (differs || (m->sync.tombs_due && h->registry.bucket_tombs[i]))
      whole = bucket_rows(h, m, &b, i, differs, &bytes);
  }
  if (!send_slice(h, m, b, whole)) return false;
  if (m->sync.bucket_at < PH_BUCKETS) return true;
  m->sync.rows_wanted = m->sync.tombs_due = false;
  if (m->sync.round_over) ph__round_ends(m);
  ph_buf synced;
  ph__head(h, &synced, PH_H_SYNCED, 2);
  ph_w_uint(&synced, m->sync.their_round);
  ph_w_bool(&synced, m->sync.comparing == PH_ROUND_SNAP || m->sync.comparing == PH_ROUND_DUE);
  if (ph__send(h, m, &synced)) ph__oom(h);
  return false;
}

/* All members hold the same rows: when a few have been compared, the digest of another will do. */
static void compare(ph_hub *h, ph_member *m, size_t compared) {
  const ph_synchronization *s = ph__synchronization(h);
  if (!s->compares || compared < s->compares(ph__self(h, PH_SYNCHRONIZATION))) {
    ph__send_buckets(h, m, false);
    return;
  }
  m->sync.comparing = PH_ROUND_ASKED;
  m->sync.round_at = ph_now(h->env);
  ph__send_digest(h, m, true);
}

bool ph__sync_slice(ph_hub *h) {
  bool more = false;
  int rounds = 0;
  size_t compared = 0;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    rounds += m->sync.comparing >= PH_ROUND_ASKED && ph__round_recent(h, m);
    compared += m->rows_ok && m->sync.comparing == PH_ROUND_NONE;
  }
  if (!rounds) memset(h->registry.filling, 0, sizeof h->registry.filling);
  PH_EACH(ph_member, m, &h->members.all, all) {
    if (m->sync.comparing == PH_ROUND_DUE && rounds < ROUNDS) {
      compare(h, m, compared);
      rounds++;
    }
    if (m->node->xoff) continue; /* XON kicks the hub */
    if (m->sync.snapping && snap_slice(h, m)) more = true;
    if (m->sync.snapping) continue;
    if (ph__statics_send(h, m) || ph__ended_tell(h, m)) {
      more = true;
      continue;
    }
    /* If ranges were lost for lack of memory, no rows may follow. The link is about to be reset. */
    if (h->turns.lossy) m->sync.rows_wanted = false;
    if (m->sync.rows_wanted && rows_slice(h, m)) more = true;
  }
  return more;
}
