/* Tells the sender of a copy what the cache has, so that it can send a delta: see cache.h.
 *
 * An inventory precedes the CLAIM or GRANT that leads to the copy, and so costs no round trip. It
 * is only a hint. If it is lost, the copy is whole. If it is stale, the delta fails its check. */
#include "hub/durable/value/delta.h"
#include "hub/internal.h"

enum { MOST_DELTA_BYTES = 4 << 20 }; /* a delta is one message, and one write to the disk */

typedef struct subject {
  uint64_t peer;
  uint64_t run; /* a peer may return without its cache */
  ph_key id;
} subject;

typedef struct received {
  ph_list by_age; /* in ph_pieces.inventories_by_age */
  subject subject;
  uint64_t expires_at; /* ns */
  ph_bytes *inventory;
  char id[];
} received;

/* ---- The node with the cache */

/* Reading the records takes as long as sending them, so it uses up the turn's room likewise. */
void ph__inventory_send(ph_hub *h, const ph_reg *reg, ph_peer *to) {
  ph_key id = ph__register_id(reg);
  ph_bytes *inventory = ph__cache_inventory(h, id);
  if (!inventory) return;
  ph_batch *b = ph__register_row(h, to, PH_R_INVENTORY, id);
  if (b) ph_w_bin(&b->body, inventory->data, inventory->len);
  ph__use_room(h, to, ph__cache_size(h, id));
  ph_bytes_unref(h->env, inventory);
}

static bool may_have_copy(const ph_hub *h, const ph_reg *reg, const ph_peer *p) {
  bool may_lack_claims = h->durable.roster.transfer != PH_TRANSFER_NONE || p->pull_due;
  for (const ph_claim *c = reg->claims; c; c = c->next)
    if (c->epoch.owner == p->status.id || c->epoch.second == p->status.id) return true;
  return may_lack_claims;
}

/* A sleeper's large cache is read only when the budget has room for its copy. */
void ph__inventory_send_to_voter(ph_hub *h, const ph_reg *reg, ph_peer *to, const ph_claim *claim) {
  size_t size = ph__cache_size(h, ph__register_id(reg));
  bool is_early = claim->flags & PH_CLAIM_SIZE_FIRST && !ph__budget_is_negligible(h, size);
  if (size && !is_early && may_have_copy(h, reg, to)) ph__inventory_send(h, reg, to);
}

int ph__r_copy_or_delta(ph_hub *h, ph_rows *in, ph_copy **out) {
  ph_reader after = in->r;
  const uint8_t *delta;
  size_t n;
  if (ph_r_bin(&after, &delta, &n, UINT32_MAX)) return ph__r_copy(h, in, out);
  in->r = after;
  int err = ph__r_copy(h, in, out);
  if (err) return err;
  ph__release_records(h, &(*out)->records); /* the delta stands for all of them */
  (*out)->delta = ph_bytes_new(h->env, delta, n);
  if ((*out)->delta) return 0;
  ph__copy_free(h, *out);
  *out = NULL;
  return PH_ENOMEM;
}

/* ---- The node with the copy */

/* A node that returns after a crash may claim before it knows that its copy is retired. A grant
 * would tell it so too, but together with all records. */
bool ph__retire_claimants_copy(ph_hub *h, const ph_reg *reg, const ph_peer *to, ph_epoch have) {
  const ph_claim *last = ph__highest_committed(reg);
  bool is_retired = last && have.counter && ph__epoch_compare(have, last->epoch) < 0;
  if (!is_retired || !reg->copies || !ph__is_worth_caching(h, reg->copies)) return false;
  if (!ph__id_has_storage(to->status.id)) return false;
  ph_batch *b = ph__register_row(h, to, PH_R_RETIRE, ph__register_id(reg));
  if (!b) return false;
  ph__w_claim(b, last, PH_CLAIM_SHARED);
  ph_w_nil(&b->body);
  return true;
}

static subject subject_of(const ph_peer *p, ph_key id) {
  return (subject){p->status.id, p->run, id};
}

static uint64_t hash_subject(const ph_hub *h, const subject *s) {
  return ph_hash(s->id.p, s->id.n, h->seed ^ s->peer);
}

static bool has_subject(const void *item, const void *key) {
  const received *x = item;
  const subject *s = key;
  bool is_same_sender = x->subject.peer == s->peer && x->subject.run == s->run;
  return is_same_sender && ph_key_is(&s->id, x->id, x->subject.id.n);
}

static received *find(const ph_hub *h, subject s) {
  const ph_pieces *all = &h->durable.pieces;
  if (ph_list_empty(&all->inventories_by_age)) return NULL;
  return ph_index_find(&all->inventories, hash_subject(h, &s), has_subject, &s);
}

