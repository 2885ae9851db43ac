/* Hubs on a simulated network: whole nodes (cluster, processes, one hub) in one OS process,
 * children in C that the world counts for itself, so that a second copy is seen whatever the
 * registries say. */
#ifndef PH_HUB_TEST_HUBSIM_H
#define PH_HUB_TEST_HUBSIM_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

#include "base/handoff.h"
#include "base/test/testenv.h"
#include "cluster/cluster.h"
#include "hub/host/hub.h"
#include "hub/internal.h"
#include "hub/invariants/invariants.h"
#include "hub/life/standby.h"
#include "hub/memdb/memdb.h"
#include "net/memnet.h"

enum { HS_NODES = 64, HS_IDS = 20000 }; /* of hs_init */

/* What a start function of module "c" does, by its name: ok; fail (a reason); slow (is ready after
 * hs.slow_start_ms); never (does not answer until abandoned); deaf (traps exits and ignores
 * shutdown); lazy (reads its mailbox every 400 ms); hung (never reads it); brief (ends by itself
 * within 8 s); maybe (one start in three fails). Its first letter is the kind of the child. */
#define HS_KIND(letter) (UINT32_C(1) << ((letter) - 'a'))

typedef struct hs_disk {     /* it stays when its node crashes */
  int fails;                 /* the error of each write; 0: none */
  uint64_t ms;               /* a write takes up to so long */
  uint64_t least_ms;         /* in addition to this */
  uint64_t writes;           /* so far */
  uint64_t available, total; /* see ph_store.get_space; total 0: unknown */
  ph_store store;
  ph_buf records;
  size_t read;
  ph_timer timer; /* of the write under way */
  ph_reader changes;
  bool anew;
  bool unreadable; /* ph_store.get fails */
  bool is_copy;    /* see ph_store.mark_copy */
} hs_disk;

typedef struct hs_node {
  struct hs *s;
  te te;      /* the cluster machine's */
  te mem;     /* memory of the machine under test: processes and hubs */
  ph_env env; /* of the same */
  ph_key_totals keys;
  ph_env lower;
  ph_transport *t;
  ph_cluster *c;
  ph_node node;
  ph_hub *hub;
  ph_handoff inbox;
  ph_standby standby;
  hs_disk disk;
  ph_list slow; /* starts under way */
  ph_list kids; /* hs_kid.list */
  uint64_t incarnation, resets;
  uint64_t join_list, answered; /* a bit for each host: see hs.has_join_lists */
  uint64_t away, slowness; /* its upper machine does not run before, ns; rests so long after work */
  char name[16];
  uint32_t lacks;   /* HS_KIND of the start functions that it does not have, */
  uint32_t refuses; /* and of those that fail there */
  uint64_t *points; /* hubhome.c */
  int host;
  double busy;          /* the part of its CPU and memory that it uses */
  uint64_t cpu, cpu_at; /* used until then, ns */
  uint64_t until;       /* programs of its hub end then, see ph_hub_deadline */
  bool mirror;          /* its hub was given this distribution strategy: see hs_mirror */
  bool up, paused, stopped, replaced;
} hs_node;

typedef struct hs_kid { /* a child's process */
  ph_list list;
  ph_timer timer;
  hs_node *n;
  ph_proc *proc;
  ph_number num; /* of the start that it serves */
  uint64_t serial;
  int id;
  char kind; /* the first letter of its start function */
  char role; /* 'a': it was told that it is the active one, 'p': a passive one; 0: neither */
  bool awake;
  uint64_t heard; /* casts and calls, by this instance and those whose state it has */
  bool ends;      /* by itself, or as hs_kill_child asked */
  bool exits;     /* with "normal", after the message that it is handling */
  ph_restart restart;
} hs_kid;

struct hs_op;

/* How one call of the start function `slow` goes. */
typedef struct hs_slow_start {
  uint64_t ms;
  bool fails;
  bool can_be_abandoned; /* it then fails at once, as a start function in Lua does */
} hs_slow_start;

