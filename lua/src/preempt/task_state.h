/* The state machine of a task. The state changes only through lph_task_becomes, and decides who may
 * resume the task's coroutine. Checked builds assert both. */
#ifndef LPH_TASK_STATE_H
#define LPH_TASK_STATE_H

#include "base/invariant.h"
#include "context/context.h"

typedef enum lph_resumer_kind {
  LPH_BY_SCHEDULER = 1, /* phub's event loop, through lph_resume */
  LPH_BY_OWNER = 2,     /* the program, in the process that has begun the wait */
  LPH_BY_OTHERS = 4     /* the program, in another process */
} lph_resumer_kind;

typedef struct lph_state_rule {
  const char *name;
  unsigned resumers; /* a set of lph_resumer_kind */
  unsigned next;     /* a set of lph_state */
} lph_state_rule;

extern const lph_state_rule lph_state_rules[];

void lph_check_transition(const lph_task *t, lph_state to);

static inline void lph_task_becomes(lph_task *t, lph_state state) {
  if (PH_CHECKED) lph_check_transition(t, state);
  t->state = state;
}

static inline bool lph_may_resume(const lph_task *t, lph_resumer_kind who) {
  return lph_state_rules[t->state].resumers & who;
}

/* The event loop continues its coroutine after the wait, unless the process does so first. */
static inline bool lph_is_plain(const lph_task *t) {
  return t->state == LPH_PLAIN_WAITING || t->state == LPH_PLAIN_WOKEN;
}

/* Only the program continues its coroutine. */
static inline bool lph_is_stepped(const lph_task *t) {
  return t->state == LPH_STEPPED_WAITING || t->state == LPH_STEPPED_WOKEN;
}

/* Another library's loop continues its coroutine. */
static inline bool lph_is_looped(const lph_task *t) {
  return t->state == LPH_LOOPED_WAITING || t->state == LPH_LOOPED_RECEIVING ||
         t->state == LPH_LOOPED_WOKEN;
}

/* Its coroutine runs beside that of a process, in the name of that process. */
static inline bool lph_is_extra(const lph_task *t) {
  return t->kind == LPH_T_FOREIGN || t->kind == LPH_T_CALLBACK;
}

#endif
