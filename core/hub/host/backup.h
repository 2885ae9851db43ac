/* The hub's part in `phub backup` and `phub restore`. doc/dev/backup_design.md has the design, and
 * the format of a backup's entries. */
#ifndef PH_HUB_BACKUP_H
#define PH_HUB_BACKUP_H

#include "hub/host/hub.h"

/* ---- Pauses, for a hub with a store: durable/paxos/pause.c */

typedef struct ph_pause_status {
  bool is_ready;    /* the hub works, in an agreed view that has its quorum */
  bool is_current;  /* no absent nodes can have gone on without the members of that view */
  bool is_founded;  /* this node has the roster of a cluster */
  uint64_t cluster; /* the id of that cluster */
  uint64_t id;      /* of this member */
  uint64_t members; /* the sum of the ids of all reachable members, this one included */
  uint64_t needed;  /* the same without the stalled members that a backup may leave out */
} ph_pause_status;

ph_pause_status ph_hub_pause_status(const ph_hub *h);
/* Makes the hub found a cluster even though no child needs one. */
void ph_hub_want_cluster(ph_hub *h);
/* Makes the hub go on without stalled members even though no request waits for them. */
void ph_hub_seal_stalled(ph_hub *h);
/* This node commits no write and begins no claim for at most `ms`. Returns the number of the pause,
 * or 0 if another one is under way. */
uint64_t ph_hub_pause(ph_hub *h, uint64_t ms);
/* Ends that pause. False: it had ended already, a member has arrived during it, or a member that
 * was not needed may have committed a write. */
bool ph_hub_resume(ph_hub *h, uint64_t pause);
/* Begins to write all that the store lacks, whatever its `always` says. */
void ph_hub_flush(ph_hub *h);
int ph_hub_flushed(const ph_hub *h); /* 0: that is done. PH_EAGAIN, or the error of the store */
/* True if the store fails, and a backup may need its files because too few disks work. */
bool ph_hub_backs_up_unflushed(const ph_hub *h);

typedef struct ph_failed_write { /* see ph_store.write */
  ph_key changes;                /* valid until the hub runs again */
  bool anew;
  unsigned format;
} ph_failed_write;

/* A write that brings the files up to the last ph_hub_flush, which has failed. False: there is
 * none. */
bool ph_hub_failed_write(const ph_hub *h, ph_failed_write *out);

/* ---- Entries: storage/backup.c */

typedef struct ph_backup_entry {
  uint8_t kind;
  int64_t n;
  ph_key id, a, b;
} ph_backup_entry;

/* Takes the first entry off the bytes. False: they end before it does. */
bool ph_backup_take_entry(ph_key *in, ph_backup_entry *e);
void ph_backup_write_entry(ph_buf *out, ph_backup_entry e);
/* Appends the entries for one request of ph_hub_export. PH_EMALFORMED, PH_ENOMEM */
[[nodiscard]] int ph_backup_translate(ph_key request, ph_buf *entries);

bool ph_hub_is_empty(const ph_hub *h); /* It has no child and no state. */
/* Adds the children of a backup, with their states as imports. All members that pass the same
 * `identity` get the same starts and copies. `announces`: the other nodes are sent the starts.
 * After PH_EMALFORMED for an entry that cannot be parsed, nothing has changed. PH_ENOMEM */
[[nodiscard]] int ph_hub_restore(ph_hub *h, ph_key entries, uint64_t identity, bool announces);
/* The same without announcements, for some of the children. `starts` counts those of all batches.
 */
[[nodiscard]] int ph_hub_restore_batch(ph_hub *h, ph_key entries, uint64_t identity,
                                       uint64_t *starts);
/* For a new hub that gets no turn: passes all records to its store's `write`, as those of a cluster
 * that has lost its founder. The nodes that open such stores found the real cluster. PH_ENOMEM */
[[nodiscard]] int ph_hub_store_restored(ph_hub *h, uint64_t identity);

/* ---- The bodies of segments: storage/bodies.c
 *
 * They may exceed the memory, so a restore loads only their stubs into a hub. */

enum { PH_ENTRY_HAS_STUB = 1 }; /* the `n` of such an entry, which no file has */