/* What a test may listen to; any of them may be NULL. */
typedef struct hs_hooks {
  void *ctx;
  void (*begins)(void *ctx, hs_node *n, int id, ph_number num); /* a start function is called */
  void (*kid)(void *ctx, hs_kid *k, const ph_bytes *ended);     /* ended NULL: it runs now */
  void (*message)(void *ctx, hs_kid *k, ph_msg *m);
  void (*done)(void *ctx, struct hs_op *o);
  void (*replaced)(void *ctx, hs_node *n); /* its hub is about to end */
  void (*note)(void *ctx, hs_node *n, const char *what, const char *about, size_t len);
  void (*log)(void *ctx, hs_node *n, int level, const char *line);
  /* A frame of a peer arrives. true: the hook has passed it to the node, or has dropped it. */
  bool (*frame)(void *ctx, hs_node *n, uint64_t peer, const uint8_t *p, size_t len);
  bool (*is_idle)(void *ctx, hs_kid *k, uint64_t *wake_at); /* NULL: always, without a timer */
  hs_slow_start (*plan_start)(void *ctx, hs_node *n); /* NULL: it succeeds after slow_start_ms */
} hs_hooks;

typedef struct hs {
  te te;
  ph_memnet *net;
  hs_node *n; /* room for `nodes` */
  int count, nodes, ids;
  hs_hooks hooks;
  uint64_t hb_timeout;
  uint64_t slow_start_ms;       /* 200, unless a test sets it */
  uint64_t captures_fail_until; /* as if prepare_handover_state raised an error; ns of the net */
  size_t window;                /* of links, bytes; 0: the default */
  size_t queue;                 /* what may wait for one node, likewise */
  bool large;                   /* see hs_init_large */
  uint64_t step;      /* what happens within so many ns happens at once; 1, a large world's: 1 ms */
  ph_ring_pool rings; /* of all hubs: those that see the same nodes have one */
  uint64_t kids;      /* made so far */
  uint64_t sent;      /* bytes that nodes have sent so far */
  bool touched;       /* by the condition of hs_until: all get a turn first */
  bool nameless;      /* nodes to come get their name later (before they join), by ph_node_name */
  /* A peer makes up ids and states. In any other world, an unknown one fails the test. */
  bool has_fuzzed_peer;
  ph_hub_config config;               /* of hubs to come */
  ph_buf given[PH_KINDS], strategies; /* and their strategies: see hs_strategy */
  bool mirror;
  bool durable;            /* so are children that start from now on */
  bool has_actors;         /* and they have the start module of actors */
  uint64_t sleep_after;    /* of these, ms; 0: they do not sleep */
  const char *shutdown;    /* of specs to come, such as "infinity"; NULL: the default */
  uint64_t argument;       /* for the start functions of specs to come; 0: they have none */
  bool has_join_lists;     /* nodes to come wait at the founding for those that hs_join has named */
  size_t piece_bytes;      /* ph_node.piece_bytes of nodes to come; 0: the default */
  uint8_t releases_behind; /* nodes that start now announce an earlier release */
  bool disks, always;      /* hubs to come have a storage, and answers wait for it */
  ph_memdb *database;      /* that hubs to come use; freed by hs_end. NULL: none */
  uint64_t mixes;   /* not 0: they are given either of two distribution strategies, by chance */
  const char *tag;  /* in the metadata of starts to come; NULL: they have none */
  ph_buf guide;     /* those that starts to come name, see hs_guide; empty: none */
  uint8_t **live;   /* [node][id]: processes of the child there */
  uint32_t *runs;   /* [id]: over all nodes, now */
  uint32_t *most;   /* [id]: the most at one time since hs_mark */
  uint32_t *starts; /* [id]: since the beginning */
  int running;      /* processes, over all */
} hs;

void hs_init(hs *s, uint64_t seed);
void hs_init_sized(hs *s, uint64_t seed, int nodes, int ids); /* for so many at most */
/* To measure by: memory is counted, but never refused, filled or moved; time moves in steps of a
 * millisecond. */
