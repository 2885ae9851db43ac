#include "hub/children/subscriptions.h"

#include <string.h>

#include "hub/internal.h"

/* ---- The owner of a relay: the hub's seed, followed by the child id */

/* NULL: no memory */
static ph_bytes *owner_of(const ph_child *c) {
  const ph_hub *h = c->hub;
  uint8_t name[sizeof h->seed + PH_MAX_ID];
  memcpy(name, &h->seed, sizeof h->seed);
  memcpy(name + sizeof h->seed, c->row->id, c->row->id_len);
  return ph_bytes_new(h->env, name, sizeof h->seed + c->row->id_len);
}

static ph_bytes *owner_of_process(const ph_proc *p) {
  const ph_child *c = ph_child_of(p);
  return c ? owner_of(c) : NULL;
}

/* NULL: the child has ended, or belongs to another hub. */
static const ph_row *row_of(ph_hub *h, const ph_bytes *owner) {
  size_t at = sizeof h->seed;
  if (memcmp(owner->data, &h->seed, at) != 0) return NULL;
  return ph_hub_find(h, (const char *)owner->data + at, owner->len - at);
}

static bool awaits_instance(ph_topics *ts, const ph_bytes *owner) {
  PH_EACH(ph_hub, h, &PH_CONTAINER(ts, ph_node, topics)->hubs, all) {
    const ph_row *r = row_of(h, owner);
    if (!r) continue;
    const ph_move *m = r->child ? ph__move_of(r->child) : NULL;
    return (m && m->state) || !ph__reader(h, r);
  }
  return false;
}

const ph_relay_owners ph__relay_owners = {.name = owner_of_process,
                                          .awaits_instance = awaits_instance};

/* ---- Moves */

/* A relay serves one target. So a process takes over only now: until COMMIT, the state could have
 * gone to another instance. A durable server has taken over as it restored its state. */
void ph__subscriptions_install(const ph_move *m) {
  ph_proc *p = m->child->proc;
  bool is_late = m->err == PH_ETIMEOUT || m->err == PH_EAGAIN; /* it is still installing */
  bool has_state = m->state && (!m->err || is_late);
  if (has_state && p->handover == PH_HANDS_CALLS && !p->saves)
    ph_topics_take_over(&m->hub->node->topics, p, m->state->data, m->state->len);
}

void ph__subscriptions_adopt(ph_move *m) {
  ph_hub *h = m->hub;
  ph_bytes *owner = owner_of(m->child);
  ph_bytes *state = ph_topics_adopt(&h->node->topics, owner, m->state);
  ph_bytes_unref(h->env, owner);
  if (!state) return;
  ph_bytes_unref(h->env, m->state);
  m->state = state;
}

static bool starts_elsewhere(void *hub, const ph_bytes *owner) {
  const ph_row *r = row_of(hub, owner);
  return r && r->live->spec->durable && !ph__reader(hub, r) && ph__home_of(hub, r);
}

bool ph__has_relay_for_successor(ph_hub *h) {
  return ph_topics_has_idle_relay(&h->node->topics, starts_elsewhere, h);
}
