/* A hub's life: made, turning, leaving, freed. */
#include "hub/host/hub.h"

#include <string.h>

#include "hub/internal.h"
#include "hub/invariants/invariants.h"

#define FAR (PH_NEVER - 1) /* when a timer with nothing to do is due */

enum { JOIN_POLL_MS = 250 }; /* The answer of a target of `join` causes no turn by itself. */

/* ---- Turns */

/* Something could not be stored or sent for lack of memory: the links are reset, and both sides
 * greet each other anew. */
static void mend(ph_timer *t) {
  ph_hub *h = PH_CONTAINER(t, ph_hub, turns.mend);
  ph__arm(h, t, FAR);
  if (!h->turns.lossy) return;
  h->turns.lossy = false;
  ph__greet(h); /* nodes that there was no memory for */
  PH_EACH(const ph_member, m, &h->members.all, all) ph__link_reset(h, m);
  h->reconcile.all_due = true; /* something may have failed for any child */
  ph__children_mend(h);
  if (h->placement.ring_stale) ph__view_changed(h);
  ph__settle_check(h);
  ph__view_check(h);
  ph__kick(h);
}

/* Nobody is left who knows what was to run, but for the static children: programs name those. */
static void tell_forgotten(ph_hub *h) {
  ph_index_iter it = {0};
  ph_looked c;
  size_t n = 0;
  bool is_stored = h->cfg.store || h->cfg.database;
  if (ph__others_stay(h) || is_stored || strcmp(h->self.node->name, PH_NO_NAME) == 0) return;
  while (ph_hub_next(h, &it, &c)) n += !c.row->live->proposed;
  if (n > 0)
    ph_logf(
        h->env, PH_LOG_WARN,
        "hub %s: the last node has stopped; without a storage, %zu child%s will not be restarted",
        h->id, n, n == 1 ? "" : "ren");
}

static void finish(ph_hub *h) {
  void (*done)(void *) = h->life.stop_done;
  void *ctx = h->life.stop_ctx;
  tell_forgotten(h);
  ph__flush(h);
  ph_hub_free(h);
  if (done) done(ctx);
}

void ph__hub_renamed(ph_hub *h) {
  ph__digests_renew(h);
  ph__listings_renamed(h);
  ph__tags_forget(h);
  ph__view_changed(h);
}

static void respawn(ph_hub *h) {
  h->proc = ph_spawn(h->sys, &ph__hub_behaviour, h);
  if (!h->proc) {
    ph__oom(h); /* tried again then */
    return;
  }
  h->proc->trap_exit = 1;
  h->pid = h->proc->pid;
}

/* What hooks hear of. They may stand still, so all else is told before. */
static bool events(ph_hub *h) {
  if (ph_list_empty(&h->events.noted)) return false;
  ph__flush(h);
  return ph__events_run(h);
}

static uint64_t earlier(uint64_t a, uint64_t b) {
  return a < b ? a : b;
}

static void end_clone(ph_hub *h) {
  const ph_hub_host *host = &h->node->hub_host;
  PH_EACH(const ph_member, m, &h->members.all, all) {
    if (!m->twin) continue;
    ph_buf b;
    ph__head(h, &b, PH_H_NOHUB, 0);
    (void)ph__send(h, m, &b);
  }
  host->end ? host->end(host->ctx, h) : ph_hub_free(h);
}

