#include "hub/members/ack.h"

#include "hub/internal.h"

enum { LATE_MS = 100, STILL_MS = 300, JOIN_MS = 1000 /* less than calls wait */ };

/* ---- Fences */

void ph__fence(ph_hub *h, ph_fence *f, ph_audience who, void (*done)(ph_hub *h, ph_fence *f)) {
  ph__fence_end(f);
  f->flush = h->acks.flush;
  f->done = done;
  ph_list_push(&h->acks.fences[who], &f->list);
  ph__kick(h);
}

void ph__fence_end(ph_fence *f) {
  if (ph__fence_waits(f)) ph_list_remove(&f->list);
  f->flush = 0;
}

/* One that joins may send messages to the last active instance of a child already, so it is to hear
 * of the next one, too. But it may be busy for long. */
static bool is_slow(const ph_hub *h, const ph_member *m) {
  return ph_now(h->env) - m->sync.round_at >= PH_MS(JOIN_MS);
}

static bool may_be_late(const ph_member *m) {
  return m->phase == PH_OBSERVES || ph__is_silent(m);
}

static uint64_t late_at(const ph_member *m) {
  if (!m->owes_since || !may_be_late(m)) return PH_NEVER;
  return m->owes_since + PH_MS(m->phase == PH_OBSERVES ? LATE_MS : STILL_MS);
}

/* An observer that answers at once sends no message to where a child was. One that does not holds
 * nobody up: what it sends there comes back to it (mail/pending.c). */
static bool is_waited_for(const ph_hub *h, const ph_member *m, ph_audience who) {
  bool late = m->owes_since && ph_now(h->env) >= late_at(m);
  if (m->phase == PH_OBSERVES) return who == PH_SENDERS || (m->ready && !late);
  bool acts = who == PH_ACTORS || (who == PH_ALL_SOON && !ph__observes(h));
  return ph__runs_hub(m) && !(late && acts);
}

/* A member that is not ready may lack what it was told before its link broke. */
uint64_t ph__known(const ph_hub *h, ph_audience who) {
  uint64_t least = PH_NEVER;
  if (who == PH_DISK) return h->cfg.store ? h->storage.tried : PH_NEVER;
  if (who == PH_SECOND) return h->members.others > 0 ? h->acks.second : PH_NEVER;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    bool joins = who == PH_ALL_SOON && m->phase == PH_MEETING && !m->ready;
    if (!is_waited_for(h, m, who) || (joins && is_slow(h, m))) continue;
    uint64_t known = ph__is_told(m) || joins || m->phase == PH_OBSERVES ? m->acked : 0;
    if (known < least) least = known;
  }
  return least;
}

static void run(ph_hub *h, ph_audience who) {
  const ph_list *all = &h->acks.fences[who];
  uint64_t known = ph_list_empty(all) ? 0 : ph__known(h, who);
  for (ph_fence *f; (f = PH_FIRST(ph_fence, all, list));) {
    if (f->flush + PH_BROKEN(EQUAL) > known) return;
    ph_list_remove(&f->list);
    if (f->done) f->done(h, f);
  }
}

void ph__fences_run(ph_hub *h) {
  for (int who = 0; who < PH_AUDIENCES; who++)
    if (!ph_list_empty(&h->acks.fences[who])) run(h, (ph_audience)who);
}

/* ---- Disks */

int ph__disk(const ph_hub *h) {
  return h->storage.err ? h->storage.err : h->cfg.store != NULL;
}

bool ph__disk_waits(const ph_hub *h) {
  return h->cfg.store && (h->cfg.store->always || h->storage.err) &&
         (h->storage.writing || ph__is_unstored(h));
}

int ph__disk_there(const ph_hub *h, uint64_t flush) {
  return h->acks.stored >= flush ? 1 : h->acks.failed >= flush ? h->acks.failure : 0;
}

void ph__w_disk(ph_buf *b, int disk) {
  ph_w_uint(b, disk < 0 ? (uint64_t)-disk + 1 : (uint64_t)disk);
}

