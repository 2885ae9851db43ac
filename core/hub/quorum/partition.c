/* A hub that may run no children, for lack of a quorum, is partitioned. Its partition tolerance
 * strategy decides that, and this is what follows:
 *
 *  - Its children are stopped. What should run stays in the registry, so they start again later.
 *  - Starts and stops that were asked for here are refused.
 *  - It tells the others. The ring leaves it out, so members with a quorum run its children.
 *
 * The same holds for a node that has lost a database which the others reach. */
#include <string.h>

#include "hub/internal.h"

enum { POLL_MS = 100 };
enum { SEARCH_MS = 1000 }; /* for the first answers of the targets of `join` */

int ph__quorum_begin(ph_hub *h) {
  const ph_hub_config *c = &h->cfg;
  h->quorum.votes = c->votes ? ph_bytes_new(h->env, c->votes, c->votes_len) : NULL;
  return c->votes && !h->quorum.votes ? PH_ENOMEM : 0;
}

void ph__quorum_end(ph_hub *h) {
  ph__fence_end(&h->quorum.waiver.stored);
  ph_bytes_unref(h->env, h->quorum.votes);
}

void ph__partition_when_free(ph_hub *h) {
  const ph_partition_tolerance *t = ph__partition_tolerance(h);
  bool asks = t->free_at && !h->rules.mismatch;
  uint64_t at = asks ? t->free_at(ph__self(h, PH_PARTITION_TOLERANCE), h) : 0;
  uint64_t now = ph_now(h->env);
  if (at > now || h->quorum.free_at > now) h->quorum.free_at = at > now ? at : now;
}

bool ph__awaits_leases(const ph_hub *h) {
  return ph__partitioned(&h->self) ? h->quorum.ask_at != PH_NEVER : h->quorum.free_at != 0;
}

/* A member announces its view, and so whether it is partitioned, before it enters this one. That of
 * a sealed member may be outdated. A guest's `join` may name only this node. */
static bool has_member_with_quorum(const ph_hub *h) {
  PH_EACH(const ph_member, m, &h->members.all, all) {
    bool is_witness = m->phase == PH_INCLUDED && !ph__left_out(m) && !ph__is_guest(m);
    if (is_witness && !ph__partitioned(m)) return true;
  }
  return false;
}

bool ph__has_found_cluster(ph_hub *h) {
  if (h->quorum.startup == PH_STARTUP_OVER || PH_BROKEN(STARTS_ALONE)) return true;
  if (has_member_with_quorum(h) || ph__reaches_join_majority(h, 0)) return true;
  (void)ph_node_all_joined(h->node); /* probes all targets, since any may be this node */
  bool is_early = !h->view.settled || ph_now(h->env) < h->born + PH_MS(SEARCH_MS);
  h->quorum.startup = is_early ? PH_STARTUP_SEEKS : PH_STARTUP_LACKS;
  return false;
}

/* Asks the strategy. A node that has yet to start does not know its `join` list, so a quorum proves
 * nothing until then. */
static bool ask_strategy(ph_hub *h) {
  ph_quorum *q = &h->quorum;
  const ph_nodeent *node = h->self.node;
  if (q->startup != PH_STARTUP_OVER) q->startup = PH_STARTUP_UNASKED;
  bool may = ph__partition_tolerance(h)->may_run(ph__self(h, PH_PARTITION_TOLERANCE), h);
  if (may && !ph_is_no_name(node->name, node->name_len)) q->startup = PH_STARTUP_OVER;
  /* Requests were accepted while the hub was seeking. */
  bool is_refusing = !may && ph__partitioned(&h->self) && q->startup != PH_STARTUP_SEEKS;
  if (is_refusing && q->startup != PH_STARTUP_OVER) ph__ops_over(h, PH_EPARTITIONED);
  return may;
}