static void turn(ph_timer *t) {
  ph_hub *h = PH_CONTAINER(t, ph_hub, turns.next);
  ph_node *n = h->node;
  ph__arm(h, t, FAR);
  ph_node_acts(n);
  if (ph__durable_is_clone(&h->durable)) {
    end_clone(h);
    ph_node_rests(n);
    return;
  }
  h->turns.kicked = false;
  if (!h->proc) respawn(h);
  if (ph__partition_look(h) || h->company.changed) ph__view_changed(h);
  h->company.changed = false;
  bool more = ph__ended_sweep(h);
  if (events(h)) more = true;
  ph__include(h);
  uint64_t steady_at = ph__unsteady_look(h);
  ph__fences_run(h);
  ph__durable_receive(h);
  uint64_t review_at = ph__listings_run(h);
  if (ph__ops_slice(h)) more = true;
  if (ph__place_slice(h)) more = true;
  if (events(h)) more = true;
  bool told = !h->events.last[PH_E_PRE_CHILDREN_START]; /* of all children that are to start */
  if (told && ph__children_slice(h)) more = true;
  if (ph__place_slice(h)) more = true; /* what has just started may be an answer */
  ph__routes_run(h);
  ph__moves_run(h);
  if (ph__statics_slice(h)) more = true;
  if (ph__sync_slice(h)) more = true;
  if (ph__tombs_slice(h)) more = true;
  uint64_t next = ph__durable_run(h);
  if (ph__durable_timer_due(&h->durable)) next = earlier(next, ph__due_timers_run(h, ph__wake));
  if (ph__alarms_run(h)) more = true; /* after all that can add a sleeper with an overdue alarm */
  if (h->cfg.store) next = earlier(next, ph__verify_run(h));
  if (ph__restores(h) && h->cfg.founding_size > 1) ph__footing_check(h); /* the roster counts */
  next = earlier(next, earlier(ph__reserve_run(h), ph__slow_starts_run(h)));
  ph__trial_look(h);
  ph__flush(h);
  ph__greet_clusters(h);
  ph__greet_releases(h);
  next = earlier(next, earlier(ph__relays_run(h), ph__whole_look(h)));
  next = earlier(next, earlier(ph__probes_run(h), ph__absent_run(h)));
  next = earlier(next, ph__storage_run(h));
  ph__acks_ask(h);
  ph__unused_nodes_forget(h->node);
  if (ph__event_moves(h, ph_hub_locked(h))) more = true;
  if (events(h)) more = true;
  if (ph__leave_done(h)) {
    if (h->life.stops) {
      finish(h);
      ph_node_rests(n);
      return;
    }
    ph__step_aside(h);
  }
  if (more) ph__kick(h);
  if (h->view.include_due && h->registry.sweep == PH_BUCKETS && h->view.include_at < next)
    next = h->view.include_at;
  next = earlier(next, ph__acks_late(h));
  next = earlier(next, earlier(ph__children_look_at(h), ph__alarms_look_at(h)));
  next = earlier(next, earlier(h->moves.hold_until, h->quorum.ask_at));
  next = earlier(next, ph__batch_due(h));
  if (h->quorum.warn_at) next = earlier(next, h->quorum.warn_at);
  if (ph__lacks_cluster(h)) next = earlier(next, ph_due(h->env, JOIN_POLL_MS));
  next = earlier(next, earlier(h->placement.doubt_at, review_at));
  next = earlier(next, earlier(steady_at, ph__seals_look(h)));
  if (next < FAR && !h->turns.kicked) ph__arm(h, t, next);
  ph_node_rests(n);
}

static void tick(ph_timer *t) {
  ph_hub *h = PH_CONTAINER(t, ph_hub, turns.interval);
  uint64_t next = ph_due(h->env, ph__sync_interval(h));
  bool awaits_deadline = h->self.leaving && ph_now(h->env) < h->life.stop_deadline;
  ph__arm(h, t, awaits_deadline ? earlier(next, h->life.stop_deadline) : next);
  if (PH_CHECKED) ph__check_hub(h);
  ph__greet_again(h);
  ph__synchronization(h)->tick(ph__self(h, PH_SYNCHRONIZATION), h);
  if (h->placement.ring_stale) ph__view_changed(h);
  ph__meta_tick(h);
  ph__able_tick(h);
  ph__rejections_tick(h);
  ph__crashes_expire(h);
  ph__ended_tick(h);
  ph__durable_tick(h);
  ph__place_undecided(h); /* a question or an answer may have been lost */
  ph__kick(h);
}

/* ---- Made and freed */

static const ph_directory_callbacks directory_calls = {.answer = ph__ask_answer,
                                                       .wake = ph__wake_unlisted,
                                                       .filed = ph__req_filed,
                                                       .respecced = ph__change_spec};

static int setup(ph_hub *h, const ph_hub_config *cfg) {
  h->id = ph_strndup(h->env, cfg->hub_id, cfg->hub_id_len);
  if (!h->id) return PH_ENOMEM;
  h->cfg.hub_id = h->id;
  int err = ph__durable_begin(h);
  if (!err) err = ph__quorum_begin(h);
  if (!err) err = ph__strategies_begin(h, cfg->strategies, cfg->strategies_len);
  if (err) return err;
  h->cfg.votes = h->cfg.strategies = NULL;
  respawn(h);
  if (!h->proc) return PH_ENOMEM;
  err = ph_timer_start(&h->sys->timers, &h->turns.next, 0);
  if (!err) err = ph_timer_start(&h->sys->timers, &h->turns.mend, FAR);
  if (!err) err = ph_timer_start(&h->sys->timers, &h->turns.interval, FAR);
  if (err) return err;
  ph__arm(h, &h->turns.interval, ph_due(h->env, ph__sync_interval(h)));
  h->turns.kicked = true;
  if (cfg->store && (err = ph__records_read(h))) return err;
  ph__durable_load_uptime(h);
  ph__view_changed(h); /* the view of this node alone */
  if (!cfg->begun) return 0;
  err = cfg->begun(h, cfg->begun_ctx);
  if (!err) ph__view_changed(h); /* the host's strategies may say something else by now */
  return err;
}

