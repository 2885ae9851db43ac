/* What the host needs of a hub for children with `exactly_once` (doc/dev/once_protocol.md).
 *
 * The host keeps their journals, outboxes and receipts as keyed records. The hub's part is that no
 * record is deleted early: such a child is restarted after every exit that it has not announced,
 * and a stop only asks it to end. */
#ifndef PH_HUB_ONCE_H
#define PH_HUB_ONCE_H

#include "hub/host/hub.h"

/* False if both sides of a partition may commit. An observer that sees no member cannot tell, and
 * leaves the answer to the node that would run the child. */
bool ph_hub_is_linearizable(ph_hub *h);
bool ph_hub_is_stopping(const ph_hub *h);

/* A tag tells the starts of one id apart. Tags are odd, so an even number matches no start. With a
 * database, the tag is the token of the child's row instead (PH_DB_TOKEN). */
uint64_t ph_row_start_tag(const ph_hub *h, const ph_row *r);
/* False if the start is that of a restore or of a static list, and so may continue another one. */
bool ph_row_is_requested(const ph_hub *h, const ph_row *r);
enum { PH_TAG_IN_DOUBT = 4 }; /* a stop with this tag ends nothing, and fails with PH_ETIMEOUT */
void ph_op_bind(ph_op *op, uint64_t tag); /* The stop that was added last ends no other start. */

const ph_spec *ph_child_spec(const ph_child *c);
/* True if the child's process has exactly_once, or is about to get it. A changed `child_specs` may
 * have removed the field. A process still gets it if the register has a journal, a cast or an ended
 * state, and then only finishes that work (lua/phub/app/once/removal.lua). */
bool ph_child_is_exactly_once(const ph_child *c);
bool ph_child_restarts(const ph_child *c, const ph_bytes *reason); /* by its spec's `restart` */

/* The rest is for a durable child that has a process. */

/* The state followed by a map of the few records that belong to it, owned. NULL: it has none.
 * PH_ENOMEM */
[[nodiscard]] int ph_child_read(ph_child *c, ph_bytes **value);

/* The other records are borrowed until the next save. A child that has lost its register has none.
 */
typedef struct ph_named {
  ph_key name, value;
} ph_named;
bool ph_child_has_register(const ph_child *c);
bool ph_child_next_message(const ph_child *c, ph_index_iter *it, ph_named *out);
/* An iteration may go on after a save, but may then miss or repeat keys. */
bool ph_child_next_key(const ph_child *c, ph_index_iter *it, ph_named *out, uint64_t *hash);
bool ph_child_find_key(const ph_child *c, uint64_t hash, ph_named *out);
size_t ph_row_count_keys(const ph_row *r); /* that take this node's memory, also as a replica */

typedef struct ph_key_counts {
  size_t unsealed, unsealed_bytes;
  size_t sealed; /* in segments: see hub/host/segment.h */
} ph_key_counts;
ph_key_counts ph_child_count_keys(const ph_child *c);
bool ph_child_next_index(const ph_child *c, ph_index_iter *it, ph_named *out);
bool ph_child_next_segment(const ph_child *c, ph_index_iter *it, ph_key *key);
/* True if the storage takes segments. Otherwise asks for its conversion. */
bool ph_child_may_seal(const ph_child *c);
/* The body, owned. PH_EAGAIN: ask again when the waiter is woken. PH_ENOTFOUND: the records lack
 * that segment. Any other error may pass. */
[[nodiscard]] int ph_child_read_segment(const ph_child *c, ph_key key, ph_ref waiter,
                                        ph_bytes **body);
ph_key ph_child_record(const ph_child *c, ph_key key); /* by its packed key; empty: there is none */

/* Each save restarts the idle time of a child with `sleep_after`. Housekeeping undoes that with
 * these two, so a child that has woken for nothing else falls asleep again. */
uint64_t ph_child_last_use(const ph_child *c);
void ph_child_restore_last_use(const ph_child *c, uint64_t time);

/* The process is about to exit, and the child ends for good. As after a final ph_ending, replies
 * from now on wait for the tombstone. cause: that of the stop that has asked, or 0. */
void ph_child_announce_end(ph_child *c, uint64_t cause);
/* If this instance announces its end, the next child of the id inherits the register. `op` is a
 * start of that child in the same hub. Returns the hash of its spec. */
uint64_t ph_child_set_successor(ph_child *c, const ph_op *op);
uint64_t ph_child_spec_hash(const ph_child *c);
/* Stays the same while a stop waits for this child, and differs for its successor. */
uint64_t ph_child_stop_target(const ph_child *c);
/* Stays the same while only this node's instances of the child write the register. 0: the writes of
 * this instance may have been dropped. */
uint64_t ph_child_opening(ph_child *c);
/* The process is about to exit in order to discard a callback. The child restarts without delay. */
void ph_child_expect_rollback(ph_child *c);

/* What a child is doing decides how long a move or a shutdown waits for it. */
typedef enum ph_activity : uint8_t {
  PH_ACTIVITY_IDLE,
  PH_ACTIVITY_CALLBACK, /* the signal to shut down waits, for at most the child's `shutdown` */
  PH_ACTIVITY_STEP,     /* a step runs, or its result is not saved: see ph_child_begin_step */
  PH_ACTIVITY_SUSPENDED /* it will read no message, so nothing waits for it */
} ph_activity;
void ph_child_set_activity(ph_child *c, ph_activity activity); /* any but PH_ACTIVITY_STEP */

/* The next instance would repeat a step whose result is not saved. So a move waits for the step
 * however long it takes, and a leaving node until its own time is over. False: the child has used
 * up its `shutdown` already. It is about to be stopped, and must leave the step to the next
 * instance. `name` is for the log. */
[[nodiscard]] bool ph_child_begin_step(ph_child *c, ph_key name);

#endif
