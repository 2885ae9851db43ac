#include "hub/durable/store/losses.h"

#include "hub/host/verify.h"
#include "hub/internal.h"

static void store(ph_hub *h) {
  ph__unstored(h, PH_RECORD_COMPANY, "", 0);
  ph__kick(h);
}

static void store_and_announce(ph_hub *h) {
  ph__peers_signal(h, PH_SIGNAL_ANNOUNCE);
  store(h);
}

static uint64_t hash_of(const ph_loss *loss) {
  return ph_hash(loss->child->data, loss->child->len, 0);
}

static bool is_accepted(const ph_losses *all, uint64_t child, uint64_t stamp) {
  for (uint32_t i = 0; i < all->acceptance_count; i++)
    if (all->acceptances[i].child == child && stamp <= all->acceptances[i].up_to) return true;
  return stamp <= all->accepted;
}

/* ---- Merging */

/* One failure may concern all children, so only the first of these losses is announced. */
static void merge_unnamed(ph_hub *h, uint64_t stamp) {
  ph_losses *all = &h->durable.losses;
  if (stamp <= all->accepted || stamp <= all->unnamed) return;
  if (!ph_hub_has_unnamed_losses(h)) ph__peers_signal(h, PH_SIGNAL_ANNOUNCE);
  all->unnamed = stamp;
  store(h);
}

/* NULL: no room, or no memory */
static ph_loss *find_or_add(ph_hub *h, ph_key child) {
  ph_losses *all = &h->durable.losses;
  for (ph_loss *x = all->named; x < all->named + all->count; x++)
    if (ph_key_is(&child, x->child->data, x->child->len)) return x;
  ph_bytes *id = all->count < PH_LOSSES_NAMED ? ph_bytes_new(h->env, child.p, child.n) : NULL;
  if (!id) return NULL;
  all->named[all->count] = (ph_loss){.child = id};
  return &all->named[all->count++];
}

static void merge_loss(ph_hub *h, ph_key child, uint64_t stamp) {
  if (child.p && is_accepted(&h->durable.losses, ph_hash(child.p, child.n, 0), stamp)) return;
  ph_loss *loss = child.p ? find_or_add(h, child) : NULL;
  if (!loss) {
    merge_unnamed(h, stamp);
  } else if (stamp > loss->stamp) {
    loss->stamp = stamp;
    store_and_announce(h);
  }
}

static void drop_accepted(ph_hub *h) {
  ph_losses *all = &h->durable.losses;
  uint32_t kept = 0;
  for (uint32_t i = 0; i < all->count; i++) {
    if (!is_accepted(all, hash_of(&all->named[i]), all->named[i].stamp))
      all->named[kept++] = all->named[i];
    else
      ph_bytes_unref(h->env, all->named[i].child);
  }
  all->count = kept;
}

static void merge_acceptance(ph_hub *h, uint64_t stamp) {
  if (stamp <= h->durable.losses.accepted) return;
  h->durable.losses.accepted = stamp;
  drop_accepted(h);
  store_and_announce(h);
}

/* NULL: the list is full of later ones. */
static ph_acceptance *place_for(ph_losses *all, const ph_acceptance *a) {
  if (all->acceptance_count < PH_LOSSES_ACCEPTANCES)
    return &all->acceptances[all->acceptance_count++];
  ph_acceptance *oldest = all->acceptances;
  for (uint32_t i = 1; i < all->acceptance_count; i++)
    if (all->acceptances[i].made_at < oldest->made_at) oldest = &all->acceptances[i];
  return oldest->made_at < a->made_at ? oldest : NULL;
}

static void merge_named_acceptance(ph_hub *h, ph_acceptance a) {
  ph_losses *all = &h->durable.losses;
  ph_acceptance *place = is_accepted(all, a.child, a.up_to) ? NULL : place_for(all, &a);
  if (!place) return;
  *place = a;
  drop_accepted(h);
  store_and_announce(h);
}

/* ---- This node's part */

void ph__losses_add(ph_hub *h, ph_key child) {
  if (h->cfg.store) merge_loss(h, child, ph__next_counter(h));
}

void ph__losses_accept(ph_hub *h) {
  const ph_losses *all = &h->durable.losses;
  merge_acceptance(h, all->unnamed);
  for (uint32_t i = all->count; i-- > 0;) { /* backwards, since each one leaves the list */
    if (i >= all->count) continue;
    const ph_loss *loss = &all->named[i];
    merge_named_acceptance(h, (ph_acceptance){hash_of(loss), loss->stamp, ph__next_counter(h)});
  }
}

bool ph_hub_has_unnamed_losses(const ph_hub *h) {
  return h->durable.losses.unnamed > h->durable.losses.accepted;
}

const ph_bytes *ph_hub_lost_child(const ph_hub *h, size_t i) {
  return i < h->durable.losses.count ? h->durable.losses.named[i].child : NULL;
}

bool ph__has_had_losses(const ph_hub *h) {
  const ph_losses *all = &h->durable.losses;
  return all->accepted || all->unnamed || all->count || all->acceptance_count;
}

void ph__losses_end(ph_hub *h) {
  ph_losses *all = &h->durable.losses;
  while (all->count > 0) ph_bytes_unref(h->env, all->named[--all->count].child);
}

/* ---- Fields: accepted, unnamed, [hash, up to, made at ...], [stamp, child ...] */

void ph__w_losses(const ph_hub *h, ph_buf *b) {
  const ph_losses *all = &h->durable.losses;
  ph_w_uint(b, all->accepted);
  ph_w_uint(b, all->unnamed);
  ph_w_array(b, 3 * all->acceptance_count);
  for (uint32_t i = 0; i < all->acceptance_count; i++) {
    ph_w_uint(b, all->acceptances[i].child);
    ph_w_uint(b, all->acceptances[i].up_to);
    ph_w_uint(b, all->acceptances[i].made_at);
  }
  ph_w_array(b, 2 * all->count);
  for (const ph_loss *x = all->named; x < all->named + all->count; x++) {
    ph_w_uint(b, x->stamp);
    ph_w_str(b, (const char *)x->child->data, x->child->len);
  }
}

static int read_acceptances(ph_hub *h, ph_reader *r) {
  uint32_t fields;
  if (ph_r_array(r, &fields) || fields % 3) return PH_EMALFORMED;
  for (; fields > 0; fields -= 3) {
    ph_acceptance a;
    if (ph_r_uint(r, &a.child)) return PH_EMALFORMED;
    if (ph__r_counter(h, r, &a.up_to) || ph__r_counter(h, r, &a.made_at)) return PH_EMALFORMED;
    merge_named_acceptance(h, a);
  }
  return 0;
}

int ph__r_losses(ph_hub *h, ph_reader *r) {
  uint64_t accepted, stamp;
  uint32_t fields;
  if (!ph_reader_left(r)) return 0;
  if (ph__r_counter(h, r, &accepted) || ph__r_counter(h, r, &stamp)) return PH_EMALFORMED;
  if (read_acceptances(h, r) || ph_r_array(r, &fields) || fields % 2) return PH_EMALFORMED;
  merge_acceptance(h, accepted);
  merge_unnamed(h, stamp);
  for (; fields > 0; fields -= 2) {
    const char *id;
    size_t n;
    if (ph__r_counter(h, r, &stamp) || ph_r_str(r, &id, &n, PH_MAX_ID)) return PH_EMALFORMED;
    merge_loss(h, (ph_key){id, n}, stamp);
  }
  return 0;
}
