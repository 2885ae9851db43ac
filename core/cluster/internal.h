/* What the files of cluster/ share: the machine's objects and who owns them.
 *
 *   cluster.c    the public face, the turn, what runs when
 *   link.c       one connection: bytes in and out, its end
 *   flow.c       data on a link: queue, credit, xoff
 *   handshake.c  from a new connection to a proven peer
 *   admit.c      which of several connections to one name is kept
 *   hidden.c     nodes that only ask, and are in no view
 *   member.c     nodes by name, and what becomes of them
 *   state.c      link states: who says to be linked to whom
 *   edges.c      the links that they say to have
 *   view.c       the view and its routes: the component of the link states
 *   route.c      data and heartbeats between members without a direct link
 *   kept.c       what is under way when their way changes
 *   peers.c      whom of the view to dial
 *   heartbeat.c  heartbeats, silence, stalls, a stopped process
 *   vouch.c      leases, which heartbeats carry
 *   redial.c     whom to dial and when; requests to connect
 *   arrive.c     when a request to connect is answered
 *   lost.c       nodes that went without leaving, and word of them
 *   depart.c     leaving and disconnecting
 *   invariants.c assertions about all of the above, for checked builds
 *
 * Control messages: HELLO, PROOF, WELCOME, REJECT (handshake.c); HEARTBEAT (heartbeat.c); STATE,
 * SUMMARY (state.c); RELAY (route.c); KEPT (kept.c); LOST (lost.c); GRANT [7, bytes]: the other may
 * send so many more data bytes; PROBE [9, seq], answered by PROBE_ACK [10, seq]; LEAVE [8] and
 * DISCONNECT [11], after which the receiver closes.
 *
 * Nothing is freed while a call is under way: what ended is marked dead, put aside and freed when
 * the outermost entry returns (ph__exit). So any function may end any link or target, and its
 * caller looks at `state` or `dead` afterwards. Due times are plain fields that a scan over all
 * objects looks at (ph__want makes one happen): arming a timer can then not fail. */
#ifndef PH_CLUSTER_INTERNAL_H
#define PH_CLUSTER_INTERNAL_H

#include "base/broken.h"
#include "base/index.h"
#include "base/invariant.h"
#include "base/list.h"
#include "cluster/cluster.h"
#include "wire/frame.h"
#include "wire/proto.h"
#include "wire/reader.h"
#include "wire/writer.h"

enum {
  PH__NONCE = 32,
  PH__PROOF = 32,
  PH__UNPROVEN_FRAME = 4 * 1024,    /* largest frame of an unproven peer */
  PH__UNPROVEN_BYTES = 16 * 1024,   /* all that an unproven peer may send */
  PH__SOCKET_FILL = 1024 * 1024,    /* bytes a link puts into a socket that does not drain */
  PH__SOCKET_MAX = 8 * 1024 * 1024, /* a peer that asks on and on without reading is cut off here */
  PH__DIALS = 64,                   /* dials under way at once */
  PH__HEARSAY = 4096,               /* targets known from link states only */
  PH__STATES = 2048,                /* link states kept */
  PH__RELAY_WINDOW = 256 * 1024,    /* credit of a relayed stream */
  PH__RELAY_MAX = 2 * 1024 * 1024,  /* bytes that wait on a link that relays to it */
  PH__LOST_MAX = 1024,              /* nodes that went without leaving and are redialled */
  PH__TOLD_MAX = 512,               /* of these, such as this node was never linked to */
  PH__ONCE = 128,
  PH__CALM = 500,         /* ms without news, after which one member is asked for what was missed */
  PH__BEFORE = 4,         /* incarnations of a name that are remembered as replaced */
  PH__REDIAL_MIN = 500,   /* ms */
  PH__REDIAL_MAX = 10000, /* ms */
  PH__PROBE_WAIT = 1000,  /* ms */
  PH__SELVES = 8,         /* addresses known to lead to this node itself */
  PH__BEATS = 256         /* heartbeats whose time is remembered */
};

/* so that nobody can make a node take the last one there is */
#define PH__INCARNATION_MAX (UINT64_C(1) << 62)
static inline bool ph__incarnation_valid(uint64_t x) {
  return x > 0 && x <= PH__INCARNATION_MAX;
}