/* There is a quorum. Have children waited for lost nodes, and can begin by now? */
static void look_at_waiting(ph_hub *h) {
  if (!ph__is_free(h)) {
    uint64_t again = ph_due(h->env, POLL_MS); /* a member may announce an earlier time */
    if (h->quorum.free_at < again) again = h->quorum.free_at;
    if (again < h->quorum.ask_at) h->quorum.ask_at = again;
  } else if (h->quorum.free_at) {
    h->quorum.free_at = 0;
    if (h->view.agreed) ph__place_agreed(h);
  }
}

static void tell_deadline(ph_hub *h, bool may) {
  const ph_port *port = &h->sys->port;
  ph_deadline *d = &h->quorum.deadline;
  const ph_leases *l = h->quorum.by;
  if (!d->moved) return;
  if (!ph__uses_leases(h) || (may && (!l || l->until == PH_NEVER)))
    port->deadline(port->ctx, d, PH_NEVER, NULL, 0, 0);
  else if (may)
    port->deadline(port->ctx, d, l->until, l->room, l->others, l->others_needed);
  else
    port->deadline(port->ctx, d, 0, NULL, 0, 0);
}

void ph_hub_deadline(ph_hub *h, void (*moved)(void *ctx, uint64_t at), void *ctx) {
  const ph_port *port = &h->sys->port;
  ph_deadline *d = &h->quorum.deadline;
  if (!port->deadline) return;
  if (d->moved) port->deadline(port->ctx, d, 0, NULL, 0, 0);
  *d = (ph_deadline){.at = PH_NEVER, .moved = moved, .ctx = ctx};
  ph_list_init(&d->list);
  if (moved) ph__kick(h);
}

static void log_lack(ph_hub *h, int level) {
  size_t present, needed;
  if (h->quorum.stopped_some)
    ph_logf(h->env, level, "hub %s: there is no quorum, its children are stopped", h->id);
  else if (ph_hub_lacks_nodes(h, &present, &needed))
    ph_logf(h->env, level,
            "hub %s: there is no quorum, no child may run here: it has %zu of the %zu nodes that "
            "it needs",
            h->id, present, needed);
  else
    ph_logf(h->env, level, "hub %s: there is no quorum, no child may run here", h->id);
  if (level == PH_LOG_WARN) (void)ph__blockage_log(h);
}

/* The nodes of a cluster that is stopped leave in turn, so the last ones lose their quorum just
 * before they are stopped themselves. After a graceful leave the warning therefore waits. So does
 * that of a hub without children, longest if its peers may still be starting or stopping. */
static void log_quorum(ph_hub *h, bool may) {
  enum { STOP_GRACE_MS = 5000, START_GRACE_MS = 30000, CRASH_GRACE_MS = 2000 };
  ph_quorum *q = &h->quorum;
  if (may) {
    ph_logf(h->env, q->has_warned ? PH_LOG_WARN : PH_LOG_INFO,
            "hub %s: there is a quorum again, its children may run", h->id);
    q->has_warned = false;
    return;
  }
  bool is_alarming = q->stopped_some && !h->life.stops;
  bool follows_leave = q->left_at && ph_now(h->env) - q->left_at < PH_MS(STOP_GRACE_MS);
  q->has_warned = is_alarming && !follows_leave;
  if (is_alarming && follows_leave) q->warn_at = ph_due(h->env, STOP_GRACE_MS);
  bool follows_crash = q->had_quorum && !follows_leave;
  if (!q->stopped_some && !ph__observes(h))
    q->warn_at = ph_due(h->env, follows_crash ? CRASH_GRACE_MS : START_GRACE_MS);
  log_lack(h, q->has_warned ? PH_LOG_WARN : PH_LOG_INFO);
}

static void warn_when_due(ph_hub *h, bool may) {
  ph_quorum *q = &h->quorum;
  if (may || h->life.stops) q->warn_at = 0;
  if (!q->warn_at || ph_now(h->env) < q->warn_at) return;
  q->warn_at = 0;
  q->has_warned = true;
  log_lack(h, PH_LOG_WARN);
}

