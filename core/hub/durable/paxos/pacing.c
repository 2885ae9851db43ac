/* What the writers of dormant handles ask of the scheduler.
 *
 * When a node comes or goes, every sleeping child on it needs a new claim and a new replica. All at
 * once, these would queue ahead of the children that are being called, and bring all their states
 * into memory. So each claim takes a slot, unless it waits for absent nodes.
 *
 * A claim also holds bytes: for the state that it stores again under its epoch, for the copy that
 * it fetches, and for the copy that it sends. It learns the size of a fetch from the voters, which
 * send a large copy only when they are asked again. */
#include "hub/durable/paxos/writer.h"
#include "hub/internal.h"

enum { PAUSE_MS = 10000, MOST_PAUSE_MS = 30000 };

ph_job_class ph__pacing_class(const ph_hub *h, const ph_writer *w) {
  bool is_safe = !h->self.leaving && ph__is_replicated(h, w->reg->row);
  return is_safe ? PH_JOB_MOVE : PH_JOB_REPAIR;
}

void ph__pacing_begin(ph_hub *h, ph_writer *w) {
  ph__job_begin(h, &w->job);
  size_t states = ph__size_of_states(w->reg);
  if (!ph__budget_is_negligible(h, states)) ph__job_hold(h, &w->job, states);
}

/* A find reads most sleepers without their claims, which only disturb its checksums. So moves pause
 * while finds go on, for at most half of the time. */
void ph__pacing_pause(ph_hub *h) {
  ph_pacing *p = &h->durable.writers.pacing;
  uint64_t now = ph_now(h->env), lasted = p->resumes_at - p->paused_at;
  if (now >= p->resumes_at + lasted) p->paused_at = p->resumes_at = now;
  if (now > p->resumes_at) return;
  uint64_t latest = p->paused_at + PH_MS(MOST_PAUSE_MS), wanted = now + PH_MS(PAUSE_MS);
  p->resumes_at = wanted < latest ? wanted : latest;
  ph__scheduler_pause(h, PH_JOB_MOVE, p->resumes_at);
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

/* Links keep their order, so a size that answers a reminder shows that no grant was on its way. */
static void note_size(ph_hub *h, ph_writer *w, ph_peer *from) {
  ph_candidacy *a = w->attempt;
  if (ph__answer_of(a, from) != PH_REMINDED) return;
  if (ph__is_grant_arriving(h, from, ph__register_id(w->reg))) return;
  ph_buf_at(&a->answers)[from->slot] = PH_SILENT;
  if (a->source == from->status.id) a->source = 0;
  a->ask_at = 0;
}

int ph__on_size(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  uint64_t counter, size;
  if (ph_r_uint(&in->r, &counter) || ph_r_uint(&in->r, &size)) return PH_EMALFORMED;
  const ph_reg *reg = from ? ph__register_find(h, id) : NULL;
  ph_writer *w = reg ? reg->writer : NULL;
  if (!w || !w->attempt || w->epoch.counter != counter) return 0;
  if (size > w->attempt->announced) w->attempt->announced = size;
  note_size(h, w, from);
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