typedef struct ph__node ph__node;
typedef struct ph__slot ph__slot;
typedef struct ph__link ph__link;
typedef struct ph__target ph__target;

typedef enum ph__state {
  PH__DIALLING, /* client: no connection yet */
  PH__HELLO,    /* waits for the other's HELLO */
  PH__PROVING,  /* waits for the other's PROOF */
  PH__PROBING,  /* the other is proven; an older link to its name is being probed */
  PH__WELCOME,  /* client: PROOF sent, waits for WELCOME */
  PH__UP,
  PH__DEAD
} ph__state;

typedef struct ph__message { /* that waits to be sent, or to be acknowledged */
  ph_list in_queue;
  size_t n, off;
  uint8_t data[];
} ph__message;

typedef struct ph__kept {   /* see kept.c */
  uint64_t session, theirs; /* their numbers; 0: none yet */
  uint64_t arrived, had;    /* messages of theirs here, of ours there, in this session */
  ph_list sent;             /* what follows those, up to the queue of the stream, if there is one */
  uint64_t count;           /* of `sent` */
  size_t waiting;           /* bytes that came while there was no way */
  bool lost;                /* something was, which the other machine has yet to be told */
} ph__kept;

typedef struct ph__vouch { /* see vouch.c */
  uint64_t seq, heard;     /* the last heartbeat that came, and when */
  uint64_t since, until;   /* the lease from there, without a gap; ns */
  uint64_t over;           /* it was down: when the leases that it had from here are over, ns */
  uint64_t back; /* it came up before that, ns; 0: not, or its other machine has run since */
} ph__vouch;

/* A handshake; gone when the link is up. */
typedef struct ph__hand {
  ph_buf own, peer; /* the HELLO payloads, which the proofs cover */
  uint8_t nonce[PH__NONCE];
  uint8_t binding[PH_BINDING]; /* what only the ends of this connection know */
  size_t bound;                /* bytes of it; 0: the connection is in clear */
  char name[PH_MAX_NAME + 1];
  size_t name_len; /* 0: no HELLO yet */
  char address[PH_MAX_ADDRESS + 1];
  uint64_t incarnation, window, stall, features;
  uint64_t dialled;     /* client: hash of the address that was dialled last */
  size_t cookie;        /* which both know, once the peer has proven it */
  size_t received;      /* bytes */
  bool wanted;          /* a user asked for this connection, on either side */
  bool known;           /* other nodes have linked it: it cannot take another incarnation */
  bool said_known;      /* own HELLO: this node is known */
  bool has_certificate; /* as its HELLO says */
  bool encrypts;        /* likewise: it speaks TLS off loopback */
} ph__hand;

struct ph__link {
  ph_list in_all;   /* c->pending until UP, then c->links, then c->dead */
  ph_list in_dirty; /* c->dirty: has something to write */
  ph_cluster *c;
  ph_conn *conn; /* NULL: none yet, or gone */
  ph__state state;
  bool client, unproven; /* unproven: counted in stats.unproven */
  bool relayed;          /* a relayed stream (route.c): no connection, always UP until DEAD */
  bool broken;           /* could not store what it must send: ends in the next flush */
  bool leaving, said_leave;
  bool waits;               /* for KEPT: until then it carries no data */
  bool was_up;              /* its node was up before */
  ph_protection protection; /* known after the peer's HELLO */
  uint64_t due;             /* handshake: gives up */
  ph__hand *hand;
  ph__target *target; /* client, until UP */
  ph__node *node;     /* UP, or the node whose challenger it is */
  ph_splitter split;
  ph_buf out; /* frames of this turn */

  uint64_t since, heard, grace; /* UP since, last byte, not judged silent before */
  uint64_t beats_differ, their_digest;
  uint64_t asks;   /* until then its node will ask for what others say */
  uint64_t base;   /* the number of the first link state that its node told on it; PH_NEVER: none */
  uint64_t tx, rx; /* relayed: numbers of the last pieces */
  uint64_t window;

