/* Processes that watch children, from any node, by a monitor; and others, on a third node maybe,
 * that are linked to these. Each ends with the first news it hears. So whoever hears nothing of an
 * end is left over, and shows when all has come to rest. */
#include "sim.h"

typedef struct watcher {
  sim *s;
  ph_pid of;
  int node, id;
  bool links;
} watcher;

static bool lives(const watcher *w) {
  hs *world = w->s->w;
  const ph_nodeent *e = ph_sys_node_at(&world->n[w->node].node.sys, ph_id_node(w->of));
  int host = e->index == PH_SELF ? w->node : hs_node_at(world, e->name, e->incarnation);
  if (host < 0 || !world->n[host].up) return false;
  return ph_proc_find(&world->n[host].node.sys, ph_pid_make(PH_SELF, ph_id_serial(w->of))) != NULL;
}

static ph_run watch(ph_sys *sys, ph_proc *p) {
  const watcher *w = p->data;
  ph_msg *m = ph_recv(p);
  for (; m && m->cls == PH_C_EXIT && !w->links; m = ph_recv(p))
    ph_msg_free(sys, m); /* who links it */
  if (!m) return PH_RUN_WAIT;
  TELL(w->s, w->node, "a watcher of c%d hears %.*s", w->id, (int)m->reason->len - 1,
       (const char *)m->reason->data + 1);
  if (m->from != w->of) sim_fail(w->s, "a watcher of c%d hears of another process", w->id);
  if (!ph_reason_is(m->reason, "noconnection") && lives(w))
    sim_fail(w->s, "node %d hears that a process of c%d has ended, which runs", w->node, w->id);
  ph_msg_free(sys, m);
  ph_exit(p, ph_reason_get(sys, PH_REASON_NORMAL));
  return PH_RUN_WAIT;
}

static void ended(ph_sys *, ph_proc *, ph_bytes *) {}

static const ph_behaviour behaviour = {"watcher", watch, ended};

/* NULL: no memory */
static ph_proc *begin(sim *s, int node, int id, ph_pid of, bool links) {
  ph_sys *sys = &s->w->n[node].node.sys;
  ph_ref ref;
  ph_proc *p = ph_spawn_with(sys, &behaviour, sizeof(watcher));
  if (!p) return NULL;
  *(watcher *)p->data = (watcher){.s = s, .of = of, .node = node, .id = id, .links = links};
  p->trap_exit = 1;
  if ((links ? ph_link_procs(p, of) : ph_monitor(p, of, &ref)) == 0) return p;
  ph_exit(p, ph_reason_get(sys, PH_REASON_NORMAL));
  return NULL;
}

void sim_watch(sim *s) {
  char text[16];
  int node = sim_some(s), other = sim_some(s), id = sim_running(s);
  if (node < 0) return;
  int n = snprintf(text, sizeof text, "c%d", id);
  ph_pid pid = ph_hub_child_pid(s->w->n[node].hub, text, (size_t)n);
  const ph_proc *p = pid ? begin(s, node, id, pid, false) : NULL;
  if (!p) return;
  TELL(s, node, "watches c%d, and %d that", id, other);
  const hs_node *at = &s->w->n[node];
  const ph_nodeent *e = ph_sys_node_named(&s->w->n[other].node.sys, at->name, strlen(at->name));
  if (e && e->incarnation == at->incarnation)
    (void)begin(s, other, id, ph_pid_make(e->index, ph_id_serial(p->pid)), true);
}

bool sim_watch_waits(const sim *s, bool tell) {
  for (int i = 0; i < s->w->count; i++) {
    ph_index_iter it = {0};
    const ph_proc *p;
    while (s->w->n[i].up && (p = ph_index_next(&s->w->n[i].node.sys.procs, &it))) {
      const watcher *w = p->data;
      if (p->bh != &behaviour || lives(w)) continue;
      if (tell)
        fprintf(stderr, "node %d has not heard that a process of c%d has ended\n", i, w->id);
      return true;
    }
  }
  return false;
}
