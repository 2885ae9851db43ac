/* Link states: who says to be linked to whom.
 *
 * STATE [12, name, incarnation, from, number, flags, address, added, removed]: what changed in a
 * node's links between two of its numbers; from 0: `added` is all of them. Links are given by keys,
 * 8 bytes each, little-endian (ph__key). Its owner sends a change to all its links, once; who
 * learns something new by it passes it on, once, but not to those that the owner or the sender is
 * linked to, for these told them, nor where FORWARDERS others do it. Flags: 1 it leaves; from 256
 * on its feature bits.
 *
 * SUMMARY [13, answer, pairs]: key and number (8 bytes each) of all in view. The other sends the
 * STATE of those of which it knows more and, if asked, its own SUMMARY when it knows less. Both
 * sides send one when a link is made that joins two views; later where heartbeats show that they
 * differ, or a change does not follow on what is known.
 *
 * Who joins a view of n is linked to all of it within moments, and each of these links would bring
 * what the others bring too: n times n lists of n links. So a link to one that is in view already
 * begins with the two nodes' own states, and what others say is not passed on to it at first
 * (`asks`): one member, drawn at random, is asked for all that was missed once there is no more
 * news (`ask_due`). */
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "cluster/internal.h"

enum {
  KEY = 8,
  PAIR = 16,
  LEAVES = 1,
  FEATURES = 8, /* bits of the flags below the feature bits */
  AT_ONCE = 2,  /* so many changes are told at once, */
  GATHER = 20,  /* ms; then those of this time together, of more time while they go on */
  GATHER_SHIFT = 4,
  GATHER_PART = 4, /* for each change is told to all */
  ASK = 2000,      /* ms: one is asked by then, news or not */
  FORWARDERS = 2,
  REVERT = 1000 /* ms before reports can take a name back to a lower incarnation */
};

#define NUMBER_MAX (UINT64_C(1) << 62)

uint64_t ph__key(const char *name, size_t n, uint64_t incarnation) {
  return ph_hash(name, n, incarnation);
}

static uint64_t get(const uint8_t *p) {
  uint64_t x = 0;
  for (int i = KEY - 1; i >= 0; i--) x = x << 8 | p[i];
  return x;
}

static void put(ph_buf *b, uint64_t x) {
  uint8_t bytes[KEY];
  for (int i = 0; i < KEY; i++) bytes[i] = (uint8_t)(x >> (8 * i));
  (void)ph_buf_append(b, bytes, KEY);
}

/* c->keys becomes a field of the message being written */
static void write_keys(ph_cluster *c) {
  ph_w_bin(&c->scratch, ph_buf_at(&c->keys), ph_buf_size(&c->keys));
  if (c->keys.oom) c->scratch.oom = true;
  ph_buf_reset(&c->keys);
}

/* ---- this node's own ---- */

static void own_changed(ph_cluster *c, bool urgent) {
  c->number++;
  c->own_dirty = true;
  c->own_urgent |= urgent;
  c->view_dirty = true;
  ph__want(c, c->seen);
}

void ph__edge_set(ph__node *node, bool up) {
  if (node->edge == up) return;
  node->edge = up;
  node->edge_dirty = true;
  own_changed(node->c, !up);
}

void ph__state_leaving(ph_cluster *c) {
  own_changed(c, true);
  ph__state_flush(c);
}

static void own_keys(ph_cluster *c, bool whole, bool up) {
  PH_EACH(const ph__node, node, &c->nodes, in_all)
    if (node->edge == up && (whole ? up : node->edge_dirty)) put(&c->keys, node->key);
  write_keys(c);
}

static void write_own(ph_cluster *c, bool whole) {
  ph_buf *b = ph__control(c, PH_M_STATE, 8);
  ph_w_str(b, c->name, c->name_len);
  ph_w_uint(b, c->incarnation);
  ph_w_uint(b, whole ? 0 : c->told);
  ph_w_uint(b, c->number);
  ph_w_uint(b, (c->leaving ? LEAVES : 0) | PH_FEATURES_OWN << FEATURES);
  ph_w_cstr(b, c->advertise);
  own_keys(c, whole, true);
  own_keys(c, whole, false);
}

