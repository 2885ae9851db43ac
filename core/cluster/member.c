/* Nodes by name, and what becomes of them. */
#include <string.h>

#include "base/backoff.h"
#include "cluster/internal.h"

enum { LASTED = 5000 };

/* ---- names ---- */

static bool printable(const char *p, size_t n) {
  for (size_t i = 0; i < n; i++) {
    if (p[i] < 0x21 || p[i] > 0x7e) return false;
  }
  return true;
}

bool ph__name_valid(const char *p, size_t n) {
  if (n < 3 || n > PH_MAX_NAME || !printable(p, n)) return false;
  const char *at = memchr(p, '@', n);
  if (!at || at == p || at == p + n - 1) return false;
  return !memchr(at + 1, '@', n - (size_t)(at + 1 - p));
}

bool ph__address_valid(const char *p, size_t n) {
  return n > 0 && n <= PH_MAX_ADDRESS && printable(p, n) && memchr(p, ':', n) && !memchr(p, '@', n);
}

bool ph__name_less(const char *a, size_t an, const char *b, size_t bn) {
  int order = memcmp(a, b, an < bn ? an : bn);
  return order ? order < 0 : an < bn;
}

static bool equal(const char *text, const char *p, size_t n) {
  return text && strlen(text) == n && memcmp(text, p, n) == 0;
}

bool ph__is_self(const ph_cluster *c, const char *text, size_t n) {
  return equal(c->name, text, n) || equal(c->advertise, text, n) || equal(c->address, text, n);
}

/* ---- the table ---- */

typedef struct key {
  const char *p;
  size_t n;
} key;

static bool name_eq(const void *item, const void *k) {
  const ph__node *node = item;
  const key *name = k;
  return node->name_len == name->n && memcmp(node->name, name->p, name->n) == 0;
}

static bool peer_eq(const void *item, const void *k) {
  return ((const ph__node *)item)->peer == *(const uint64_t *)k;
}

ph__node *ph__node_find(ph_cluster *c, const char *name, size_t n) {
  key k = {name, n};
  return ph_index_find(&c->by_name, ph_hash(name, n, c->seed), name_eq, &k);
}

ph__node *ph__node_of(ph_cluster *c, uint64_t peer) {
  peer &= (UINT64_C(1) << PH_FEATURES_SHIFT) - 1;
  return peer ? ph_index_find(&c->by_peer, ph_hash64(peer), peer_eq, &peer) : NULL;
}

static bool is_before(const ph_list *e, const char *name, size_t n) {
  const ph__node *node = PH_CONTAINER(e, ph__node, in_all);
  return ph__name_less(node->name, node->name_len, name, n);
}

ph__node *ph__node_get(ph_cluster *c, const char *name, size_t n) {
  ph__node *node = ph__node_find(c, name, n);
  if (node) return node;
  node = ph_zalloc(&c->env, sizeof *node + n + 1);
  if (!node) return NULL;
  memcpy(node->name, name, n);
  node->name_len = n;
  node->hash = ph_hash(name, n, c->seed);
  node->c = c;
  node->down_due = node->open_due = PH_NEVER;
  node->slot = PH__NO_SLOT;
  ph_list_init(&node->in_walk);
  ph_list_init(&node->kept.sent);
  if (ph_index_put(&c->by_name, node->hash, node) < 0) {
    ph_free(&c->env, node);
    return NULL;
  }
  ph_list *after = c->nodes.next;
  while (after != &c->nodes && is_before(after, name, n)) after = after->next;
  ph_list_push(after, &node->in_all); /* before `after` */
  ph__want(c, c->seen);               /* the scan removes it if nothing comes of it */
  return node;
}

ph__node *ph__node_at(ph_cluster *c, const char *text, size_t n) {
  if (memchr(text, '@', n)) return ph__node_find(c, text, n);
  PH_EACH(ph__node, node, &c->nodes, in_all)
    if (equal(node->address, text, n)) return node;
  return NULL;
}

