#include <string.h>

#include "proc/growth.h"
#include "proc/pacer.h"
#include "proc/proc_int.h"

enum { FIRST_SERIAL = (1 << 30) - 1 };

static int make_reasons(ph_sys *s) {
  static const char texts[PH_REASON_COUNT][16] = {
      [PH_REASON_NORMAL] = "normal",           [PH_REASON_SHUTDOWN] = "shutdown",
      [PH_REASON_KILLED] = "killed",           [PH_REASON_NOPROC] = "noproc",
      [PH_REASON_NOCONN] = "noconnection",     [PH_REASON_KILL] = "kill",
      [PH_REASON_UNYIELDABLE] = "unyieldable", [PH_REASON_NOMEM] = "no_memory"};
  static_assert(PH_REASON_COUNT <= sizeof s->reasons / sizeof *s->reasons, "reasons");
  for (int i = 0; i < PH_REASON_COUNT; i++) {
    s->reasons[i] = ph_reason_str(s, texts[i], strlen(texts[i]));
    if (!s->reasons[i]) return PH_ENOMEM;
  }
  return 0;
}

static void free_all(ph_sys *s) {
  ph__nodes_deinit(s);
  ph_index_deinit(&s->procs);
  ph_index_deinit(&s->refs);
  ph_index_deinit(&s->links);
  ph_index_deinit(&s->names);
  ph__flow_deinit(s);
  ph__growth_deinit(s);
  ph__spares_end(&s->spares.end);
  ph__pacer_free(s);
  ph_timers_deinit(&s->timers);
  ph_buf_deinit(&s->frame);
  ph_buf_deinit(&s->id);
  for (int i = 0; i < PH_REASON_COUNT; i++) {
    ph_bytes_unref(s->env, s->reasons[i]);
    s->reasons[i] = NULL;
  }
}

int ph_sys_init(ph_sys *s, const ph_env *env, const ph_sys_host *host, const ph_port *port) {
  memset(s, 0, sizeof *s);
  s->env = env;
  if (host) s->host = *host;
  if (port) s->port = *port;
  s->seed = ph_random64(env);
  s->next_serial =
      1 + (ph_hash64(s->seed) & FIRST_SERIAL); /* so that no peer meets one by chance */
  s->next_ref = 1;
  s->mailbox_max = PH__MAILBOX_MAX;
  s->guard_at = PH_NEVER;
  ph__queues_init(s);
  ph_timers_init(&s->timers, env);
  ph_timer_init(&s->spares.end, ph__spares_end);
  ph_index_init(&s->node_ids, env);
  ph_index_init(&s->peers, env);
  ph_index_init(&s->ups, env);
  ph_index_init(&s->procs, env);
  ph_index_init(&s->refs, env);
  ph_index_init(&s->links, env);
  ph_index_init(&s->names, env);
  ph_index_init(&s->crowded, env);
  ph_index_init(&s->full, env);
  ph_list_init(&s->woken);
  ph_list_init(&s->waking);
  ph_list_init(&s->turns);
  ph_list_init(&s->lossy);
  ph_buf_init(&s->frame, env);
  ph_buf_init(&s->id, env);
  int rc = make_reasons(s);
  if (!rc) rc = ph__nodes_init(s);
  if (rc) free_all(s);
  return rc;
}

/* Ends the processes there are; their `ended` and `parent` may end further ones. */
static void end_processes(ph_sys *s) {
  ph_index_iter it = {0};
  for (ph_proc *p; (p = ph_index_next(&s->procs, &it));) ph_ready(p);
  while (s->runnable) {
    ph_proc *p = ph__rq_pop(s);
    if (p->bh)
      ph_exit(p, ph_reason_get(s, PH_REASON_SHUTDOWN));
    else
      ph_free(s->env, p);
  }
}

void ph_sys_deinit(ph_sys *s) {
  s->closing = true; /* nothing is spawned any more */
  end_processes(s);
  /* The refs that are left: timers are freed here, waiters belong to their owners. */
  ph_index_iter it = {0};
  for (ph_refobj *o; (o = ph_index_next(&s->refs, &it));) {
    if (o->kind == PH_R_TIMER)
      ph__after_free(s, o);
    else
      ph__waiter_forget(PH_CONTAINER(o, ph_waiter, obj));
  }
  ph_list_move(&s->woken, &s->waking);
  ph_list_move(&s->woken, &s->turns);
  while (!ph_list_empty(&s->woken)) ph_wait_cancel(PH_CONTAINER(s->woken.next, ph_waiter, woken));
  free_all(s);
}

ph_bytes *ph_reason_get(ph_sys *s, ph_reason r) {
  return s->reasons[r];
}

ph_bytes *ph_reason_str(ph_sys *s, const char *p, size_t n) {
  ph_buf_reset(&s->id);
  ph_w_str(&s->id, p, n);
  if (s->id.oom) return NULL;
  return ph_bytes_new(s->env, ph_buf_at(&s->id), ph_buf_size(&s->id));
}

const char *ph_reason_show(const ph_sys *s, const ph_bytes *reason, char out[PH_REASON_TEXT]) {
  if (!reason || !s->host.show) return "no reason is known";
  s->host.show(s->host.ctx, reason, out, PH_REASON_TEXT);
  return out;
}

bool ph_reason_is(const ph_bytes *reason, const char *text) {
  ph_reader r;
  ph_token t;
  ph_reader_init(&r, reason->data, reason->len);
  if (ph_r_next(&r, &t) || t.type != PH_T_STR || ph_reader_left(&r)) return false;
  return t.len == strlen(text) && memcmp(t.ptr, text, t.len) == 0;
}