void hs_init_large(hs *s, uint64_t seed, int nodes, int ids);
void hs_end(hs *s);
int hs_add(hs *s);       /* a node with a hub that joins node 0 */
int hs_add_alone(hs *s); /* joins nobody */
int hs_observer(hs *s);  /* a node whose hub runs no children; it joins node 0, if there is one */
int hs_add_bare(hs *s);  /* no hub, joins nobody */
int hs_add_named(hs *s, const char *name, uint64_t incarnation); /* bare, and not by its number */
void hs_hub(hs *s, int i);                                       /* starts one there */
void hs_hub_free(hs *s, int i);                                  /* at once */
void hs_join(hs *s, int i, int to);
/* Hubs to come are given this strategy ("pubsub sync_interval=5") where others have the default. */
void hs_strategy(hs *s, ph_kind kind, const char *text);
/* Hubs to come are given a distribution strategy of the tests' own: consistent hashing, where
 * children belong to other nodes. Or (false) they only know it, and have the default one. */
void hs_mirror(hs *s, bool given);
/* Starts to come name the nodes of these hosts, as the strategy `guided` wants; n 0: none. */
void hs_guide(hs *s, const int *hosts, int n);
void hs_busy(hs *s, int i, double busy); /* from now on */
void hs_crash(hs *s, int i);
void hs_restart(hs *s, int i); /* a crashed node, as a new incarnation, with a hub; joins nobody */
void hs_cut(hs *s, int a, int b, bool cut);
void hs_cut_way(hs *s, int from, int to, bool cut);
void hs_pause(hs *s, int i, bool paused);
void hs_leave(hs *s, int i);             /* ph_hub_stop; n[i].stopped when done */
void hs_away(hs *s, int i, uint64_t ms); /* its upper machine does not run, as in a long call */
void hs_block(hs *s, int i, int id, uint64_t ms); /* the same in a callback of that child */
/* Its hub was stopped: leaves the cluster; false: hs_depart again later. Then it is down. */
bool hs_depart(hs *s, int i);
int hs_node_at(hs *s, const char *name, uint64_t incarnation); /* -1: none was made */
/* The node where a child of this kind (0: any) belongs when all are connected; -1: there is none.
 */
int hs_home(hs *s, const char *id, size_t len, char kind);
/* the nodes where so many instances of it belong, the first one first: their number */
int hs_homes(hs *s, const char *id, size_t len, char kind, int max, int *out);
int hs_live_on(const hs *s, int node, int children); /* so many of the first `children` run there */
bool hs_takes_children(const hs *s, const hs_node *n); /* drained: only if all are */
/* True if the node has that start function, and is undrained or no undrained node has it. */
bool hs_may_run(const hs *s, const hs_node *n, char kind);
void hs_mark(hs *s);

void hs_ms(hs *s, uint64_t ms);
bool hs_until(hs *s, bool (*cond)(hs *s, void *arg), void *arg, uint64_t ms);
bool hs_formed(hs *s, void *arg); /* all views are equal and agreed */
bool hs_quiet(
    hs *s, void *arg); /* formed, registries equal, every child exactly once where the ring says */
void hs_dump(hs *s);   /* to stderr: why it is not quiet */
void hs_check_idle(hs *s);      /* the invariants of all hubs */
void hs_check_reads(ph_hub *h); /* a look at an id tells what its row says, whatever goes on */

/* an operation over ids [from, from + n), by start function; hs_start and hs_stop may return
 * PH_ENOMEM */
typedef struct hs_op {
  hs *s;
  int node;
  bool cut_off;  /* its hub went at once: nobody knows what it came to */
  uint64_t base; /* number of its first id */
  ph_op *op;
  bool done;
  int started, stopped, failed; /* counted when done */
  int from, n;
  uint8_t *ok;   /* per id: 1 in started (or stopped), 2 in errors */
  int8_t *err;   /* per id: the PH_E* code of one in errors */
  uint64_t t[2]; /* ns: submitted, done */
} hs_op;
int hs_start(hs *s, int node, hs_op *o, int from, int n, const char *fn, const char *restart);
int hs_stop(hs *s, int node, hs_op *o, int from, int n);
void hs_op_wait(hs *s, hs_op *o, uint64_t ms);
void hs_op_end(hs_op *o);
extern ph_op_options hs_options;
/* a spec of module "c", for a node's hub; NULL: no memory */
ph_spec *hs_spec(hs *s, ph_hub *h, const char *fn, const char *restart);
/* { before = { 1, "x" }, tag = tag } or, tag NULL, with a number under that key; NULL: no memory */
ph_bytes *hs_metadata(ph_hub *h, const char *tag, size_t len);
/* static children [from, from + n) */
void hs_propose(hs *s, int node, int from, int n, const char *fn, const char *restart);
/* a list of them with a version: for each letter of `what`, from that id on, a child by the start
 * function that begins with it; '-': none */
