/* Starts and stops of several instances. A start is answered when each node that is to have one
 * has run it or has failed. If only some run, the child stays, and the others are tried again. */
#include "hub/children/runs.h"
#include "hub/internal.h"

static ph_instance *instance_of(const ph_req *q, const ph_nodeent *node) {
  ph_instance *p = q->instances;
  while (p && p->node != node) p = p->next;
  return p;
}

void ph__instances_free(const ph_env *env, ph_req *q) {
  for (ph_instance *p = q->instances, *next; p; p = next) {
    next = p->next;
    ph_bytes_unref(env, p->reason);
    ph_free(env, p);
  }
  q->instances = NULL;
}

int ph__instance_failed(ph_hub *h, ph_req *q, ph_nodeent *node, int err, ph_bytes *reason) {
  ph_instance *p = ph__instance_get(h, q, node);
  if (!p) return PH_ENOMEM;
  if (p->pid) return 0; /* the report of a later run has overtaken this failure */
  ph_bytes_unref(h->env, p->reason);
  p->err = err;
  p->reason = ph_bytes_ref(reason);
  return 0;
}

static bool runs_at(const ph_row *r, const ph_member *m, ph_number num) {
  for (const ph_fact *f = r->facts; f; f = f->next)
    if (f->owner == m && f->state == PH_FACT_RUNNING && ph_number_eq(f->num, num)) return true;
  return false;
}

/* An instance that runs on another node takes the place of one on a node that is named: that one
 * does not start while there are enough. Instances may be heard of before their start is. */
int ph__instances_check(ph_hub *h, ph_req *q, bool late) {
  ph_member *const *home;
  ph_number num = ph__req_number(q);
  if (!ph__intent_find(q->row, num)) return PH_EAGAIN;
  size_t n = ph__homes(h, q->row, &home), run = 0, failed = 0;
  for (const ph_fact *f = q->row->facts; f; f = f->next)
    run += f->state == PH_FACT_RUNNING && ph_number_eq(f->num, num);
  size_t ran_at_home = 0;
  for (size_t i = 0; i < n; i++) {
    const ph_instance *p = instance_of(q, home[i]->node);
    bool has_run = runs_at(q->row, home[i], num) || (p && p->pid);
    ran_at_home += has_run;
    failed += p && !has_run;
  }
  if (ran_at_home > run) run = ran_at_home;
  size_t missing = run + failed < n ? n - run - failed : 0;
  if (n == 0 || (missing && !late)) return PH_EAGAIN;
  if (run == 0) return PH_ENOTFOUND;
  for (const ph_fact *f = q->row->facts; f; f = f->next) {
    if (f->state != PH_FACT_RUNNING || !ph_number_eq(f->num, num)) continue;
    ph_nodeent *node = f->owner->node;
    if (ph__instance_ran(h, q, node, ph_pid_make(node->index, f->serial))) return PH_ENOMEM;
  }
  for (size_t i = 0; i < n; i++) {
    if (runs_at(q->row, home[i], num)) continue;
    ph_instance *p =
        missing ? ph__instance_get(h, q, home[i]->node) : instance_of(q, home[i]->node);
    if (!p && missing) return PH_ENOMEM;
    if (p && !p->pid && !p->reason && !p->err) p->err = PH_ENODETIMEOUT;
  }
  return 0;
}

int ph__instances_where(ph_hub *h, ph_req *q) {
  for (const ph_fact *f = q->row->facts; f; f = f->next)
    if (!ph__instance_get(h, q, f->owner->node)) return PH_ENOMEM;
  return 0;
}

bool ph_op_instance(const ph_op *op, size_t i, size_t k, ph_op_row *out) {
  const ph_req *q = &op->rows[i];
  const ph_instance *p = q->instances;
  while (p && k-- > 0) p = p->next;
  bool is_failed_stop = !ph__op_is_start(op) && q->status == PH_ROW_ERROR; /* of all instances */
  if (!p || is_failed_stop) return false;
  ph_op_row_get(op, i, out);
  out->status = p->err || p->reason ? PH_ROW_ERROR : PH_ROW_DONE;
  out->pid = p->pid;
  out->node = p->node;
  out->err = p->err;
  out->reason = p->reason;
  return true;
}
