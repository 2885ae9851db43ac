/* A child that moves together with its state.
 *
 * The old place and the new one each keep a record of the move. What they tell each other is a word
 * of ph_move_word. The old place alone decides: until it has said COMMIT the child is its own, and
 * a move that fails leaves the child there. See "Moves with state" in doc/dev/protocol.md.
 *
 * A captured state has one owner, which keeps it until an instance has installed it or another node
 * owns it (ph__state_release). Any other end of it is a loss, which ph__state_lost reports.
 *
 * move_state.h: the kinds and steps of a move. handover.c: the record; the state comes out of one
 * process, and into another. moves/arrive.c: the new place. moves/depart.c: the old one.
 *
 * gen_servers are asked by the messages CAPTURE and ALTER. Other processes of Lua get ordinary
 * messages, and send their answers to the hub's own process:
 *
 *   { "process_hub", "send_handover_state", receiver, id, opts }   to the old instance, which sends
 *   { "process_hub", "handover", id, { state =, opts = } }         to the receiver; this goes on to
 *                                                                  the new instance, which sends
 *   { "process_hub", "handover_confirmed", id }                    to opts.confirmation_receiver
 */
#ifndef PH_HUB_HANDOVER_H
#define PH_HUB_HANDOVER_H

#include "hub/children/move_state.h"
#include "hub/members/ack.h"

typedef enum ph_move_word {
  PH_MOVE_BEGIN = 1, /* old: start the child, and let it wait */
  PH_MOVE_READY,     /* new: it has started */
  PH_MOVE_STATE,     /* old: its state; starts the child if there was no BEGIN */
  PH_MOVE_PREPARED,  /* new: it has taken the state in */
  PH_MOVE_COMMIT,    /* old: it is yours; a leaving node may say so before PREPARED */
  PH_MOVE_TAKEN,     /* new: it is here, and every member knows */
  PH_MOVE_ABORT,     /* old: it stays here */
  PH_MOVE_REFUSED,   /* new: it cannot come here now, for this reason */
  PH_MOVE_MERGE,     /* of two holders after a heal: the state of the one that gives way */
  PH_MOVE_LOST /* new, to drained nodes: a running instance has refused the state after TAKEN */
} ph_move_word;

enum { PH_INSTALL_MS = 60000 }; /* the time that an owner has to install a state */

typedef struct ph_move_how { /* options of the migration strategy; times in ms */
  bool hot;                  /* the new instance starts before the old one ends */
  bool handover, confirm;
  bool parts; /* cold: it ends, and begins nowhere before ph__departure_lets_go */
  uint64_t retention, data_wait, start_wait;
} ph_move_how;

typedef enum ph_state_version { /* compared with that of the code which is to take it over */
                                PH_VERSION_SAME,
                                PH_VERSION_OLDER,
                                PH_VERSION_NEWER
} ph_state_version;

typedef struct ph_move {
  ph_list all; /* hub->moves.all */
  ph_list due; /* hub->moves.due: something has happened to it */
  struct ph_hub *hub;
  ph_child *child;
  ph_move_kind kind; /* both are set by ph__move_enters alone */
  ph_move_step step;
  ph_nodeent *peer; /* the other place. NULL: a restart, a restore, or a retry with no place yet */
  /* A restart or restore after a failed outgoing move: that move is retried once the child runs. */
  ph_nodeent *failed; /* its peer; NULL: nothing is retried */
  ph_move_kind failed_kind;
  uint64_t number; /* the old place's, for this move */
  ph_move_how how;
  ph_waiter ask;     /* a process that is asked for its state, or to take one in */
  ph_timer patience; /* the time that it has for that */
  uint64_t asked_at;
  uint64_t install_due; /* until when a refused state is retried, ns; 0: not refused on this node */
  ph_timer timer;
  ph_bytes *state;   /* a packed value, maybe with that of its timers behind it; NULL: none */
  uint64_t state_at; /* when the times that those timers have left were right, ns */
  ph_bytes *reason;  /* why it fails */
  ph_bytes *refusal; /* the last error of a new place, in any try */
  uint64_t said;     /* the flush that tells the new place its last word */
  ph_fence fence;    /* before TAKEN is sent; AWAITS_PREPARED: has the peer received the state? */
  ph_state_version version; /* of the state, since it was last given to a process */
  bool serves_update;       /* a merge that can be undone, and so never costs the state */
  uint8_t tries;
  uint8_t refusals;     /* by new places, since this node began to leave */
  bool is_reported;     /* the state counts as lost */
  bool has_warned;      /* of a failed try */
  bool owes_state;      /* the state has not been sent, or only over a link that has broken */
  bool committed_early; /* in this view, so that no answer to it can have been lost */
  bool answered;        /* the process that was asked has answered, or failed to: see err */
  bool late;            /* the timer has fired */
  bool insists;         /* a merge has sent its state as STATE, because the peer is stalled */
  /* Of an arrival: what the old place was when it sent the state. */
  bool from_active, from_standby, from_leaver;
  int err;
} ph_move;