  /* Sending: data bytes on the wire, and how many the other has allowed; sent <= allowed + one
   * frame. The queue holds whole messages, the first perhaps partly sent. */
  uint64_t sent, allowed;
  ph_list queue;
  size_t queued, filled; /* payload bytes in queue; bytes the socket had not taken when last seen */
  size_t held;           /* memory of the queue */

  /* Receiving: `received` counts messages that are whole (split.fragments the one that is not).
   * granted - received - fragments is what the other may still send. Bytes of an unfinished
   * message are granted ahead (`ahead`), else a message larger than the window never ends;
   * `owed` are those of messages already handed on, taken off what CONSUMED gives back. */
  uint64_t received, granted, ahead, owed;
  uint64_t unconsumed; /* handed on and not yet consumed */
  uint64_t pending;    /* consumed, not yet granted */

  /* Whom its node had in view when it was linked: their keys, in order. Known while a request to
   * connect waits for them (arrive.c). */
  uint64_t *said;
  uint32_t said_count;
  bool has_said;
};

/* An incarnation that had a name before the current one. */
typedef struct ph__former {
  uint64_t incarnation; /* 0: none */
  bool is_replaced;     /* another process of that name has answered this node since */
} ph__former;

/* A name. Lives while anything is known of it that matters (see ph__member_scan). */
struct ph__node {
  ph_cluster *c;
  ph_list in_all;
  uint64_t hash;
  uint64_t incarnation;          /* that was linked or heard of: the newest, mostly; 0: none */
  ph__former before[PH__BEFORE]; /* those that had its place, the last one first */
  uint64_t renewed_at;           /* when it took their place, ns */
  uint64_t key;                  /* of name and incarnation */
  uint64_t peer;                 /* 0: down */
  char *address;                 /* advertised; NULL: neither linked nor heard of */
  uint64_t found_at;             /* hash of an address that this incarnation answered at; 0: none */
  ph__link *link;                /* direct */

  /* Its link state, as it says: whom it is linked to (edges.c); `edges` are the keys of these that
   * have no slot, in order. */
  uint64_t number; /* 0: not known */
  uint64_t *edges;
  uint32_t edge_count;
  uint32_t slot;    /* PH__NO_SLOT: its link state is not known */
  bool leaver;      /* it says that it leaves */
  uint8_t features; /* its feature bits, said in its HELLO and its link state */
  bool edge;        /* own link state: linked to it, or its link is being made again */
  bool edge_dirty;  /* `edge` has changed since it was last told */

  /* The view (view.c). hop: the link that leads there, NULL: none does now. path: a digest of the
   * nodes on the way. */
  ph_list in_walk;
  uint32_t rank; /* by name */
  bool in_view, reached;
  ph__link *hop;
  uint64_t path;
  uint64_t state_due; /* out of the view: when its link state is forgotten */
  bool asked;         /* it was probed, and has not answered since: this process was stopped, or
                         another node refuses it */

  /* The relayed stream (route.c): `mine` and `theirs` are the epoch, 0: none. */
  ph__link *stream;
  uint64_t mine, theirs, stream_path, stream_window;
  uint64_t open_due; /* when to open it, or to ask again; PH_NEVER: not wanted */
  uint32_t open_tries, stream_flaps;
  ph__kept kept;
  ph__vouch vouch;

  ph__link *challenger; /* proven, waits while `link` is probed */
  uint64_t probe_seq, probe_due;
  ph__target *target;  /* its redial */
  uint64_t down_due;   /* up without a link: when it is down */
  uint64_t forget;     /* left: when that need no longer be remembered */
  uint64_t stale;      /* handed on from an earlier link, not yet consumed */
  uint32_t flaps;      /* links in a row that did not last */
  uint64_t lost_until; /* told to others before this, and dialled if `by_word` */
  bool lost;           /* went without leaving: to be redialled */
  bool by_word;        /* lost, and never linked: counted in c->by_word */
  bool refuses;        /* nothing listens at its address since it was last up */
  bool fell;           /* was told to be down, without having left: its return is told too */
  uint64_t apart_due; /* others connect it: when the log tells so; PH_NEVER: it has. 0: it is linked
                         or gone */
  bool refused;       /* nothing listened any more at its address: it has ended, whoever links it */
  uint64_t stall;     /* its other machine's, as last said, ms */
  uint64_t blocker;   /* ph_blocker.child that was told for this stall; 0: none */
  bool left, disconnected, stalled, xoff;
  bool hidden; /* it only asks, or this node does: hidden.c */
  size_t name_len;
  char name[];
};

