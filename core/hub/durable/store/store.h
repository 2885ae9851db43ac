/* The store: the claims that this node knows and the copies that it keeps, by child.
 *
 * It decides on no claim and no write. stored.h has its records on disk, cache.h the records
 * without a copy, and damage.h the rules for a damaged disk. */
#ifndef PH_HUB_DURABLE_STORE_H
#define PH_HUB_DURABLE_STORE_H

#include "hub/durable/background/scheduler.h"
#include "hub/durable/peers/cluster.h"
#include "hub/durable/peers/rows.h"
#include "hub/durable/value/lineage.h"

typedef struct ph_writer ph_writer; /* private to paxos/ */
typedef void ph_record_fn(void *ctx, ph_record_kind kind, const char *name, size_t n);

typedef enum ph_register_list : uint8_t {
  PH_UNLISTED,
  PH_UNATTENDED, /* no node holds a child for it */
  PH_TOMBSTONES,
  PH_PURGING
} ph_register_list;

typedef struct ph_reg { /* ph_row.reg: freed by ph__durable_look once it is empty */
  ph_list list;         /* in one of the lists of ph_registers, or in none */
  ph_row *row;
  ph_claim *claims;  /* the highest first */
  ph_copy *copies;   /* each one that is not imported has its claim */
  ph_writer *writer; /* belongs to paxos */
  uint32_t pulled;   /* belongs to membership: the last transfer that has named it */
  ph_register_list listed;
  uint8_t age;     /* seconds in `unattended`, up to 2 */
  bool was_ruined; /* a holder has announced that, and no claim has committed since */
} ph_reg;

typedef struct ph_registers {
  uint64_t digest[PH_BUCKETS], top;
  ph_list lists[PH_PURGING + 1];
  size_t count, claims, tombstones, imports;
  uint64_t horizon; /* while there are imports: see imports.h */
  ph_index tallies; /* for each member id that claims name: their number */
  uint64_t counter; /* the highest of any epoch or ballot */
  uint64_t next_seed;
  bool has_marks;       /* some copy has had a sleep mark */
  bool has_segments;    /* some segment has been written */
  size_t format_1_rows; /* rows with states that have yet to be imported: see format_1.h */
  uint64_t age_at;      /* of the unattended ones, ns */
  ph_buf scratch;
  ph_batch *stored_rows;
} ph_registers;

/* The only calls from the store and the ship layer upwards. They are synchronous, because a writer
 * must be fenced before its copy is freed. `w` is the writer of the register concerned. */
typedef struct ph_register_events {
  void (*copy_dropped)(ph_hub *h, ph_writer *w, const ph_copy *c); /* just before that */
  void (*copy_damaged)(ph_hub *h, ph_writer *w);      /* after it was dropped for that reason */
  void (*shipment_advanced)(ph_hub *h, ph_writer *w); /* pieces of its write are acknowledged */
  void (*shipment_failed)(ph_hub *h, ph_writer *w, uint64_t counter); /* under that claim */
  void (*feed_failed)(ph_hub *h, ph_writer *w, const ph_peer *to);    /* its difference has */
  /* All pieces of a row have arrived. Otherwise like ph_on_register_row. */
  int (*delivered)(ph_hub *h, ph_register_row kind, ph_peer *from, ph_key id, ph_rows *in);
} ph_register_events;

static inline ph_key ph__register_id(const ph_reg *reg) {
  return (ph_key){reg->row->id, reg->row->id_len};
}

/* ---- store.c */
void ph__store_init(ph_hub *h, const ph_register_events *events);
void ph__store_clear(ph_hub *h); /* of all claims and copies */
void ph__register_check(const ph_reg *reg);
void ph__store_check(const ph_hub *h);
void ph__store_end(ph_hub *h);

/* ---- table.c */
uint64_t ph__next_counter(ph_hub *h);
[[nodiscard]] int ph__r_counter(ph_hub *h, ph_reader *r, uint64_t *out); /* advances the clock */
void ph__w_epoch(ph_buf *b, ph_epoch e);
[[nodiscard]] int ph__r_epoch(ph_hub *h, ph_reader *r, ph_epoch *out);
ph_reg *ph__register_find(ph_hub *h, ph_key id);
ph_reg *ph__register_get(ph_hub *h, ph_key id); /* NULL: no memory */
void ph__register_list(ph_hub *h, ph_reg *reg, ph_register_list list);
void ph__register_clear(ph_hub *h, ph_reg *reg);                /* of claims and copies */
void ph__register_release(ph_hub *h, ph_reg *reg);              /* frees it if it is empty */
size_t ph__claims_naming(const ph_hub *h, uint64_t member);     /* as the owner or the second */
ph_reg *ph__register_next(const ph_hub *h, const ph_reg *prev); /* NULL: the first */
ph_claim *ph__claim_find(const ph_reg *reg, ph_epoch e);
ph_claim *ph__highest_committed(const ph_reg *reg);
/* Inserts the claim, or adds its flags to the known one. PH_ENOMEM: nothing has changed. */
[[nodiscard]] int ph__claim_insert(ph_hub *h, ph_reg *reg, const ph_claim *c);
/* The same, and with voters a committed claim retires all lower claims and their copies. */
[[nodiscard]] int ph__claim_learn(ph_hub *h, ph_reg *reg, const ph_claim *c);
void ph__claim_drop(ph_hub *h, ph_reg *reg, ph_claim *c);         /* with its copy */
void ph__w_claim(ph_batch *b, const ph_claim *c, unsigned flags); /* of its flags only these */
[[nodiscard]] int ph__r_claim(ph_hub *h, ph_rows *in, ph_claim *out);
void ph__w_claims(ph_batch *b, const ph_reg *reg, const ph_claim *except, unsigned flags);
void ph__refuse_claim(ph_hub *h, const ph_peer *to, ph_key id, uint64_t counter);
bool ph__is_frozen(const ph_hub *h);
/* True if the row's start must end through a tombstone, written by the node that holds the child.
 */
