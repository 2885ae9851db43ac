/* Messages that need their child: if there is none, or it has ended by itself before it has read
 * them, it is started for them.
 *
 * Each of them counts the instances in a row that have ended before they read any (`tries`), for
 * each may have been on another node. After MOST_TRIES it is given up. */
#include "hub/internal.h"

enum { MOST_TRIES = 3 };

void ph__origin_end(ph_hub *h, ph_origin *o) {
  ph_spec_unref(&h->specs, o->spec);
  ph_bytes_unref(h->env, o->meta);
  *o = (ph_origin){0};
}

ph_origin ph__origin_ref(const ph_origin *o) {
  return (ph_origin){ph_spec_ref(o->spec), ph_bytes_ref(o->meta)};
}

void ph__need_waits(ph_pending *p, const ph_route *r, const ph_row *known) {
  if (known && !p->dead) p->lived = true;
  if (!r->needs) return;
  if (r->tries > p->tries) p->tries = r->tries;
  if (known) ph__origin_set(p, &(ph_origin){known->live->spec, known->live->meta});
}

void ph__origin_set(ph_pending *p, const ph_origin *o) {
  if (!p->origin.spec) p->origin = ph__origin_ref(o);
}

/* accepted: messages alone, which nobody sends again */
static bool any(const ph_list *routes, bool accepted) {
  PH_EACH(ph_route, r, routes, list)
    if (r->needs && (!accepted || ph__mail_of(r))) return true;
  return false;
}

bool ph__is_needed(const ph_pending *p, bool accepted) {
  return any(&p->mail, accepted) || any(&p->routes, accepted) || any(&p->late, accepted);
}

int ph__need_start(ph_hub *h, ph_pending *p) {
  if (!ph__is_needed(p, false) || !p->origin.spec || (p->lived && p->stopped)) return PH_ENOCHILD;
  if (p->tries >= MOST_TRIES) return PH_EEXIT;
  if (h->life.stops && !ph__is_needed(p, true)) return PH_ENOTALIVE;
  int err = h->mail.start(h, p);
  if (err == PH_EPARTITIONED) ph__pending_ask(h, p); /* again with the next view */
  if (err) return err == PH_EPARTITIONED ? PH_EAGAIN : err;
  ph_note(h->env, "a message needs a child that is not there", p->id, p->id_len);
  p->starts = true;
  p->lived = false;
  return PH_EAGAIN;
}

void ph__need_served(ph_hub *h, const char *id, size_t n) {
  ph_pending *p = ph__pending_find(h, id, n);
  if (p) p->tries = 0;
}

/* If they went to that child, it could end before the arbiter gets their start. The next child
 * would begin with nothing to read, and never end. */
bool ph__need_holds(const ph_pending *p, const ph_row *r) {
  const ph_number own = {.node = PH_SELF, .counter = p->start};
  return p->starts && !(r && ph_number_eq(r->live->num, own));
}

/* A child that this node does not know has ended again, or the news of it is yet to come. */
void ph__need_started(ph_hub *h, ph_pending *p, int err, ph_bytes *why) {
  p->starts = p->denied = false;
  if (err && err != PH_EPARTITIONED && err != PH_EALREADY) {
    ph_bytes_unref(h->env, p->why);
    p->why = ph_bytes_ref(why);
    ph__pending_answer(h, p, err);
  } else if (ph_hub_find(h, p->id, p->id_len)) {
    ph__pending_look(h, p);
  } else {
    if (!err && p->tries < MOST_TRIES) p->tries++;
    ph__pending_ask(h, p);
  }
}