int ph__r_disk(ph_reader *r, int *disk) {
  uint64_t x;
  if (ph_r_uint(r, &x)) return PH_EMALFORMED;
  *disk = x <= 1 ? (int)x : x == -PH_EDISKFULL + 1 ? PH_EDISKFULL : PH_ESTORAGE;
  return 0;
}

/* ---- Asking */

static void ask(ph_hub *h, const ph_member *to, uint64_t flush) { /* NULL: all */
  ph_buf b;
  ph__head(h, &b, PH_H_ACKREQ, 2);
  ph_w_uint(&b, flush);
  ph_w_bool(&b, !ph_list_empty(&h->acks.fences[PH_SECOND]));
  if (ph__send(h, to, &b)) ph__oom(h);
}

/* the flush that the last of these fences waits for; 0: there is none */
static uint64_t wanted(const ph_hub *h, ph_audience who) {
  const ph_list *all = &h->acks.fences[who];
  return ph_list_empty(all) ? 0 : PH_CONTAINER(all->prev, ph_fence, list)->flush;
}

/* Has the second holder been asked, and not answered yet? Or may some have come who are to answer,
 * too? */
static bool is_urgent(const ph_hub *h) {
  bool asked = h->acks.asked > h->acks.second;
  return (wanted(h, PH_SECOND) && asked) || wanted(h, PH_ALL_SOON);
}

uint64_t ph__acks_late(const ph_hub *h) {
  uint64_t at = is_urgent(h) ? h->acks.late : PH_NEVER, now = ph_now(h->env);
  if (!h->members.observers && !wanted(h, PH_ACTORS) && !wanted(h, PH_ALL_SOON)) return at;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (late_at(m) > now && late_at(m) < at) at = late_at(m);
  return at;
}

static void note_debts(ph_hub *h) {
  PH_EACH(ph_member, m, &h->members.all, all)
    if (may_be_late(m) && !m->owes_since) m->owes_since = ph_now(h->env);
}

/* The second holder is one in the view that has all of ours; one that leaves, or whose Lua stands
 * still, only if there is nobody else. */
static int worth(const ph_member *m) {
  return (m->standing == PH_AWAKE) * 2 + !m->leaving;
}

static ph_member *second_holder(ph_hub *h) {
  ph_member *best = NULL;
  PH_EACH(ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && m->ready && (!best || worth(m) > worth(best))) best = m;
  return best;
}

/* A second holder that is busy or hangs holds nobody up: after LATE_MS all members are asked, and
 * whoever answers first takes its place. */
void ph__acks_ask(ph_hub *h) {
  ph_acks *a = &h->acks;
  uint64_t flush = a->flush++, now = ph_now(h->env);
  bool late = is_urgent(h) && now >= a->late;
  if (late || !is_urgent(h)) a->late = now + PH_MS(LATE_MS);
  bool all = late || a->again;
  for (int who = PH_ALL; who < PH_AUDIENCES; who++)
    if (wanted(h, (ph_audience)who) > a->asked_all) all = true;
  bool one = wanted(h, PH_SECOND) > a->asked;
  /* What is asked for now may be lost: the links are about to be made again. */
  if (h->turns.lossy && !PH_BROKEN(LOSSY_ACK)) return;
  if (one && !a->holder) a->holder = second_holder(h);
  if (!all && !(one && a->holder)) return; /* without a holder: READY kicks the hub */
  if (all) {
    a->asked_all = flush;
    a->again = false;
    note_debts(h);
  }
  if (a->holder) a->asked = flush;
  ask(h, all ? NULL : a->holder, flush);
}

void ph__acks_lost(ph_hub *h, const ph_member *m) {
  ph__kick(h); /* nobody may be left to wait for */
  if (h->acks.holder != m) return;
  ph_note(h->env, "another second holder is asked", m->node->name, m->node->name_len);
  h->acks.holder = NULL;
  h->acks.asked = 0;
}

/* ---- Answering */

/* final: it says what the disk has, or that there is none */
static int acknowledge(ph_hub *h, const ph_member *m, uint64_t flush, bool final) {
  ph_buf b;
  ph__head(h, &b, PH_H_ACK, 3);
  ph_w_uint(&b, flush);
  ph_w_bool(&b, false);
  final ? ph__w_disk(&b, ph__disk(h)) : ph_w_nil(&b);
  return ph__send(h, m, &b);
}