/* Why a target is dialled. JOIN is standing configuration: such a target is never dropped. Linked,
 * it rests, and looks again now and then for others behind its name. */
enum { PH__JOIN = 1, PH__LOST = 2, PH__HEARD = 4, PH__USER = 8 };

typedef struct ph__request {
  ph_list in_list; /* of its target, then c->arriving */
  uint64_t id;     /* 0: nobody wants an answer */
  uint64_t due;
  ph__node *node; /* in c->arriving: whom it has reached */
} ph__request;

struct ph__target {
  ph_list in_all;
  ph_cluster *c;
  int why;
  bool dead, warned;
  bool by_address;      /* the name was not found on this host: dials the node's last address */
  bool by_name;         /* lost, not at its address: perhaps elsewhere on this host, by its name */
  bool has_skipped;     /* the last dial left out the address of another node */
  bool requires_tls;    /* the next dial: the node there refuses clear text */
  ph__node *node;       /* whom it leads to, if known */
  ph__link *link;       /* the dial or handshake under way */
  uint64_t answered_by; /* ph__node.hash of the last node that answered there; 0: none */
  uint64_t dialled_at;  /* when `text` was last dialled */
  uint64_t due;
  uint64_t delay; /* the next one, ms */
  uint32_t fails;
  ph_list requests;
  size_t text_len;
  char text[]; /* address or name */
};

enum { PH__NO_SLOT = UINT32_MAX };

/* see edges.c */
typedef struct ph__edges {
  uint32_t cap, words, count; /* slots, words of a row; slots that are taken */
  ph__slot *slots;
  uint64_t own; /* slot 0's key, which is not in by_key */
  ph_index by_key;
  uint64_t *bits;          /* a row a slot */
  uint64_t *before, *rest; /* names before this node's; not yet reached by the walk */
  uint64_t *linked;        /* have a link */
  uint32_t unslotted;      /* links to nodes without a slot */
  ph__node **found;
} ph__edges;

struct ph_cluster {
  ph_env env;
  ph_transport *t;
  ph_emit emit;
  void *emit_ctx;

  char *name, *advertise;
  size_t name_len;
  uint64_t incarnation;
  char address[PH_MAX_ADDRESS + 1];
  struct {
    uint8_t *p;
    size_t n;
  } cookies[PH_MAX_COOKIES]; /* each is accepted */
  size_t cookie_count;
  uint64_t interval, timeout, stall_timeout, handshake_timeout; /* ns */
  size_t max_message, window, max_queue;
  uint32_t max_unproven;
  bool listening, announced;
  bool hidden; /* this node only asks */
  bool known;  /* a member has linked it */

  ph_list pending, links, streams, dirty, dead, nodes, targets, dead_targets; /* nodes: by name */
  uint64_t found_self[PH__SELVES]; /* hashes of addresses that led to this node itself */
  uint32_t selves;
  ph_list deadlines;
  ph_list arriving; /* requests that have reached a node, and wait for those that it knows */
  ph_index by_name, by_peer;
  uint64_t seed, next_peer;
  uint32_t dialling, hearsay, lost; /* dials under way; targets HEARD, LOST */
  uint32_t by_word;                 /* nodes lost that were never linked */
  uint64_t digest;                  /* of the link states in view */
  uint32_t members, states;         /* in view, this node too; link states kept */

  /* This node's link state: all links have been told up to number `told`. */
  uint64_t key, number, told, tell_due;
  uint32_t tells; /* in a row */
  bool own_dirty, own_urgent, own_whole, view_dirty;
  uint64_t ask_due, ask_last; /* when one of all is asked for its summary; PH_NEVER: not wanted */
  bool view_late; /* the view may have changed by what others say: looked at in the next turn */
  ph__edges edges;
  bool replaced;  /* another process has this node's name: it links nobody any more */
  uint64_t epoch; /* the last given to a stream */
  uint64_t woken; /* this process was stopped: nobody is down before this; 0: it was not */
  uint64_t doubt; /* a node refuses this one: when those that still link it are to have answered; 0:
                     they have, or are not believed */
  ph_buf keys;    /* keys being written */

