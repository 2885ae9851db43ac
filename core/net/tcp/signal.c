/* SIGTERM, SIGINT and SIGHUP, through libuv: it tells all loops of the process that ask, those of
 * other libraries too. When its last watcher of a signal stops it sets the default action. Then
 * phub puts back what the program had there. */
#include <signal.h>
#include <unistd.h>

#include "net/tcp/tcp_int.h"

static const int numbers[PH__SIGNALS] = {SIGTERM, SIGINT, SIGHUP};

enum { IGNORED_MS = 2000, RETRY_MS = 100 };

static struct {
  pthread_mutex_t mutex;
  struct sigaction libuvs; /* the action that libuv sets; unknown until a loop has taken one */
  struct {
    int loops;               /* that take it */
    struct sigaction before; /* the program's, since the first of them took it */
  } of[PH__SIGNALS];
} taken = {.mutex = PTHREAD_MUTEX_INITIALIZER};

static bool is_libuvs(const struct sigaction *action) {
  return taken.libuvs.sa_handler && action->sa_handler == taken.libuvs.sa_handler;
}

/* ---- forks ---- */

static void lock(void) {
  pthread_mutex_lock(&taken.mutex);
}

static void unlock(void) {
  pthread_mutex_unlock(&taken.mutex);
}

/* libuv's handler writes to a pipe that a forked child shares with its parent. Without this
 * handler, a signal to the child would end the parent instead. */
static void forked(void) {
  for (int i = 0; i < PH__SIGNALS; i++) {
    struct sigaction now, *before = &taken.of[i].before;
    if (taken.of[i].loops == 0) continue;
    taken.of[i].loops = 0;
    sigaction(numbers[i], NULL, &now);
    if (!is_libuvs(&now)) continue; /* the program's, set meanwhile */
    if (is_libuvs(before))
      signal(numbers[i], SIG_DFL);
    else
      sigaction(numbers[i], before, NULL);
  }
  unlock();
}

static void watch_forks(void) {
  pthread_atfork(lock, unlock, forked);
}

/* ---- taking and giving back; the mutex is held ---- */

static int take(ph_loop *l, int i, uv_signal_cb fn) {
  struct sigaction now;
  sigaction(numbers[i], NULL, &now);
  bool programs = taken.of[i].loops == 0 || !is_libuvs(&now);
  if (numbers[i] == SIGHUP && programs && now.sa_handler != SIG_DFL) return 0; /* as under nohup */
  if (uv_signal_start(&l->signals[i], fn, numbers[i]) != 0) return PH_EIO;
  if (programs) taken.of[i].before = now;
  if (!l->takes[i]) taken.of[i].loops++;
  l->takes[i] = true;
  sigaction(numbers[i], NULL, &now);
  if (!taken.libuvs.sa_handler)
    taken.libuvs = now;
  else if (!is_libuvs(&now)) /* it had a watcher, but the program has set its own action since */
    sigaction(numbers[i], &taken.libuvs, NULL);
  return 0;
}

static void give_back(ph_loop *l, int i) {
  struct sigaction now, after;
  if (!l->takes[i]) return;
  l->takes[i] = false;
  taken.of[i].loops--;
  sigaction(numbers[i], NULL, &now);
  uv_signal_stop(&l->signals[i]);
  sigaction(numbers[i], NULL, &after);
  if (!is_libuvs(&now))
    sigaction(numbers[i], &now, NULL); /* the program's, set meanwhile */
  else if (!is_libuvs(&after) && !is_libuvs(&taken.of[i].before))
    sigaction(numbers[i], &taken.of[i].before, NULL);
}

/* ---- the loop's side ---- */

static void stop(ph_loop *l) {
  lock();
  for (int i = 0; i < PH__SIGNALS; i++) give_back(l, i);
  unlock();
}

static void raise_default(uv_timer_t *t) {
  ph_loop *l = t->data;
  if (!l->fallback->is_ignored(l->on_signal_ctx)) return;
  signal(l->signum, SIG_DFL);
  kill(getpid(), l->signum);
}

