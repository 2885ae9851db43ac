/* One history: rounds of operations and faults, with a quiet time after every few of them. */
#include "sim.h"

enum { TALK = 40, FAULTS = 200, PART = 25, FORM_MS = 60000, LONG_MS = 80000, MANY = 20 };
enum { USUAL_START_MS = 200 };

static void draw(sim *s, int round, sim_draws what) {
  te_init(&s->draws, ph_hash64(s->seed << 16 ^ (uint64_t)round << 4 ^ (uint64_t)what));
}

static bool is_formed(hs *w, void *) {
  return hs_formed(w, NULL);
}

/* A slow start may outlast a move's `retention`, and the whole stop. It stays within
 * `child_migration_timeout`, with its time in the queue, because no hot swap ends otherwise. */
static void draw_times(sim *s) {
  static const uint64_t starts[] = {USUAL_START_MS, USUAL_START_MS, 1500, 6000, 9000};
  static const uint64_t stops[] = {60000, 60000, 25000, 8000};
  if (sim_roomy(s)) s->w->slow_start_ms = starts[sim_below(s, 5)];
  s->w->config.shutdown_timeout = stops[sim_below(s, 4)];
  TELL(s, -1, "a slow start takes %d ms, a stop at most %d ms", (int)s->w->slow_start_ms,
       (int)s->w->config.shutdown_timeout);
}

uint64_t sim_extra_start_ms(const sim *s) {
  return s->w->slow_start_ms - USUAL_START_MS;
}

/* Of the next node that starts. In every third durable history, some pose as the last release. */
static void draw_release(sim *s) {
  if (s->weather & SIM_DURABLE && s->seed % 3 == 0) s->w->releases_behind = sim_below(s, 2) == 0;
}

static void begin(sim *s) {
  static const uint64_t timeouts[] = {2000, 4000, 8000};
  static const char *const syncs[] = {"pubsub sync_interval=2000", "pubsub",
                                      "pubsub sync_interval=100000"};
  static const int distances[] = {200, 200, 5000, 50000};
  static const size_t windows[] = {0, 0, 16384, 65536};
  hs *w = s->w;
  int hosts = s->limit + (s->weather & SIM_QUORUM ? SIM_OBSERVER_HOSTS : 0);
  hs_init_sized(w, ph_hash64(s->seed), hosts, SIM_IDS + SIM_STATIC + SIM_GUESTS);
  sim_hooks(s);
  hs_options.check_existing = false;
  if (s->nodes > MANY) w->step = PH_MS(1) / 5; /* each step looks at all nodes */
  w->hb_timeout = timeouts[sim_below(s, 3)];
  w->window = windows[sim_below(s, 4)];
  w->config.max_concurrent_starts = sim_below(s, 3) ? 1000 : 2;
  hs_strategy(w, PH_SYNCHRONIZATION, syncs[sim_below(s, 3)]);
  sim_strategies(s);
  w->durable = s->weather & SIM_DURABLE;
  if (w->durable && s->weather & SIM_SLEEP) sim_sleep_enable(s);
  s->few = sim_below(s, 4) == 0;
  if (s->weather & SIM_OPTIONS) w->mixes = s->seed | 1;
  s->far_us = s->weather & SIM_DELAYS ? distances[sim_below(s, 4)] : distances[0];
  draw_times(s);
  if (s->weather & SIM_GRACE) sim_grace_enable(s);
  for (int i = 0; i < s->nodes; i++) {
    draw_release(s);
    hs_add_alone(w);
    sim_process(s, i);
    if (i > 0 || s->weather & SIM_SEEDS) sim_meet(s, i, 0);
    sim_place(s, i);
    sim_propose(s, i);
  }
  if (!sim_until(s, is_formed, s, FORM_MS)) {
    hs_dump(w);
    sim_fail(s, "%d nodes do not find each other", s->nodes);
  }
  for (int i = 0; i < s->nodes; i++) s->n[i].joined = true;
}

