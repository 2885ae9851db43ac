#include "hub/internal.h"

enum {
  SLICE_MS = 2,
  STEPS = 256, /* of one queue in a turn */
  BUDGET_PIECES = 16,
  NEGLIGIBLE_SHARE = 256,
  SLOTS = 256,
  SOUGHT_SLOTS = 2 * SLOTS,
  SOUGHT_BUDGETS = 32,
  MOST_AWAITED = 64,  /* further ones are SOUGHT, so that a mass of requests stays bounded */
  UNHURRIED_MS = 10,  /* before each batch */
  UNHURRIED_FEW = 64, /* in a batch while children wait to start, which costs less than a write */
  STALLED_MS = 10000  /* longer than a slow disk takes, which more work would only slow down */
};

/* ---- Resources */

bool ph__budget_has_time(ph_hub *h) {
  ph_scheduler *s = &h->durable.scheduler;
  if (!s->slice_ends_at) s->slice_ends_at = ph_due(h->env, SLICE_MS);
  if (ph_now(h->env) < s->slice_ends_at) return true;
  ph__kick(h);
  return false;
}

size_t ph__budget_bytes(const ph_hub *h) {
  return h->node->piece_bytes * BUDGET_PIECES;
}

bool ph__budget_is_negligible(const ph_hub *h, uint64_t bytes) {
  return bytes <= ph__budget_bytes(h) / NEGLIGIBLE_SHARE;
}

static void on_stored(ph_hub *h, ph_fence *) {
  h->durable.scheduler.disk_bytes = 0;
  ph__kick(h);
}

void ph__disk_spend(ph_hub *h, size_t bytes) {
  ph_scheduler *s = &h->durable.scheduler;
  if (ph__disk(h) <= 0) return; /* a failing disk holds no work up */
  s->disk_bytes += bytes;
  if (bytes || !ph__fence_waits(&s->stored)) ph__fence(h, &s->stored, PH_DISK, on_stored);
}

size_t ph__disk_room(const ph_hub *h, size_t budgets) {
  size_t most = budgets * ph__budget_bytes(h), spent = h->durable.scheduler.disk_bytes;
  return spent < most ? most - spent : 0;
}

void ph__scheduler_pause(ph_hub *h, ph_job_class cls, uint64_t until) {
  ph_scheduler *s = &h->durable.scheduler;
  s->paused |= 1u << cls;
  if (until > s->resumes_at[cls]) s->resumes_at[cls] = until;
  ph__kick(h);
}

bool ph__is_class_paused(const ph_hub *h, ph_job_class cls) {
  return h->durable.scheduler.paused >> cls & 1;
}

bool ph__has_jobs(const ph_hub *h, ph_job_need need) {
  for (ph_job_class cls = 0; cls < PH_JOB_CLASSES; cls++)
    if (!ph_list_empty(&h->durable.scheduler.queues[cls][need])) return true;
  return false;
}

static bool has_bytes(const ph_hub *h, ph_job_class cls) {
  size_t budgets = cls >= PH_JOB_SOUGHT ? SOUGHT_BUDGETS : 1;
  return h->durable.scheduler.bytes < budgets * ph__budget_bytes(h) || PH_BROKEN(BUDGET);
}

static bool has_slot(const ph_hub *h, ph_job_class cls) {
  size_t slots = h->durable.scheduler.slots;
  if (cls >= PH_JOB_SOUGHT) return slots < SOUGHT_SLOTS;
  return slots < SLOTS && !ph__has_jobs(h, PH_NEEDS_BYTES); /* work under way ends first */
}

/* Whatever turns this from false to true kicks the hub. */
static bool has_room(const ph_hub *h, ph_job_class cls, ph_job_need need) {
  if (need == PH_NEEDS_BYTES) return has_bytes(h, cls);
  if (ph__is_class_paused(h, cls)) return false;
  if (need == PH_NEEDS_SLOT) return has_bytes(h, cls) && has_slot(h, cls);
  if (need == PH_NEEDS_DISK) return ph__disk_room(h, 1) > 0;
  return true;
}

/* ---- Jobs */

static ph_job_class class_of(const ph_job *job, ph_job_class cls) {
  ph_job_class least = job->promotion;
  return least > cls ? least : cls;
}

bool ph__job_may_run(const ph_hub *h, const ph_job *job, ph_job_class cls, ph_job_need need) {
  return has_room(h, class_of(job, cls), need);
}

/* Of promoted jobs the latest goes first, so that a request does not wait behind a whole find. */
void ph__job_submit(ph_hub *h, ph_job *job, ph_job_class cls, ph_job_need need, ph_job_step *step) {
  ph_scheduler *s = &h->durable.scheduler;
  cls = class_of(job, cls);
  PH_ASSERT(cls != PH_JOB_AWAITED);
  PH_ASSERT(need != PH_NEEDS_BYTES || job->bytes == 0);
  ph_list *queue = &s->queues[cls][need];
  if (cls == PH_JOB_UNHURRIED && ph_list_empty(queue))
    ph__scheduler_pause(h, cls, ph_due(h->env, UNHURRIED_MS));
  job->step = step;
  ph_list_remove(&job->list);
  ph_list_push(job->promotion ? queue->next : queue, &job->list);
  s->pending |= 1u << cls;
  if (has_room(h, cls, need)) ph__kick(h);
}

