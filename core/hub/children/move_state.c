#include "hub/children/move_state.h"

#include "hub/internal.h"

#define STEP(name) (1u << PH_AWAITS_##name)
#define KIND(name) (1u << PH_MV_##name)

/* A failed departure backs off, or restarts the child here if its process has ended. */
#define FAILS (STEP(RETRY) | STEP(START))
/* An incoming child may run before all steps are done: COMMIT needs no state, and a child without a
 * peer needs no COMMIT. A child that has restarted here then backs off, and departs again. */
#define RUNS (STEP(ACKS) | STEP(RETRY))

/* A step that follows itself repeats its message, or fails again. */
static const struct {
  const char *name;
  unsigned next;
} steps[PH_MOVE_STEPS] = {
    [PH_AWAITS_NOTHING] = {"nothing", STEP(READY) | STEP(BARRIER) | STEP(START) | STEP(ACKS)},

    [PH_AWAITS_READY] = {"ready", STEP(READY) | STEP(BARRIER) | STEP(RETRY)},
    [PH_AWAITS_BARRIER] = {"barrier", STEP(CAPTURE) | FAILS},
    [PH_AWAITS_CAPTURE] = {"capture", STEP(EXIT) | STEP(PREPARED) | STEP(TAKEN) | FAILS},
    [PH_AWAITS_EXIT] = {"exit", STEP(PREPARED) | FAILS},
    [PH_AWAITS_PREPARED] = {"prepared", STEP(PREPARED) | STEP(TAKEN) | FAILS},
    [PH_AWAITS_TAKEN] = {"taken", STEP(TAKEN) | STEP(PREPARED) | FAILS},
    [PH_AWAITS_RETRY] = {"retry", STEP(READY) | STEP(BARRIER) | STEP(PREPARED) | FAILS},

    [PH_AWAITS_START] = {"start", STEP(START) | STEP(STATE) | RUNS},
    [PH_AWAITS_STATE] = {"state", STEP(ALTER) | STEP(START) | RUNS},
    [PH_AWAITS_ALTER] = {"alter", STEP(COMMIT) | STEP(START) | RUNS},
    [PH_AWAITS_COMMIT] = {"commit", STEP(START) | RUNS},
    [PH_AWAITS_ACKS] = {"acks", 0},
};

#define SENDS    (STEP(BARRIER) | STEP(CAPTURE) | STEP(PREPARED) | STEP(TAKEN) | STEP(RETRY))
#define STARTS   (STEP(START) | STEP(STATE) | STEP(ALTER) | STEP(COMMIT))
#define OUTGOING (KIND(DEPARTURE) | KIND(MERGE))
#define LOCAL    (KIND(RESTART) | KIND(RESTORE))

static const struct {
  const char *name;
  unsigned steps; /* that a move of this kind has */
  unsigned next;  /* other kinds that it may become */
} kinds[PH_MV_KINDS] = {
    [PH_MV_DEPARTURE] = {"departure", STEP(READY) | STEP(EXIT) | SENDS, KIND(MERGE) | LOCAL},
    [PH_MV_MERGE] = {"merge", STEP(EXIT) | SENDS, KIND(DEPARTURE) | LOCAL},
    [PH_MV_ARRIVAL] = {"arrival", STARTS | STEP(ACKS), LOCAL},
    [PH_MV_TAKEOVER] = {"takeover", STEP(ACKS), 0},
    [PH_MV_RESTART] = {"restart", STARTS, OUTGOING},
    [PH_MV_RESTORE] = {"restore", STARTS, OUTGOING},
};

static bool is_permitted(const ph_move *m, ph_move_kind kind, ph_move_step step) {
  if (!(kinds[kind].steps & 1u << step)) return false;
  bool follows = steps[m->step].next & 1u << step;
  if (kind == m->kind) return follows;
  return (kinds[m->kind].next & 1u << kind) && (follows || step == m->step);
}

void ph__move_enters(ph_move *m, ph_move_kind kind, ph_move_step step) {
  PH_ASSERTF(is_permitted(m, kind, step), "child %.*s: %s awaiting %s -> %s awaiting %s",
             (int)m->child->row->id_len, m->child->row->id, kinds[m->kind].name,
             steps[m->step].name, kinds[kind].name, steps[step].name);
  m->kind = kind;
  m->step = step;
}

void ph__move_awaits(ph_move *m, ph_move_step step) {
  ph__move_enters(m, m->kind, step);
}

void ph__move_turns_local(ph_move *m, ph_move_step step) {
  if (ph__is_outgoing(m)) {
    m->failed = m->peer;
    m->failed_kind = m->kind;
  }
  m->peer = NULL;
  ph__move_enters(m, m->child->spec->durable ? PH_MV_RESTORE : PH_MV_RESTART, step);
}
