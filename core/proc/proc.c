/* Processes: the table and the end. */
#include <string.h>

#include "proc/proc_int.h"

static bool proc_eq(const void *item, const void *key) {
  return ph_id_serial(((const ph_proc *)item)->pid) == *(const uint64_t *)key;
}

ph_proc *ph__proc_at(ph_sys *s, uint64_t serial) {
  return ph_index_find(&s->procs, ph_hash64(serial), proc_eq, &serial);
}

ph_proc *ph_proc_find(ph_sys *s, ph_pid pid) {
  if (!ph_is_pid(pid) || ph_id_node(pid) != PH_SELF) return NULL;
  return ph__proc_at(s, ph_id_serial(pid));
}

ph_proc *ph_spawn(ph_sys *s, const ph_behaviour *bh, void *data) {
  ph_proc *p = ph_spawn_with(s, bh, 0);
  if (p) p->data = data;
  return p;
}

ph_proc *ph_spawn_with(ph_sys *s, const ph_behaviour *bh, size_t size) {
  if (s->closing || s->next_serial > PH_SERIAL_MASK) return NULL;
  ph_proc *p = ph_zalloc(s->env, sizeof *p + size);
  if (!p) return NULL;
  uint64_t serial = s->next_serial;
  if (ph_index_put(&s->procs, ph_hash64(serial), p)) {
    ph_free(s->env, p);
    return NULL;
  }
  s->next_serial++;
  p->sys = s;
  p->bh = bh;
  p->data = p + 1;
  p->pid = ph_pid_make(PH_SELF, serial);
  p->mailbox.tail = &p->mailbox.head;
  p->born = ph_now(s->env) / PH_MS(1000) & INT32_MAX;
  ph_list_init(&p->watched);
  return p;
}

ph_ties *ph__ties(ph_proc *p) {
  if (p->ties) return p->ties;
  ph_ties *t = ph_zalloc(p->sys->env, sizeof *t);
  if (!t) return NULL;
  ph_list_init(&t->links);
  ph_list_init(&t->watching);
  ph_list_init(&t->names);
  ph_list_init(&t->ends);
  return p->ties = t;
}

void ph__ties_release(ph_proc *p) {
  const ph_ties *t = p->ties;
  if (!t || t->throttled || t->last_displacing || !ph_list_empty(&t->links) ||
      !ph_list_empty(&t->watching) || !ph_list_empty(&t->names) || !ph_list_empty(&t->ends))
    return;
  ph_free(p->sys->env, p->ties);
  p->ties = NULL;
}

int ph_hook_end(ph_proc *p, ph_end_hook *h) {
  ph_ties *ties = ph__ties(p);
  if (!ties) return PH_ENOMEM;
  ph_list_push(&ties->ends, &h->list);
  return 0;
}

void ph_unhook_end(ph_proc *p, ph_end_hook *h) {
  ph_list_remove(&h->list);
  ph__ties_release(p);
}

static void hooks_end(const ph_proc *p) {
  for (ph_list *l; p->ties && (l = ph_list_pop(&p->ties->ends));) {
    ph_end_hook *h = PH_CONTAINER(l, ph_end_hook, list);
    h->ended(h);
  }
}

static size_t length(const ph_list *list) {
  size_t n = 0;
  for (const ph_list *l = list->next; l != list; l = l->next) n++;
  return n;
}

size_t ph_proc_memory(const ph_proc *p) {
  size_t n = sizeof *p + p->mailbox.count * sizeof(ph_msg) + p->mailbox.bytes;
  if (!p->ties) return n;
  return n + sizeof *p->ties + length(&p->ties->links) * offsetof(ph_link, node) +
         length(&p->ties->watching) * sizeof(ph_refobj);
}

static void free_record(ph_proc *p) {
  ph_sys *s = p->sys;
  for (ph_msg *m; (m = ph_recv_at(p, NULL));) ph_msg_free(s, m);
  ph_bytes_unref(s->env, p->killed);
  ph_free(s->env, p->ties);
  if (p->queued)
    p->bh = NULL; /* the run queue frees it */
  else
    ph_free(s->env, p);
}

void ph_exit(ph_proc *p, ph_bytes *reason) {
  ph_sys *s = p->sys;
  uint64_t serial = ph_id_serial(p->pid);
  ph_bytes_ref(reason); /* it may be p->killed, or the behaviour's */
  ph_index_remove(&s->procs, ph_hash64(serial), p);
  if (s->current == p) s->current = NULL;
  p->running = 0;
  p->bh->ended(s, p, reason);
  ph__names_end(p); /* before the parent is told, which may start a process with these names */
  hooks_end(p);
  if (p->parent) p->parent->ended(p, p->owner, reason);
  ph__links_end(p, reason);
  ph__monitors_end(p, reason);
  ph__flow_open(p); /* nobody needs to hold back messages for a dead process */
  free_record(p);
  ph_bytes_unref(s->env, reason);
}
