/* Limits the claims of dormant handles.
 *
 * When a node comes or goes, every sleeping child on it needs a new claim and a new replica. All at
 * once, these would queue ahead of the children that are being called, and bring all their states
 * into memory. So only WINDOW of them are under way at a time. A claim that waits for absent nodes
 * does not count. Should the others stall, a new round begins without them.
 *
 * A claim also holds bytes of the budget: for the state that it stores again under its epoch, for
 * the copy that it fetches, and for the copy that it sends. It learns the size of a fetch from the
 * voters, which send a large copy only when they are asked again.
 *
 * A find reads most sleepers without these claims, which only disturb its checksums. So they pause
 * while finds go on, for at most half of the time.
 *
 * Whoever waits for a sleeper without waking it promotes its writer. A request for one child makes
 * it AWAITED, and exempt from these limits. A find or an export may need thousands, which become
 * PREFERRED: they go first, within wider limits. */
#include "hub/durable/paxos/writer.h"
#include "hub/internal.h"

enum { WINDOW = 256, PAUSE_MS = 10000, MOST_PAUSE_MS = 30000 };
enum { STALLED_MS = 10000, PREFERRED_WINDOW = 2 * WINDOW };

static uint64_t stalls_at(const ph_pacing *p) {
  return p->progress_at + PH_MS(STALLED_MS);
}

static bool is_paused(const ph_hub *h, const ph_writer *w) {
  return !w->job.promotion && !h->self.leaving &&
         ph_now(h->env) < h->durable.writers.pacing.resumes_at;
}

static bool awaits_budget(const ph_hub *h, const ph_writer *w) {
  if (ph__is_class_paused(h, PH_JOB_REPAIR) ||
      !ph__job_may_run(h, &w->job, PH_JOB_REPAIR, PH_NEEDS_BYTES))
    return true;
  return !w->job.promotion && ph__has_jobs(h, PH_NEEDS_BYTES);
}

uint64_t ph__pacing_due(const ph_hub *h, const ph_writer *w) {
  const ph_pacing *p = &h->durable.writers.pacing;
  if (is_paused(h, w)) return p->resumes_at;
  return awaits_budget(h, w) ? PH_NEVER : stalls_at(p);
}

void ph__pacing_pause(ph_hub *h) {
  ph_pacing *p = &h->durable.writers.pacing;
  uint64_t now = ph_now(h->env), lasted = p->resumes_at - p->paused_at;
  if (now >= p->resumes_at + lasted) p->paused_at = p->resumes_at = now;
  if (now > p->resumes_at) return;
  uint64_t latest = p->paused_at + PH_MS(MOST_PAUSE_MS), wanted = now + PH_MS(PAUSE_MS);
  p->resumes_at = wanted < latest ? wanted : latest;
}

bool ph__pacing_has_room(ph_hub *h, const ph_writer *w) {
  ph_pacing *p = &h->durable.writers.pacing;
  if (is_paused(h, w) || awaits_budget(h, w)) return false;
  if (p->under_way < (!w->job.promotion ? WINDOW : PREFERRED_WINDOW)) return true;
  if (ph_now(h->env) < stalls_at(p)) return false;
  p->round++;
  p->under_way = 0;
  return true;
}

void ph__pacing_begin(ph_hub *h, ph_writer *w) {
  ph_pacing *p = &h->durable.writers.pacing;
  ph__pacing_end(h, w);
  if (!p->round) p->round = 1;
  w->paced = p->round;
  p->under_way++;
  p->progress_at = ph_now(h->env);
  size_t states = ph__size_of_states(w->reg);
  if (!ph__budget_is_negligible(h, states)) ph__job_hold(h, &w->job, states);
}

void ph__pacing_end(ph_hub *h, ph_writer *w) {
  ph_pacing *p = &h->durable.writers.pacing;
  if (w->paced && w->paced == p->round) {
    p->under_way--;
    p->progress_at = ph_now(h->env);
    ph__kick(h);
  }
  w->paced = 0;
  ph__job_release(h, &w->job);
}

/* ---- Bytes */

bool ph__pacing_admit(ph_hub *h, ph_writer *w, uint64_t bytes) {
  if (!ph__is_paced(w) || ph__budget_is_negligible(h, bytes)) return true;
  /* Once most of a copy is in memory, waiting would only keep it there. */
  bool is_mostly_held = w->job.bytes > bytes / 2;
  if (w->job.bytes) ph__job_hold(h, &w->job, 0);
  if (!is_mostly_held && !ph__job_may_run(h, &w->job, PH_JOB_REPAIR, PH_NEEDS_BYTES)) return false;
  ph__job_hold(h, &w->job, bytes);
  return true;
}

bool ph__pacing_fetch(ph_hub *h, ph_writer *w) {
  ph_candidacy *a = w->attempt;
  if (!a->announced || a->wants_copies) return true;
  if (!ph__pacing_admit(h, w, a->announced)) return false;
  a->wants_copies = true;
  a->ask_at = 0;
  return true;
}

int ph__on_size(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t counter, size;
  if (ph_r_uint(&in->r, &counter) || ph_r_uint(&in->r, &size)) return PH_EMALFORMED;
  const ph_reg *reg = from ? ph__register_find(h, id) : NULL;
  ph_writer *w = reg ? reg->writer : NULL;
  if (!w || !w->attempt || w->epoch.counter != counter) return 0;
  if (size > w->attempt->announced) w->attempt->announced = size;
  ph__writer_wake(h, w);
  return 0;
}

/* ---- Failovers */

enum { YIELD_MS = 200, FEW_REGISTERS = 1024 };

static bool has_much_to_repair(const ph_hub *h) {
  size_t bytes = 0;
  if (!h->durable.registers.has_marks) return false;
  if (h->durable.registers.count > FEW_REGISTERS) return true;
  for (const ph_reg *reg = NULL; (reg = ph__register_next(h, reg));)
    if (reg->copies && reg->copies->wake_at) bytes += ph__copy_size(reg->copies);
  return bytes > ph__budget_bytes(h);
}

void ph__pacing_yield(ph_hub *h) {
  if (!has_much_to_repair(h)) return;
  uint64_t until = ph_due(h->env, YIELD_MS);
  ph__scheduler_pause(h, PH_JOB_MOVE, until);
  ph__scheduler_pause(h, PH_JOB_REPAIR, until);
  ph__scheduler_pause(h, PH_JOB_SOUGHT, until);
}
