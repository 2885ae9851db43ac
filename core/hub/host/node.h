/* One node's upper machine: its process system, topics and hubs, fed with the cluster's events.
 *
 * It dispatches frames by their type: 32..63 to the process system or the topics, 64..127 to the
 * hub they name.
 */
#ifndef PH_HUB_NODE_H
#define PH_HUB_NODE_H

#include "hub/base/ring.h"
#include "topic/topic.h"

struct ph_hub;
struct ph_spec;
struct ph_entry;

/* What hubs ask of whoever hosts the children (Lua, or C tests). */
typedef struct ph_hub_host {
  void *ctx;
  /* Start the child: run the spec's start function. The answer is ph_hub_started(hub, token, ...),
   * at once or later, exactly once. */
  void (*start)(void *ctx, struct ph_hub *hub, const char *id, size_t id_len,
                const struct ph_spec *spec, uint64_t token);
  /* The start is no longer wanted (its hub stops, its start was withdrawn): end what it does if it
   * can be ended. ph_hub_started must still come, unless the hub is freed. */
  void (*abandon)(void *ctx, struct ph_hub *hub, uint64_t token);
  /* Is this start function there? The answer is ph_hub_checked(hub, token, ...), at once or later,
   * unless the hub is freed. NULL: all are. */
  void (*check)(void *ctx, struct ph_hub *hub, const struct ph_entry *e, uint64_t token);
  /* How many of the hub's starts under way have done nothing but wait for one child of a hub since
   * this was last asked? NULL: none ever does. */
  size_t (*waiting)(void *ctx, struct ph_hub *hub);
  /* May this durable server fall asleep? Then *wake_at is when its earliest timer is due, in ms of
   * the wall clock; UINT64_MAX: it has none. NULL: none ever may. */
  bool (*is_idle)(void *ctx, ph_proc *p, uint64_t *wake_at);
  /* Is this process a server that has begun a callback, and not ended it? NULL: none ever is. */
  bool (*is_in_callback)(const ph_proc *p);
  /* Another node has taken this one's place: ph_hub_free this hub, now. NULL: done without it. */
  void (*end)(void *ctx, struct ph_hub *hub);
  /* Who has a vote under majority_quorum: to be kept for the next start. False: it could not be,
   * and is to be asked again later. NULL: nobody keeps it. */
  bool (*keep_votes)(void *ctx, struct ph_hub *hub, const ph_bytes *votes);
  /* Its process was asked to stop: ph_hub_stop this hub. NULL: nobody asks. */
  void (*leave)(void *ctx, struct ph_hub *hub);
  /* A plain child was asked for as durable, by a request that cannot wait: see
   * hub/host/conversion.h. NULL: it stays plain. */
  void (*convert)(void *ctx, struct ph_hub *hub, const char *id, size_t id_len);
  /* Something has happened that was asked for by ph_hub_events: its data, a packed value. Called in
   * the hub's turn, which goes on when it returns. NULL: nobody asks. */
  void (*event)(void *ctx, struct ph_hub *hub, uint32_t type, const uint8_t *data, size_t len);
} ph_hub_host;

/* What the host knows about the node's `join` list. See ph_node_all_joined and ph_node_joins. */
typedef struct ph_join_hooks {
  void *ctx;
  bool (*all_joined)(void *ctx);
  bool (*joins)(void *ctx, const ph_nodeent *other);
  const char *(*silent)(void *ctx, size_t i);               /* see ph_node_silent_target */
  void (*give_up)(void *ctx, const char *target, size_t n); /* it is not silent any more */
  size_t (*count_lost)(void *ctx);                          /* see ph_node_lost_targets */
} ph_join_hooks;

/* What happens to the register of a durable child on this node. Tests check the protocols that are
 * built on registers against these events. */
typedef struct ph_save_event {
  enum { PH_SAVE_OPEN, PH_SAVE_WRITE, PH_SAVE_COMMIT } kind;
  ph_key hub, child;
  uint64_t write; /* its number since PH_SAVE_OPEN. A commit includes all earlier writes. */
  ph_key changes; /* of a write: the packed key and value of each changed record */
} ph_save_event;

enum { PH_MESSAGE_SLACK = 128 * 1024 }; /* beyond max_message, for what travels with a state */

