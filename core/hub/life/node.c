#include "hub/host/node.h"

#include <string.h>

#include "cluster/cluster.h"
#include "hub/children/subscriptions.h"
#include "hub/internal.h"
#include "wire/proto.h"

/* A child has ended, and its sender did not know yet. */
static void late(ph_sys *s, uint64_t serial, ph_msg *m) {
  ph_node *n = PH_CONTAINER(s, ph_node, sys);
  for (ph_hub *h = NULL; (h = ph_node_hub_next(n, h));)
    if (ph__mail_late(h, serial, m)) return;
  ph_msg_free(s, m);
}

static bool has_served(ph_sys *s, uint64_t serial) {
  ph_node *n = PH_CONTAINER(s, ph_node, sys);
  for (ph_hub *h = NULL; (h = ph_node_hub_next(n, h));)
    if (ph__mail_served(h, serial)) return true;
  return false;
}

/* The waiter names its hub by the seed, as the hub may have ended since. */
static uint64_t postpone(ph_sys *s, const ph_waiter *w) {
  ph_node *n = PH_CONTAINER(s, ph_node, sys);
  for (ph_hub *h = NULL; (h = ph_node_hub_next(n, h));)
    if ((h->seed | 1) == w->postponer) return ph__founding_delay(h, w->began);
  return 0;
}

static void unseal(ph_node *n) {
  const ph_port *port = &n->sys.port;
  if (port->unseal(port->ctx, &n->seal))
    for (ph_hub *h = NULL; (h = ph_node_hub_next(n, h));) ph__sealed(h);
}

/* Others may seal the hubs once this node is in a cluster. */
static void look_for_seal(ph_node *n, uint64_t now) {
  if (ph_seal_over(&n->seal, now) || ph_seal_is_set(&n->seal)) unseal(n);
  ph_seal_rest(&n->seal, now);
  n->sys.guard_at = now + PH_MS(PH_SEAL_HOLD);
}

/* Time has passed, or this process was stopped: may the hubs still act, and their children run? */
static void guard(ph_sys *s) {
  ph_node *n = PH_CONTAINER(s, ph_node, sys);
  s->guard_at = PH_NEVER;
  if (s->port.unseal && ph_index_count(&s->ups) > 0)
    look_for_seal(n, ph_now(n->env));
  else
    ph_seal_act(&n->seal);
  for (ph_hub *h = NULL; (h = ph_node_hub_next(n, h));) {
    bool made = h->view.greeted; /* else its strategies have yet to begin */
    if (made && !ph__partitioned(&h->self) && ph__partition_look(h)) ph__view_changed(h);
  }
}

int ph_node_init(ph_node *n, const ph_env *env, const ph_sys_host *sys_host,
                 const ph_hub_host *hub_host, const ph_port *port) {
  memset(n, 0, sizeof *n);
  n->env = env;
  n->release = PH_RELEASE;
  n->max_message = SIZE_MAX;
  n->piece_bytes = 60 * 1024;
  n->large_bytes = 4 << 20;
  n->hub_host = *hub_host;
  ph_list_init(&n->hubs);
  ph_list_init(&n->blockers);
  ph_ring_pool_init(&n->own_rings, env);
  n->rings = &n->own_rings;
  int err = ph_sys_init(&n->sys, env, sys_host, port);
  if (err) return err;
  n->sys.late = late;
  n->sys.has_served = has_served;
  n->sys.postpone = postpone;
  n->sys.guard = guard;
  ph_seal_act(&n->seal);
  err = ph_topics_init(&n->topics, &n->sys);
  n->topics.owners = &ph__relay_owners;
  if (err) ph_sys_deinit(&n->sys);
  return err;
}

void ph_node_deinit(ph_node *n) {
  for (ph_hub *h; (h = PH_FIRST(ph_hub, &n->hubs, all));) ph_hub_free(h);
  ph__blockers_end(n);
  ph_topics_deinit(&n->topics);
  ph_sys_deinit(&n->sys);
  ph_free(n->env, n->joins);
  ph_bytes_unref(n->env, n->labels);
}

/* Hubs may have started before their node, with children that wait for these labels. */
int ph_node_set_labels(ph_node *n, ph_key map) {
  if (map.n > 0 && !ph_labels_are_valid(map, PH_MAX_LABELS + 1)) return PH_EINVAL; /* and a zone */
  ph_bytes *labels = map.n > 0 ? ph_bytes_new(n->env, map.p, map.n) : NULL;
  if (map.n > 0 && !labels) return PH_ENOMEM;
  bool may_differ = labels || n->labels;
  ph_bytes_unref(n->env, n->labels);
  n->labels = labels;
  for (ph_hub *h = NULL; may_differ && (h = ph_node_hub_next(n, h));) ph_hub_ask_again(h);
  return 0;
}