void ph__state_flush(ph_cluster *c) {
  if (!c->own_dirty) return;
  if (c->seen >= c->tell_due) c->tells = 0;
  if (!c->own_urgent && c->tells >= AT_ONCE && c->seen < c->tell_due) {
    ph__want(c, c->tell_due);
    return;
  }
  write_own(c, c->own_whole || c->told == 0);
  PH_EACH(ph__link, l, &c->links, in_all)
    if (!l->node->hidden) (void)ph__control_end(l);
  PH_EACH(ph__node, node, &c->nodes, in_all) node->edge_dirty = false;
  c->told = c->number;
  uint32_t more = c->tells < AT_ONCE ? 0 : c->tells - AT_ONCE;
  c->tells++;
  uint64_t gather = PH_MS(GATHER + c->members / GATHER_PART);
  c->tell_due = c->seen + ph_backoff(gather, more, gather << GATHER_SHIFT);
  c->own_dirty = c->own_urgent = c->own_whole = false;
}

void ph__replaced(ph_cluster *c, uint64_t by) {
  if (c->replaced || !ph__is_known(c)) return; /* nobody knew this one: a conflict of names */
  c->replaced = true;
  ph_logf(&c->env, PH_LOG_WARN, "cluster: a newer node has taken this node's name, %s", c->name);
  ph__tell(c, PH_EV_REPLACED, by, 0, NULL, 0);
  /* Its peers admit the other process only once these links are gone. */
  PH_EACH(ph__node, node, &c->nodes, in_all) {
    if (node->link) ph__link_end(node->link, 0, false);
    if (!node->hidden) ph__edge_down(node);
    ph__challenge_over(node);
  }
}

/* ---- those of others ---- */

void ph__state_forget(ph__node *node) {
  ph_cluster *c = node->c;
  if (node->number) c->states--;
  ph__edges_forget(node);
  node->number = 0;
  c->view_dirty = true;
}

void ph__state_confirm(ph__node *node) {
  for (int i = 0; i < PH__BEFORE; i++) node->before[i].is_replaced = true;
}

bool ph__was_replaced(const ph__node *node, uint64_t incarnation) {
  for (int i = 0; i < PH__BEFORE; i++)
    if (node->before[i].incarnation == incarnation) return node->before[i].is_replaced;
  return false;
}

/* An incarnation that returns leaves the list, so reports that alternate push no other one out. */
static void set_incarnation(ph__node *node, uint64_t incarnation) {
  size_t moved = 0;
  while (moved < PH__BEFORE - 1 && node->before[moved].incarnation != incarnation) moved++;
  memmove(node->before + 1, node->before, moved * sizeof *node->before);
  node->before[0] = (ph__former){.incarnation = node->incarnation};
  node->incarnation = incarnation;
}

void ph__state_renew(ph__node *node, uint64_t incarnation) {
  ph_cluster *c = node->c;
  if (node->link) ph__link_end(node->link, 0, true);
  ph__stream_end(node);
  if (node->edge || node->edge_dirty) c->own_whole = true; /* the key told is another one's */
  ph__edge_set(node, false);
  ph__member_down(node, node->leaver);
  ph__vouch_down(node, 0);
  ph__state_forget(node);
  node->down_due = PH_NEVER;
  ph__lost_over(node);
  node->left = node->leaver = node->stalled = node->refused = false;
  node->theirs = 0;
  node->features = 0;
  ph__kept_forget(node);
  /* what other processes of this name did says nothing of this one's links */
  node->flaps = node->stream_flaps = 0;
  set_incarnation(node, incarnation);
  node->renewed_at = c->seen;
  node->found_at = 0;
  node->key = ph__key(node->name, node->name_len, incarnation);
  if (node->target && !ph__target_wanted(node->target)) ph__target_drop(node->target, PH_ECLOSED);
}

