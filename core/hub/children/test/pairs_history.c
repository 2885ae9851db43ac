/* Plays one history of pairs.h, and judges its end. */
#include "pairs.h"

enum {
  POLL_MS = 250,
  REST_MS = 4000,      /* without a change, after which a history is over */
  LONGEST_MS = 400000, /* from the last event to the rest */
};

pairs_config pairs_config_at(int index) {
  static const ph_restart restarts[] = {PH_RESTART_PERMANENT, PH_RESTART_TRANSIENT,
                                        PH_RESTART_TEMPORARY};
  return (pairs_config){.has_handover = index % 2,
                        .is_hot = index / 2 % 2,
                        .storage = (pairs_storage)(index / 4 % PAIRS_STORAGES),
                        .restart = restarts[index / 4 / PAIRS_STORAGES]};
}

uint64_t pairs_now(const pairs_history *y) {
  return ph_memnet_now(y->s->net);
}

ph_child *pairs_child_on(const pairs_history *y, int node) {
  const hs_node *n = &y->s->n[node];
  const ph_row *r = n->up && n->hub ? hs_row(y->s, node, 0) : NULL;
  return r ? r->child : NULL;
}

void pairs_fail(pairs_history *y, const char *format, ...) {
  if (y->failure[0]) return;
  va_list arguments;
  va_start(arguments, format);
  vsnprintf(y->failure, sizeof y->failure, format, arguments);
  va_end(arguments);
  if (getenv("TRACE"))
    fprintf(stderr, "%10.3f ms FAILURE: %s\n", (double)pairs_now(y) / 1e6, y->failure);
}

/* ---- Points */

/* What the hubs record about the child, on each node. 0 stands for none. */
typedef struct snapshot {
  struct {
    int state, timer, step, handle;
  } on[PAIRS_NODES];
} snapshot;

static snapshot take_snapshot(const pairs_history *y) {
  snapshot now = {0};
  for (int i = 0; i < PAIRS_NODES; i++) {
    const ph_child *c = pairs_child_on(y, i);
    if (!c) continue;
    if (PH_CHECKED) ph__check_row(c->hub, c->row);
    now.on[i].state = 1 + c->state;
    now.on[i].timer = (int)ph__timer_use(c);
    now.on[i].step = ph__move_of(c) ? 1 + (int)ph__move_of(c)->step : 0;
    now.on[i].handle = ph__saver_of(c) ? ph__saver_of(c)->handle.state : 0;
  }
  return now;
}

static void trace(const pairs_history *y, const char *event) {
  if (!getenv("TRACE")) return;
  snapshot now = take_snapshot(y);
  const int nodes[] = {y->source, y->target, y->third};
  fprintf(stderr, "%10.3f ms %-14s", (double)pairs_now(y) / 1e6, event);
  for (int i = 0; i < PAIRS_NODES; i++) {
    int n = nodes[i];
    fprintf(stderr, " | n%d state %2d timer %d step %2d handle %d", n, now.on[n].state - 1,
            now.on[n].timer, now.on[n].step - 1, now.on[n].handle);
  }
  fputc('\n', stderr);
}

typedef struct watch {
  pairs_history *y;
  snapshot before;
} watch;

static bool has_changed(hs *, void *arg) {
  watch *w = arg;
  pairs_poll_child(w->y);
  snapshot now = take_snapshot(w->y);
  if (memcmp(&now, &w->before, sizeof now) != 0) return true;
  pairs_poll_requests(w->y);
  return false;
}

static bool is_settled_on(const pairs_history *y, int node) {
  const hs_node *n = &y->s->n[node];
  if (y->has_left[node]) return !n->up;
  const ph_child *c = pairs_child_on(y, node);
  return !c || (c->state == PH_CH_RUNNING && !ph__move_of(c) && !n->hub->life.is_drained);
}

static bool is_settled(const pairs_history *y) {
  for (int i = 0; i < PAIRS_NODES; i++)
    if (!is_settled_on(y, i)) return false;
  bool is_listed = ph_hub_find(y->s->n[y->third].hub, "c0", 2) != NULL;
  bool is_saving = y->save.step == PAIRS_OPENS || y->save.step == PAIRS_COMMITS;
  bool is_stopping = y->stop.s && !y->stop.done;
  return y->s->running == is_listed && !y->restart.is_pending && !is_saving && !is_stopping;
}

/* Runs until the next point. False: the history has come to rest, or is past the deadline. */
static bool reach_point(pairs_history *y, uint64_t deadline) {
  watch w = {y, take_snapshot(y)};
  uint64_t rest_at = pairs_now(y) + PH_MS(REST_MS);
  while (!y->failure[0]) {
    if (hs_until(y->s, has_changed, &w, POLL_MS)) {
      trace(y, "");
      return true;
    }
    if (pairs_now(y) >= rest_at && is_settled(y)) return false;
    if (pairs_now(y) >= deadline) pairs_fail(y, "the child does not come to rest");
  }
  return false;
}