void hs_release(hs *s, int node, int from, uint64_t version, const char *what);
ph_row *hs_row(hs *s, int node, int id); /* the registry's row, live or not; NULL: none */

int hs_known(hs *s, int node);                         /* children in its registry */
void hs_kill_child(hs *s, int id, const char *reason); /* wherever it runs */

/* ---- hubworld.c */
hs *hs_new(uint64_t seed); /* hs_init */
void hs_free(hs *s);
void hs_form(hs *s, int nodes);         /* adds so many, and waits until all are in one view */
hs *hs_world(uint64_t seed, int nodes); /* both */
void hs_rest(hs *s, int children);      /* waits until it is quiet: all hubs know so many */
/* Permanent children; waits until all run, or none does. */
void hs_start_all(hs *s, int node, int from, int n, const char *fn);
void hs_cast(hs *s, int sender, int id, uint64_t number); /* to a child by its id */
void hs_stop_all(hs *s, int node, int from, int n);
/* HELLO, as this hub says it, or would if it had been given these strategies */
void hs_greeting(ph_hub *h, const void *strategies, size_t n, bool answer, ph_buf *out);

/* ---- hubdatabase.c */
void hs_database(hs *s, uint64_t seed);       /* sets hs.database */
ph_database *hs_database_connect(hs_node *n); /* also while the database is out of reach */

/* ---- hubdisk.c */
ph_store *hs_disk_open(hs_disk *d, bool always);
/* A ph_store.write for a hub that gets no turn. */
void hs_disk_write_now(ph_store *store, const uint8_t *changes, size_t size, bool anew);
void hs_disk_wipe(hs_disk *d);
void hs_disk_copy(hs_disk *to, const hs_disk *from);
const ph_bytes *hs_disk_discarded(const hs_disk *d, size_t i); /* NULL: past the last such state */
size_t hs_disk_count(const hs_disk *d, ph_record_kind kind);
void hs_disk_lose(hs_disk *d, const char *key); /* the keyed record with this packed key */
void hs_disk_lose_start(hs_disk *d, const char *id);
void hs_disk_lose_segment(hs_disk *d, ph_key body);

/* ---- hubcalls.c */
typedef struct hs_call { /* the first fields are given, and the others 0 */
  hs *s;
  int node, id;
  const char *fn;                  /* It has a child spec with this start function; NULL: an id. */
  uint64_t argument;               /* of that spec: see hs.argument */
  uint8_t value[2];                /* its message, packed */
  uint64_t number;                 /* not 0: this number is its message instead */
  void (*over)(struct hs_call *c); /* may begin another one; may be NULL */
  void *ctx;
  bool busy;
  int err;
  uint8_t reply;   /* packed, if it is that short */
  uint64_t result; /* the reply, if that is a number */
  char why[32];    /* PH_ESTARTFAILED */
  ph_attempt attempt;
  ph_route route;
  ph_waiter waiter;
} hs_call;
void hs_call_begin(hs_call *c);
void hs_call_cancel(hs_call *c);
ph_msg *hs_number_msg(ph_sys *sys, ph_class cls, uint64_t number); /* NULL: no memory */
uint64_t hs_number_of(const ph_msg *m);                            /* 0: it holds no number */

/* ---- hubkids.c, for hubsim.c */
ph_sys_host hs_sys_host(hs_node *n);
ph_hub_host hs_hub_host(hs_node *n);
void hs_starts_forget(hs_node *n, const ph_hub *hub); /* under way there; NULL: of all its hubs */
int hs_id_of(const char *id, size_t n);
void hs_kid_end(hs_kid *k, const char *why); /* by itself */

#endif
