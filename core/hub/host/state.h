/* Saved states as hosts see them from outside a child's callbacks: states that the code cannot use,
 * and reads and replacements by operators. */
#ifndef PH_HUB_STATE_H
#define PH_HUB_STATE_H

#include "hub/host/hub.h"

/* A durable instance cannot use the state of its PH_C_ALTER or PH_C_MERGE, which other code may be
 * able to. The hub keeps that state, ends the instance and lets another node try. reason: borrowed.
 * A state that is newer than the code is usual during a deploy. */
void ph_hub_cannot_migrate(ph_proc *p, ph_bytes *reason, bool is_newer);

/* An instance that is not durable has refused the state of its PH_C_ALTER. That is a loss if the
 * instance counts as running already. */
void ph_hub_state_refused(const ph_proc *p, const ph_msg *alter);

/* True if the process of this start is to take over a moved or saved state. */
bool ph_hub_start_awaits_state(ph_hub *h, uint64_t token);
/* True if later starts of the same child will be, as far as its spec and the strategy tell. */
bool ph_hub_start_will_await_state(ph_hub *h, uint64_t token);
/* Sets ph_entry.needs_timers for the function of this start. */
void ph_hub_start_needs_timers(ph_hub *h, uint64_t token);

/* As ph_hub_record, for the next ph_child_save. After PH_ENOMEM, no record is pending. */
[[nodiscard]] int ph_child_put_record(ph_child *c, ph_key key, ph_key value);

bool ph_hub_is_durable(ph_hub *h, const char *id, size_t len);
/* True if a child on any node has opened its saved state, or this node lists a durable static one.
 */
bool ph_hub_has_savers(const ph_hub *h);
ph_hub *ph_child_hub(const ph_child *c);

/* When a timer wakes the child that sleeps on this node, in ms of the wall clock. 0: none does. */
uint64_t ph_hub_wake_at(ph_hub *h, const char *id, size_t len);

/* ---- For operators, on the node that holds the child: requests/state.c
 *
 * A state is a packed value followed by a map of its records, if it has any. The errors are:
 * PH_EAGAIN: the waiter with that ref is woken when the function can be called again. PH_EBUSY: the
 * child starts, ends or moves, or another node has it. PH_ENOTFOUND: the child does not save.
 * PH_EPARTITIONED, PH_ENOMEM. */

/* Which records come with a state. */
typedef enum ph_extent {
  PH_BARE,        /* only an actor's incarnation, and the summary of its rows */
  PH_WITH_TIMERS, /* all that an instance begins with */
  PH_WITH_ROWS    /* those, and the rows of an actor */
} ph_extent;

/* The waiter gets the state as a reply, once it is committed and is known to have been the latest
 * one. The reply is empty if the child has saved nothing yet. */
[[nodiscard]] int ph_hub_read_state(ph_hub *h, const char *id, size_t len, ph_ref waiter,
                                    ph_extent extent);
/* The state that ph_hub_replace_state would replace now (owned), or NULL. It may be uncommitted. */
[[nodiscard]] int ph_hub_peek_state(ph_hub *h, const char *id, size_t len, ph_ref waiter,
                                    ph_bytes **state);
/* Writes a packed value, and these changes of records (PH_EMALFORMED). The instance is killed and
 * the child restarts. The waiter is woken once the write is committed; with PH_EEXIT if that is
 * unknown. */
[[nodiscard]] int ph_hub_replace_state(ph_hub *h, const char *id, size_t len, ph_ref waiter,
                                       ph_key value, ph_key changes);

#endif
