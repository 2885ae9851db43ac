/* The trial of one start function (trial.h). It follows one child, the witness.
 *
 * A child that has failed on this node is the witness in preference to one that has not. So a
 * release that breaks only some children does not pass because of the others. Once such a witness
 * has stayed up, the failures before it count as having had the same cause.
 *
 * Time never leads from STARTS or FAILS to a state that lets a deploy go on. */
#ifndef PH_HUB_TRIAL_FUNCTION_H
#define PH_HUB_TRIAL_FUNCTION_H

#include "hub/host/trial.h"
#include "hub/internal.h"

typedef enum ph_trial_state {
  PH_TRIAL_SEEKS,   /* there is no witness, and the next survey may offer one */
  PH_TRIAL_AWAITS,  /* the witness is on its way, and its code has not been called here */
  PH_TRIAL_STARTS,  /* its start function runs, or it takes its state over */
  PH_TRIAL_FAILS,   /* it has not come up, or has crashed, and is tried again */
  PH_TRIAL_WATCHES, /* it runs */
  PH_TRIAL_PASSED,  /* it has stayed up, but a crash still counts */
  PH_TRIAL_CLOSED,  /* later failures are not due to the deploy */
  PH_TRIAL_UNTRIED, /* there is no witness, for the reason in `excuse` */
  PH_TRIAL_STATES
} ph_trial_state;

/* How a child can become a witness. The later, the better. */
typedef enum ph_offer {
  PH_OFFER_NONE,
  PH_OFFER_AWAKE,  /* it can be borrowed */
  PH_OFFER_ASLEEP, /* it can be borrowed, and no caller notices */
  PH_OFFER_COMING, /* the strategy sends it here */
  PH_OFFER_SLEEPS_HERE,
  PH_OFFER_STARTS_HERE,
  PH_OFFER_RUNS_HERE
} ph_offer;

typedef struct ph_child_id {
  uint16_t len; /* 0: none */
  char text[PH_MAX_ID];
} ph_child_id;

/* Which nodes the labels admit for the children of a start function. */
typedef enum ph_trial_scope : uint8_t {
  PH_SCOPE_UNKNOWN,
  PH_SCOPE_THIS_NODE,
  PH_SCOPE_SHARED
} ph_trial_scope;

typedef struct ph_function_trial {
  ph_hub *hub;
  ph_entry *entry;
  ph_trial_state state;
  uint64_t since;    /* in this state, ns; WATCHES and PASSED: since when the witness is up */
  ph_outcome excuse; /* UNTRIED */
  bool is_required;  /* see ph_verdict */
  bool has_worked;   /* by testimony, so that even an absent module counts against this node */
  bool was_crashing; /* one of its children, before the restart */
  bool has_fetched;  /* a witness that had not failed; one such attempt is enough */
  unsigned losses;   /* of witnesses that were stopped, or have moved on */

  /* Scope: the witness */
  ph_child_id witness;
  uint64_t chosen_at;
  uint64_t failed_at;           /* when it was first seen failing here; 0: never */
  bool is_suspect;              /* it is known to work with other code, so its failure counts */
  bool is_fetched;              /* it may be pinned and woken */
  bool may_sleep, is_temporary; /* by its spec, when it last had a row */
  unsigned retries;
  uint64_t retry_at;
  ph_route wake;
  bool has_woken_here;
  bool is_missing;     /* from the database too */
  uint64_t last_token; /* of the starts that had begun when it came up */
  uint64_t read;       /* its messages, at the last step */

  /* trial.c: the best offer of the survey under way, and a hint */
  ph_offer offer;
  ph_child_id offered;
  unsigned homes_checked;
  bool is_seen_required, is_seen_worked;
  ph_trial_scope seen_scope;
  ph_child_id hinted;
  ph_hint hint;
  bool is_confined; /* by the last survey, labels keep its children from all other nodes */
} ph_function_trial;

typedef struct ph_trial_context {
  bool is_pressed; /* see ph_hub_press_trial */
  const ph_trial_host *host;
} ph_trial_context;

static inline ph_key ph__child_id_key(const ph_child_id *id) {
  return (ph_key){id->text, id->len};
}
void ph__child_id_set(ph_child_id *out, ph_key id);

void ph__function_trial_init(ph_function_trial *f, ph_hub *h, ph_entry *entry);
void ph__function_trial_deinit(ph_function_trial *f);
void ph__function_trial_step(ph_function_trial *f, const ph_trial_context *context);
/* A survey has ended, with f->offer. */
void ph__function_trial_choose(ph_function_trial *f, const ph_trial_context *context);
/* A child that is known to work with other code has failed here. */
void ph__function_trial_note_failure(ph_function_trial *f, const ph_failure *failure);
void ph__function_trial_describe(const ph_function_trial *f, ph_verdict *out);

static inline bool ph__lacks_witness(const ph_function_trial *f) {
  return f->state == PH_TRIAL_SEEKS || f->state == PH_TRIAL_UNTRIED;
}

/* Such a crash takes no pass back, and the next instance need not outlive it. It still ends a
 * watch, because the instance may have hung until then. */
static inline bool ph__is_usual_crash(const ph_function_trial *f, const ph_failure *failure) {
  return failure->is_late && (f->was_crashing || f->entry->has_crashed_elsewhere);
}

bool ph__is_pinned_elsewhere(const ph_hub *h, const ph_row *r);
bool ph__is_coming_up(const ph_child *c); /* True while the program's code starts the child. */

#endif