static void write_state(const ph__node *node) {
  ph_cluster *c = node->c;
  ph_buf *b = ph__control(c, PH_M_STATE, 8);
  ph_w_str(b, node->name, node->name_len);
  ph_w_uint(b, node->incarnation);
  ph_w_uint(b, 0);
  ph_w_uint(b, node->number);
  ph_w_uint(b, (node->leaver ? LEAVES : 0) | (uint64_t)node->features << FEATURES);
  ph_w_cstr(b, node->address);
  ph__edges_write(node, put, &c->keys);
  write_keys(c);
  write_keys(c);
}

typedef struct state {
  const char *name, *address;
  size_t name_len, address_len, added_len, removed_len;
  uint64_t incarnation, from, number, flags;
  const uint8_t *added, *removed;
} state;

static int read_state(state *s, ph_reader *r, uint32_t fields) {
  if (fields < 8) return PH_EMALFORMED;
  if (ph_r_str(r, &s->name, &s->name_len, PH_MAX_NAME) < 0 || ph_r_uint(r, &s->incarnation) < 0 ||
      ph_r_uint(r, &s->from) < 0 || ph_r_uint(r, &s->number) < 0 || ph_r_uint(r, &s->flags) < 0 ||
      ph_r_str(r, &s->address, &s->address_len, PH_MAX_ADDRESS) < 0 ||
      ph_r_bin(r, &s->added, &s->added_len, PH_FRAGMENT) < 0 ||
      ph_r_bin(r, &s->removed, &s->removed_len, PH_FRAGMENT) < 0)
    return PH_EMALFORMED;
  if (!ph__name_valid(s->name, s->name_len) || !ph__address_valid(s->address, s->address_len) ||
      !ph__incarnation_valid(s->incarnation) || s->number == 0 || s->number > NUMBER_MAX ||
      s->from >= s->number || s->added_len % KEY || s->removed_len % KEY)
    return PH_EMALFORMED;
  return 0;
}

static int compare_keys(const void *a, const void *b) {
  uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
  return x < y ? -1 : x > y;
}

/* In proportion to what it is told, for a peer may tell much. */
static int merge(ph__node *node, const state *s) {
  ph_cluster *c = node->c;
  size_t added = s->added_len / KEY, removed = s->removed_len / KEY;
  uint64_t *said = ph_alloc(&c->env, (added + removed + 1) * sizeof *said);
  if (!said) return PH_ENOMEM;
  for (size_t i = 0; i < added; i++) said[i] = get(s->added + i * KEY);
  for (size_t i = 0; i < removed; i++) said[added + i] = get(s->removed + i * KEY);
  int err = ph__edges_set(node, s->from == 0, said, added, said + added, removed);
  ph_free(&c->env, said);
  return err;
}

/* ---- asking one of all ---- */

static void ask_soon(ph_cluster *c) {
  if (c->ask_due == PH_NEVER) c->ask_last = c->seen + PH_MS(ASK);
  uint64_t calm = c->seen + PH_MS(PH__CALM);
  c->ask_due = calm < c->ask_last ? calm : c->ask_last;
  ph__want(c, c->ask_due);
}

void ph__state_scan(ph_cluster *c, uint64_t now) {
  if (c->ask_due == PH_NEVER) return;
  if (now < c->ask_due) {
    ph__want(c, c->ask_due);
    return;
  }
  c->ask_due = PH_NEVER;
  size_t n = 0;
  PH_EACH(const ph__link, l, &c->links, in_all) n += !l->node->hidden;
  if (n == 0 || c->leaving) return;
  n = ph_random64(&c->env) % n;
  PH_EACH(ph__link, l, &c->links, in_all) {
    if (l->node->hidden || n-- > 0) continue;
    ph__summary_send(l, true);
    return;
  }
}

void ph__state_greet(ph__link *l) {
  ph_cluster *c = l->c;
  if (!l->asks) {
    ph__summary_send(l, false);
    return;
  }
  write_own(c, true);
  (void)ph__control_end(l);
  ask_soon(c);
}

/* Of those that both are linked to, the first by name tell `to` what `from` told them. */
static bool others_tell(const ph__node *from, const ph__node *to) {
  return ph__edges_between(from, to) >= FORWARDERS;
}

