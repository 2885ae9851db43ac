/* Nodes that went without leaving. They may live behind a cut, so those that lost them dial them
 * until they answer. All that knew one may leave meanwhile, and it can only dial these: so each
 * side of a new link tells whom it has lost, and the other dials them too.
 *
 * LOST [15, name, incarnation, address, ms that this is worth telling]: one message a node.
 *
 * Whom this node was not linked to itself it is told of (`by_word`), or has seen leave the view.
 * These are bounded apart, so that no talk makes a node forget whom it knew itself, and they are
 * dialled for a day only: else a name that died somewhere would be handed on for ever. */
#include <string.h>

#include "cluster/internal.h"

#define DAY PH_MS(24 * 3600 * UINT64_C(1000))

void ph__lost_begin(ph__node *node) {
  if (!node->lost) node->lost_until = node->c->seen + DAY;
  node->lost = true;
}

void ph__lost_over(ph__node *node) {
  if (node->by_word) node->c->by_word--;
  node->lost = node->by_word = false;
}

/* false: there are too many */
static bool lost_by_word(ph__node *node, uint64_t until) {
  ph_cluster *c = node->c;
  if (c->by_word >= PH__TOLD_MAX) return false;
  c->by_word++;
  node->lost = node->by_word = true;
  node->lost_until = until;
  ph__want(c, c->seen);
  return true;
}

void ph__lost_from_view(ph__node *node) {
  if (node->lost || node->left || node->leaver || node->disconnected || node->c->leaving) return;
  if (node->address) (void)lost_by_word(node, node->c->seen + DAY);
}

void ph__lost_forget(ph_cluster *c, const char *name, size_t n, uint64_t newest) {
  ph__node *node = ph__node_find(c, name, n);
  if (!node || (newest && node->incarnation > newest)) return;
  if (!node->link && !node->peer && !node->in_view) ph__peer_left(node);
}

void ph__lost_scan(ph__node *node) {
  ph_cluster *c = node->c;
  if (!node->lost || node->link || c->leaving) return;
  bool has_left = node->leaver && !node->in_view; /* it said so, on another's link */
  if (!has_left && !(node->by_word && c->seen >= node->lost_until)) {
    if (node->by_word) ph__want(c, node->lost_until);
    if (!node->target) ph__redial(node, PH__REDIAL_MIN);
    return;
  }
  ph__lost_over(node);
  if (node->target && !ph__target_wanted(node->target)) ph__target_drop(node->target, PH_ECLOSED);
}

void ph__lost_tell(ph__link *l) {
  ph_cluster *c = l->c;
  PH_EACH(const ph__node, node, &c->nodes, in_all) {
    if (!node->lost || node->in_view || node == l->node) continue;
    if (c->seen >= node->lost_until) continue;
    ph_buf *b = ph__control(c, PH_M_LOST, 4);
    ph_w_str(b, node->name, node->name_len);
    ph_w_uint(b, node->incarnation);
    ph_w_cstr(b, node->address);
    ph_w_uint(b, (node->lost_until - c->seen) / PH_MS(1));
    (void)ph__control_end(l);
  }
}

typedef struct word {
  const char *name, *address;
  size_t name_len, address_len;
  uint64_t incarnation, ms;
} word;

static int read_word(word *w, ph_reader *r, uint32_t fields) {
  if (fields < 4) return PH_EMALFORMED;
  if (ph_r_str(r, &w->name, &w->name_len, PH_MAX_NAME) < 0 || ph_r_uint(r, &w->incarnation) < 0 ||
      ph_r_str(r, &w->address, &w->address_len, PH_MAX_ADDRESS) < 0 || ph_r_uint(r, &w->ms) < 0)
    return PH_EMALFORMED;
  if (!ph__name_valid(w->name, w->name_len) || !ph__address_valid(w->address, w->address_len) ||
      !ph__incarnation_valid(w->incarnation))
    return PH_EMALFORMED;
  return 0;
}

/* it is here, or sought, or known to be gone for good */
static bool known_better(const ph__node *node, const word *w) {
  if (node->link || node->peer || node->in_view || node->lost || node->disconnected) return true;
  return node->incarnation > w->incarnation || (node->left && node->incarnation == w->incarnation);
}

/* someone is looked for there already; whoever answers says its name */
static bool is_sought(ph_cluster *c, const word *w, const ph__node *node) {
  const ph__target *t = ph__target_find(c, w->address, w->address_len);
  return t && t->node && t->node != node;
}

int ph__lost_receive(ph__link *l, ph_reader *r, uint32_t fields) {
  ph_cluster *c = l->c;
  word w;
  int err = read_word(&w, r, fields);
  if (err < 0) return err;
  if (c->leaving || c->by_word >= PH__TOLD_MAX || w.ms == 0) return 0;
  if (ph__is_self(c, w.name, w.name_len) || ph__is_self(c, w.address, w.address_len)) return 0;
  ph__node *node = ph__node_find(c, w.name, w.name_len);
  if ((node && known_better(node, &w)) || is_sought(c, &w, node)) return 0;
  char *address = ph_strndup(&c->env, w.address, w.address_len);
  if (address) node = ph__node_get(c, w.name, w.name_len);
  if (!address || !node) {
    ph_free(&c->env, address);
    return PH_ENOMEM;
  }
  if (node->incarnation != w.incarnation) ph__state_renew(node, w.incarnation);
  ph_free(&c->env, node->address);
  node->address = address;
  (void)lost_by_word(node, c->seen + (w.ms < DAY / PH_MS(1) ? PH_MS(w.ms) : DAY));
  return 0;
}
