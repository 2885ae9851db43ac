/* Probes, which advance the uptime (members/uptime.h). Time counts only once every member has
 * confirmed afterwards, promptly and with a write to its storage, that it had no doubt then.
 *
 * PH_H_UPTIME: kind, the number of a probe, ms since the sender's last doubt, and its count. */
#include "hub/internal.h"

typedef enum kind { PROBE, ANSWER, COUNT, KINDS } kind;

enum { PROMPT_MS = 1000, POLL_MS = 1000 };

static int64_t later(int64_t a, int64_t b) {
  return a > b ? a : b;
}

static int64_t earlier(int64_t a, int64_t b) {
  return a < b ? a : b;
}

/* ---- Members */

/* The others take over the children of a member that leaves or has no quorum. */
static bool serves(const ph_member *m) {
  return !m->leaving && !ph__partitioned(m);
}

/* The first member by name. NULL: this node. */
static const ph_member *prober(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED && serves(m))
      return strcmp(m->node->name, h->self.node->name) < 0 ? m : NULL;
  return NULL;
}

static void send_to(ph_hub *h, const ph_member *m, kind what, uint64_t number) {
  ph_buf b;
  ph__head(h, &b, PH_H_UPTIME, 3 + PH_UPTIME_FIELDS);
  ph_w_uint(&b, what);
  ph_w_uint(&b, number);
  ph_w_uint(&b, (uint64_t)(ph__uptime_now(h) - h->uptime.doubted_at));
  ph__uptime_write(h, &b);
  if (ph__send(h, m, &b)) ph__oom(h);
}

static void announce(ph_hub *h, uint64_t number) {
  h->uptime.announces = false;
  PH_EACH(const ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED) send_to(h, m, COUNT, number);
}

/* ---- Doubt */

static bool can_serve(const ph_hub *h) {
  if (!serves(&h->self) || ph__restores(h) || ph__is_refused(h)) return false;
  return h->view.agreed && ph__is_free(h) && ph__durable_can_serve(h);
}

/* A member that has left the view may have been unreachable for a while. */
static void check_doubt(ph_hub *h, int64_t now) {
  ph_uptime *u = &h->uptime;
  bool was_in_doubt = u->is_in_doubt || u->view != h->view.hash;
  u->is_in_doubt = !can_serve(h);
  u->view = h->view.hash;
  if (!was_in_doubt && !u->is_in_doubt) return;
  u->doubted_at = now;
  u->probe.awaited = 0;
  u->probe.due = INT64_MAX;
}

/* ---- Probing */

static void begin_proof(ph_hub *h, uint64_t number) {
  h->uptime.proof.number = number;
  h->uptime.proof.asked_at = ph__uptime_now(h);
  ph__types_confirm(h);
  ph__durable_store_uptime(h);
}

/* A late probe shows that something has stalled, unless the last one was as slow. */
static void end_probe(ph_hub *h, int64_t now) {
  ph_probe *p = &h->uptime.probe;
  int64_t delay = now - p->due;
  int64_t patience = earlier(PROMPT_MS + 2 * p->last_delay, PH_PROBE_TIMEOUT_MS);
  if (delay >= patience) h->uptime.doubted_at = now;
  int64_t proven = p->began_at - later(p->counts_from, h->uptime.doubted_at);
  ph__uptime_advance(h, p->base + (uint64_t)later(proven, 0), p->began_at);
  p->last_delay = delay < PH_PROBE_TIMEOUT_MS ? delay : 0;
  p->awaited = 0;
  p->due = INT64_MAX;
  announce(h, p->number);
}

static void take_answer(ph_hub *h, uint64_t number, int64_t doubted_at) {
  ph_probe *p = &h->uptime.probe;
  if (number != p->number || p->awaited <= 1) return;
  p->counts_from = later(p->counts_from, doubted_at);
  p->awaited--;
}

static void begin_probe(ph_hub *h, int64_t now) {
  ph_probe *p = &h->uptime.probe;
  p->number++;
  p->awaited = 1;
  p->began_at = now;
  p->base = h->uptime.count.ms;
  p->counts_from = h->uptime.count.counted_at;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (m->phase != PH_INCLUDED || !serves(m)) continue;
    send_to(h, m, PROBE, p->number);
    p->awaited++;
  }
  begin_proof(h, p->number);
}

static bool is_answered(const ph_uptime *u) {
  return u->probe.awaited <= 1 && u->proof.step == PH_PROOF_WRITTEN;
}

/* The intervals double after a doubt, so that the time between frequent faults counts too. */
static int64_t next_probe_at(const ph_uptime *u) {
  int64_t last = later(u->count.counted_at, u->doubted_at);
  return last + earlier(later(last - u->doubted_at, PH_PROBE_LEAST_MS), (int64_t)u->interval);
}

/* Returns when to call again. */
static int64_t run_probe(ph_hub *h, int64_t now) {
  ph_uptime *u = &h->uptime;
  ph_probe *p = &u->probe;
  if (p->awaited && (is_answered(u) || now >= p->began_at + PH_PROBE_TIMEOUT_MS)) end_probe(h, now);
  if (!u->interval) return now;
  if (!p->awaited) {
    p->due = earlier(p->due, later(next_probe_at(u), now));
    if (now < p->due) return p->due;
    begin_probe(h, now);
  }
  return p->began_at + PH_PROBE_TIMEOUT_MS;
}

uint64_t ph__probes_run(ph_hub *h) {
  ph_uptime *u = &h->uptime;
  if (!u->interval || ph__observes(h)) return PH_NEVER;
  int64_t now = ph__uptime_now(h);
  const ph_member *other = prober(h);
  check_doubt(h, now);
  if (u->announces) announce(h, 0);
  if (other && u->proof.step == PH_PROOF_WRITTEN) {
    u->proof.step = PH_PROOF_IDLE;
    send_to(h, other, ANSWER, u->proof.number);
  }
  if (u->is_in_doubt) return ph_due(h->env, POLL_MS);
  return other ? PH_NEVER : PH_MS(run_probe(h, now));
}

/* The result of a probe may have waited on its way, so this node goes by when it was asked. */
int ph__on_uptime(ph_hub *h, ph_member *m, ph_reader *r) {
  ph_uptime *u = &h->uptime;
  uint64_t what, number, undoubted;
  if (ph_r_uint(r, &what) || ph_r_uint(r, &number) || ph_r_uint(r, &undoubted))
    return PH_EMALFORMED;
  if (what >= KINDS || undoubted >= PH_MS_MOST) return PH_EMALFORMED;
  if (!ph__runs_hub(m) || ph__observes(h)) return 0;
  if (ph__uptime_merge(h, r)) return PH_EMALFORMED;
  if (what == PROBE && serves(&h->self)) begin_proof(h, number);
  if (what == ANSWER) take_answer(h, number, ph__uptime_now(h) - (int64_t)undoubted);
  if (what == COUNT && number && number == u->proof.number) u->count.counted_at = u->proof.asked_at;
  ph__kick(h);
  return 0;
}