  int depth;              /* of entries */
  uint64_t due, beat_due; /* next scan, next heartbeats */
  uint64_t scan_after;    /* not before this, for a scan looks at all nodes */
  uint64_t seen, alive;   /* last entry; last turn of the other machine */
  ph_blocker blocker;     /* of the other machine */
  uint64_t beat_seq, probe_seq;
  uint64_t beats[PH__BEATS]; /* when they were sent */
  bool leaving;
  bool between; /* leaving, and some members cannot do without yet */
  uint64_t leave_due;
  ph_buf scratch; /* the control message being written */
  ph_buf spare;   /* that the next link to write begins with: one at rest has none */

  uint64_t lingers_since; /* strangers refused since then, within a second, whose connections may */
  uint32_t lingers;       /* take their time to close */

  uint64_t once[PH__ONCE]; /* hashes of what was logged once */
  uint32_t once_count;
  uint64_t once_at;
  ph_cluster_stats stats;
};

/* cluster.c */
void ph__enter(ph_cluster *c);
void ph__exit(ph_cluster *c);
static inline void ph__want(ph_cluster *c, uint64_t due) {
  if (due < c->due) c->due = due;
}
/* the way to a node: its link, else its relayed stream, else NULL */
static inline ph__link *ph__way(const ph__node *node) {
  return node->link ? node->link : node->stream;
}
static inline void ph__tell(ph_cluster *c, uint32_t type, uint64_t a, uint64_t b, const void *p,
                            size_t n) {
  c->emit(c->emit_ctx, type, a, b, p, n);
}
/* true the first time it is asked for this kind and these bytes (of a bounded table) */
bool ph__once(ph_cluster *c, const char *kind, const void *p, size_t n);
void ph__once_over(ph_cluster *c, const char *kind, const void *p, size_t n); /* true again */

/* invariants.c; call them behind `if (PH_CHECKED)` */
void ph__check_link(const ph__link *l);      /* in constant time: each link that a turn writes to */
void ph__check_cluster(const ph_cluster *c); /* everything: before each scan */

/* link.c */
ph__link *ph__link_new(ph_cluster *c, bool client);
ph__link *ph__link_relayed(ph__node *node); /* a relayed stream, UP; NULL: no memory */
void ph__link_feed(ph__link *l, const uint8_t *p, size_t n);
void ph__link_events(ph_cluster *c);
void ph__link_up(ph__link *l); /* from handshake to UP: the hand is freed */
/* Ends a link in any state; frees what it held. err: what its target is told (0: nothing). With
 * flush what was written leaves first. Makes no event: of a link that was UP the caller says what
 * becomes of the node. */
void ph__link_end(ph__link *l, int err, bool flush);
/* the connection failed: ends it with what follows from that in its state */
void ph__link_failed(ph__link *l, int err);
void ph__link_free(ph__link *l);
void ph__link_dirty(ph__link *l);
int ph__link_write(ph__link *l);                                    /* what is gathered, now */
int ph__link_frame(ph__link *l, int kind, const void *p, size_t n); /* gathers one */
void ph__link_rests(ph__link *l); /* all that it gathered is written */
void ph__links_flush(ph_cluster *c);
/* starts a control message of `fields` fields in c->scratch; ph__control_end sends it */
ph_buf *ph__control(ph_cluster *c, uint32_t type, uint32_t fields);
int ph__control_end(ph__link *l);
void ph__control_raw(ph__link *l, const void *p, size_t n);      /* a control message as received */
void ph__control_number(ph__link *l, uint32_t type, uint64_t v); /* [type, v] */