/* Is the signal on its way to the default action, but another loop of phub still needs it? The
 * mutex is held. */
static bool is_in_use(const ph_loop *l, const struct sigaction *action) {
  if (action->sa_handler == l->fallback->exit_soon) return true;
  for (int i = 0; i < PH__SIGNALS; i++) {
    if (numbers[i] != l->signum) continue;
    return is_libuvs(action) && taken.of[i].loops > 0 && taken.of[i].before.sa_handler == SIG_DFL;
  }
  return false;
}

static void install_exit_soon(ph_loop *l) {
  struct sigaction action = {.sa_handler = l->fallback->exit_soon, .sa_flags = (int)SA_RESETHAND};
  l->fallback->prepare(l->on_signal_ctx);
  sigaction(l->signum, &action, NULL);
  uv_timer_start(&l->signal_timer, raise_default, IGNORED_MS, 0);
}

static void pass_on(uv_timer_t *t) {
  ph_loop *l = t->data;
  struct sigaction action;
  if (!l->fallback->is_ignored(l->on_signal_ctx)) return;
  stop(l);
  lock();
  sigaction(l->signum, NULL, &action);
  bool waits = is_in_use(l, &action);
  if (waits) uv_timer_start(t, pass_on, RETRY_MS, 0);
  if (action.sa_handler == SIG_DFL) install_exit_soon(l);
  unlock();
  if (waits || is_libuvs(&action))
    return; /* another libuv loop watches the signal, and has had it */
  ph_logf(l->env, PH_LOG_WARN,
          "signal %d goes to the program, which has given phub no turn for %d ms (see phub.turn)",
          l->signum, IGNORED_MS);
  pthread_kill(l->signal_thread, l->signum);
}

void ph_loop_signal_fallback(ph_loop *l, const ph_signal_fallback *fallback) {
  if (l->simulated) return;
  ph__loop_take(l);
  l->fallback = fallback;
  l->signal_thread = pthread_self();
  pthread_mutex_unlock(&l->mutex);
}

static void on_signal(uv_signal_t *h, int signum) {
  ph_loop *l = h->data;
  l->signum = signum;
  uv_update_time(&l->uv);
  if (l->fallback) uv_timer_start(&l->signal_timer, pass_on, IGNORED_MS, 0);
  l->on_signal(l->on_signal_ctx, signum);
  ph_loop_wake(l);
}

static int start(ph_loop *l) {
  int err = 0;
  lock();
  for (int i = 0; i < PH__SIGNALS && err == 0; i++) err = take(l, i, on_signal);
  for (int i = 0; i < PH__SIGNALS && err < 0; i++) give_back(l, i);
  unlock();
  return err;
}

int ph_loop_signals(ph_loop *l, void (*fn)(void *ctx, int signum), void *ctx) {
  int err = 0;
  if (l->simulated) return 0; /* signals are for the program around it */
  ph__loop_take(l);
  if (fn) {
    l->on_signal = fn;
    l->on_signal_ctx = ctx;
    err = start(l);
  } else {
    stop(l);
  }
  pthread_mutex_unlock(&l->mutex);
  return err;
}

/* ---- life ---- */

void ph__signals_init(ph_loop *l) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, watch_forks);
  uv_timer_init(&l->uv, &l->signal_timer);
  l->signal_timer.data = l;
  for (int i = 0; i < PH__SIGNALS; i++) {
    uv_signal_init(&l->uv, &l->signals[i]); /* fails only without the loop's pipe, which is there */
    l->signals[i].data = l;
  }
}

void ph__signals_close(ph_loop *l) {
  stop(l);
  uv_close((uv_handle_t *)&l->signal_timer, NULL);
  for (int i = 0; i < PH__SIGNALS; i++) uv_close((uv_handle_t *)&l->signals[i], NULL);
}