/* ---- The beginning */

static void cast(pairs_history *y) {
  if (y->fate != PAIRS_LIVES) return;
  hs_cast(y->s, y->third, 0, ++y->casts);
}

static void create_cluster(pairs_history *y) {
  const pairs_config *config = &y->config;
  char migration[80];
  hs *s = y->s;
  hs_init_sized(s, 1, PAIRS_NODES, 1);
  s->hooks = pairs_hooks(y);
  s->durable = pairs_is_durable(y);
  s->shutdown = config->restart == PH_RESTART_TRANSIENT ? "infinity" : NULL;
  if (config->storage >= PAIRS_PLAIN_IN_DATABASE) hs_database(s, 1);
  snprintf(migration, sizeof migration, "%s handover=%s max_defer_time=%d",
           config->is_hot ? "hot_swap" : "cold_swap", config->has_handover ? "true" : "false",
           PAIRS_DEFER_MS);
  hs_strategy(s, PH_MIGRATION, migration);
  hs_form(s, PAIRS_NODES);
}

static void start_child(pairs_history *y) {
  int homes[PAIRS_NODES];
  hs_op start;
  assert_int_equal(hs_homes(y->s, "c0", 2, 0, PAIRS_NODES, homes), PAIRS_NODES);
  y->source = homes[0];
  y->target = homes[1];
  y->third = homes[2];
  y->restart.restart = y->config.restart;
  assert_int_equal(
      hs_start(y->s, y->third, &start, 0, 1, "slow", pairs_restart_names[y->config.restart]), 0);
  hs_op_wait(y->s, &start, 10000);
  assert_int_equal(start.started, 1);
  hs_op_end(&start);
  cast(y);
  hs_ms(y->s, 100);
  pairs_poll_child(y);
}

/* ---- The end */

static void judge_survivor(pairs_history *y, hs_kid *k) {
  bool keeps_state = y->config.has_handover || pairs_is_durable(y);
  bool may_lack_casts = !keeps_state || y->may_lose_state || y->has_reported_loss;
  if (k->heard > y->casts || (k->heard < y->casts && !may_lack_casts))
    pairs_fail(y, "the child has counted %d of %d casts", (int)k->heard, (int)y->casts);
  if (y->has_reported_loss && !y->may_lose_state) pairs_fail(y, "a state is lost without a crash");
  if (k->serial <= y->restart.last_replaced) pairs_fail(y, "a restart has replaced no instance");
  if (k->restart != y->restart.restart) pairs_fail(y, "the child runs with an old spec");
  if (y->save.step == PAIRS_SAVED && !pairs_has_saved_value(y, ph_child_of(k->proc)))
    pairs_fail(y, "the saved value is lost");
}

static void judge(pairs_history *y) {
  hs_kid *survivor = NULL;
  for (uint64_t i = 1; i <= y->s->kids; i++)
    if (y->instances[i].kid) survivor = y->instances[i].kid;
  if (survivor && y->fate == PAIRS_ENDS) pairs_fail(y, "a child runs again after its end");
  if (!survivor && y->fate == PAIRS_LIVES) pairs_fail(y, "the child has disappeared");
  if (survivor) judge_survivor(y, survivor);
}

/* ---- A history */

/* Counts the points that come, up to `most`. The move begins when the first point has passed. */
static int run_points(pairs_history *y, int most) {
  uint64_t deadline = pairs_now(y) + PH_MS(LONGEST_MS);
  if (most > 0 && !y->has_begun) {
    y->has_begun = true;
    assert_true(y->has_left[y->source] || pairs_drain(y, y->source));
  }
  int points = 0;
  while (points < most && reach_point(y, deadline)) points++;
  return points;
}

static bool play_step(pairs_history *y, pairs_step step, pairs_result *result) {
  result->points = run_points(y, step.point);
  if (result->points < step.point) return false;
  trace(y, pairs_events[step.event].name);
  cast(y);
  return pairs_events[step.event].happen(y);
}

pairs_result pairs_play(const pairs_plan *plan) {
  hs world;
  pairs_history y = {.s = &world, .config = pairs_config_at(plan->config)};
  pairs_result result = {.is_played = true};
  create_cluster(&y);
  start_child(&y);

  for (int i = 0; i < plan->count && result.is_played; i++)
    result.is_played = play_step(&y, plan->steps[i], &result);
  if (result.is_played) {
    result.points = run_points(&y, INT32_MAX);
    if (!y.failure[0]) judge(&y);
  }
  memcpy(result.failure, y.failure, sizeof result.failure);

  world.hooks = (hs_hooks){0};
  if (y.stop.s) hs_op_end(&y.stop);
  hs_end(&world);
  return result;
}