static inline bool ph__is_merge(const ph_move *m) {
  return m->kind == PH_MV_MERGE;
}
static inline bool ph__is_outgoing(const ph_move *m) {
  return m->kind == PH_MV_DEPARTURE || m->kind == PH_MV_MERGE;
}
/* True for an outgoing move that is under way, and not backing off. */
static inline bool ph__is_departing(const ph_move *m) {
  return ph__is_outgoing(m) && m->step != PH_AWAITS_RETRY;
}
/* True if the child starts on this node with its state, and no other node decides any more. */
static inline bool ph__is_local(const ph_move *m) {
  return m->kind == PH_MV_RESTART || m->kind == PH_MV_RESTORE;
}
/* True after an early COMMIT, until the old place has its answer. */
static inline bool ph__is_adopting(const ph_move *m) {
  return ph__is_local(m) && ph__fence_waits(&m->fence);
}
/* True if the child is to start on this node with a state that no other node has. */
static inline bool ph__holds_only_state(const ph_move *m) {
  return m && m->kind == PH_MV_RESTART && m->state;
}
/* Is the child on its way here, or about to begin again with its state? */
static inline bool ph__arrives(const ph_move *m) {
  return !ph__is_outgoing(m) && m->step != PH_AWAITS_ACKS;
}

/* ---- handover.c */
/* The child's record of a move. The caller sets its first step. NULL: no memory. */
ph_move *ph__move_new(ph_child *c, ph_move_kind kind, ph_nodeent *peer);
void ph__move_free(ph_move *m);                     /* NULL allowed */
void ph__move_end(ph_hub *h, ph_move *m);           /* it is over: the child is looked at */
void ph__move_rests(ph_move *m);                    /* it is tried again in a while */
void ph__state_release(ph_move *m);                 /* a process or another node has it */
void ph__move_reason(ph_move *m, ph_bytes *reason); /* why it fails; takes the reason over */
ph_member *ph__move_peer(const ph_move *m);         /* NULL: it is not in the view */
/* Logs "child ID what: why", and the reason for which the child's move has failed, if any. */
void ph__move_log(const ph_child *c, int level, const char *what, const char *why);
bool ph__owns_state(const ph_move *m); /* True if freeing the move would lose a state. */
/* True if the child's gen_server was given its state, and does not run yet. */
bool ph__is_installing(const ph_move *m);
bool ph__is_standby(const ph_child *c); /* also after replication has ended */
/* True if this is the state of a standby, and the node of the active replica leaves. */
bool ph__delays_active(const ph_move *m);
/* That node does not answer: moves there are given up, unless the child may run there already. */
void ph__moves_avoid(ph_hub *h, const ph_nodeent *node);
/* The link to that node has broken, so the states that were on their way may be lost. */
void ph__moves_reset(ph_hub *h, const ph_nodeent *node);
void ph__move_wake(ph_move *m);               /* the next turn looks at it */
void ph__move_timer(ph_move *m, uint64_t ms); /* then it is late */
/* The old place hears TAKEN once every member knows of the child here. That ends the move. */
void ph__move_takes(ph_hub *h, ph_move *m);
void ph__move_says(ph_move *m, uint8_t word, const ph_bytes *value); /* to its peer */
/* to a member, about a move that has no record here */
void ph__move_answer(ph_hub *h, ph_member *to, const ph_moving *x, uint8_t word);
/* True if this node has recently answered REFUSED to the member's move with that number. */
bool ph__has_refused_move(const ph_member *from, uint64_t number);
/* Has it failed only because this node lacks memory, or time? Then it is to be tried again. */
static inline bool ph__move_is_early(const ph_move *m) {
  return m->err == PH_ENOMEM || m->err == PH_EAGAIN;
}
/* the state that a word brings, as in ph_move.state; NULL: no memory */
ph_bytes *ph__moved_state(const ph_hub *h, const ph_moving *x);
/* The child's process is asked; m->answered then, and the state or an error. */
void ph__state_ask(ph_move *m);
void ph__state_give(ph_move *m);
void ph__state_cancel(ph_move *m); /* what it answers comes too late */
/* To an instance that runs already, which answers nobody; NULL: no memory. takes_over: it stood by
 * until now */
ph_msg *ph__merge_message(const ph_child *c, bool takes_over, const uint8_t *state, size_t n);
/* a message to the hub's own process: the answer of a process that is no gen_server? */
void ph__state_message(ph_hub *h, const ph_msg *m);
/* True if the child's process is no gen_server, and has answered with a state that its move has yet
 * to receive. */
bool ph__has_sent_state(const ph_child *c);
/* True if the child's process is no gen_server, and works with the state of a move that is not
 * over. */
bool ph__has_taken_state(const ph_child *c);

/* ---- aging.c */
/* Subtracts the time since ph_move.state_at from the timers of the state, if there is one. */
void ph__state_age(ph_move *m);

/* ---- loss.c */
/* True if only a handover would keep the state of the child's process. */
bool ph__has_unsaved_state(const ph_hub *h, const ph_child *c);
/* True if the child is homeless, and has no state that is worth the wait for a stalled node. */
bool ph__ends_homeless(ph_hub *h, const ph_row *r);
/* Reports that the child's state, captured or in its process, is about to be dropped. Does nothing
 * if the child has no state to lose. */
void ph__state_lost(ph_hub *h, const ph_child *c, const char *why);
void ph__drains_add_loss(ph_hub *h, const ph_row *r);

#endif
