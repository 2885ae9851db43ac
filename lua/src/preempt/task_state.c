/* The permitted transitions of a task, and who may resume its coroutine in each state. A task is a
 * coroutine that phub runs, or that waits in phub. context/context.h explains the states.
 *
 * A resume by the program that the state does not permit gets phub.future.waiting, and may change
 * the state (process/user_wait.c). A resume that takes a PREEMPTED coroutine of the program from
 * the event loop releases its task. A coroutine whose caller waits with it has no task of its own
 * (suspended.h). */
#include "preempt/task_state.h"

#define TO(name)   (1u << LPH_##name)
#define BY_PROGRAM (LPH_BY_OWNER | LPH_BY_OTHERS)
/* Where the wait of a coroutine of the user's begins. */
#define TO_FOREIGN_WAIT                                                                            \
  (TO(PLAIN_WAITING) | TO(STEPPED_WAITING) | TO(LOOPED_WAITING) | TO(LOOPED_RECEIVING))

/* A task may be released, and become IDLE, in any state. It may be closed in any state but RUNNING
 * and CLOSING. */
const lph_state_rule lph_state_rules[] = {
    [LPH_IDLE] = {"idle", 0, TO(READY) | TO_FOREIGN_WAIT},
    [LPH_HELD] = {"held", 0, TO(READY)},
    [LPH_READY] = {"ready", LPH_BY_SCHEDULER, TO(RUNNING) | TO(HELD)},
    [LPH_RUNNING] = {"running", 0,
                     TO(READY) | TO(PREEMPTED) | TO(WAITING) | TO(RECEIVING) | TO_FOREIGN_WAIT |
                         TO(CANCELLED) | TO(FINISHED)},
    [LPH_PREEMPTED] = {"preempted", LPH_BY_SCHEDULER, TO(RUNNING)},
    [LPH_WAITING] = {"waiting", 0, TO(WOKEN)},
    [LPH_RECEIVING] = {"receiving", 0, TO(WOKEN)},
    [LPH_WOKEN] = {"woken", LPH_BY_SCHEDULER, TO(RUNNING)},
    [LPH_PLAIN_WAITING] = {"plain waiting", 0,
                           TO(PLAIN_WOKEN) | TO(STEPPED_WAITING) | TO(FINISHED)},
    [LPH_PLAIN_WOKEN] = {"plain woken", LPH_BY_SCHEDULER | LPH_BY_OWNER,
                         TO(RUNNING) | TO(STEPPED_WOKEN) | TO(FINISHED)},
    [LPH_STEPPED_WAITING] = {"stepped waiting", 0,
                             TO(STEPPED_WOKEN) | TO(PLAIN_WAITING) | TO(CANCELLED) | TO(FINISHED)},
    [LPH_STEPPED_WOKEN] = {"stepped woken", BY_PROGRAM, TO(RUNNING) | TO(CANCELLED) | TO(FINISHED)},
    [LPH_LOOPED_WAITING] = {"looped waiting", 0, TO(LOOPED_WOKEN) | TO(FINISHED)},
    [LPH_LOOPED_RECEIVING] = {"looped receiving", 0, TO(LOOPED_WOKEN) | TO(FINISHED)},
    [LPH_LOOPED_WOKEN] = {"looped woken", BY_PROGRAM, TO(RUNNING) | TO(FINISHED)},
    [LPH_CANCELLED] = {"cancelled", 0, TO(FINISHED)},
    [LPH_CLOSING] = {"closing", 0, TO(FINISHED)},
    [LPH_FINISHED] = {"finished", 0, TO(READY)},
};

void lph_check_transition(const lph_task *t, lph_state to) {
  const lph_state_rule *from = &lph_state_rules[t->state];
  bool is_active = t->state == LPH_RUNNING || t->state == LPH_CLOSING;
  unsigned next = from->next | TO(IDLE) | (is_active ? 0 : TO(CLOSING));
  bool is_foreign_wait = to >= LPH_PLAIN_WAITING && to <= LPH_LOOPED_WOKEN;
  bool is_own_wait = to >= LPH_WAITING && to <= LPH_WOKEN;
  PH_VERIFYF(next & 1u << to, "task: %s -> %s", from->name, lph_state_rules[to].name);
  PH_VERIFY(t->kind == LPH_T_FOREIGN ? !is_own_wait : !is_foreign_wait);
  PH_VERIFY((to == LPH_PREEMPTED) == (t->stopped > 0));
}
