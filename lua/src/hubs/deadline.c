/* Programs end when the leases of their hub do, also while the node is stopped or Lua hangs. For
 * that, their keepers have a timer of the system's. The node puts it off again and again, and when
 * it cannot any more, the timer fires. All programs of a hub have the same one. */
#include <fcntl.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "hubs/hubs.h"
#include "net/tcp/loop.h"
#include "proc/supervisor.h"
#include "process/lsched.h"

enum { ABOVE = 10, SECOND = 1000000000 };

static int timer_new(void) { /* by the clock of ph_now; it never fires yet */
  return timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC | TFD_NONBLOCK);
}

static void put_off(void *ctx, uint64_t at) {
  struct itimerspec t = {0};
  if (at != PH_NEVER) {
    t.it_value.tv_sec = (time_t)(at / SECOND);
    t.it_value.tv_nsec = (long)(at % SECOND) + (at == 0); /* all zero is never */
  }
  (void)timerfd_settime((int)(intptr_t)ctx, TFD_TIMER_ABSTIME, &t, NULL);
}

static int hub_timer(lph_hub *hub) {
  if (hub->timer) return hub->timer;
  int fd = timer_new();
  if (fd < 0) return fd;
  hub->timer = fd;
  ph_hub_deadline(hub->h, put_off, (void *)(intptr_t)fd);
  return fd;
}

void lph_hub_timer_end(lph_hub *hub) {
  if (!hub->timer) return;
  if (hub->h) ph_hub_deadline(hub->h, NULL, NULL);
  close(hub->timer);
  hub->timer = 0;
}

/* whose child it is, or who has started it; 0: nobody */
static ph_pid parent_of(ph_sys *sys, ph_pid pid) {
  const ph_proc *p = ph_proc_find(sys, pid);
  const ph_sup *sup = ph_sup_find(sys, pid);
  if (!p) return 0;
  if (p->parent) return p->parent->pid(p->owner);
  if (sup) return ph_sup_parent(sup);
  bool is_lua = p->bh == &lph_plain_bh || p->bh == &lph_server_bh;
  return is_lua ? ((const lph_proc *)p->data)->parent : 0;
}

/* The hub under which this process runs, however deep; NULL: none */
static lph_hub *hub_of(lph_ctx *ctx, ph_pid pid) {
  for (ph_pid before = 0; pid && pid != before;) {
    for (ph_hub *h = NULL; (h = ph_node_hub_next(lph_node(ctx), h));)
      if (ph_hub_pid(h) == pid) return ph_hub_user(h);
    before = pid;
    pid = parent_of(lph_sys(ctx), pid);
  }
  return NULL;
}

int lph_deadline_timer(lph_ctx *ctx, ph_pid pid) {
  lph_hub *hub = hub_of(ctx, pid);
  int fd = hub ? hub_timer(hub) : timer_new();
  int own = fd < 0 ? fd : fcntl(fd, F_DUPFD_CLOEXEC, ABOVE);
  if (!hub && fd >= 0) close(fd);
  return own;
}