typedef struct ph_node {
  ph_sys sys;
  ph_topics topics;
  const ph_env *env;
  ph_hub_host hub_host;
  ph_join_hooks join_hooks;       /* unset: the node has no join list */
  ph_list hubs;                   /* ph_hub.all */
  ph_list blockers;               /* see placement/blockers.h */
  ph_ring_pool own_rings, *rings; /* of its hubs; rings: where they are looked for */
  uint64_t last_hub;              /* when the last one started, wall ms; no two are the same */
  uint64_t release;               /* what its hubs announce: PH_RELEASE, unless a test lowers it */
  ph_bytes *labels;               /* see placement/labels.h; NULL: none */
  uint32_t zone;                  /* see durable/peers/zones.h */
  size_t max_message;             /* the largest value that other nodes take */
  size_t piece_bytes;             /* see durable/ship/ship.h; only tests change it */
  size_t large_bytes; /* of records, above which a child has standing caches; likewise */
  uint64_t unknown_frames;
  size_t unused_more; /* see unused_nodes.c */
  uint64_t *joins;    /* requests of ph_node_joining without an answer */
  size_t join_count, join_cap;
  uint64_t leave_due; /* when the shutdown time of the hubs that have left is over, ns */
  uint64_t found_by;  /* nodes that have this one in `join` have dialled it by then, ns */
  ph_seal seal;       /* may the hubs act? */
  bool missed;        /* there was once no memory for a node that came up */
  uint64_t renew;     /* the incarnation that this node is yet to take; 0: none */
  uint64_t restarts;  /* children that have ended here and were to start again, */
  uint64_t moves;     /* and those that have come here after they had run on another node */
  /* nodeup (up = true) and nodedown, for the user's monitors; left: gracefully */
  void (*on_node)(void *ctx, bool up, bool left, const char *name, size_t n);
  void *on_node_ctx;
  /* answers to PH_CMD_CONNECT */
  void (*on_connected)(void *ctx, uint64_t request, int err, const char *name, size_t n);
  void *on_connected_ctx;
  /* PH_M_ASK or PH_M_ANSWER, with the fields in r */
  void (*on_ask)(void *ctx, uint64_t peer, uint64_t type, ph_reader *r);
  void *on_ask_ctx;
  /* a newer incarnation of this node's name was seen; its hubs are gone already */
  void (*on_replaced)(void *ctx, uint64_t incarnation);
  void *on_replaced_ctx;
  void (*on_save)(void *ctx, const ph_save_event *event); /* only tests set it */
  void *on_save_ctx;
} ph_node;

/* Before the node meets any other. `map` is packed, or has no bytes. PH_EINVAL, PH_ENOMEM. */
[[nodiscard]] int ph_node_set_labels(ph_node *n, ph_key map);
void ph_node_set_zone(ph_node *n, const char *name, size_t len); /* name NULL: it has none */

[[nodiscard]] int ph_node_init(ph_node *n, const ph_env *env, const ph_sys_host *sys_host,
                               const ph_hub_host *hub_host, const ph_port *port);
void ph_node_deinit(ph_node *n); /* hubs first, then processes */
/* this node gets a name (node.start): the process system and the hubs take it */
[[nodiscard]] int ph_node_name(ph_node *n, const char *name, size_t len, uint64_t incarnation);
/* The first try to join somebody is under way, as that CONNECT request: until its answer, hubs do
 * not take it that nobody is there. Its PH_EV_CONNECTED goes no further. */
[[nodiscard]] int ph_node_joining(ph_node *n, uint64_t request);
/* True if every target of the join list has answered at some time, or is this node. A call may
 * send connects to the other targets, so poll only while the answer is needed. */
static inline bool ph_node_all_joined(ph_node *n) {
  return !n->join_hooks.all_joined || n->join_hooks.all_joined(n->join_hooks.ctx);
}
/* True if a target of the join list is the name of `other`, or an address at which `other` has
 * answered. If `other` has dialled this node and does not advertise that address, this may become
 * true only after a poll of ph_node_all_joined. */
static inline bool ph_node_joins(ph_node *n, const ph_nodeent *other) {
  return n->join_hooks.joins && n->join_hooks.joins(n->join_hooks.ctx, other);
}
/* The i-th target of the join list that has never answered, or the name of its node if that is
 * lost. NULL: there are no more. A call may send a probe. */
static inline const char *ph_node_silent_target(const ph_node *n, size_t i) {
  return n->join_hooks.silent ? n->join_hooks.silent(n->join_hooks.ctx, i) : NULL;
}
/* How many of the silent targets had answered before. */
static inline size_t ph_node_lost_targets(const ph_node *n) {
  return n->join_hooks.count_lost ? n->join_hooks.count_lost(n->join_hooks.ctx) : 0;
}
/* The present hubs are about to be stopped together. Each goes on routing messages for as long as
 * one of them has a child on this node. */
void ph_node_leaves(ph_node *n);
/* This node is about to leave, and begins no more calls to others. True once those that it has made
 * are answered. If it is `late`, the shutdown time of the hubs that have left bounds that, too. */
bool ph_node_calls_over(ph_node *n, bool late);
/* That node has gone for good: what this one and all in view keep for its return is dropped.
 * PH_EINVIEW: it is there. PH_ENOMEM: some may have been told. */
[[nodiscard]] int ph_node_forget(ph_node *n, const char *name, size_t len);
/* Around what the hubs do, in a turn or with events: they may have been sealed before, and are not
 * now (core/base/seal.h). A turn rests while it runs code of the host's that may stand still, once
 * all that the hub has done is told. */
void ph_node_acts(ph_node *n);
void ph_node_rests(ph_node *n);
/* an event of the cluster machine (PH_EV_*) */
void ph_node_event(ph_node *n, uint32_t type, uint64_t a, uint64_t b, const uint8_t *p, size_t len);
/* the hub of this id on this node, or NULL */
struct ph_hub *ph_node_hub(ph_node *n, const char *id, size_t len);
struct ph_hub *ph_node_hub_next(ph_node *n, struct ph_hub *prev); /* prev NULL: the first */

#endif
