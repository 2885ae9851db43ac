/* Exchanges between two hubs.
 *
 * A greeting starts one in each direction: a snapshot of the sender's running facts and the digests
 * of its buckets, which the other answers with the rows of the buckets that differ (slice.c). A hub
 * that has everything of everyone it greeted says READY, and enters the view (view.c).
 *
 * All members hold the same rows. So a joining hub compares its own with two members first, and
 * asks the rest at the end, when little is missing. */
#include "hub/internal.h"

/* ms; rounds that begin at once, without a match: later ones wait for the sync interval, as two
 * hubs may hear of changes all the time */
enum { GREET_AGAIN = 1000, VAIN_ROUNDS = 8 };

/* to one member, or to all (NULL) */
void ph__send_digest(ph_hub *h, ph_member *to, bool answer) {
  ph_buf b;
  ph__flush(h); /* what the digest covers goes first */
  ph__head(h, &b, PH_H_DIGEST, 3);
  ph_w_uint(&b, h->registry.top);
  ph_w_bool(&b, answer);
  ph_w_uint(&b, h->registry.ended_top);
  if (ph__send(h, to, &b)) ph__oom(h);
}

/* The last news of a lost or stalled member may have reached only some of the others. They get the
 * digest before the new view, so that they know what they lack when they agree on that view. */
void ph__compare_registries(ph_hub *h) {
  if (h->life.stage == PH_ENDS) return;
  PH_EACH(ph_member, m, &h->members.all, all) m->sync.vain = 0;
  ph__send_digest(h, NULL, false);
}

/* ---- Sending */

void ph__exchange_end(ph_hub *h, ph_member *m) {
  for (int i = 0; i < PH_OUT_COUNT; i++) {
    ph__batch_free(h, m->out[i]);
    m->out[i] = NULL;
  }
  ph__statics_drop(m->sync.list_in);
  ph__statics_drop(m->sync.listing_in);
  ph__cursor_end(&m->sync.snap);
  m->sync =
      (ph_exchange){.round = m->sync.round, .round_at = m->sync.round_at, .vain = m->sync.vain};
}

void ph_hub_sync_digest(const ph_hub *h, uint8_t out[PH_SYNC_DIGEST]) {
  static_assert(PH_SYNC_DIGEST == PH_BUCKETS * 8, "8 bytes a bucket");
  for (size_t i = 0; i < PH_SYNC_DIGEST; i++)
    out[i] = (uint8_t)(h->registry.digest[i / 8] >> (8 * (i % 8)));
}

/* Begins a round: the other sends what differs, then SYNCED with the round's number; its own
 * digests have come before that, or it says that they will. When both have sent what differs,
 * nothing lives there that had ended here when the round began. */
void ph__send_buckets(ph_hub *h, ph_member *m, bool answer) {
  uint8_t raw[PH_SYNC_DIGEST];
  ph_buf b;
  m->sync.round++;
  m->sync.round_at = ph_now(h->env);
  m->sync.round_over = false;
  if (answer) m->sync.differs = false; /* both send what differs now */
  m->sync.comparing = PH_ROUND_OPEN;
  for (size_t i = 0; i < PH_BUCKETS; i++)
    if (!h->registry.digest[i]) h->registry.filling[i / 8] |= (uint8_t)(1u << (i % 8));
  ph_hub_sync_digest(h, raw);
  ph__head(h, &b, PH_H_BUCKETS, 7);
  ph_w_bin(&b, raw, sizeof raw);
  ph_w_bool(&b, answer);
  ph_w_uint(&b, m->sync.round);
  ph__w_statics(h, &b);
  ph__ended_digests(h, &b);
  if (ph__send(h, m, &b)) ph__oom(h);
}

/* else the other one could have answered by now */
bool ph__round_recent(const ph_hub *h, const ph_member *m) {
  return ph_now(h->env) - m->sync.round_at < PH_MS(GREET_AGAIN);
}

void ph__round_ends(ph_member *m) {
  m->sync.round_over = false;
  if (m->sync.round_at > m->matched_at) m->matched_at = m->sync.round_at;
}