typedef struct news_of {
  const ph__link *from;
  const ph__node *owner;
  const void *p;
  size_t n;
} news_of;

static void pass_to(void *ctx, ph__node *node) {
  const news_of *w = ctx;
  if (node->link == w->from || node == w->owner || others_tell(w->from->node, node)) return;
  ph__control_raw(node->link, w->p, w->n);
}

static void pass_on(const ph__link *from, const ph__node *owner, const void *p, size_t n) {
  news_of w = {from, owner, p, n};
  ph__edges_strangers(owner, from->node, pass_to, &w);
}

/* its own word about this node, which may come by another way than its link */
static void check_link(ph__node *node) {
  ph__link *l = node->link;
  if (!l || l->base == PH_NEVER || node->number < l->base || ph__edge_to_self(node)) return;
  ph__link_failed(l, PH_ECLOSED);
}

/* A report of another incarnation proves nothing: see admit.c. */
static void about_self(ph_cluster *c, const state *s) {
  if (s->incarnation == c->incarnation && s->number > c->number &&
      s->number < NUMBER_MAX / 2) { /* else there would be none left for what follows */
    c->number = s->number;          /* of nobody's making; what follows has a larger one */
    c->own_whole = true;
    own_changed(c, true);
  }
}

/* True if a report of another incarnation replaces the known one. A lower one has to wait, or two
 * reports could chase each other around the cluster. An incarnation that admit.c would refuse as
 * replaced must not come back through a relay either. */
static bool yields_to(const ph__node *node, uint64_t incarnation) {
  if (node->link) return false;
  if (incarnation > node->incarnation) return true;
  if (ph__was_replaced(node, incarnation)) return false;
  return !node->in_view && !node->peer && node->c->seen >= node->renewed_at + PH_MS(REVERT);
}

/* The node that this is news of; NULL: none, err tells why. */
static ph__node *news(ph__link *l, const state *s, int *err) {
  ph_cluster *c = l->c;
  ph__node *node = ph__node_find(c, s->name, s->name_len);
  *err = 0;
  if (node && node->hidden) return NULL;
  if (node && s->incarnation != node->incarnation && !yields_to(node, s->incarnation)) {
    if (s->incarnation > node->incarnation) ask_soon(c); /* the link may be gone by then */
    return NULL;
  }
  if (node && s->incarnation == node->incarnation && s->number <= node->number) return NULL;
  bool known = node && node->incarnation == s->incarnation && node->number;
  if (node && node->incarnation != s->incarnation)
    ph_note(&c->env, "a newer incarnation is heard of", s->name, s->name_len);
  if (s->from && (!known || node->number < s->from + PH_BROKEN(EQUAL))) {
    ask_soon(c); /* something between was missed */
    return NULL;
  }
  if (!known && c->states >= PH__STATES) return NULL;
  if (!node) node = ph__node_get(c, s->name, s->name_len);
  char *address = NULL;
  if (node && (!node->address || node->incarnation != s->incarnation)) {
    address = ph_strndup(&c->env, s->address, s->address_len);
    if (!address) node = NULL;
  }
  if (!node) {
    *err = PH_ENOMEM;
    return NULL;
  }
  if (node->incarnation != s->incarnation) ph__state_renew(node, s->incarnation);
  if (address) {
    ph_free(&c->env, node->address);
    node->address = address;
  }
  return node;
}

int ph__state_receive(ph__link *l, ph_reader *r, uint32_t fields, const void *p, size_t n) {
  ph_cluster *c = l->c;
  state s;
  int err = read_state(&s, r, fields);
  if (err < 0) return err;
  if (s.name_len == c->name_len && memcmp(s.name, c->name, c->name_len) == 0) {
    about_self(c, &s);
    return 0;
  }
  if (l->base == PH_NEVER && s.name_len == l->node->name_len &&
      memcmp(s.name, l->node->name, s.name_len) == 0)
    l->base = s.number;
  ph__node *node = news(l, &s, &err);
  if (!node || l->state == PH__DEAD) return err;
  err = merge(node, &s);
  if (err < 0) return err == PH_EALREADY ? 0 : err;
  if (!node->number) c->states++;
  node->number = s.number;
  bool leaves = (s.flags & LEAVES) != 0;
  if (leaves && !node->leaver) ph__dial_members(c);
  node->leaver = leaves;
  node->features = (uint8_t)(s.flags >> FEATURES);
  node->state_due = c->seen + 10 * c->timeout;
  c->view_late = true; /* many of them may come at once */
  if (c->ask_due != PH_NEVER) ask_soon(c);
  ph__want(c, c->seen);
  pass_on(l, node, p, n);
  check_link(node);
  return 0;
}