ph_hub *ph_node_hub_next(ph_node *n, ph_hub *prev) {
  ph_list *l = prev ? prev->all.next : n->hubs.next;
  return l == &n->hubs ? NULL : PH_CONTAINER(l, ph_hub, all);
}

ph_hub *ph_node_hub(ph_node *n, const char *id, size_t len) {
  PH_EACH(ph_hub, h, &n->hubs, all)
    if (ph_same(h->id, h->id_len, id, len)) return h;
  return NULL;
}

static bool by_asker(const void *item, const void *key) {
  return ((const ph_op *)item)->opt.asker == *(const uint64_t *)key;
}

bool ph_is_asking(ph_node *n, uint64_t asker) {
  for (ph_hub *h = NULL; (h = ph_node_hub_next(n, h));)
    if (ph_index_find(&h->requests.askers, ph_hash64(asker), by_asker, &asker)) return true;
  return false;
}

int ph_hub_new(ph_node *n, const ph_hub_config *cfg, ph_hub **out) {
  if (cfg->hub_id_len == 0 || cfg->hub_id_len > PH_MAX_ID) return PH_EINVAL;
  if (ph_node_hub(n, cfg->hub_id, cfg->hub_id_len)) return PH_EALREADY;
  ph_hub *h = ph_zalloc(n->env, sizeof *h);
  if (!h) return PH_ENOMEM;
  h->node = n;
  h->sys = &n->sys;
  h->env = n->env;
  h->cfg = *cfg;
  h->directory_calls = &directory_calls;
  h->id_len = cfg->hub_id_len;
  h->seed = ph_random64(h->env);
  uint64_t wall = ph_wall(h->env);
  h->started = n->last_hub = wall > n->last_hub ? wall : n->last_hub + 1;
  h->born = ph_now(h->env);
  ph__uptime_init(h);
  ph_specs_init(&h->specs, h->env, h->seed);
  ph__events_begin(h);
  ph__registry_begin(h);
  ph_list_init(&h->listings.all);
  ph__members_begin(h);
  ph__placement_begin(h);
  ph__durable_init(h);
  ph__mail_begin(h);
  ph__children_begin(h);
  ph__requests_begin(h);
  ph__moves_begin(h);
  ph__storage_begin(h);
  ph_timer_init(&h->turns.next, turn);
  ph_timer_init(&h->turns.interval, tick);
  ph_timer_init(&h->turns.mend, mend);
  ph_list_push(&n->hubs, &h->all);
  int err = setup(h, cfg);
  if (err) {
    h->cfg.store = NULL; /* the host's yet */
    h->cfg.database = NULL;
    ph_hub_free(h);
    return err;
  }
  if (ph__partition_look(h)) ph__view_changed(h);
  ph__greet(h);
  h->view.greeted = true;
  ph__settle_check(h);
  *out = h;
  return 0;
}

void ph_hub_stop(ph_hub *h, void (*done)(void *ctx), void *ctx) {
  if (h->life.stops) return;
  h->life.stop_done = done;
  h->life.stop_ctx = ctx;
  ph__leave_begin(h);
}

/* The next hub of this node is to begin after all numbers that this one has used, though the clock
 * may be set back. */
static void numbers_end(ph_hub *h) {
  uint64_t next[] = {h->requests.next_start, h->requests.next_other & ~(UINT64_C(1) << 63),
                     h->relays.next};
  for (size_t i = 0; i < sizeof next / sizeof *next; i++)
    if (next[i] >> 20 > h->node->last_hub) h->node->last_hub = next[i] >> 20;
}

/* The starts that are about to fail with PH_ENOTALIVE must not run on the nodes that stay. */
static void withdraw_starts(ph_hub *h) {
  if (ph_list_empty(&h->requests.ops) || ph__alone(h)) return;
  ph__ops_withdraw(h);
  ph__flush(h);
}