static void node_free(ph__node *node) {
  ph_cluster *c = node->c;
  (void)ph_index_remove(&c->by_name, node->hash, node);
  ph_list_remove(&node->in_all);
  PH_EACH(ph__target, t, &c->targets, in_all)
    if (t->node == node) t->node = NULL;
  ph__edges_forget(node);
  ph__kept_lose(node);
  ph_free(&c->env, node->address);
  ph_free(&c->env, node);
}

void ph__members_free(ph_cluster *c) {
  while (!ph_list_empty(&c->nodes)) node_free(PH_CONTAINER(c->nodes.next, ph__node, in_all));
}

/* ---- up ---- */

static void attach(ph__node *node, ph__link *l, char *address) {
  ph_cluster *c = l->c;
  c->known = true;
  ph_free(&c->env, node->address);
  node->address = address;
  node->link = l;
  ph__edges_link(node, true);
  node->down_due = PH_NEVER;
  ph__lost_over(node);
  node->left = node->disconnected = node->refused = node->refuses = false;
  l->node = node;
  ph__edge_set(node, true);
  c->view_dirty = true; /* it has a way of its own now */
}

int ph__member_reached(ph__node *node) {
  ph_cluster *c = node->c;
  uint64_t features = (uint64_t)node->features << PH_FEATURES_SHIFT;
  if (node->peer) {
    ph__tell(c, PH_EV_LINK_RESET, node->peer | features, node->incarnation, node->name,
             node->name_len);
    return 0;
  }
  uint64_t peer = c->next_peer;
  if (ph_index_put(&c->by_peer, ph_hash64(peer), node) < 0) return PH_ENOMEM;
  if (!node->hidden) c->known = true;
  node->peer = peer;
  c->next_peer++;
  ph__vouch_up(node);
  if (!ph_list_empty(&c->arriving)) ph__want(c, c->seen);
  /* The number makes each of these lines another one: the log counts what it has just written, and
   * the last word about a node that went and came back at once would be that it is down. */
  ph_logf(&c->env, node->fell ? PH_LOG_WARN : PH_LOG_INFO, "cluster: %s is up%s (peer %llu)",
          node->name, node->fell ? " again" : "", (unsigned long long)peer);
  node->fell = false;
  if (ph__is_told(node))
    ph__tell(c, PH_EV_NODE_UP, peer | features, node->incarnation, node->name, node->name_len);
  return 0;
}

int ph__member_up(ph__link *l) {
  ph_cluster *c = l->c;
  const ph__hand *h = l->hand;
  if (ph__hidden(l)) return ph__hidden_up(l);
  ph__node *node = ph__node_get(c, h->name, h->name_len);
  if (!node) return PH_ENOMEM;
  bool stalled = c->stall_timeout && h->stall > c->stall_timeout;
  char *address = ph_strndup(&c->env, h->address, strlen(h->address));
  if (!address) return PH_ENOMEM;
  ph__target *t = l->target; /* apart, as it may be dropped, and must not end this link then */
  l->target = NULL;
  if (t) t->link = NULL;
  /* with `edge` its link is made again, and what was told on the last one may be lost */
  if (node->incarnation == h->incarnation && node->in_view && !node->edge)
    l->asks = c->seen + PH_MS(PH__CALM);
  if (node->incarnation != h->incarnation) ph__state_renew(node, h->incarnation);
  if (l->client) node->found_at = h->dialled;
  node->features = (uint8_t)h->features;
  if (stalled) ph__member_down(node, false);
  /* Whether something was lost is known once the other end has said what it has. */
  l->was_up = node->peer != 0;
  if (!stalled && !l->was_up && ph__member_reached(node) < 0) {
    if (t && !t->dead) t->link = l;
    if (t && !t->dead) l->target = t;
    ph_free(&c->env, address);
    return PH_ENOMEM;
  }
  ph__stream_end(node);
  node->stalled = stalled;
  attach(node, l, address);
  ph__link_up(l);
  ph__answered(node);
  ph__kept_greet(l);
  ph__heartbeat_send(l);
  ph__state_greet(l);
  ph__lost_tell(l);
  /* A delayed handshake can complete after the death of its process, and so proves nothing. */
  if (node->before[0].incarnation && !node->before[0].is_replaced)
    ph__control_number(l, PH_M_PROBE, 0);
  ph__targets_over(node, t, 0);
  ph__challenge_over(node);
  return 0;
}