/* A disk that fails holds nobody up who may have a disk of their own. */
static bool awaits_disk(const ph_hub *h, const ph_member *m) {
  return ph__disk_waits(h) && (!h->storage.err || m->phase == PH_OBSERVES);
}

static void make_sure(ph_hub *h, ph_member *m);

static void is_sure(ph_hub *h, ph_fence *f) {
  ph_member *m = PH_CONTAINER(f, ph_member, second);
  if (acknowledge(h, m, m->sure, true)) ph__oom(h);
  if (m->asks_for > m->sure) make_sure(h, m);
}

static void has_second(ph_hub *h, ph_fence *f) {
  bool waits = awaits_disk(h, PH_CONTAINER(f, ph_member, second));
  waits ? ph__fence(h, f, PH_DISK, is_sure) : is_sure(h, f);
}

/* What an observer knows from this hub is to outlive this node: the observer counts for nobody. */
static void make_sure(ph_hub *h, ph_member *m) {
  m->sure = m->asks_for;
  m->phase == PH_OBSERVES ? ph__fence(h, &m->second, PH_SECOND, has_second)
                          : has_second(h, &m->second);
}

int ph__on_ackreq(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t flush;
  bool on_disk = false;
  if (ph_r_uint(r, &flush) || (ph_reader_left(r) && ph_r_bool(r, &on_disk))) return PH_EMALFORMED;
  /* What it covers may be lost here: the member asks again when its link has been made again. */
  if (h->turns.lossy && !PH_BROKEN(LOSSY_ACK)) return 0;
  /* Between two observers nothing rests on the answer. Each would only ask the others in turn. */
  if (m->phase != PH_OBSERVES || ph__observes(h)) {
    bool later = awaits_disk(h, m);
    int err = acknowledge(h, m, flush, !later);
    if (err || !later || !on_disk) return err;
  }
  m->asks_for = flush;
  if (!ph__fence_waits(&m->second)) make_sure(h, m);
  return 0;
}

/* ---- Answers */

static void note_disk(ph_acks *a, uint64_t flush, int disk) {
  if (disk > 0 && flush > a->stored) a->stored = flush;
  if (disk >= 0 || flush <= a->failed) return;
  a->failed = flush;
  a->failure = disk;
}

int ph__on_ack(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_acks *a = &h->acks;
  uint64_t flush;
  int disk = 0;
  bool unread = false; /* its hub has yet to read what it acknowledges: see standby.h */
  if (ph_r_uint(r, &flush) || (ph_reader_left(r) && ph_r_bool(r, &unread))) return PH_EMALFORMED;
  bool final = !ph_reader_left(r) || !ph_r_is_nil(r);
  if (final && ph_reader_left(r) && ph__r_disk(r, &disk)) return PH_EMALFORMED;
  if (flush >= a->flush || (flush <= m->acked && !disk)) return 0;
  if (m->acked < a->asked_all) ph__kick(h); /* fences may have waited for this one */
  if (flush > m->acked) m->acked = flush;
  m->owes_since = may_be_late(m) && flush < a->asked_all ? ph_now(h->env) : 0;
  if (m->ready) note_disk(a, flush, disk);
  /* What it is told through others may not have come while nobody reads there. */
  bool sure = final && (!unread || (m == second_holder(h) && ph_list_empty(&h->relays.sent)));
  bool counts = m->phase == PH_INCLUDED && m->ready && (m == a->holder || !m->leaving) && sure;
  if (counts && flush > a->second) {
    a->second = flush;
    if (m != a->holder) a->asked = flush;
    a->holder = m;
  }
  run(h, PH_SECOND);
  return 0;
}

/* The member has all that was told before its link was last made, so what it acknowledges from now
 * on it knows. What it was asked to acknowledge before may be lost. */
int ph__on_ready(ph_hub *h, ph_member *m, ph_reader *) {
  m->ready = true;
  bool asked = m->acked < h->acks.asked_all && !h->turns.lossy;
  if (asked) ask(h, m, h->acks.flush - 1);
  ph__kick(h);
  ph__include_check(h);
  return 0;
}
