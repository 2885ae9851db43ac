#include "proc/growth.h"

enum { SAMPLE_MS = 1000, WINDOW_SAMPLES = 10, RISES = 5 };

typedef struct watch { /* in ph_sys.crowded. It outlives its process until the next sample */
  ph_sys *sys;
  ph_pid pid;
  ph_timer timer;
  uint32_t samples;
  uint32_t rises;      /* of consecutive windows, up to the last one */
  size_t least;        /* in this window */
  size_t least_before; /* in the last one */
} watch;

static bool is_watch_of(const void *item, const void *pid) {
  return ((const watch *)item)->pid == *(const ph_pid *)pid;
}

static void restart(watch *w) {
  w->samples = 0;
  w->rises = 0;
  w->least = SIZE_MAX;
  w->least_before = SIZE_MAX;
}

static void drop(watch *w) {
  ph_index_remove(&w->sys->crowded, ph_hash64(w->pid), w);
  ph_free(w->sys->env, w);
}

static void sample_later(watch *w) {
  if (ph_timer_start(&w->sys->timers, &w->timer, ph_due(w->sys->env, SAMPLE_MS))) drop(w);
}

/* NULL: the process has ended, or its mailbox is no longer crowded. */
static const ph_proc *find_crowded(const watch *w) {
  const ph_proc *p = ph_proc_find(w->sys, w->pid);
  return p && p->mailbox.count >= PH_CROWDED ? p : NULL;
}

static void sample(ph_timer *timer) {
  watch *w = PH_CONTAINER(timer, watch, timer);
  const ph_proc *p = find_crowded(w);
  if (!p) {
    drop(w);
    return;
  }
  if (p->mailbox.count < w->least) w->least = p->mailbox.count;
  if (++w->samples % WINDOW_SAMPLES == 0) {
    w->rises = w->least > w->least_before ? w->rises + 1 : 0;
    w->least_before = w->least;
    w->least = SIZE_MAX;
  }
  sample_later(w);
}

void ph__growth_watch(const ph_proc *p) {
  ph_sys *s = p->sys;
  watch *w = ph_index_find(&s->crowded, ph_hash64(p->pid), is_watch_of, &p->pid);
  if (w) {
    bool was_short = p->mailbox.count == PH_CROWDED; /* between two samples */
    if (was_short) restart(w);
    return;
  }
  w = ph_index_new(&s->crowded, ph_hash64(p->pid), sizeof *w);
  if (!w) return;
  w->sys = s;
  w->pid = p->pid;
  ph_timer_init(&w->timer, sample);
  restart(w);
  sample_later(w);
}

const ph_proc *ph_next_growing(ph_sys *s, ph_index_iter *it) {
  for (const watch *w; (w = ph_index_next(&s->crowded, it));) {
    const ph_proc *p = w->rises >= RISES ? find_crowded(w) : NULL;
    if (p) return p;
  }
  return NULL;
}

void ph__growth_deinit(ph_sys *s) {
  ph_index_iter it = {0};
  for (watch *w; (w = ph_index_next(&s->crowded, &it));) {
    ph_timer_stop(&s->timers, &w->timer);
    ph_free(s->env, w);
  }
  ph_index_deinit(&s->crowded);
}
