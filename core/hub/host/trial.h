/* The trial of a node that has joined its cluster, on which a rolling restart waits.
 *
 * The node passes when one child of each start function that has worked under its name has come up
 * on it, and has stayed up for PH_STABLE_MS. Why a child has not done so makes no difference.
 * A later crash takes the pass back, unless the function's children also crash without this node.
 * trial_function.h follows one start function, and trial.c finds children for it.
 *
 * Other members need to know nothing of a trial: the node fetches a child with a pin. */
#ifndef PH_HUB_TRIAL_H
#define PH_HUB_TRIAL_H

#include "hub/reports/rejections.h"

typedef enum ph_outcome {
  PH_OUTCOME_PASSED,
  PH_OUTCOME_PENDING,
  PH_OUTCOME_OVERDUE, /* pending for long, although the child or its module is here */
  PH_OUTCOME_FAILED,
  PH_OUTCOME_UNLOADABLE,
  /* The start function is untried, because: */
  PH_OUTCOME_NO_CHILD,        /* no child has come, and none can be borrowed */
  PH_OUTCOME_FAILS_ELSEWHERE, /* its child fails on other nodes too */
  PH_OUTCOME_NEWER_STATE,     /* this node's code is too old for its child's state */
  PH_OUTCOMES
} ph_outcome;

typedef struct ph_verdict { /* on one start function; valid until the hub is next used */
  const ph_entry *entry;
  ph_outcome outcome;
  bool is_required;       /* false: it may be meant for other nodes, and stops no deploy */
  bool may_change;        /* within seconds, so that the verdict is worth waiting for */
  ph_rejection child;     /* the id may be empty; `fault` and `reason` count if it has failed */
  const char *load_error; /* with PH_OUTCOME_UNLOADABLE */
} ph_verdict;

typedef struct ph_trial_host {
  bool (*is_in_callback)(const ph_proc *p);
  bool (*is_exempt)(const ph_entry *entry); /* True if a deploy cannot break this function. */
} ph_trial_host;

/* Without this call a hub has no trial. Its list of static children must be complete. */
[[nodiscard]] int ph_hub_begin_trial(ph_hub *h, const ph_trial_host *host);
/* Somebody waits for the trial. Only then does it disturb children that have not failed. */
void ph_hub_press_trial(ph_hub *h);
/* True until the verdicts cover all start functions. */
bool ph_hub_is_trial_opening(ph_hub *h);
bool ph_hub_next_verdict(ph_hub *h, ph_index_iter *it, ph_verdict *out); /* `it` begins as 0 */
/* True if that member's hub had been running for some time when this one started. */
bool ph_hub_is_elder(ph_hub *h, const ph_nodeent *member);

/* What the registry of a node on trial cannot show, and other nodes or the database can. */
typedef enum ph_hint {
  PH_HINT_WORKED,  /* the child has worked under the node's name */
  PH_HINT_SPARE,   /* the child is not durable, and yet keeps its state in a move */
  PH_HINT_STORED,  /* the child sleeps in the database */
  PH_HINT_CRASHED, /* the child was crashing before the node restarted */
  PH_HINTS
} ph_hint;

typedef void ph_on_hint(void *ctx, ph_hint hint, const ph_entry *entry, ph_key id, bool is_static);
/* Lists this hub's hints for the node of that name, at most one of a kind for each start function.
 * `each` must not change the hub. PH_ENOMEM */
[[nodiscard]] int ph_hub_each_hint(ph_hub *h, ph_key name, ph_on_hint *each, void *ctx);
/* No child counts as having worked on the node of that name, until it next leaves that node. */
void ph_hub_forget_testimony(ph_hub *h, ph_key name);
/* PH_EAGAIN: the trial has not begun. PH_ENOMEM */
[[nodiscard]] int ph_hub_take_hint(ph_hub *h, ph_hint hint, ph_key module, ph_key function,
                                   ph_key id);

#endif