/* flow.c */
int ph__flow_send(ph__link *l, const void *p, size_t n);
void ph__flow_pump(ph__link *l); /* moves from the queue to `out` what may be sent */
bool ph__flow_ready(const ph__link *l);
void ph__flow_clear(ph__link *l);
int ph__flow_received(ph__link *l, const uint8_t *p, size_t n, size_t wire);
int ph__flow_check(ph__link *l); /* after a feed: PH_EMALFORMED beyond the credit; grants */
void ph__flow_consumed(ph__node *node, uint64_t n);
void ph__flow_granted(ph__link *l, uint64_t n);
void ph__flow_recount(ph__link *l); /* its queue is another one */

/* handshake.c */
int ph__hello_send(ph__link *l);
/* a control message before UP; negative ends the connection */
int ph__handshake_message(ph__link *l, const uint8_t *p, size_t n);
void ph__proceed(ph__link *l); /* admitted: WELCOME or the client's PROOF goes out */
void ph__reject(ph__link *l, int err);
/* name_conflict. newest: the latest incarnation known of its name; gone: that one is no more. */
void ph__reject_conflict(ph__link *l, uint64_t newest, bool gone);
/* why there is no encrypted connection: logged once for each peer, until there is a link */
void ph__log_tls(ph__link *l, const char *why);
void ph__log_tls_over(ph__link *l);
/* That node is of a release that this one does not work with any more: logged once. */
void ph__log_old(ph_cluster *c, const char *name);
uint64_t ph__stall(const ph_cluster *c); /* ms since the other machine's last turn */

/* admit.c */
void ph__admit(ph__link *l);            /* the peer is proven: keep this connection, or which? */
bool ph__is_known(const ph_cluster *c); /* others know this node: it keeps its incarnation */
/* Nobody knew this node, and another that had its name is gone: it begins again as a later one. */
void ph__renew(ph_cluster *c, uint64_t newest);
int ph__probe_message(ph__link *l, uint32_t type, uint64_t seq);
void ph__challenge_over(ph__node *node); /* the old link is gone, or another took its place */

/* hidden.c */
bool ph__hidden(const ph__link *l); /* in a handshake: does either end only ask? */
void ph__hidden_admit(ph__link *l, const ph__node *node); /* node: of its name, or NULL */
int ph__hidden_up(ph__link *l);                           /* as ph__member_up */
void ph__hidden_look(ph__node *node);                     /* is it still there? */
/* Does this node's other machine hear of it? */
static inline bool ph__is_told(const ph__node *node) {
  return !node->hidden || node->c->hidden;
}

/* member.c */
bool ph__name_valid(const char *p, size_t n);
bool ph__address_valid(const char *p, size_t n);
ph__node *ph__node_find(ph_cluster *c, const char *name, size_t n);
ph__node *ph__node_get(ph_cluster *c, const char *name, size_t n); /* made if need be */
ph__node *ph__node_of(ph_cluster *c, uint64_t peer);
ph__node *ph__node_at(ph_cluster *c, const char *text, size_t n); /* by name or address */
bool ph__name_less(const char *a, size_t an, const char *b, size_t bn);
bool ph__is_self(const ph_cluster *c, const char *text, size_t n);
int ph__member_up(ph__link *l);       /* the handshake is over; negative: not up */
void ph__member_detach(ph__link *l);  /* node and link part; no event */
void ph__member_lost(ph__node *node); /* its link broke: redialled, down only later */
void ph__member_down(ph__node *node, bool graceful); /* the event, if it was up */
/* Up with a way to it: NODE_UP, or LINK_RESET if it was up before. Negative: nothing changed. */
int ph__member_reached(ph__node *node);
void ph__member_scan(ph_cluster *c, uint64_t now);
void ph__members_free(ph_cluster *c);

/* state.c */
uint64_t ph__key(const char *name, size_t n, uint64_t incarnation);
void ph__edge_set(ph__node *node,
                  bool up); /* this node's own; told to all at the end of the entry */