static void tell_instances(const ph_node *n, bool run) {
  PH_EACH(const ph_hub, h, &n->hubs, all) ph__event_instances(&h->self, run);
}

static int take_name(ph_node *n, const char *name, size_t len, uint64_t incarnation) {
  tell_instances(n, false);
  int err = ph_sys_name(&n->sys, name, len, incarnation);
  tell_instances(n, true);
  if (err) return err;
  n->renew = 0;
  PH_EACH(ph_hub, h, &n->hubs, all) ph__hub_renamed(h);
  return 0;
}

int ph_node_name(ph_node *n, const char *name, size_t len, uint64_t incarnation) {
  int err = take_name(n, name, len, incarnation);
  if (err) return err;
  n->join_count = 0; /* of a node that this one was before */
  ph_topics_named(&n->topics);
  return 0;
}

/* As long as there is no memory for that, no node comes up. */
static int renew(ph_node *n) {
  const ph_nodeent *self = ph_sys_node_at(&n->sys, PH_SELF);
  return n->renew ? take_name(n, self->name, self->name_len, n->renew) : 0;
}

/* There was no memory to note that it is up: LINK_RESET says it again. */
static void missed(ph_node *n, uint64_t peer) {
  const ph_port *port = &n->sys.port;
  n->missed = true;
  (void)port->command(port->ctx, PH_CMD_RESET, peer, 0, NULL, 0); /* else its next frame does it */
}

static void up(ph_node *n, uint64_t peer, uint64_t incarnation, const char *name, size_t len) {
  int err = renew(n);
  if (!err) err = ph_sys_node_up(&n->sys, peer, name, len, incarnation);
  if (err == PH_ENOMEM) missed(n, peer);
  if (err) return;
  if (n->sys.port.unseal && n->sys.guard_at == PH_NEVER) n->sys.guard_at = 0;
  ph_nodeent *ent = ph_sys_peer(&n->sys, peer);
  ph_topics_up(&n->topics, ent);
  PH_EACH(ph_hub, h, &n->hubs, all) ph__node_up(h, ent);
  if (n->on_node) n->on_node(n->on_node_ctx, true, false, ent->name, ent->name_len);
}

static void down(ph_node *n, uint64_t peer, bool graceful, const uint8_t *p, size_t len) {
  uint64_t fields[2] = {0};
  ph_nodeent *ent = ph_sys_peer(&n->sys, peer);
  if (!ent) return;
  if (len && len <= sizeof fields) memcpy(fields, p, len);
  uint64_t leased_until = fields[0] ? ph_now(n->env) + fields[0] : 0;
  ph_sys_node_down(&n->sys, peer);
  ph_topics_down(&n->topics, ent, graceful, fields[1]);
  PH_EACH(ph_hub, h, &n->hubs, all) ph__node_down(h, ent, leased_until, graceful || fields[1]);
  if (n->on_node) n->on_node(n->on_node_ctx, false, graceful, ent->name, ent->name_len);
}

static void reset(ph_node *n, uint64_t peer, uint64_t incarnation, const char *name, size_t len) {
  ph_nodeent *ent = ph_sys_peer(&n->sys, peer);
  if (!ent) {
    up(n, peer, incarnation, name, len);
    return;
  }
  ph_sys_link_reset(&n->sys, peer);
  ph_topics_up(&n->topics, ent);
  PH_EACH(ph_hub, h, &n->hubs, all) ph__node_reset(h, ent);
}

/* A hub that this node does not run: whoever greets it is told, so that it need not wait; so is who
 * speaks to one that was here. */
static void no_hub(ph_node *n, ph_nodeent *from, uint64_t type, const char *id, size_t len) {
  const ph_port *port = &n->sys.port;
  ph_buf b;
  if (type == PH_H_NOHUB || type == PH_H_BYE) return;
  ph_buf_init(&b, n->env);
  ph_w_array(&b, 2);
  ph_w_uint(&b, PH_H_NOHUB);
  ph_w_str(&b, id, len);
  if (b.oom || port->command(port->ctx, PH_CMD_SEND, from->peer, 0, ph_buf_at(&b), ph_buf_size(&b)))
    (void)port->command(port->ctx, PH_CMD_RESET, from->peer, 0, NULL, 0);
  ph_buf_deinit(&b);
}

