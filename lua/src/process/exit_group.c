#include "process/exit_group.h"

#include <poll.h>
#include <stdio.h>

#include "process/lsched.h"

/* PATIENCE_MS is the time that a program gets for its turn, and for the fallback after that
 * (ph_signal_fallback). */
enum { POLL_MS = 10, PATIENCE_MS = 4000 };

static struct {
  pthread_mutex_t mutex; /* also of each lph_exit_member, except for is_turned and poll */
  ph_list members;       /* lph_ctx.exit_member.link */
  bool is_exiting;       /* a state has gone on to exit */
} group = {.mutex = PTHREAD_MUTEX_INITIALIZER, .members = {&group.members, &group.members}};

static void lock(void) {
  pthread_mutex_lock(&group.mutex);
}

static void unlock(void) {
  pthread_mutex_unlock(&group.mutex);
}

static void watch_forks(void) {
  pthread_atfork(lock, unlock, unlock);
}

/* ---- Membership ---- */

static void on_poll(ph_timer *t) {
  lph_main_woken(PH_CONTAINER(t, lph_ctx, exit_member.poll));
}

void lph_exit_group_join(lph_ctx *ctx) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  lph_exit_member *m = &ctx->exit_member;
  if (ctx->simulated) return;
  pthread_once(&once, watch_forks);
  lock();
  m->thread = pthread_self();
  if (m->state == LPH_EXIT_OUTSIDE) {
    m->state = LPH_EXIT_RUNNING;
    m->active_at = 0;
    ph_timer_init(&m->poll, on_poll);
    ph_list_push(&group.members, &m->link);
  }
  unlock();
}

static void unlink_member(lph_exit_member *m) {
  if (m->state != LPH_EXIT_OUTSIDE) ph_list_remove(&m->link);
  m->state = LPH_EXIT_OUTSIDE;
}

void lph_exit_group_quit(lph_ctx *ctx) {
  lock();
  if (!ctx->signal) unlink_member(&ctx->exit_member);
  unlock();
}

void lph_exit_group_remove(lph_ctx *ctx) {
  lph_exit_member *m = &ctx->exit_member;
  if (m->state == LPH_EXIT_OUTSIDE) return;
  if (lph_is_own(ctx)) ph_timer_stop(&ctx->sys->timers, &m->poll);
  lock();
  unlink_member(m);
  unlock();
}

/* ---- The other states; the mutex is held ---- */

static bool has_yet_to_leave(const lph_ctx *other) {
  return lph_is_own(other) && other->exit_member.state != LPH_EXIT_LEFT;
}

/* A state that has joined since the signal has not had it. */
static void pass_signal(lph_ctx *other, int signum) {
  int none = 0;
  if (atomic_compare_exchange_strong(&other->signal, &none, signum)) ph_loop_wake(other->loop);
}

static bool can_leave(lph_ctx *other, bool blocks_thread, uint64_t now) {
  lph_exit_member *m = &other->exit_member;
  bool shares_thread = pthread_equal(m->thread, pthread_self());
  if (shares_thread && blocks_thread) return false;
  if (!m->active_at || other->driving) m->active_at = now;
  return now < m->active_at + PH_MS(PATIENCE_MS);
}

static bool has_to_wait(const lph_ctx *ctx, bool blocks_thread) {
  uint64_t now = ph_now(ctx->env);
  bool waits = group.is_exiting;
  PH_EACH(lph_ctx, other, &group.members, exit_member.link) {
    if (other == ctx || !has_yet_to_leave(other)) continue;
    pass_signal(other, ctx->signal);
    if (can_leave(other, blocks_thread, now)) waits = true;
  }
  return waits;
}

static int count_remaining(void) {
  int count = 0;
  PH_EACH(lph_ctx, other, &group.members, exit_member.link) count += has_yet_to_leave(other);
  return count;
}

/* ---- After a signal ---- */

void lph_exit_group_note_turn(lph_ctx *ctx) {
  lph_exit_member *m = &ctx->exit_member;
  lock();
  m->thread = pthread_self();
  if (m->active_at) m->active_at = ph_now(ctx->env);
  unlock();
}

bool lph_exit_group_may_close(lph_ctx *ctx) {
  lph_exit_member *m = &ctx->exit_member;
  if (!ctx->signal || !m->is_turned || m->state == LPH_EXIT_OUTSIDE) return true;
  lock();
  bool waits = has_to_wait(ctx, false);
  m->state = waits ? LPH_EXIT_LEFT : LPH_EXIT_RUNNING;
  unlock();
  return !waits || ph_timer_start(&ctx->sys->timers, &m->poll, lph_due(ctx, POLL_MS)) < 0;
}

void lph_exit_group_note_exit(lph_ctx *ctx) {
  lph_exit_member *m = &ctx->exit_member;
  if (!ctx->signal || m->state == LPH_EXIT_OUTSIDE) return;
  lock();
  m->state = LPH_EXIT_CLOSING;
  unlock();
}

void lph_exit_group_wait(lph_ctx *ctx) {
  lph_exit_member *m = &ctx->exit_member;
  if (m->state != LPH_EXIT_CLOSING || !lph_is_own(ctx)) return;
  fflush(stdout); /* a second signal ends the program without that */
  lock();
  m->state = LPH_EXIT_LEFT;
  while (has_to_wait(ctx, true)) {
    unlock();
    poll(NULL, 0, POLL_MS);
    lock();
  }
  group.is_exiting = true;
  int remaining = count_remaining();
  unlock();
  if (!remaining) return;
  ph_logf(ctx->env, PH_LOG_WARN,
          "the program exits although %d of its Lua states could not leave: they got no turn "
          "(see phub.turn)",
          remaining);
}