/* ---- down ---- */

void ph__member_detach(ph__link *l) {
  ph_cluster *c = l->c;
  ph__node *node = l->node;
  if (!node->hidden) ph__edges_link(node, false);
  node->link = NULL;
  node->stale += l->unconsumed;
  ph__kept_lose(node);
  node->flaps = c->seen - l->since < PH_MS(LASTED) ? node->flaps + 1 : 0;
  node->down_due = l->heard + c->timeout > l->grace ? l->heard + c->timeout : l->grace;
}

void ph__member_down(ph__node *node, bool graceful) {
  ph_cluster *c = node->c;
  node->down_due = PH_NEVER;
  if (!node->peer) return;
  uint64_t peer = node->peer;
  (void)ph_index_remove(&c->by_peer, ph_hash64(peer), node);
  node->peer = 0;
  node->xoff = false;
  node->stale = 0;
  ph__kept_lose(node);
  node->fell = !graceful && !c->leaving && !node->disconnected;
  ph_logf(&c->env, node->fell ? PH_LOG_WARN : PH_LOG_INFO, "cluster: %s %s (peer %llu)", node->name,
          graceful ? "left" : "is down", (unsigned long long)peer);
  uint64_t left = graceful ? 0 : ph__vouch_left(node);
  ph__vouch_down(node, left);
  const uint64_t fields[] = {left, node->refuses};
  node->refuses = false;
  if (ph__is_told(node)) ph__tell(c, PH_EV_NODE_DOWN, peer, graceful, fields, sizeof fields);
}

void ph__member_lost(ph__node *node) {
  ph_cluster *c = node->c;
  if (node->hidden) return; /* the view looks at it next */
  if (c->leaving) {
    ph__edge_down(node);
    return;
  }
  ph__lost_begin(node);
  if (node->edge) ph__want(c, node->down_due);
  ph__challenge_over(node);
  if (node->link) return;
  /* At once; but links that break again and again right after they were made wait longer, though
   * not so long that the node is taken for dead. */
  uint64_t most = c->timeout / PH_MS(1) / 4;
  if (most > PH__REDIAL_MAX) most = PH__REDIAL_MAX;
  ph__redial(node, node->flaps > 1 ? ph_backoff(PH__REDIAL_MIN, node->flaps - 2, most) : 0);
}

static void silent(ph__node *node) {
  ph_cluster *c = node->c;
  ph_logf(&c->env, PH_LOG_INFO, "cluster: %s: nothing heard for %llu ms", node->name,
          (unsigned long long)((c->seen - node->link->heard) / PH_MS(1)));
  ph__link_end(node->link, 0, false);
  ph__edge_down(node);
  ph__member_lost(node);
}

static void judge(ph__node *node, uint64_t now) {
  ph_cluster *c = node->c;
  if (node->link) {
    ph__link *l = node->link;
    uint64_t due = l->heard + c->timeout > l->grace ? l->heard + c->timeout : l->grace;
    if (now < due) {
      ph__want(c, due);
    } else {
      silent(node);
    }
  } else if (node->edge) {
    if (now < node->down_due) {
      ph__want(c, node->down_due);
    } else {
      ph__edge_down(node);
    }
  }
  if (node->challenger && now < node->probe_due) {
    ph__want(c, node->probe_due);
  } else if (node->challenger && node->link) {
    ph__link_end(node->link, 0, false);
    ph__member_lost(node);
  }
}

void ph__member_scan(ph_cluster *c, uint64_t now) {
  PH_EACH_SAFE(ph__node, node, &c->nodes, in_all) {
    judge(node, now);
    if (node->left && now >= node->forget) node->left = false;
    if (node->left) ph__want(c, node->forget);
    ph__lost_scan(node);
    if (node->number && !node->in_view) {
      if (now >= node->state_due) ph__state_forget(node);
      if (node->number) ph__want(c, node->state_due);
    }
    bool used = node->peer || node->link || node->target || node->challenger || node->lost ||
                node->left || node->disconnected || node->number || node->edge ||
                node->edge_dirty || ph__arriving(node);
    if (!used) node_free(node);
  }
}