void ph__send_snap(ph_hub *h, ph_member *m, bool begin) {
  ph_buf b;
  ph__head(h, &b, PH_H_SNAP, 3);
  ph_w_bool(&b, begin);
  ph_w_bool(&b, ph_index_count(&h->registry.rows) == 0 && !h->statics.highest &&
                    h->registry.ended_top == 0);
  ph_w_bool(&b, ph__may_have_standbys(h));
  if (ph__send(h, m, &b)) ph__oom(h);
}

/* Greeted again while what the last greeting was answered with is on its way: that must do until it
 * is answered (or the next sync interval), for a greeting is small and the answer is not. */
bool ph__exchanging(ph_hub *h, ph_member *m) {
  if (m->sync.comparing == PH_ROUND_NONE) return false;
  if (m->sync.comparing != PH_ROUND_DUE && !ph__round_recent(h, m)) return false;
  m->sync.greeted = true;
  return true;
}

void ph__exchange(ph_hub *h, ph_member *m) {
  m->sync.greeted = false;
  ph__forgotten_tell(h, m);
  ph__flush(h); /* facts told before the snapshot begins must not come after it ends */
  ph__send_snap(h, m, true);
  m->sync.snapping = true;
  ph__cursor_begin(h, &m->sync.snap);
  m->sync.tombs_due = true;
  ph__able_tell(h, m);
  ph__listings_tell(h, m);
  m->sync.comparing = m->sync.spoke ? PH_ROUND_DUE : PH_ROUND_SNAP;
  m->sync.round_at = ph_now(h->env);
  ph__tell_view(h, m);
  ph__kick(h);
}

/* ---- Received state */

/* A leaver stays in the roster while it holds children (roster.c). */
static void drop_fact(ph_hub *h, ph_fact *f) {
  if (f->owner->leaving) ph__peers_signal(h, PH_SIGNAL_REVIEW);
  ph__fact_drop(h, f);
}

static int set_pass(ph_hub *h, ph_row *r, ph_member *m, const ph_fact *f, bool has_hung) {
  int err = ph__pass_set(h, r, m, f->num, f->serial, f->since);
  if (!err) ph__pass_of(ph__pass_find(r, m))->has_hung = has_hung;
  return err;
}

/* `passed`: the member has passed the child over, or did. Else it holds the child, or did. */
static int fact_in(ph_hub *h, ph_member *m, ph_rows *in, bool passed) {
  const char *id;
  size_t n;
  ph_fact f;
  if (ph__r_fact(in, &id, &n, &f) || (f.state && (f.state == PH_FACT_PASSED) != passed))
    return PH_EMALFORMED;
  ph_row *row = f.state ? ph__row_get(h, id, n) : ph__row_find(h, id, n);
  if (!f.state && !passed && f.serial == PH_HAS_SERVED) ph__need_served(h, id, n);
  if (!row) return f.state ? PH_ENOMEM : 0;
  if (f.state && passed) return set_pass(h, row, m, &f, ph__r_is_crashing(in));
  ph_testimony testimony = ph__r_testimony(in);
  if (testimony > row->testimony) row->testimony = testimony & 3;
  if (ph__r_is_crashing(in)) row->has_crashed = row->was_crashing = true;
  int err = passed ? 0 : ph__route_report(h, row, m, f.state);
  if (err) return err;
  if (f.state) err = ph__fact_set(h, row, m, f.num, f.state, f.serial);
  ph_fact *known = passed ? ph__pass_find(row, m) : ph__fact_find(row, m);
  if (!f.state && known) drop_fact(h, known);
  if (f.state && !err) known->role = f.role;
  if (f.state && !err) known->since = f.since;
  return err;
}

int ph__on_fact(ph_hub *h, ph_member *m, ph_rows *in) {
  return fact_in(h, m, in, false);
}
int ph__on_pass(ph_hub *h, ph_member *m, ph_rows *in) {
  return fact_in(h, m, in, true);
}

