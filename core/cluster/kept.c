/* Messages to a member without a direct link are kept until they have arrived, and go over the next
 * way when the way changes: a shorter one, or a link that is made.
 *
 * Both ends count the messages that have arrived. Heartbeats and GRANTs on a relayed stream carry
 * that number. When a way ends, each end stops counting before it says its last number: in the OPEN
 * of the next stream, or in KEPT [16, session, their session, arrived], which is the first message
 * on a new link. What follows that number is sent again, before anything new. So each message
 * arrives once, and in order.
 *
 * A session is the time in which nothing was lost. Whoever loses something (a link broke, memory
 * was lacking, the node was down) begins another one, with a higher number. The other end then
 * begins again too, and both tell their other machine (LINK_RESET).
 *
 * The stream to a stalled node outlasts its session. Nothing is counted until the next one. */
#include <string.h>

#include "cluster/internal.h"

static void clear(ph__node *node) {
  ph__kept *k = &node->kept;
  for (ph_list *e; (e = ph_list_pop(&k->sent));)
    ph_free(&node->c->env, PH_CONTAINER(e, ph__message, in_queue));
  k->count = k->waiting = 0;
  k->arrived = k->had = 0;
  k->lost = true;
}

void ph__kept_lose(ph__node *node) {
  clear(node);
  node->kept.session = 0;
}

void ph__kept_forget(ph__node *node) {
  ph__kept_lose(node);
  node->kept.theirs = 0;
}

void ph__kept_add(ph__node *node, ph__message *m) {
  m->off = 0;
  ph_list_push(&node->kept.sent, &m->in_queue);
  node->kept.count++;
}

int ph__kept_had(ph__node *node, uint64_t had) {
  ph__kept *k = &node->kept;
  if (!k->session || had <= k->had) return 0;
  if (had - k->had > k->count) return PH_EMALFORMED;
  for (; k->had < had; k->had++, k->count--)
    ph_free(&node->c->env, PH_CONTAINER(ph_list_pop(&k->sent), ph__message, in_queue));
  return 0;
}

void ph__kept_stop(ph__link *l) {
  for (ph_list *e; (e = ph_list_pop(&l->queue));)
    ph__kept_add(l->node, PH_CONTAINER(e, ph__message, in_queue));
}

void ph__kept_say(ph__node *node, uint64_t out[3]) {
  ph__kept *k = &node->kept;
  if (!k->session) k->session = ++node->c->epoch;
  out[0] = k->session;
  out[1] = k->theirs;
  out[2] = k->arrived;
}

/* Both ends compare the same four numbers. So when the sessions differ, both know of the loss: one
 * of them is about to drop what it had kept for an earlier session. */
static void hear(ph__node *node, const uint64_t said[3]) {
  ph__kept *k = &node->kept;
  if (said[0] == k->theirs && said[1] == k->session) {
    if (ph__kept_had(node, said[2]) < 0) clear(node);
    return;
  }
  k->lost = true;
  if (said[0] <= k->theirs) return;
  clear(node);
  k->theirs = said[0];
}

void ph__kept_go_on(ph__link *l, const uint64_t said[3]) {
  ph__node *node = l->node;
  ph__kept *k = &node->kept;
  ph_list newer;
  hear(node, said);
  if (!ph_list_empty(&k->sent))
    ph_note(&node->c->env, "what was under way goes another way", node->name, node->name_len);
  ph_list_init(&newer);
  ph_list_move(&newer, &l->queue);
  ph_list_move(&l->queue, &k->sent);
  ph_list_move(&l->queue, &newer);
  k->count = k->waiting = 0;
  ph__flow_recount(l);
}

int ph__kept_wait(ph__node *node, const void *p, size_t n) {
  ph_cluster *c = node->c;
  ph__kept *k = &node->kept;
  if (!node->peer) return 0;
  bool full = k->waiting > c->max_queue || sizeof(ph__message) + n > c->max_queue - k->waiting;
  ph__message *m = full ? NULL : ph_alloc(&c->env, sizeof *m + n);
  if (!m) {
    ph__kept_lose(node);
    return full ? PH_EBUSY : PH_ENOMEM;
  }
  m->n = n;
  if (n) memcpy(m->data, p, n);
  ph__kept_add(node, m);
  k->waiting += sizeof *m + n;
  if (k->waiting > ph__mark(c, c->window) && !node->xoff) {
    node->xoff = true;
    ph__tell(c, PH_EV_XOFF, node->peer, 0, NULL, 0);
  }
  return 0;
}

void ph__kept_greet(ph__link *l) {
  uint64_t say[3];
  l->waits = true;
  ph__kept_say(l->node, say);
  ph_buf *b = ph__control(l->c, PH_M_KEPT, 3);
  for (int i = 0; i < 3; i++) ph_w_uint(b, say[i]);
  (void)ph__control_end(l);
}

int ph__kept_receive(ph__link *l, ph_reader *r, uint32_t fields) {
  uint64_t said[3];
  ph__node *node = l->node;
  if (fields < 3 || !l->waits) return PH_EMALFORMED;
  for (int i = 0; i < 3; i++)
    if (ph_r_uint(r, &said[i]) < 0) return PH_EMALFORMED;
  l->waits = false;
  ph__kept_go_on(l, said);
  if (node->kept.lost && l->was_up && node->peer) (void)ph__member_reached(node);
  node->kept.lost = false;
  return 0;
}
