/* One descriptor for the loop of another program, in which this loop is a guest.
 *
 * It is an epoll set of three others, and can be read while one of them can:
 * - libuv's own descriptor, for sockets and for ph_loop_wake
 * - the bell, an eventfd. The standby thread may have read the sockets already, and the program may
 *   itself have asked for something since the last turn.
 * - the alarm, a timerfd, so that the program needs no timer. The loop's own timers that are due
 *   later are left to the standby thread.
 *
 * Who rings the bell first puts what is to be done where a turn finds it. A turn first takes back
 * the bell and then `called`, and looks for work after that. So either it finds the work, or the
 * bell is rung for the next turn. At worst a turn finds nothing to do. */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "net/tcp/tcp_int.h"

enum { SECOND = 1000000000 };

void ph__outer_init(ph__outer *o) {
  o->fd = o->bell = o->alarm = -1;
  o->alarm_at = PH_NEVER;
  atomic_init(&o->called, false);
  atomic_init(&o->away, false);
}

void ph__outer_close(ph__outer *o) {
  const int all[] = {o->fd, o->bell, o->alarm};
  for (int i = 0; i < 3; i++)
    if (all[i] >= 0) close(all[i]);
  o->fd = o->bell = o->alarm = -1;
}

static int add(int set, int fd) {
  struct epoll_event e = {.events = EPOLLIN};
  return fd < 0 ? -1 : epoll_ctl(set, EPOLL_CTL_ADD, fd, &e);
}

static int make(ph_loop *l, ph__outer *o) {
  int err = 0;
  ph_stdio_hold();
  o->fd = epoll_create1(EPOLL_CLOEXEC);
  o->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  o->alarm = timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK); /* as ph_now */
  if (o->fd < 0 || add(o->fd, o->bell) != 0 || add(o->fd, o->alarm) != 0 ||
      add(o->fd, uv_backend_fd(&l->uv)) != 0) {
    err = ph__addr_errno(errno);
    ph__outer_close(o);
  }
  ph_stdio_release();
  return err;
}

int ph_loop_fd(ph_loop *l) {
  if (l->outer.fd >= 0) return l->outer.fd;
  if (l->simulated) return PH_ENOTSUP;
  ph__loop_take(l);
  int err = make(l, &l->outer);
  atomic_store(&l->outer.called, false);
  pthread_mutex_unlock(&l->mutex);
  if (err < 0) return err;
  ph_loop_call(l); /* there may be something to do already */
  return l->outer.fd;
}

void ph_loop_call(ph_loop *l) {
  const uint64_t once = 1;
  if (atomic_load(&l->outer.called) || atomic_exchange(&l->outer.called, true)) return;
  if (l->outer.bell >= 0) (void)!write(l->outer.bell, &once, sizeof once);
}

void ph_loop_answer(ph_loop *l) {
  uint64_t times;
  if (l->outer.bell >= 0) (void)!read(l->outer.bell, &times, sizeof times);
  atomic_exchange(&l->outer.called, false);
}

static void set_alarm(ph__outer *o, uint64_t at) {
  struct itimerspec t = {0}; /* off */
  if (at != PH_NEVER) {
    t.it_value.tv_sec = (time_t)(at / SECOND);
    t.it_value.tv_nsec = (long)(at % SECOND) + (at == 0);
  }
  (void)timerfd_settime(o->alarm, TFD_TIMER_ABSTIME, &t, NULL); /* it cannot be read any more */
  o->alarm_at = at;
}

void ph_loop_rest(ph_loop *l, uint64_t due) {
  ph__outer *o = &l->outer;
  atomic_store(&o->away, true);
  if (o->fd >= 0 && (due != o->alarm_at || (due != PH_NEVER && due <= ph_now(l->env))))
    set_alarm(o, due);
}

bool ph__outer_rests(const ph_loop *l) {
  return atomic_load(&l->outer.away) && !atomic_load(&l->outer.called);
}

void ph_loop_back(ph_loop *l) {
  atomic_store(&l->outer.away, false);
  ph__loop_take(l);
  pthread_mutex_unlock(&l->mutex);
}

/* libuv tells its own descriptor of new sockets in uv_run only. Since 1.44 its timeout is 0 until
 * then. Before, the standby thread does it, PH_AWAY_MS later. */
uint64_t ph_loop_due(ph_loop *l) {
  if (l->simulated) return ph__loop_next(l); /* no other thread comes to it */
  ph__loop_take(l);
  uint64_t due = ph__loop_next(l), now = ph_now(l->env);
  if (due <= now || uv_backend_timeout(&l->uv) == 0)
    due = 0;
  else if (due - now > PH_MS(2 * PH_AWAY_MS))
    due = PH_NEVER;
  pthread_mutex_unlock(&l->mutex);
  return due;
}