static int intent_in(ph_hub *h, ph_member *m, ph_row *row, ph_rows *in) {
  ph_intent x;
  int err = ph__r_intent(h, in, &x);
  if (err) return err;
  x.unrun = m != &h->self && m->phase == PH_INCLUDED && m->rows_ok && m->node->index == x.writer;
  const ph_member *writer = x.unrun ? m : ph__member(h, h->sys->nodes[x.writer]);
  x.is_late = !writer || writer->phase != PH_INCLUDED || !writer->rows_ok;
  err = ph__intent_add(h, row, &x);
  ph_batch *b = ph__is_ended(h, x.num) && m != &h->self ? ph__out(h, m, PH_OUT_CHANGES) : NULL;
  /* The member may lack ranges, and have forgotten that. */
  if (b) ph__w_ended(b, row, x.num, x.spec->durable);
  ph_bytes_unref(h->env, x.meta);
  return err;
}

static int ended_in(ph_hub *h, ph_row *row, ph_rows *in) {
  ph_number num;
  uint64_t cause;
  int err = ph__r_ended(in, &num, &cause);
  return err ? err : ph__ended_add(h, row, num, cause);
}

static int stopped_in(ph_hub *h, ph_row *row, ph_rows *in) {
  ph_stopped s;
  int err = ph__r_stopped(in, &s);
  return err > 0 ? ph__stopped_add(h, row, &s) : err;
}

/* The child on this node, if its start is live and other nodes would replace it without asking a
 * register. */
static ph_child *replaceable_child(const ph_hub *h, ph_row *row) {
  ph_child *c = row->child;
  if (!c || !ph__intent_find(row, ph__child_num(c))) return NULL;
  return ph__has_register(h, row) ? NULL : c;
}

/* Invariant: a node that may replace an instance learns that its start has ended before it learns
 * that the instance is gone. The end and the fact have different writers, so the holder repeats the
 * end, and ph__flush sends that ahead of its facts. Any node may start a replica, but only the
 * arbiter replaces a single instance. */
static int repeat_end(ph_hub *h, const ph_member *from, ph_row *row, ph_number num) {
  if (!ph__has_replicas(h, row)) {
    const ph_member *arbiter = ph__arbiter_of(h, row->hash);
    if (arbiter == from || arbiter == &h->self) return 0;
  }
  if (row->live) ph__tell_row(h, row); /* a start that replaces this one stays ahead of the end */
  return ph__end(h, row, num);
}

int ph__on_change(ph_hub *h, ph_member *m, ph_rows *in) {
  const char *id;
  size_t n;
  uint32_t count;
  int err = 0;
  m->sent_rows = true;
  if (ph__r_id(in, &id, &n) || ph_r_u32(&in->r, &count)) return PH_EMALFORMED;
  ph_row *row = ph__row_get(h, id, n);
  if (!row) return PH_ENOMEM;
  ph__row_dirty(h, row); /* so that it is looked at, and released if nothing comes of it */
  ph_child *held = replaceable_child(h, row);
  if (!PH_BROKEN(SWEEP_FIRST)) err = ph__row_sweep(h, row);
  while (err >= 0 && count-- > 0) err = intent_in(h, m, row, in);
  if (err >= 0 && ph_r_u32(&in->r, &count)) err = PH_EMALFORMED;
  while (err >= 0 && count-- > 0) err = ended_in(h, row, in);
  if (err >= 0) err = stopped_in(h, row, in);
  bool has_ended = held && !ph__intent_find(row, ph__child_num(held));
  if (err >= 0 && has_ended) err = repeat_end(h, m, row, ph__child_num(held));
  return err < 0 ? err : 0;
}

static int rows_arrived(ph_hub *h, ph_member *m) {
  int err = ph__ranges_arrived(h, m);
  m->rows_ok = err == 0;
  return err;
}

static void round_answered(ph_hub *h, ph_member *m) {
  m->sync.comparing = PH_ROUND_NONE;
  bool asks_again = m->sync.differs && m->sync.vain++ < VAIN_ROUNDS;
  if (asks_again) ph__send_digest(h, m, true);
  m->sync.is_behind &= asks_again;
  m->sync.differs = false;
  if (m->sync.greeted) ph__exchange(h, m);
}

