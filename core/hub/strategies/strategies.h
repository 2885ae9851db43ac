/* Which strategies there are, and which ones a hub goes by. What a strategy is:
 * hub/host/strategy.h.
 *
 * Each of phub's own is a file here, and is declared and named in the list of its kind in
 * selection.c. option.c: strategies as data. selection.c: those that apply. host.c: what those of
 * the host have in common. consult.c: phub's own, when one of the host's asks them. observer.c:
 * what a hub that runs no children goes by. */
#ifndef PH_HUB_STRATEGIES_H
#define PH_HUB_STRATEGIES_H

#include "hub/children/children.h"
#include "hub/children/handover.h"
#include "hub/host/strategy.h"
#include "hub/placement/placement.h"

typedef struct ph_acting { /* a strategy and its state in a hub */
  const ph_strategy *is;   /* NULL: none */
  void *self;
} ph_acting;

typedef struct ph_strategies { /* those of a hub */
  ph_acting of[PH_KINDS];
  ph_bytes *data; /* two hubs have the same strategies if these bytes are equal */
} ph_strategies;

typedef struct ph_rules { /* which strategies a hub goes by: see selection.c */
  ph_strategies given;    /* its own */
  ph_strategies apply;    /* those of the member that has run longest */
  /* Those of phub's that a strategy of the host's asks: they gather what their answers rest on. */
  ph_acting consulted[PH_KINDS];
  uint64_t leader; /* names that member, and the start of its hub */
  bool mismatch;   /* this node lacks one of those, and so the hub runs nothing */
  char *why;       /* the same for people; may be NULL */
  /* An observer */
  bool has_observed;    /* it has had a member */
  bool observed_quorum; /* its last members had a quorum strategy, or else its own configuration has
                         */
} ph_rules;

/* ---- option.c */
enum { PH_LACKING = 128, PH_STRATEGY_TEXT = 256, PH_STRATEGIES_MAX = 64 * 1024 };
/* Reads data (NULL: the default strategies) and makes their states, which have yet to begin.
 * PH_EMISMATCH: this release lacks a strategy or an option, or cannot use its value; `lacking`, of
 * PH_LACKING bytes, then says which. */
[[nodiscard]] int ph__strategies_read(const ph_hub *h, const void *p, size_t n, ph_strategies *out,
                                      char *lacking);
void ph__strategies_free(const ph_env *env, ph_strategies *s); /* those that do not act */
/* One of phub's own, and its state; NULL: the default one */
[[nodiscard]] int ph__strategy_read(const ph_env *env, ph_kind kind, const void *p, size_t n,
                                    ph_acting *out);
void ph__strategy_free(const ph_env *env, const ph_acting *s); /* its state */
/* Have both the same strategy of this kind, with the same options? */
bool ph__strategies_same(const ph_strategies *a, const ph_strategies *b, ph_kind kind);
void ph__strategy_text(const ph_strategies *s, ph_kind kind, char out[PH_STRATEGY_TEXT]);
uint64_t ph__option_ms(double ms); /* the value of a PH_OPTION_MS, rounded up */

/* ---- selection.c */
[[nodiscard]] int ph__strategies_begin(ph_hub *h, const void *p, size_t n); /* a new hub's own */
void ph__strategies_end(ph_hub *h);
/* Another view: whose strategies apply? 1: others than before; PH_ENOMEM: they were not made. */
[[nodiscard]] int ph__strategies_view(ph_hub *h);
/* Is there a hub that does not leave, and has some that this one lacks? */
bool ph__lacks_theirs(ph_hub *h);
void ph__work_again(ph_hub *h);              /* there is none any more */
uint64_t ph__sync_interval(const ph_hub *h); /* ms */
/* Begins a message to the strategy `name` of another node: ph__send it. */
void ph__strategy_says(ph_hub *h, const char *name, ph_buf *b, uint32_t fields);
ph_on_message ph__on_strategy, ph__on_sync;
/* The member of the view that has run longest; one that leaves only if all leave. */
ph_member *ph__leader(ph_hub *h);

/* ---- consult.c */
/* The state of this one, if it applies or is consulted; or NULL */
void *ph__strategy_state(const ph_hub *h, ph_kind kind, const ph_strategy *t);
void ph__consulted_end(ph_hub *h);

/* ---- observer.c */
/* What an observer has in place of the members' strategy; NULL: it goes by theirs. */
const ph_strategy *ph__observers_own(ph_kind kind);

/* ---- hot_swap.c */
extern const ph_move_how ph__hot_with_state; /* with `handover`, and the other defaults */

/* ---- cold_swap.c */
void ph__cold_swap_parts(ph_hub *h, ph_child *c, bool handover); /* see ph_hub_part */

/* ---- linearizable.c */
/* For an observer: notes whether these strategies, as data, include a quorum strategy. */
void ph__observe_quorum(ph_hub *h, const void *strategies, size_t n);

#endif