void ph__state_leaving(ph_cluster *c);
void ph__state_flush(ph_cluster *c);
void ph__state_scan(ph_cluster *c, uint64_t now);
/* The first that is said on a link. */
void ph__state_greet(ph__link *l);
/* Another incarnation has the name: what was of the former one ends. */
void ph__state_renew(ph__node *node, uint64_t incarnation);
/* The current incarnation has answered a probe or an OPEN, so it has outlived the former ones. */
void ph__state_confirm(ph__node *node);
/* True if this node has known that incarnation, and has seen another one alive since. */
bool ph__was_replaced(const ph__node *node, uint64_t incarnation);
void ph__state_forget(ph__node *node);
int ph__state_receive(ph__link *l, ph_reader *r, uint32_t fields, const void *p, size_t n);
void ph__summary_send(ph__link *l, bool answer);
int ph__summary_receive(ph__link *l, ph_reader *r, uint32_t fields);
void ph__replaced(ph_cluster *c, uint64_t by);

/* edges.c */
int ph__edges_init(ph_cluster *c);
void ph__edges_deinit(ph_cluster *c, ph__edges *m);
void ph__edges_forget(ph__node *node);
void ph__edges_renew(ph_cluster *c); /* this node's key is another one now */
/* What the node says, all of it (whole) or what has changed; changes the order of the keys. After
 * an error nothing has changed. */
[[nodiscard]] int ph__edges_set(ph__node *node, bool whole, uint64_t *added, size_t added_n,
                                uint64_t *removed, size_t removed_n);
bool ph__edge(const ph__node *node, const ph__node *to); /* does it say so? */
bool ph__edge_to_self(const ph__node *node);
/* how many with a name before this node's do both say to be linked to? */
uint32_t ph__edges_between(const ph__node *a, const ph__node *b);
void ph__edges_link(ph__node *node, bool on); /* its link comes, or goes */
/* To all with a link that neither says to be linked to, and that will not ask by themselves. The
 * links may not change meanwhile. */
void ph__edges_strangers(const ph__node *a, const ph__node *b,
                         void (*fn)(void *ctx, ph__node *node), void *ctx);
void ph__edges_write(const ph__node *node, void (*put)(ph_buf *b, uint64_t key), ph_buf *b);
void ph__edges_rest(ph_cluster *c, ph__node *node, bool on); /* in the walk: not reached yet */
/* those of the rest that it is linked to, as both say, in the order of names */
uint32_t ph__edges_next(const ph__node *node, ph__node ***found);

/* view.c */
void ph__view_update(ph_cluster *c);  /* if something changed; streams may end, no link does */
void ph__view_now(ph_cluster *c);     /* also by what others say, which else waits for the turn */
bool ph__view_between(ph_cluster *c); /* some members reach each other by this node alone */
void ph__edge_down(ph__node *node);   /* its link is gone for good; down if no path is left */
void ph__answered(ph__node *node);    /* it was heard, or is gone */
void ph__view_doubt(ph__node *node);  /* it refuses this one */

/* route.c */
void ph__stream_end(ph__node *node); /* no event */
void ph__stream_reset(ph__node *node);
void ph__stream_want(ph__node *node, uint64_t due); /* the view changed: open one then */
void ph__stream_scan(ph_cluster *c, uint64_t now);
int ph__stream_write(ph__link *l);
void ph__streams_wake(ph__link *hop); /* it takes more again */
int ph__relay_receive(ph__link *l, ph_reader *r, uint32_t fields);

/* kept.c */
void ph__kept_add(ph__node *node, ph__message *m);
int ph__kept_had(ph__node *node, uint64_t had); /* so many have arrived there */
void ph__kept_stop(ph__link *l);                /* a relayed stream ends */
void ph__kept_lose(ph__node *node);             /* something is lost: a new session */
void ph__kept_forget(ph__node *node);           /* it is another incarnation */
void ph__kept_say(ph__node *node, uint64_t out[3]);
/* The other end has said so: what has not arrived there goes over this one. */
void ph__kept_go_on(ph__link *l, const uint64_t said[3]);
void ph__kept_greet(ph__link *l); /* a new link */
int ph__kept_receive(ph__link *l, ph_reader *r, uint32_t fields);
int ph__kept_wait(ph__node *node, const void *p, size_t n); /* a message while there is no way */

/* peers.c */
void ph__peers_scan(ph_cluster *c);

/* heartbeat.c */
void ph__heartbeat_send(ph__link *l);
int ph__heartbeat_receive(ph__link *l, ph_reader *r, uint32_t fields);
void ph__heartbeat_scan(ph_cluster *c, uint64_t now);
void ph__resumed(ph_cluster *c, uint64_t now); /* this process had been stopped */