int ph__on_snap(ph_hub *h, ph_member *m, ph_reader *r) {
  bool begin, empty;
  if (ph_r_bool(r, &begin) || ph_r_bool(r, &empty) || ph_r_bool(r, &m->may_have_standbys))
    return PH_EMALFORMED;
  if (begin) {
    m->gen++;
    m->sync.spoke = true;
    int err = empty ? rows_arrived(h, m) : 0; /* what it learns from now on it tells this hub too */
    if (err) return err;
    if (m->sync.comparing <= PH_ROUND_SNAP) m->sync.comparing = PH_ROUND_DUE;
    if (empty && m->sync.comparing == PH_ROUND_DUE) round_answered(h, m);
    ph__kick(h);
    return 0;
  }
  PH_EACH_SAFE(ph_fact, f, &m->facts, in_owner)
    if (f->gen != m->gen && !PH_BROKEN(SNAPSHOT)) drop_fact(h, f);
  /* Claims may have waited for these facts: see may_have_unknown_rival. */
  if (!m->snap_ok) ph__peers_signal(h, PH_SIGNAL_RECHECK);
  m->snap_ok = true;
  if (m->sync.spoke) m->gap = false; /* else its beginning may be lost */
  ph__include_check(h);
  return 0;
}

int ph__on_buckets(ph_hub *h, ph_member *m, ph_reader *r) {
  const uint8_t *raw;
  size_t n;
  bool answer;
  uint64_t round;
  if (ph_r_bin(r, &raw, &n, PH_BUCKETS * 8) || n != PH_BUCKETS * 8 || ph_r_bool(r, &answer) ||
      ph_r_uint(r, &round))
    return PH_EMALFORMED;
  for (size_t i = 0; i < PH_BUCKETS; i++) {
    uint64_t x = 0;
    for (int k = 7; k >= 0; k--) x = x << 8 | raw[i * 8 + (size_t)k];
    /* what comes into an empty one are others' word, and they tell it themselves */
    if (x == h->registry.digest[i] || !h->registry.digest[i]) continue;
    if (m->sync.comparing && h->registry.filling[i / 8] & 1u << (i % 8))
      m->sync.differs = true; /* asked again when this hub has compared with the member, too */
    else
      m->sync.buckets[i / 8] |= (uint8_t)(1u << (i % 8));
  }
  m->sync.their_round = round;
  m->sync.rows_wanted = true;
  m->sync.bucket_at = 0;
  if (ph__r_statics(h, m, r) || ph__ended_compare(h, m, r)) return PH_EMALFORMED;
  if (answer) ph__send_buckets(h, m, false);
  ph__kick(h);
  return 0;
}

int ph__on_digest(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t top, ended;
  bool answer;
  if (ph_r_uint(r, &top) || ph_r_bool(r, &answer) || ph_r_uint(r, &ended)) return PH_EMALFORMED;
  if (ph__observes(h) && m->phase == PH_OBSERVES) return 0; /* both compare with members */
  if (answer) ph__send_digest(h, m, false);
  ph__kick(h);
  bool asked = m->sync.comparing == PH_ROUND_ASKED;
  bool was_behind = m->sync.is_behind;
  m->sync.is_behind = top != h->registry.top || ended != h->registry.ended_top;
  if (m->sync.is_behind) {
    if (m->sync.comparing && !asked)
      m->sync.differs =
          true; /* one round at a time: 20 bytes of a peer's are answered with 8 KiB */
    else
      ph__send_buckets(h, m, true);
    return 0;
  }
  m->matched_at = ph_now(h->env);
  m->sync.vain = 0;
  if (was_behind) ph__include_check(h);
  if (!asked) return 0;
  int err = rows_arrived(h, m);
  if (err) return err;
  round_answered(h, m);
  ph__include_check(h);
  return 0;
}

int ph__on_synced(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t round;
  bool asks;
  if (ph_r_uint(r, &round) || ph_r_bool(r, &asks)) return PH_EMALFORMED;
  int err = rows_arrived(h, m);
  if (err) return err;
  if (round == m->sync.round && m->sync.comparing == PH_ROUND_OPEN) round_answered(h, m);
  if (round == m->sync.round && (m->sync.rows_wanted || asks))
    m->sync.round_over = true;
  else if (round == m->sync.round)
    ph__round_ends(m);
  ph__include_check(h);
  ph__kick(h);
  return 0;
}