bool ph__has_register(const ph_hub *h, const ph_row *r);
/* True if some node has opened the register, which is not deleted. Inline, for the placement. */
static inline bool ph__has_claims(const ph_row *r) {
  const ph_reg *reg = r->reg;
  if (reg && reg->claims) return !(reg->claims->flags & PH_CLAIM_DELETED);
  return reg && reg->copies;
}
bool ph__is_claimed_for(const ph_row *r, ph_number num); /* that start has a committed claim */
bool ph__has_copy(const ph_row *r);                      /* this node keeps a state of the child */
bool ph__claimed_start(const ph_row *r, ph_number *num); /* the start of the highest claim */

/* ---- copy.c */
uint64_t ph__next_seed(ph_hub *h);         /* of new records */
ph_copy *ph__copy_new(ph_hub *h);          /* NULL: no memory */
void ph__copy_free(ph_hub *h, ph_copy *c); /* one that is not kept; NULL allowed */
void ph__copy_keep(ph_hub *h, ph_reg *reg, ph_copy *c);
void ph__copy_drop(ph_hub *h, ph_copy *c); /* fences the writer whose own copy this is */
/* A copy without records, which is about to be kept, takes those of a kept one, which is dropped.
 */
void ph__copy_succeed(ph_hub *h, ph_copy *c, ph_copy *old);
void ph__copy_set_kind(ph_hub *h, ph_copy *c, ph_copy_kind kind);
void ph__horizon_cover(ph_hub *h, const ph_copy *c); /* if the kept copy is an import */
void ph__copy_changed(ph_hub *h, const ph_copy *c);
void ph__copy_records_changed(ph_hub *h, const ph_copy *c);  /* all that are in memory */
ph_copy *ph__copy_find(const ph_reg *reg, ph_epoch e);       /* never an import */
ph_copy *ph__copy_by_seed(const ph_reg *reg, uint64_t seed); /* reg may be NULL */
/* Atomic: 1 if something has changed, else 0 or PH_ENOMEM. state.p NULL: the state stays. Changes
 * need the records in memory. */
[[nodiscard]] int ph__copy_update(ph_hub *h, ph_copy *c, ph_key state, ph_key changes);
void ph__copy_erase(ph_hub *h, ph_copy *c);                  /* its state and records */
bool ph__copy_mark(ph_hub *h, ph_copy *c, uint64_t wake_at); /* false: it had that mark */
[[nodiscard]] int ph__copy_patch(ph_hub *h, ph_copy *c, const ph_patch *p); /* a loaded one */
ph_bytes *ph__copy_read(ph_hub *h, ph_copy *c); /* see ph_backend.read */
size_t ph__size_of_states(const ph_reg *reg);   /* of all its copies, without their records */
bool ph__is_actor(const ph_spec *spec);
/* Sets `fields`, which lasts until the state changes. Fails like ph__copy_load. */
[[nodiscard]] int ph__copy_cache_fields(ph_hub *h, ph_copy *c);
void ph__copy_forget_fields(ph_hub *h, ph_copy *c);
void ph__w_copy(ph_hub *h, ph_batch *b, const ph_copy *c, bool records); /* a loaded one */
void ph__w_copy_fields(ph_hub *h, ph_batch *b,
                       const ph_copy *c); /* all before the map of records */
[[nodiscard]] int ph__r_copy(ph_hub *h, ph_rows *in, ph_copy **out);

/* ---- retention.c */
/* True if the copy's start has ended, and no later start of the id is to inherit the state. */
bool ph__is_obsolete(const ph_hub *h, const ph_reg *reg, ph_number num);
/* Drops those that are obsolete, or have lost. */
void ph__copies_tidy(ph_hub *h, ph_reg *reg);
void ph__register_relist(ph_hub *h, ph_reg *reg); /* frees it if it is empty */
uint64_t ph__unattended_run(ph_hub *h);
/* True if the row has a register that no node has held a child for, for a second or more. */
bool ph__is_unattended(const ph_row *r);
void ph__attended(ph_hub *h, ph_row *r); /* restarts that time */

/* ---- eviction.c */
/* The state and all records are in memory until the row is next looked at. PH_ENOMEM, or the
 * storage's error. */
[[nodiscard]] int ph__copy_load(ph_hub *h, ph_copy *c);
[[nodiscard]] int ph__copy_load_state(ph_hub *h, ph_copy *c); /* The same without the bulk, */
[[nodiscard]] int ph__copy_load_bulk(ph_hub *h, ph_copy *c);  /* and only the bulk. */
/* Deletes the records of a kept copy, here and in the storage. True: its seed is used up. */
bool ph__copy_discard_records(ph_hub *h, ph_copy *c);
/* These two do nothing unless the copy is asleep, or in a snapshot. The storage must have what
 * leaves memory. */
void ph__copy_evict_state(ph_hub *h, ph_copy *c);
void ph__copy_evict_bulk(ph_hub *h, ph_copy *c);
bool ph__is_record_stored(const ph_hub *h, ph_key key); /* as it is in memory */
bool ph__has_bulk_in_memory(const ph_copy *c);

#endif
