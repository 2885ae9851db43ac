/* A member whose Lua stands still holds nobody up.
 *
 * While something waits here, members that stand still are asked to promise that their hub does
 * nothing more under the view that it knows (core/base/seal.h). After the promise this hub goes on
 * without the member. It stays in the view, and nobody starts its children elsewhere, until it
 * counts as down (stall_timeout). But it is no arbiter and gets no children, and its word is not
 * waited for.
 *
 * A hub that finds itself sealed meets all others anew, while its children go on. Until it has met
 * them it starts nothing and decides about no id.
 *
 * Nodes that are not in the view yet are asked, too: others may know what they run (hearsay.c). */
#include "hub/host/backup.h"
#include "hub/internal.h"

enum { PATIENCE_MS = 300, AGAIN_MS = 250, AT_ONCE = 32 };

/* Does something wait that a member which stands still may hold up? */
static bool waits(const ph_hub *h) {
  return !h->view.agreed || h->view.meeting || ph_now(h->env) < h->view.asked_until ||
         !ph_list_empty(&h->requests.ops) || h->life.stage != PH_WORKS ||
         !ph_list_empty(&h->registry.undecided) || !ph_list_empty(&h->permits.all) ||
         !ph_list_empty(&h->moves.holding) || ph__durable_waits(h) ||
         !ph_list_empty(&h->acks.fences[PH_ALL]) || !ph_list_empty(&h->acks.fences[PH_ACTORS]);
}

/* An observer decides nothing: the members ask for it. Once they go on without that one, their view
 * has changed, and the observer needs its promise, too. */
static void ask(ph_hub *h, const ph_member *m) {
  bool tells = ph__observes(h) && h->view.agreed;
  int err = tells ? ph__send_number(h, NULL, PH_H_WAITS, h->self.seals)
                  : ph__send_urgent(h, m, PH_H_SEAL, h->self.seals);
  if (err) ph__oom(h);
}

void ph__seals_wanted(ph_hub *h) {
  if (ph__observes(h) || ph_now(h->env) < h->view.asked_until) return;
  h->view.ask_at = ph_now(h->env);
  h->view.asked_until = ph_due(h->env, AGAIN_MS);
  ph__kick(h);
}

void ph_hub_seal_stalled(ph_hub *h) {
  ph__seals_wanted(h);
}

int ph__on_waits(ph_hub *h, ph_member *m, ph_reader *) {
  if (m->phase == PH_OBSERVES) ph__seals_wanted(h);
  return 0;
}

/* Those that stand still, by their last heartbeat */
static void ask_some(ph_hub *h, ph_member *const *m, ph_vouch *v, size_t n) {
  const ph_port *port = &h->sys->port;
  if (port->vouch) port->vouch(port->ctx, v, n);
  for (size_t i = 0; i < n; i++)
    if (v[i].stall >= PATIENCE_MS) ask(h, m[i]);
}

static bool is_asked(const ph_hub *h, const ph_member *m) {
  if (m->phase == PH_INCLUDED) return m->standing != PH_SEALED || !m->promised || !h->view.agreed;
  return (m->phase == PH_UNKNOWN || m->phase == PH_MEETING) && !m->promised;
}

static void ask_all(ph_hub *h) {
  ph_member *at[AT_ONCE];
  ph_vouch v[AT_ONCE];
  size_t n = 0;
  PH_EACH(ph_member, m, &h->members.all, all) {
    ph__hearsay_ask(h, m);
    if (!is_asked(h, m)) continue;
    at[n] = m;
    v[n++] = (ph_vouch){.peer = m->node->peer};
    if (n < AT_ONCE) continue;
    ask_some(h, at, v, n);
    n = 0;
  }
  ask_some(h, at, v, n);
}

uint64_t ph__seals_look(ph_hub *h) {
  uint64_t now = ph_now(h->env);
  if (h->members.hellos == 0 || !waits(h)) {
    h->view.ask_at = 0;
    return PH_NEVER;
  }
  if (!h->view.ask_at) h->view.ask_at = now + PH_MS(PATIENCE_MS);
  if (now >= h->view.ask_at) {
    ask_all(h);
    h->view.ask_at = now + PH_MS(AGAIN_MS);
  }
  return h->view.ask_at;
}

void ph__seal(ph_hub *h, ph_member *m, uint64_t seals) {
  ph__flush(h); /* what it is told now, it reads later */
  m->seals = seals;
  m->standing = PH_SEALED;
  m->snap_ok = m->rows_ok = false;
  ph__exchange_end(h, m);
  ph__permits_gone(h, m);
  ph__deferred_drop(h, m);
  ph__acks_lost(h, m);
  ph__moves_avoid(h, m->node);
  ph__compare_registries(h);
  ph__view_changed(h);
  ph__include_check(h);
}

/* An answer to a question from before this hub was sealed itself says nothing about now. */
int ph__on_sealed(ph_hub *h, ph_member *m, ph_reader *r) {
  uint64_t seals, asked;
  if (ph_r_uint(r, &seals) || ph_r_uint(r, &asked)) return PH_EMALFORMED;
  bool is_new = seals > m->seals || (m->standing == PH_UNMET && seals == m->seals);
  if (asked != h->self.seals || m->phase == PH_ABSENT || m->phase == PH_OBSERVES) return 0;
  if (seals != m->promised) {
    m->promised = seals;
    m->inquiries = 0;
    h->acks.again = true; /* its standby thread answers only from now on */
    ph__hearsay_ask(h, m);
    ph__include_check(h);
  }
  if (!is_new || m->phase != PH_INCLUDED) return 0;
  ph_logf(h->env, PH_LOG_WARN, "hub %s: continues without %s, whose event loop is blocked", h->id,
          m->node->name);
  ph__seal(h, m, seals);
  return 0;
}

bool ph__is_back(ph_hub *h, ph_member *m, uint64_t seals, bool answer) {
  bool again = seals != m->seals;
  if (m->phase != PH_INCLUDED) {
    bool told = ph__hears(m) && again; /* It had begun to tell what it has. */
    m->seals = seals;
    m->ready_sent = false;
    return told && answer;
  }
  if (again) ph__seal(h, m, seals);
  if (m->standing == PH_AWAKE || !(again || answer)) return false;
  m->ready = m->ready_sent = false; /* both say so again */
  ph__include_check(h);
  return answer && m->standing == PH_SEALED && !ph__exchanging(h, m);
}

void ph__sealed(ph_hub *h) {
  h->self.seals = atomic_load(&h->node->seal.known);
  ph_note(h->env, "a hub finds itself sealed", NULL, 0);
  h->self.footing.doubled = false;
  PH_EACH(ph_member, m, &h->members.all, all)
    if (m->phase == PH_INCLUDED) m->standing = PH_UNMET;
  h->view.settled = false;
  ph__view_changed(h);
  PH_EACH(ph_member, m, &h->members.all, all) ph__meet_again(h, m);
}