/* ---- comparing ---- */

void ph__summary_send(ph__link *l, bool answer) {
  ph_cluster *c = l->c;
  ph_buf *b = ph__control(c, PH_M_SUMMARY, 2);
  ph_w_bool(b, answer);
  put(&c->keys, c->key);
  put(&c->keys, c->number);
  PH_EACH(const ph__node, node, &c->nodes, in_all) {
    if (!node->in_view || !node->number) continue;
    put(&c->keys, node->key);
    put(&c->keys, node->number);
  }
  write_keys(c);
  (void)ph__control_end(l);
}

typedef struct pair {
  uint64_t key, number;
} pair;

typedef struct pairs { /* in order of their keys */
  pair *p;
  size_t count;
  size_t met; /* of which we know as much or more */
} pairs;

static int compare_pairs(const void *a, const void *b) {
  return compare_keys(&((const pair *)a)->key, &((const pair *)b)->key);
}

static int read_pairs(ph_cluster *c, pairs *s, const uint8_t *p, size_t n) {
  if (n == 0) return 0;
  s->p = ph_alloc(&c->env, n / PAIR * sizeof *s->p);
  if (!s->p) return PH_ENOMEM;
  for (s->count = 0; s->count < n / PAIR; s->count++, p += PAIR)
    s->p[s->count] = (pair){get(p), get(p + KEY)};
  qsort(s->p, s->count, sizeof *s->p, compare_pairs);
  return 0;
}

/* the other's number of this one; 0: not known there */
static uint64_t number_of(const pairs *s, uint64_t key) {
  pair k = {key, 0};
  const pair *found = s->count ? bsearch(&k, s->p, s->count, sizeof k, compare_pairs) : NULL;
  return found ? found->number : 0;
}

/* Without memory those that are not known yet are not waited for. */
static void keep_said(ph__link *l, const pairs *s) {
  if (l->has_said || !ph__arriving(l->node)) return;
  l->has_said = true;
  l->said = s->count ? ph_alloc(&l->c->env, s->count * sizeof *l->said) : NULL;
  for (; l->said && l->said_count < s->count; l->said_count++)
    l->said[l->said_count] = s->p[l->said_count].key;
  ph__want(l->c, l->c->seen);
}

int ph__summary_receive(ph__link *l, ph_reader *r, uint32_t fields) {
  ph_cluster *c = l->c;
  pairs s = {0};
  bool answer;
  const uint8_t *p;
  size_t n;
  if (fields < 2 || ph_r_bool(r, &answer) < 0 || ph_r_bin(r, &p, &n, PH_FRAGMENT) < 0 || n % PAIR)
    return PH_EMALFORMED;
  int err = read_pairs(c, &s, p, n);
  if (err < 0) return err;
  keep_said(l, &s);
  uint64_t theirs = number_of(&s, c->key);
  s.met += theirs != 0;
  if (theirs < c->number && !(c->own_dirty && theirs && theirs >= c->told)) {
    write_own(c, true);
    (void)ph__control_end(l);
  }
  PH_EACH(const ph__node, node, &c->nodes, in_all) {
    if (!node->number) continue;
    theirs = number_of(&s, node->key);
    s.met += theirs && theirs <= node->number;
    if (!node->in_view || theirs >= node->number || node == l->node) continue;
    if (!answer && ph__edge(node, l->node)) continue; /* tells it itself */
    write_state(node);
    (void)ph__control_end(l);
  }
  if (answer && s.met < s.count) ph__summary_send(l, false);
  ph_free(&c->env, s.p);
  return 0;
}