bool ph__has_inventory(const ph_hub *h, const ph_peer *from, ph_key id) {
  return find(h, subject_of(from, id)) != NULL;
}

static void received_free(ph_hub *h, received *x) {
  ph_index_remove(&h->durable.pieces.inventories, hash_subject(h, &x->subject), x);
  ph_list_remove(&x->by_age);
  ph_bytes_unref(h->env, x->inventory);
  ph_free(h->env, x);
}

int ph__on_inventory(ph_hub *h, ph_peer *from, ph_key id, ph_rows *in) {
  ph_pieces *all = &h->durable.pieces;
  const uint8_t *inventory;
  size_t n;
  if (ph_r_bin(&in->r, &inventory, &n, PH_MESSAGE_SLACK)) return PH_EMALFORMED;
  const ph_reg *reg = from ? ph__register_find(h, id) : NULL;
  if (!reg || (!reg->copies && !reg->writer)) return 0;
  subject s = subject_of(from, id);
  received *x = find(h, s);
  if (x) received_free(h, x);
  x = ph_index_new(&all->inventories, hash_subject(h, &s), sizeof *x + id.n);
  if (!x) return 0;
  x->subject = s;
  x->subject.id.p = memcpy(x->id, id.p, id.n);
  x->expires_at = ph_due(h->env, PH_CACHE_MS);
  ph_list_push(&all->inventories_by_age, &x->by_age);
  x->inventory = ph_bytes_new(h->env, inventory, n);
  if (!x->inventory) received_free(h, x);
  return 0;
}

static size_t size_of_segments_after(const ph_keyed *records, uint64_t number) {
  size_t bytes = 0;
  ph_index_iter it = {0};
  for (const ph_keyed_record *x; (x = ph__section_next(records, PH_SECTION_SEGMENTS, &it));)
    if (ph_segment_name_of((ph_key){x->key, x->key_len}).number > number)
      bytes += ph_segment_length(ph__record_value(x));
  return bytes;
}

/* If half of the buckets are equal, then fewer records differ than there are buckets. That bounds
 * the receiver's deletions too. */
static ph_bytes *delta_of(ph_hub *h, ph_copy *c, const ph_bytes *inventory, size_t limit) {
  PH_ASSERT(c->evicted.bytes == 0);
  size_t half = c->records.bytes / 2;
  size_t most = half < limit ? half : limit;
  uint64_t newest = ph__newest_shared_segment(h->env, &c->records, inventory);
  if (size_of_segments_after(&c->records, newest) > most) return NULL;
  if (ph__segments_load(h, c, newest)) return NULL;
  ph_bytes *delta = ph__delta_new(h->env, &c->records, inventory, most);
  size_t state = c->state ? c->state->len : 0;
  if (delta && ph__fits_one_message(h, state + delta->len)) return delta;
  ph_bytes_unref(h->env, delta);
  return NULL;
}

static ph_difference *difference_of(ph_hub *h, const ph_copy *c, const ph_bytes *inventory) {
  ph_difference *d = ph__difference_new(h->env, &c->records, inventory);
  if (d && ph__fits_one_message(h, d->prune->len)) return d;
  ph__difference_free(h->env, d);
  return NULL;
}

void ph__cargo_compare(ph_hub *h, ph_cargo *cargo) {
  received *x = find(h, subject_of(cargo->to, cargo->id));
  if (!x) return;
  ph_copy *c = cargo->records ? ph__register_find(h, cargo->id)->copies : NULL;
  if (c && !c->next) {
    bool can_resume = ph__may_be_large(h, c);
    bool shares_link = can_resume && cargo->kind == PH_R_FEED; /* with writes that must not wait */
    cargo->delta =
        delta_of(h, c, x->inventory, shares_link ? h->node->piece_bytes : MOST_DELTA_BYTES);
    if (!cargo->delta && can_resume) cargo->difference = difference_of(h, c, x->inventory);
  }
  received_free(h, x);
}

void ph__inventory_forget(ph_hub *h, const ph_peer *from, ph_key id) {
  received *x = find(h, subject_of(from, id));
  if (x) received_free(h, x);
}

uint64_t ph__inventories_run(ph_hub *h) {
  PH_EACH_SAFE(received, x, &h->durable.pieces.inventories_by_age, by_age) {
    if (ph_now(h->env) < x->expires_at) return x->expires_at;
    received_free(h, x);
  }
  return PH_NEVER;
}

void ph__inventories_end(ph_hub *h) {
  PH_EACH_SAFE(received, x, &h->durable.pieces.inventories_by_age, by_age) received_free(h, x);
  ph_index_deinit(&h->durable.pieces.inventories);
}