void ph_hub_free(ph_hub *h) {
  ph_reason why = h->life.stops ? PH_REASON_NORMAL : PH_REASON_KILL;
  withdraw_starts(h);
  h->life.stops = true;
  ph__enter(h, PH_ENDS);
  numbers_end(h);
  ph_hub_deadline(h, NULL, NULL);
  ph__events_end(h);
  if (h->id) ph__tell_bye(h, false); /* else there was no memory for it, and nobody knows it */
  ph_timer_stop(&h->sys->timers, &h->turns.next);
  ph_timer_stop(&h->sys->timers, &h->turns.interval);
  ph_timer_stop(&h->sys->timers, &h->turns.mend);
  /* First what may run code of the host's, which finds the hub alive */
  ph__trial_end(h);
  ph__routes_end(h);
  ph__ops_end(h, PH_ENOTALIVE);
  ph__storage_end(h);
  ph__surveys_end(h);
  ph__drains_end(h);
  ph__pins_end(h);
  ph__children_kill(h);
  ph__unattended_end(h);
  if (h->mail.unread)
    ph_logf(h->env, PH_LOG_WARN, "hub %s: %zu messages to its children were not read in time",
            h->id, h->mail.unread);
  ph__ops_detach(h);
  /* Then the rooms, the last one first: each may use those before it. */
  ph__view_end(h);
  ph__strategies_end(h);
  ph__quorum_end(h);
  ph__moves_end(h);
  ph__requests_end(h);
  ph__children_end(h);
  ph__mail_end(h);
  ph__durable_end(h);
  ph__uptime_end(h);
  ph__placement_end(h);
  ph__absent_end(h);
  ph__members_end(h);
  ph_bytes_unref(h->env, h->self.blockage);
  ph__registry_end(h);
  ph_specs_deinit(&h->specs);
  if (h->proc) {
    /* its own signal, not trapped: it ends, and whoever supervises the hub hears how */
    h->proc->data = NULL;
    h->proc->trap_exit = 0;
    h->proc->displaced = true;
    (void)ph_signal(h->sys, h->pid, h->pid, ph_reason_get(h->sys, why), true);
  }
  ph_list_remove(&h->all);
  ph_free(h->env, h->id);
  ph_free(h->env, h);
}

/* ---- Small reads */

ph_pid ph_hub_pid(const ph_hub *h) {
  return h->pid;
}
ph_specs *ph_hub_specs(ph_hub *h) {
  return &h->specs;
}
void *ph_hub_user(const ph_hub *h) {
  return h->cfg.user;
}
uint64_t ph_hub_founded(const ph_hub *h) {
  return h->self.footing.founded;
}
int ph_hub_storage_error(const ph_hub *h) {
  return ph__durable_error(h);
}
bool ph_hub_restores(const ph_hub *h) {
  return ph__restores(h);
}
bool ph_hub_stopping(const ph_hub *h) {
  return h->life.stops;
}
bool ph_hub_partitioned(const ph_hub *h) {
  return ph__partitioned(&h->self);
}
bool ph_hub_locked(const ph_hub *h) {
  return h->moves.count > 0 || h->reconcile.scan.at != NULL || h->moves.batches.has_deferred;
}

bool ph_hub_rests(const ph_hub *h, ph_rest *out) {
  *out = (ph_rest){
      h->members.others, {h->view.hash, h->registry.live_count, h->registry.top}, ph__observes(h)};
  return h->view.agreed && h->view.settled && !h->turns.lossy && !ph_hub_locked(h) &&
         ph_list_empty(&h->requests.ops) && !h->registry.dirty &&
         ph_list_empty(&h->requests.deferred);
}

/* A child that backs off does not count: it may fail, or wait for missing nodes, for ever. */
static bool has_starting_or_stopping_child(const ph_hub *h) {
  if (h->children.starting > 0 || !ph_list_empty(&h->children.queue)) return true;
  PH_EACH(const ph_child, c, &h->children.all, list)
    if (c->state == PH_CH_STOPPING) return true;
  return false;
}

bool ph_hub_recovers(const ph_hub *h) {
  return ph__awaits_leases(h) || ph__durable_recovers(h) || has_starting_or_stopping_child(h);
}

const char *ph_hub_id(const ph_hub *h, size_t *len) {
  *len = h->id_len;
  return h->id;
}

int ph_hub_state(const ph_hub *h, const char **why) {
  if (why) *why = h->rules.why;
  return ph__refusal(h);
}

const ph_nodeent *ph_hub_next_member(ph_hub *h, const ph_nodeent *prev) {
  const ph_nodeent *self = h->self.node, *next = NULL;
  const ph_member *m = prev ? ph__member(h, prev) : NULL;
  const ph_list *l = m && m != &h->self ? m->all.next : h->members.all.next;
  for (; !next && l != &h->members.all; l = l->next) {
    m = PH_CONTAINER(l, ph_member, all);
    bool follows = !prev || strcmp(m->node->name, prev->name) > 0;
    if (m->phase == PH_INCLUDED && !m->leaving && follows) next = m->node;
  }
  bool self_follows = !ph__observes(h) && (!prev || strcmp(self->name, prev->name) > 0);
  return self_follows && (!next || strcmp(self->name, next->name) < 0) ? self : next;
}