/* flow.c */
size_t ph__mark(const ph_cluster *c, size_t window); /* when so much waits, senders wait, too */

/* vouch.c */
void ph__vouch_write(const ph__node *node, ph_buf *b); /* two fields of a heartbeat */
void ph__vouch_read(ph__node *node, uint64_t seq, uint64_t stall, uint64_t repeated, uint64_t ms);
void ph__vouch_up(ph__node *node);
void ph__vouch_down(ph__node *node, uint64_t left);
uint64_t ph__vouch_left(const ph__node *node); /* how long it may have a lease from here, ns */
void ph__deadlines_put_off(ph_cluster *c);
void ph__deadlines_free(ph_cluster *c);

/* redial.c */
ph__target *ph__target_find(ph_cluster *c, const char *text, size_t n);
ph__target *ph__target_new(ph_cluster *c, const char *text, size_t n, int why);
void ph__target_drop(ph__target *t, int err); /* err answers its requests */
void ph__target_failed(ph__target *t, int err);
/* All targets that lead to this node, and `t`, are over: err 0, it is linked; else not wanted. */
void ph__targets_over(ph__node *node, ph__target *t, int err);
/* The address of that hash, which it has dialled, is this node's own. */
void ph__target_is_self(ph__target *t, uint64_t dialled);
/* Its connection in clear text has ended, because both nodes can encrypt. Dials again. */
void ph__target_require_tls(ph__target *t);
/* Is an address behind its text to be dialled? */
bool ph__target_wants(ph__target *t, const char *address, uint64_t hash);
/* A proven node of this name answers there: whoever was looked for has moved. */
void ph__target_met(ph__target *t, const char *name, size_t n);
bool ph__target_wanted(const ph__target *t);
bool ph__asked_for(const ph__node *node); /* a request to connect waits for it */
void ph__redial(ph__node *node, uint64_t delay_ms);
int ph__connect(ph_cluster *c, uint64_t request, uint64_t timeout_ms, const char *text, size_t n);
int ph__join(ph_cluster *c, const char *text, size_t n);
void ph__target_scan(ph_cluster *c, uint64_t now);
/* Somebody leaves who may be the way to some members: these are dialled now. */
void ph__dial_members(ph_cluster *c);
/* If the node is being redialled: dials it now, and then at the shortest interval again. */
void ph__reset_backoff(ph__node *node);
/* A node has left the view, and may be behind a target of `join` that has been resting. */
void ph__dial_joins(ph_cluster *c);
void ph__target_free(ph__target *t);
/* Answers and frees a request, which is in no list. err 0: it has reached the node of that name. */
void ph__request_answer(ph_cluster *c, ph__request *r, int err, const char *name, size_t n);

/* arrive.c */
void ph__arrive(ph__node *node, ph__request *r); /* its node is linked; r is in no list */
bool ph__arriving(const ph__node *node);         /* a request has reached it, and waits */
void ph__arrive_scan(ph_cluster *c, uint64_t now);
void ph__arrive_end(ph_cluster *c); /* answers all: this node leaves */

/* lost.c */
void ph__lost_begin(ph__node *node);     /* its link broke */
void ph__lost_over(ph__node *node);      /* it is linked, or not wanted any more */
void ph__lost_from_view(ph__node *node); /* the last path to it is gone */
void ph__lost_scan(ph__node *node);
/* See PH_CMD_FORGET. */
void ph__lost_forget(ph_cluster *c, const char *name, size_t n, uint64_t newest);
void ph__lost_tell(ph__link *l);
int ph__lost_receive(ph__link *l, ph_reader *r, uint32_t fields);

/* depart.c */
int ph__disconnect(ph_cluster *c, const char *name, size_t n);
void ph__disconnected(ph__node *node); /* the other side asked for it */
void ph__peer_left(ph__node *node);
void ph__leave_start(ph_cluster *c);
bool ph__leave_may(ph__link *l);
void ph__leave_say(ph__link *l);
void ph__leave_scan(ph_cluster *c, uint64_t now);

#endif
