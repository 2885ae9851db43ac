/* The cache: records of a child that this node has, although they belong to none of its copies.
 *
 * A node that leaves gives up its copies, and gets most of them back when it returns. So the
 * records of a retired copy stay in the storage for a short time, as do records that were copied
 * ahead of a move. The next copy of that child then arrives as a delta (delta.h).
 *
 * A cache has no epoch, version or state, and no register refers to it. Claims, finds and backups
 * therefore cannot see it. Nothing is assumed about its contents: they become part of a copy only
 * if they have the sender's digest at that moment. A cache may be dropped at any time.
 *
 * A cache expires unless its contents are *confirmed*: by a delta that it matches, or by a feed
 * that has forwarded every change since. Erasure relies on that. The owner of a large child keeps
 * confirming its *standing* caches (paxos/standing.c).
 *
 * ship/inventory.c has the messages. */
#ifndef PH_HUB_CACHE_H
#define PH_HUB_CACHE_H

#include "hub/durable/store/store.h"

enum { PH_CACHE_MS = 120000 }; /* the lifetime of an unconfirmed cache */

typedef struct ph_caches {
  ph_index by_id;
  ph_list by_age, flushing, loaded;
  ph_job cleanup;
  uint64_t returns_until; /* this node is still getting back the copies of its last run, ns */
  uint64_t space_check_at, lacks_space_until; /* ns */
} ph_caches;

void ph__caches_init(ph_hub *h);
uint64_t ph__caches_run(ph_hub *h);
void ph__caches_forget(ph_hub *h); /* without a write: the storage is rewritten, or closed */
bool ph__has_cache(const ph_hub *h, ph_key id);
bool ph__is_worth_caching(const ph_hub *h, const ph_copy *c);
/* The copy is large, or may still count as large: see ph_node.large_bytes. */
bool ph__may_be_large(const ph_hub *h, const ph_copy *c);
void ph__cache_drop(ph_hub *h, ph_key id); /* if there is one */
void ph__cache_look(ph_hub *h, const ph_row *r);
size_t ph__cache_size(const ph_hub *h, ph_key id);   /* approximate bytes; 0: there is none */
ph_bytes *ph__cache_inventory(ph_hub *h, ph_key id); /* owned; NULL: there is no readable cache */
/* Brings a part of a stored cache into memory, so that no later step has to read all of it. True:
 * there is more to read. */
bool ph__cache_read_some(ph_hub *h, ph_key id);

/* As ph__copy_drop, for a copy that a later one replaces. Its records may become the cache. */
void ph__copy_retire(ph_hub *h, ph_copy *c);
/* Consumes a received copy. Its records become the cache, which stays in memory. False: the child
 * has no cache now. */
bool ph__cache_put(ph_hub *h, ph_reg *reg, ph_copy *c);
/* Applies checked changes to such a cache, and renews its lifetime. False: it needs a delta first,
 * or is gone. */
bool ph__cache_update(ph_hub *h, ph_key id, ph_key changes);
/* Applies the first part of a ph_difference, after which the cache takes updates. False: as above.
 */
bool ph__cache_prune(ph_hub *h, ph_key id, const ph_bytes *delta);
/* The child is idle, and has not changed since the last update. The cache leaves memory. */
bool ph__cache_confirm(ph_hub *h, ph_key id);
bool ph__cache_create(ph_hub *h, ph_key id); /* an empty one, unless there is one */
void ph__cache_set_standing(ph_hub *h, ph_key id, bool is_standing);
bool ph__caches_admit(ph_hub *h,
                      uint64_t bytes); /* False: the disk lacks room for a standing one. */
/* Applies the delta of a received copy, if it has one, to the cache. False: the copy is useless,
 * and the cache is dropped, so the next copy will be whole. */
[[nodiscard]] bool ph__cache_complete(ph_hub *h, const ph_reg *reg, const ph_copy *c);
/* As ph__copy_keep, for a received copy that was just completed. It ends the cache. */
void ph__copy_accept(ph_hub *h, ph_reg *reg, ph_copy *c);

/* These two drop a cache with PH_EDAMAGED. The first is like ph__stored_keyed_check. The second
 * returns PH_ENOTFOUND if the storage need not have that body. */
[[nodiscard]] int ph__cache_verify(ph_hub *h, ph_key id, uint64_t *seed, ph_buf *segments);
[[nodiscard]] int ph__cache_note_missing_body(ph_hub *h, ph_key id, uint64_t seed, ph_key key);

/* In the storage, a cache is loose records whose mark has a further key and value. */
enum { PH_CACHE_MARK_FIELDS = 2 };
/* NULL: the child has no cache with this seed. The result is empty unless it is in memory. */
ph_keyed *ph__cached_records(const ph_hub *h, ph_key id, uint64_t seed);
void ph__w_cache_mark(const ph_hub *h, ph_key id, ph_buf *b);
void ph__r_cache_mark(ph_hub *h, ph_key id, uint64_t seed, ph_key fields); /* of any loose mark */
void ph__caches_loaded(ph_hub *h); /* before the other loose records are deleted */

#endif