bool ph__partition_look(ph_hub *h) {
  const ph_partition_tolerance *t = ph__partition_tolerance(h);
  h->quorum.ask_at = PH_NEVER;
  h->quorum.by = NULL;
  ph__waiver_update(h);
  /* A hub that lacks a strategy gives its children away. If it is to end, it may have to give its
   * vote away, too. */
  bool asks = !h->rules.mismatch || h->life.stops;
  bool may = (asks && ask_strategy(h)) || h->rules.mismatch;
  bool lacks_database = ph_hub_is_cut_off(h) && !ph__observes(h);
  if (lacks_database) may = false;
  tell_deadline(h, may);
  bool leased = may && !h->rules.mismatch && ph__uses_leases(h);
  if (leased && h->quorum.ask_at < h->sys->guard_at) h->sys->guard_at = h->quorum.ask_at;
  ph__partition_when_free(h);
  if (h->quorum.announce) ph__tell_view(h, NULL);
  h->quorum.announce = false;
  h->quorum.had_quorum |= may;
  if (may) look_at_waiting(h);
  uint64_t waiver_at = may && t->leases && !h->rules.mismatch ? ph__waiver_run(h) : PH_NEVER;
  if (waiver_at < h->quorum.ask_at) h->quorum.ask_at = waiver_at;
  warn_when_due(h, may);
  if (may != ph__partitioned(&h->self)) return false;
  h->self.partitions++;
  if (!may && !lacks_database) ph__dropouts_lost_quorum(h);
  if (!may) h->quorum.stopped_some = h->children.count > 0;
  if (!lacks_database && !h->quorum.lacked_database) log_quorum(h, may);
  h->quorum.lacked_database = lacks_database;
  if (!may) {
    ph__ops_over(h, PH_EPARTITIONED);
    ph__children_stop(h);
  }
  return true;
}

bool ph__partition_consulted(ph_hub *h) {
  const ph_acting *c = &h->rules.consulted[PH_PARTITION_TOLERANCE];
  return !c->is || ((const ph_partition_tolerance *)c->is)->may_run(c->self, h);
}

void *ph__partition_before(const ph_hub *h, const char *name) {
  const ph_acting *s = &h->rules.apply.of[PH_PARTITION_TOLERANCE];
  if (!s->is || strcmp(s->is->name, name) != 0) s = &h->rules.consulted[PH_PARTITION_TOLERANCE];
  return s->is && strcmp(s->is->name, name) == 0 ? s->self : NULL;
}

int ph_hub_votes_reset(ph_hub *h, uint64_t size) {
  const ph_partition_tolerance *t = ph__partition_tolerance(h);
  int err = t->reset ? t->reset(ph__self(h, PH_PARTITION_TOLERANCE), h, size) : PH_ENOTSUP;
  if (!err) ph__durable_forget(h, NULL, 0);
  return err;
}

static int tell(const ph_acting *s, ph_hub *h, ph_member *m, bool up) {
  const ph_partition_tolerance *t = (const ph_partition_tolerance *)s->is;
  return t && t->node ? t->node(s->self, h, m, up) : 0;
}

int ph__partition_node(ph_hub *h, ph_member *m, bool up) {
  int err = tell(&h->rules.consulted[PH_PARTITION_TOLERANCE], h, m, up);
  if (!err) err = tell(&h->rules.apply.of[PH_PARTITION_TOLERANCE], h, m, up);
  ph__kick(h);
  ph__partition_when_free(h); /* others hear of it with the next view */
  return err;
}

void ph__partition_again(ph_hub *h, ph_member *m) {
  const ph_acting *c = &h->rules.consulted[PH_PARTITION_TOLERANCE];
  const ph_partition_tolerance *t = ph__partition_tolerance(h);
  const ph_partition_tolerance *asked = (const ph_partition_tolerance *)c->is;
  if (asked && asked->again) asked->again(c->self, h, m);
  if (t->again) t->again(ph__self(h, PH_PARTITION_TOLERANCE), h, m);
}
