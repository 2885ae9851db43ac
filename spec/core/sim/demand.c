/* Moves on demand: nodes are drained, and get children again later; children are moved to some
 * node. That all children then run where they belong is seen at rest, for hubhome.c knows of both.
 */
#include "sim.h"

typedef struct draining {
  ph_drain drain;
  sim *s;
  int node;
} draining;

static void done(ph_drain *d) {
  draining *x = PH_CONTAINER(d, draining, drain);
  TELL(x->s, x->node, "is drained: error %d, %zu moved, %zu kept", d->err, d->moved, d->kept);
  free(x);
}

static void drain(sim *s, int node) {
  ph_hub *h = sim_hub(s, node);
  draining *x = calloc(1, sizeof *x);
  x->s = s;
  x->node = node;
  x->drain.done = done;
  int err = ph_hub_drain(h, ph_due(&s->w->n[node].env, 10000), &x->drain);
  TELL(s, node, "is to be drained: error %d", err);
  if (err)
    free(x);
  else
    sim_count(s, "a node is drained");
}

void sim_drain(sim *s) {
  int node = sim_some(s);
  if (node < 0 || !sim_member(s, node) || s->guided) return;
  ph_hub *h = sim_hub(s, node);
  if (ph__drained(&h->self)) {
    TELL(s, node, "is drained no longer");
    ph_hub_undrain(h);
  } else {
    drain(s, node);
  }
  sim_fault(s);
}

typedef struct moving {
  ph_pin pin;
  sim *s;
  int node, id;
} moving;

static void moved(ph_pin *p) {
  moving *x = PH_CONTAINER(p, moving, pin);
  TELL(x->s, x->node, "was to have c%d moved: error %d", x->id, p->err);
  free(x);
}

/* Where strategies let children stay, the histories do not expect them to move. */
void sim_migrate(sim *s) {
  int node = sim_some(s), to = sim_some(s), id = sim_running(s);
  char text[16];
  if (node < 0 || s->guided || s->balanced || s->copies > 1) return;
  const char *name = sim_below(s, 4) ? s->w->n[to].name : "";
  moving *x = calloc(1, sizeof *x);
  x->s = s;
  x->node = node;
  x->id = id;
  x->pin.done = moved;
  int err = ph_hub_pin(sim_hub(s, node), text, (size_t)snprintf(text, sizeof text, "c%d", id), name,
                       strlen(name), ph_due(&s->w->n[node].env, 5000), &x->pin);
  TELL(s, node, "wants c%d on %s: error %d", id, *name ? name : "any node", err);
  if (err)
    free(x);
  else
    sim_count(s, "a child is moved to a chosen node");
}
