/* A hub's one scheduler for background work. Calls and their commits do not pass through it.
 *
 * A job is embedded in its owner. It waits in the queue of its class for one of the resources
 * below, and then takes one step, which may submit it again. More urgent classes go first, but
 * each class has its turn to take the first step. Classes are local: no message carries one.
 *
 * Two nodes cannot wait for each other's bytes: only the node that begins a transfer holds bytes
 * for it, and a job holds none while it waits for more. Whatever stalled jobs hold expires. */
#ifndef PH_HUB_DURABLE_SCHEDULER_H
#define PH_HUB_DURABLE_SCHEDULER_H

#include "hub/members/ack.h"

/* By rising urgency. */
typedef enum ph_job_class {
  PH_JOB_CLEANUP,   /* frees memory, or deletes a cache */
  PH_JOB_MOVE,      /* a sleeper's claim, while both of its copies are safe */
  PH_JOB_REPAIR,    /* any other claim of a sleeper, and the copy that follows a claim */
  PH_JOB_COPY,      /* a step of a transfer that an awake child may depend on */
  PH_JOB_UNHURRIED, /* a first write, delayed so that it can share the commit of a first call */
  PH_JOB_SOUGHT,    /* by promotion: a find or a due timer waits, perhaps for thousands */
  PH_JOB_AWAITED,   /* by promotion: a request waits for this very job, which is never queued */
  PH_JOB_CLASSES
} ph_job_class;

typedef enum ph_job_need {
  PH_NEEDS_TIME,  /* only a part of the turn's slice, like all others */
  PH_NEEDS_DISK,  /* room in the next write to the disk: see ph__disk_spend */
  PH_NEEDS_BYTES, /* room for a copy in memory and on the links: see ph__job_hold */
  PH_NEEDS_SLOT,  /* the same, and a place among the claims under way: see ph__job_begin */
  PH_JOB_NEEDS
} ph_job_need;

typedef struct ph_job ph_job;
typedef void ph_job_step(ph_hub *h, ph_job *job);

struct ph_job { /* begins zeroed, with an initialised list */
  ph_list list; /* removing it cancels the step */
  ph_job_step *step;
  uint32_t bytes;         /* that it holds */
  uint32_t round : 28;    /* what it holds counts only in this ph_scheduler.round */
  uint32_t promotion : 3; /* its least ph_job_class; 0: none */
  bool has_slot : 1;
};

typedef struct ph_scheduler {
  ph_list queues[PH_JOB_CLASSES][PH_JOB_NEEDS];
  unsigned pending;                    /* a bit for each class that may have queued jobs */
  unsigned paused;                     /* a bit for each class that waits for `resumes_at` */
  uint64_t resumes_at[PH_JOB_CLASSES]; /* ns */
  ph_job_class first;                  /* takes the first step of the next turn */
  uint64_t slice_ends_at;              /* ns; 0: this turn has had no background work */
  size_t awaited;                      /* jobs with that promotion */

  uint32_t round : 28;  /* rises after a stall */
  uint64_t bytes;       /* that the jobs of this round hold */
  size_t slots;         /* likewise */
  uint64_t progress_at; /* when a job last took or released something, ns */

  size_t disk_bytes; /* that background work has added to the writes until `stored` */
  ph_fence stored;
} ph_scheduler;

/* ---- Jobs */

/* Replaces an earlier submission. Work that ph__job_may_run allows may also run at once. */
void ph__job_submit(ph_hub *h, ph_job *job, ph_job_class cls, ph_job_need need, ph_job_step *step);
bool ph__job_may_run(const ph_hub *h, const ph_job *job, ph_job_class cls, ph_job_need need);
void ph__job_begin(ph_hub *h, ph_job *job); /* takes a slot */
/* Replaces the bytes that it held. A copy holds its size from before it is read until the other
 * node has stored it, so all copies together exceed their limit by at most one. */
void ph__job_hold(ph_hub *h, ph_job *job, uint64_t bytes);
void ph__job_release(ph_hub *h, ph_job *job); /* all that it holds */
/* To SOUGHT or AWAITED. True: its class has risen, so its owner runs or submits it again. */
bool ph__job_promote(ph_hub *h, ph_job *job, ph_job_class cls);
void ph__job_demote(ph_hub *h, ph_job *job);

/* ---- Resources */

/* False: the slice is over, and the hub takes another turn. Take one step before asking, or earlier
 * work may use up every slice. A simulated clock stands still, so limit the steps too. */
bool ph__budget_has_time(ph_hub *h);
size_t ph__budget_bytes(const ph_hub *h); /* for copies under way, and for one write to the disk */
bool ph__budget_is_negligible(const ph_hub *h, uint64_t bytes); /* Such a copy needs no hold. */
/* Counts bytes that were added to the next write, which calls wait for too, and asks for it. */
void ph__disk_spend(ph_hub *h, size_t bytes);
size_t ph__disk_room(const ph_hub *h, size_t budgets); /* what is left of so many budgets */

/* ---- The scheduler */

void ph__scheduler_init(ph_hub *h);
uint64_t ph__scheduler_run(ph_hub *h); /* ends the turn's slice */
/* The class begins nothing before `until`, in ns. Work under way still gets its bytes. */
void ph__scheduler_pause(ph_hub *h, ph_job_class cls, uint64_t until);
bool ph__is_class_paused(const ph_hub *h, ph_job_class cls);
bool ph__has_jobs(const ph_hub *h, ph_job_need need); /* that wait for it */
void ph__scheduler_end(ph_hub *h);

#endif
