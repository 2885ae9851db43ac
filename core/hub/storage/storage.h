/* A hub on disk: what should run, what has ended, the states that this node keeps, and its company.
 *
 * Guarantees. Each write has all that has changed, and is stored whole or not at all. So a storage
 * holds what its hub knew at one moment. A write that fails is made again, and the hub goes on
 * meanwhile. What must be on disk first waits at a fence (PH_DISK in members/ack.h); all else is
 * written within a second.
 *
 * A record holds the messages by which this hub would tell a member the same, and is read by the
 * handlers of these. Records of every earlier release have to be read as they are.
 *
 * write.c: when to write, and how that went. records.c: what is written, and how it is read.
 * export.c: copies stored hubs; evidence.c: whether their storages are enough for that.
 * verify.c: the search for damage.
 * whole.c: when lost nodes are needed no more. members/company.h says whom a hub waits for. */
#ifndef PH_HUB_STORAGE_H
#define PH_HUB_STORAGE_H

#include "hub/durable/durable.h"
#include "hub/members/members.h"

typedef enum ph_verify_step {
  PH_VERIFY_IDLE,
  PH_VERIFY_WAITS, /* while the files are being replaced */
  PH_VERIFY_FILES, /* until a write with ph_store.verifies has succeeded */
  PH_VERIFY_CHILDREN
} ph_verify_step;

typedef struct ph_verifier {
  ph_verify_step step;
  bool is_urgent;
  uint32_t bucket;        /* the pass has finished all before this one; stored */
  ph_buf ids;             /* of the children that remain in that bucket */
  ph_buf segments;        /* of the first of them: see verify.c */
  uint64_t copies;        /* that the pass has read */
  uint64_t findings;      /* ph_damage.findings when the pass began */
  uint64_t verified_at;   /* when the last pass ended, ms of the wall clock; stored */
  uint64_t due, store_at; /* of the next step, and of the next write of `bucket`, ns */
  ph_bad_copies bad;      /* at the last count */
} ph_verifier;

typedef struct ph_storage {
  ph_buf changes;      /* of the write under way, or else of the last one if that has failed */
  ph_index keys;       /* the ph_record_key of the write under way, in case it fails */
  bool anew;           /* it has all records */
  uint64_t writing;    /* it has what was changed up to this flush; 0: there is none */
  uint64_t packed;     /* the same of `changes`; 0: they are incomplete */
  uint64_t hangs_at;   /* it counts as failed from then on, until it is over, ns */
  uint64_t tried;      /* like `writing`, of the last one that is over */
  int err;             /* of that one */
  uint64_t written;    /* like `tried`, of the last one that has succeeded */
  uint64_t due;        /* of the next one if nobody waits for it, ns; 0: nothing has changed */
  uint64_t rest_until; /* after a failure */
  uint64_t log_at;     /* when a failure is logged again */
  struct {
    size_t waiters;  /* for the next write */
    size_t expected; /* those of the last one */
    uint64_t until;  /* the next write waits no longer for as many, ns */
  } group;
  struct {
    uint64_t began, limit; /* of the write under way, which is slow if it takes longer, ns */
    uint64_t took, until;  /* the last slow write, and for how long that is remembered, ns */
    uint64_t log_at;
    unsigned writes; /* slow ones in a row */
  } slow;
  ph_verifier verifier;
  /* whole.c */
  uint64_t look_at, pause; /* ns */
  ph_fence whole;
} ph_storage;

/* ---- write.c */
void ph__storage_begin(ph_hub *h);
void ph__storage_end(ph_hub *h);     /* before the other rooms: their end is not written */
uint64_t ph__storage_run(ph_hub *h); /* at the end of a turn; when to call again, ns */

/* ---- records.c */
[[nodiscard]] int ph__records_read(ph_hub *h); /* PH_EDAMAGED, PH_ENOMEM, or as the store says */
/* As ph_store.write wants them. keys NULL: all. */
[[nodiscard]] int ph__records_pack(ph_hub *h, const ph_index *keys, ph_buf *out);

/* ---- verify.c */
enum { PH_VERIFIER_FIELDS = 3 };
void ph__w_verifier(const ph_hub *h, ph_buf *b);
[[nodiscard]] int ph__r_verifier(ph_hub *h, ph_reader *r);
void ph__verify_loaded(ph_hub *h); /* all records are read */
void ph__verify_files_checked(ph_hub *h);
uint64_t ph__verify_run(ph_hub *h); /* needs a store; when to call again, ns */

/* ---- whole.c */
void ph__whole_again(ph_hub *h);    /* the view has changed */
uint64_t ph__whole_look(ph_hub *h); /* when to call again, ns */

#endif