/* Half of them follow the one before, from the same node to the same child: whether they come in
 * order shows only so. */
static void message(sim *s) {
  bool follows = sim_able(s, s->talker) && sim_below(s, 2);
  int node = follows ? s->talker : sim_some(s), id = follows ? s->talks_to : sim_running(s);
  if (node < 0) return;
  s->talker = node;
  s->talks_to = id;
  if (sim_below(s, 3))
    sim_cast(s, node, id, (size_t)sim_below(s, 40));
  else
    sim_call(s, node, id);
}

static void round_of(sim *s, int round) {
  static const int waits[] = {0, 3, 30, 300, 3000, 12000};
  draw(s, round, SIM_OPERATIONS);
  if (sim_below(s, 4)) sim_draw_ops(s);
  draw(s, round, SIM_MESSAGES);
  for (int i = sim_below(s, 6); i > 0; i--) message(s);
  draw(s, round, SIM_WATCHES);
  if (sim_below(s, 3) == 0 && s->copies == 1) sim_watch(s);
  draw(s, round, SIM_FAULTS);
  sim_run(s, (uint64_t)sim_below(s, 4));
  draw_release(s);
  sim_draw_fault(s);
  s->sum->faults++;
  draw(s, round, SIM_WAITS);
  for (int i = sim_below(s, 4) ? 0 : TALK; i > 0; i--) { /* while children move */
    sim_run(s, (uint64_t)sim_below(s, 12));
    message(s);
  }
  /* now and then as long as it takes until it is forgotten what has ended */
  int most = sim_below(s, 50) ? waits[sim_below(s, 6)] : LONG_MS;
  sim_run(s, most == LONG_MS ? LONG_MS : (uint64_t)sim_below(s, 1 + most));
  sim_why(s, false);
}

static void end(sim *s) {
  s->sum->seeds++;
  s->sum->digest = s->digest;
  s->sum->events += s->events;
  s->sum->simulated_ms += sim_now(s) / PH_MS(1);
  hs_end(s->w);
  for (int id = 0; id < SIM_IDS; id++)
    while (s->nums[id]) sim_num_free(s, s->nums[id]);
  sim_msgs_free(s);
  free(s->w);
  free(s);
}

void sim_history(sim_totals *sum, uint64_t seed, int nodes, int faults, unsigned weather,
                 bool trace) {
  sim *s = calloc(1, sizeof *s);
  *s = (sim){.seed = seed,
             .sum = sum,
             .trace = trace,
             .ending = -1,
             .heir = -1,
             .asked = -1,
             .w = malloc(sizeof(hs))};
  draw(s, 0, SIM_PLAN);
  s->nodes = nodes ? nodes : 3 + sim_below(s, 5);
  s->faults = faults ? faults : FAULTS;
  s->limit = s->nodes + 3;
  s->weather = weather;
  if (s->weather & SIM_OBSERVERS) s->limit += SIM_OBSERVER_HOSTS;
  if (s->weather & SIM_LINEARIZABLE) {
    if (!nodes) s->nodes = sim_below(s, 2) ? 3 : 3 + sim_below(s, 3);
    s->weather == SIM_OPERATOR ? sim_operator(s) : sim_linearizable(s);
    end(s);
    return;
  }
  if (s->weather & SIM_DISKS) {
    if (!nodes) s->nodes = 2 + sim_below(s, 4);
    sim_outages(s);
    end(s);
    return;
  }
  sim_choose(s);
  if (s->weather & SIM_QUORUM) s->limit = s->nodes; /* of which a quorum is the larger part */
  begin(s);
  for (int done = 0; done < s->faults; done++) {
    round_of(s, done);
    if (done % PART == PART - 1 && done + 1 < s->faults) sim_quiet(s);
  }
  sim_over(s);
  sim_finale(s);
  end(s);
}
