#include "world.h"

enum { LOOK_NS = 100 }; /* what a look at the clock takes */

typedef struct place { /* a host */
  ph_world *w;
  ph_env net; /* memnet's for this host */
  ph_transport *t;
  ph_rt *rt; /* NULL: no runtime yet, or none any more */
  void (*step)(void *ctx);
  void *ctx;
  uint64_t now; /* its own clock: ahead of the world's while it works */
  int number;
  bool used, up, paused;
  bool runs_timers_first; /* it has resumed, and its network is still paused */
} place;

struct ph_world {
  ph_env env;
  ph_memnet *net;
  place **places;
  int count;
  bool halted;
};

/* ---- a host's environment ---- */

static uint64_t place_now(void *ctx) {
  place *p = ctx;
  uint64_t now = ph_memnet_now(p->w->net);
  if (p->now < now) p->now = now;
  return p->now += LOOK_NS;
}

static uint64_t place_wall(void *ctx) {
  const place *p = ctx;
  uint64_t now = ph_memnet_now(p->w->net);
  return ph_wall(&p->net) + (p->now > now ? (p->now - now) / PH_MS(1) : 0);
}

static void place_random(void *ctx, void *out, size_t n) {
  const ph_env *e = &((place *)ctx)->net;
  e->random(e->ctx, out, n);
}

static void *place_realloc(void *ctx, void *p, size_t n) {
  const ph_env *e = &((place *)ctx)->net;
  return e->realloc(e->ctx, p, n);
}

static void place_log(void *ctx, int level, const char *line) {
  const ph_env *e = &((place *)ctx)->net;
  e->log(e->ctx, level, line);
}

/* ---- hosts ---- */

int ph_world_host(ph_world *w) {
  place **places = ph_realloc(&w->env, w->places, (size_t)(w->count + 1) * sizeof(place *));
  if (!places) return PH_ENOMEM;
  w->places = places;
  place *p = ph_zalloc(&w->env, sizeof *p);
  if (!p) return PH_ENOMEM;
  p->w = w;
  p->number = ph_memnet_host(w->net, &p->t);
  if (p->number < 0) {
    ph_free(&w->env, p);
    return PH_ENOMEM;
  }
  return w->places[w->count++] = p, p->number;
}

int ph_world_begin(ph_world *w, int host, const ph_env *env, void (*step)(void *ctx), void *ctx) {
  place *p = w->places[host];
  if (p->up) return PH_EALREADY;
  int rc = p->used ? ph_memnet_restart(w->net, host, &p->t) : 0;
  if (rc < 0) return rc;
  ph_memnet_env(w->net, host, env, &p->net);
  p->used = p->up = true;
  p->step = step;
  p->ctx = ctx;
  return 0;
}

int ph_world_rt(ph_world *w, int host, const ph_sys_host *sys_host, const ph_hub_host *hub_host,
                ph_rt **out) {
  place *p = w->places[host];
  ph_env env = {.ctx = p,
                .now = place_now,
                .wall = place_wall,
                .random = place_random,
                .realloc = place_realloc,
                .log = place_log,
                .log_level = p->net.log_level};
  if (!p->up || p->rt) return PH_EINVAL;
  int rc = ph_rt_new_simulated(&env, p->t, sys_host, hub_host, out);
  if (rc == 0) p->rt = *out;
  return rc;
}

void ph_world_crash(ph_world *w, int host) {
  place *p = w->places[host];
  p->up = p->paused = p->runs_timers_first = false;
  p->rt = NULL;
  ph_memnet_crash(w->net, host);
}

/* A real process that resumes may run its overdue timers before it reads its sockets, or after. */
void ph_world_pause(ph_world *w, int host, bool paused) {
  place *p = w->places[host];
  if (p->paused == paused) return;
  uint8_t coin = 0;
  if (!paused) place_random(p, &coin, sizeof coin);
  p->paused = paused;
  p->runs_timers_first = coin & 1;
  if (!p->runs_timers_first) ph_memnet_pause(w->net, host, paused);
}

static void run_overdue_timers(ph_world *w) {
  for (int i = 0; i < w->count; i++) {
    place *p = w->places[i];
    if (!p->runs_timers_first) continue;
    p->runs_timers_first = false;
    if (p->rt && p->now <= ph_memnet_now(w->net)) p->step(p->ctx);
    ph_memnet_pause(w->net, i, p->paused);
  }
}

void ph_world_spend(ph_world *w, int host, uint64_t ns) {
  place *p = w->places[host];
  (void)place_now(p);
  p->now += ns;
}

/* ---- time ---- */

/* The first host that has something to do before *at, which becomes that time; or NULL. */
static place *next_place(const ph_world *w, uint64_t *at) {
  place *next = NULL;
  for (int i = 0; i < w->count; i++) {
    place *p = w->places[i];
    if (!p->rt || p->paused || p->now >= *at) continue;
    uint64_t due = ph_rt_due(p->rt);
    if (due < p->now) due = p->now;
    if (due >= *at) continue;
    *at = due;
    next = p;
  }
  return next;
}

void ph_world_run(ph_world *w, uint64_t until) {
  w->halted = false;
  run_overdue_timers(w);
  while (!w->halted) {
    uint64_t at = ph_memnet_next(w->net);
    place *p = next_place(w, &at);
    if (at > until) {
      ph_memnet_advance(w->net, until);
      return;
    }
    ph_memnet_advance(w->net, at);
    if (p) p->step(p->ctx);
  }
}

void ph_world_halt(ph_world *w) {
  w->halted = true;
}

uint64_t ph_world_now(const ph_world *w) {
  return ph_memnet_now(w->net);
}

ph_memnet *ph_world_net(ph_world *w) {
  return w->net;
}

/* ---- life ---- */

ph_world *ph_world_new(const ph_env *env, uint64_t seed) {
  ph_world *w = ph_zalloc(env, sizeof *w);
  if (!w) return NULL;
  w->env = *env;
  w->net = ph_memnet_new(&w->env, seed);
  if (w->net) return w;
  ph_free(env, w);
  return NULL;
}

void ph_world_free(ph_world *w) {
  if (!w) return;
  ph_env env = w->env;
  ph_memnet_free(w->net);
  for (int i = 0; i < w->count; i++) ph_free(&env, w->places[i]);
  ph_free(&env, w->places);
  ph_free(&env, w);
}