static void frame(ph_node *n, uint64_t peer, const uint8_t *p, size_t len) {
  ph_reader r;
  uint32_t fields;
  uint64_t type;
  const char *id;
  size_t id_len;
  ph_nodeent *from = ph_sys_peer(&n->sys, peer);
  ph_reader_init(&r, p, len);
  bool whole = !ph_r_array(&r, &fields) && fields > 0 && !ph_r_uint(&r, &type);
  if (whole && (type == PH_M_ASK || type == PH_M_ANSWER)) {
    if (n->on_ask) n->on_ask(n->on_ask_ctx, peer, type, &r);
    return;
  }
  if (!from && n->missed) missed(n, peer);
  if (!from || !whole) {
    n->unknown_frames++;
    return;
  }
  if (type == PH_M_FORGET) {
    ph__on_forget(n, &r);
    return;
  }
  if ((type >= PH_M_TOPIC_HEARD && type <= PH_M_TOPIC_MESSAGE) || type == PH_M_TOPIC_MOVE) {
    n->unknown_frames += ph_topics_frame(&n->topics, from, type, &r) < 0;
    return;
  }
  if (type < PH_M_HUB_FIRST) {
    ph_sys_frame(&n->sys, peer, type, &r);
    return;
  }
  if (type > PH_M_HUB_LAST || ph_r_str(&r, &id, &id_len, PH_MAX_ID)) {
    n->unknown_frames++;
    return;
  }
  ph_hub *h = ph_node_hub(n, id, id_len);
  if (h)
    ph__frame(h, from, type, &r);
  else
    no_hub(n, from, type, id, id_len);
}

static void flow(ph_node *n, uint64_t peer, bool on) {
  ph_sys_xoff(&n->sys, peer, on);
  if (on) return;
  const ph_nodeent *ent = ph_sys_peer(&n->sys, peer);
  if (ent) ph_topics_room(&n->topics, ent);
  PH_EACH(ph_hub, h, &n->hubs, all) ph__kick(h);
}

/* ---- Joining */

int ph_node_joining(ph_node *n, uint64_t request) {
  if (n->join_count == n->join_cap) {
    size_t cap = n->join_cap ? n->join_cap * 2 : 8;
    uint64_t *more = ph_realloc(n->env, n->joins, cap * sizeof *more);
    if (!more) return PH_ENOMEM;
    n->joins = more;
    n->join_cap = cap;
  }
  n->joins[n->join_count++] = request;
  return 0;
}

static bool joined(ph_node *n, uint64_t request) {
  size_t i = 0;
  while (i < n->join_count && n->joins[i] != request) i++;
  if (i == n->join_count) return false;
  n->joins[i] = n->joins[--n->join_count];
  if (n->join_count == 0)
    PH_EACH(ph_hub, h, &n->hubs, all) ph__settle_check(h);
  return true;
}

bool ph_node_calls_over(ph_node *n, bool late) {
  bool owes_messages = ph_topics_relay_pending(&n->topics) || ph_topics_have_early(&n->topics);
  bool over = ph_calls_end(&n->sys) == 0 && !owes_messages;
  return over || (late && ph_now(n->env) >= n->leave_due);
}

/* Another process runs what ran here, or will: nothing may go on, and nobody is left to hand over
 * to. */
static void replaced(ph_node *n, uint64_t incarnation) {
  for (ph_hub *h; (h = PH_FIRST(ph_hub, &n->hubs, all));) {
    ph_logf(n->env, PH_LOG_ERROR, "hub %s ends: a newer node has this node's name", h->id);
    if (n->hub_host.end)
      n->hub_host.end(n->hub_host.ctx, h);
    else
      ph_hub_free(h);
  }
  if (n->on_replaced) n->on_replaced(n->on_replaced_ctx, incarnation);
}

void ph_node_event(ph_node *n, uint32_t type, uint64_t a, uint64_t b, const uint8_t *p,
                   size_t len) {
  switch (type) {
  case PH_EV_NODE_UP:
    up(n, a, b, (const char *)p, len);
    break;
  case PH_EV_NODE_DOWN:
    down(n, a, b != 0, p, len);
    break;
  case PH_EV_BLOCKED:
    ph__blocker_add(n, (ph_blocker){a, b}, (ph_key){p, len});
    break;
  case PH_EV_LINK_RESET:
    reset(n, a, b, (const char *)p, len);
    break;
  case PH_EV_FRAME:
    frame(n, a, p, len);
    break;
  case PH_EV_XOFF:
    flow(n, a, true);
    break;
  case PH_EV_XON:
    flow(n, a, false);
    break;
  case PH_EV_CONNECTED:
    if (joined(n, a)) break;
    if (n->on_connected) n->on_connected(n->on_connected_ctx, a, -(int)b, (const char *)p, len);
    break;
  case PH_EV_REPLACED:
    replaced(n, a);
    break;
  case PH_EV_RESUMED:
    PH_EACH(ph_hub, h, &n->hubs, all) ph__node_resumed(h, a, b);
    break;
  case PH_EV_RENEWED:
    n->renew = a;
    (void)renew(n);
    break;
  default:
    break;
  }
}