typedef struct ph_bodies { /* where the host keeps them meanwhile */
  int (*put)(struct ph_bodies *b, ph_key id, ph_key key, ph_key body);
  /* The body is good until the next call. PH_EMALFORMED: there is none. */
  int (*get)(struct ph_bodies *b, ph_key id, ph_key key, ph_key *body);
} ph_bodies;

bool ph_backup_has_body(const ph_backup_entry *e); /* It is an intact segment. */
/* Appends the entries to `rest`, with stubs in place of those bodies. */
[[nodiscard]] int ph_backup_extract_bodies(ph_key entries, ph_bodies *to, ph_buf *rest);
/* These two follow ph_hub_restore_batch. `from` may be NULL if the batch had no stubs. The first
 * completes a request of ph_hub_export, and the second the write of ph_hub_store_restored. */
[[nodiscard]] int ph_backup_fill_request(ph_key request, ph_bodies *from, ph_buf *out);
[[nodiscard]] int ph_hub_store_bodies(ph_hub *h, ph_bodies *from);
/* A running hub with a cluster gets the bodies first, as entries, and keeps them in memory until
 * they are flushed. They belong to no child until ph_hub_restore, which refuses a stub without its
 * body. A crash discards them. PH_EMALFORMED, PH_ENOMEM */
[[nodiscard]] int ph_hub_stage_bodies(ph_hub *h, ph_key entries, uint64_t identity);
void ph_hub_discard_bodies(ph_hub *h, uint64_t identity); /* those that no child has got */

/* ---- The marks of a restore into running nodes: durable/membership/loading.c */

/* Marks this node, which then runs no child until all `loaders` have stored the backup. These are
 * ids of members. PH_ESTORAGEUSED: the hub is not empty. PH_EBUSY */
[[nodiscard]] int ph_hub_begin_load(ph_hub *h, const uint64_t *loaders, size_t count);
/* True once this node has seen the marks of all loaders. That must hold on each of them, and their
 * marks must be flushed, before the first ph_hub_restore. */
bool ph_hub_may_load(const ph_hub *h);

typedef enum ph_load_outcome {
  PH_LOAD_WAS_CANCELLED, /* no node has loaded anything */
  PH_LOAD_HAS_FAILED,
  PH_LOAD_HAS_SUCCEEDED /* on this node, which has flushed the backup */
} ph_load_outcome;

bool ph_hub_end_load(ph_hub *h, ph_load_outcome outcome);    /* False: it had ended already. */
const char *ph_hub_absent_loader(const ph_hub *h, size_t n); /* the n-th name, or NULL */

/* ---- Why a restore keeps a node waiting: durable/membership/restored.c */

typedef enum ph_restore_wait {
  PH_RESTORE_NO_WAIT,
  PH_RESTORE_IS_REFUSED,      /* this node is restored, and reaches a cluster with other data */
  PH_RESTORE_AWAITS_FOUNDERS, /* more nodes with the same backup */
  PH_RESTORE_AWAITS_PAIRS,    /* the cluster works, and admits no empty node yet */
  PH_RESTORE_EXCLUDES_NODE,   /* this node is empty, and waits for that */
  PH_RESTORE_IS_LATE,         /* likewise, but it is restored, and has missed the founding */
  /* A restore into running nodes is unfinished: */
  PH_RESTORE_IS_UNDER_WAY,
  PH_RESTORE_AWAITS_LOADERS, /* which are absent, and may have finished it */
  PH_RESTORE_IS_INTERRUPTED, /* for good, and no child has run since it began */
  PH_RESTORE_IS_UNCERTAIN,   /* members that were no loaders may have served since */
  PH_RESTORE_AWAITS_OTHERS   /* this node has no mark, but another member has */
} ph_restore_wait;

ph_restore_wait ph_hub_restore_wait(const ph_hub *h);
/* True if the data in the hub's directory has begun with a restore, however long ago. */
bool ph_hub_is_from_backup(const ph_hub *h);
/* How many members a restored cluster lacks, if it has never had its founding_size. */
size_t ph_hub_missing_founders(const ph_hub *h);

#endif