void ph__job_hold(ph_hub *h, ph_job *job, uint64_t bytes) {
  ph_scheduler *s = &h->durable.scheduler;
  if (job->round != s->round) {
    job->round = s->round;
    job->bytes = 0;
    job->has_slot = false;
  }
  PH_ASSERT(s->bytes >= job->bytes);
  s->bytes -= job->bytes;
  job->bytes = bytes < UINT32_MAX ? (uint32_t)bytes : UINT32_MAX;
  s->bytes += job->bytes;
  s->progress_at = ph_now(h->env);
  ph__kick(h);
}

void ph__job_begin(ph_hub *h, ph_job *job) {
  ph__job_hold(h, job, 0);
  h->durable.scheduler.slots += !job->has_slot;
  job->has_slot = true;
}

void ph__job_release(ph_hub *h, ph_job *job) {
  if (!job->bytes && !job->has_slot) return;
  ph__job_hold(h, job, 0);
  PH_ASSERT(h->durable.scheduler.slots >= job->has_slot);
  h->durable.scheduler.slots -= job->has_slot;
  job->has_slot = false;
}

bool ph__job_promote(ph_hub *h, ph_job *job, ph_job_class cls) {
  ph_scheduler *s = &h->durable.scheduler;
  PH_ASSERT(cls >= PH_JOB_SOUGHT && s->awaited <= MOST_AWAITED);
  if (s->awaited == MOST_AWAITED) cls = PH_JOB_SOUGHT;
  if (cls <= (ph_job_class)job->promotion) return false;
  s->awaited += cls == PH_JOB_AWAITED;
  job->promotion = cls;
  return true;
}

void ph__job_demote(ph_hub *h, ph_job *job) {
  h->durable.scheduler.awaited -= job->promotion == PH_JOB_AWAITED;
  job->promotion = 0;
}

/* ---- Turns */

/* Returns the number of steps. The first one is taken even if the slice is over. */
static int serve(ph_hub *h, ph_job_class cls, ph_job_need need, int most) {
  ph_list *queue = &h->durable.scheduler.queues[cls][need];
  int steps = 0;
  for (; !ph_list_empty(queue) && has_room(h, cls, need); steps++) {
    if (steps == most || (!ph__budget_has_time(h) && steps > 0)) {
      ph__kick(h);
      break;
    }
    ph_job *job = PH_POP(ph_job, queue, list);
    job->step(h, job);
  }
  return steps;
}

static int serve_class(ph_hub *h, ph_job_class cls, int most) {
  ph_scheduler *s = &h->durable.scheduler;
  int steps = 0;
  if (!(s->pending >> cls & 1)) return 0;
  s->pending &= ~(1u << cls);
  for (ph_job_need need = 0; need < PH_JOB_NEEDS; need++) {
    steps += serve(h, cls, need, most);
    if (!ph_list_empty(&s->queues[cls][need])) s->pending |= 1u << cls;
  }
  return steps;
}

static int serve_unhurried(ph_hub *h) {
  int batch = ph_list_empty(&h->children.queue) ? STEPS : UNHURRIED_FEW;
  int steps = serve_class(h, PH_JOB_UNHURRIED, batch);
  if (steps == batch) ph__scheduler_pause(h, PH_JOB_UNHURRIED, ph_due(h->env, UNHURRIED_MS));
  return steps;
}

static void serve_all(ph_hub *h) {
  ph_scheduler *s = &h->durable.scheduler;
  int steps = serve_class(h, s->first, 1);
  for (ph_job_class cls = PH_JOB_AWAITED; cls-- > 0;)
    steps += cls == PH_JOB_UNHURRIED ? serve_unhurried(h) : serve_class(h, cls, STEPS);
  if (steps > 0) s->first = (s->first + 1) % PH_JOB_CLASSES;
}

static uint64_t end_stall(ph_hub *h) {
  ph_scheduler *s = &h->durable.scheduler;
  if (!s->bytes && !s->slots) return PH_NEVER;
  uint64_t stalls_at = s->progress_at + PH_MS(STALLED_MS);
  if (ph_now(h->env) < stalls_at) return stalls_at;
  s->round++;
  s->bytes = 0;
  s->slots = 0;
  ph__kick(h);
  return PH_NEVER;
}

uint64_t ph__scheduler_run(ph_hub *h) {
  ph_scheduler *s = &h->durable.scheduler;
  if (s->pending) serve_all(h);
  s->slice_ends_at = 0;
  uint64_t next = end_stall(h);
  for (ph_job_class cls = 0; s->paused >> cls; cls++) {
    if (!ph__is_class_paused(h, cls)) continue;
    if (ph_now(h->env) >= s->resumes_at[cls]) {
      s->paused &= ~(1u << cls);
      ph__kick(h);
    } else if (s->resumes_at[cls] < next) {
      next = s->resumes_at[cls];
    }
  }
  return next;
}

void ph__scheduler_init(ph_hub *h) {
  for (ph_job_class cls = 0; cls < PH_JOB_CLASSES; cls++)
    for (ph_job_need need = 0; need < PH_JOB_NEEDS; need++)
      ph_list_init(&h->durable.scheduler.queues[cls][need]);
}

void ph__scheduler_end(ph_hub *h) {
  ph_scheduler *s = &h->durable.scheduler;
  PH_ASSERT(s->bytes == 0 && s->slots == 0 && s->awaited == 0);
  ph__fence_end(&s->stored);
}
