/* Reports of short runs: see runs.h. */
#include "hub/children/runs.h"

#include "hub/internal.h"

ph_instance *ph__instance_get(ph_hub *h, ph_req *q, ph_nodeent *node) {
  ph_instance **at = &q->instances;
  while (*at && (*at)->node != node) at = &(*at)->next;
  if (!*at) *at = ph_zalloc(h->env, sizeof **at);
  if (*at) (*at)->node = node;
  return *at;
}

int ph__instance_ran(ph_hub *h, ph_req *q, ph_nodeent *node, ph_pid pid) {
  ph_instance *p = ph__instance_get(h, q, node);
  if (!p) return PH_ENOMEM;
  ph_bytes_unref(h->env, p->reason); /* it may have failed before */
  p->reason = NULL;
  p->err = 0;
  p->pid = pid;
  return 0;
}

/* A start on demand ignores the report: its messages fail after three exits in a row. */
void ph__run_reported(ph_hub *h, ph_req *q, ph_nodeent *node, ph_pid pid) {
  if (!pid || !ph__start_accepts_runs(q) || q->op->for_messages) return;
  if (ph__instance_ran(h, q, node, pid)) ph__oom(h);
  ph__row_dirty(h, q->row);
}

/* The report has its own batch, so that it goes out before the end of the start. */
static void send_report(ph_hub *h, ph_member *to, const ph_child *c, ph_pid pid) {
  ph_batch *b = NULL;
  if (!ph__batch(h, &b, PH_H_RESULT)) return;
  const ph_row *r = c->row;
  ph_answer a = {.counter = ph__child_num(c).counter, .id = r->id, .id_len = r->id_len, .pid = pid};
  ph__w_answer(h, b, &a);
  if (ph__batch_send(h, &b, to)) ph__oom(h);
  ph__batch_free(h, b);
}

void ph__report_run(ph_hub *h, const ph_child *c, ph_pid pid) {
  const ph_intent *in = c->ran ? ph__intent_find(c->row, ph__child_num(c)) : NULL;
  if (!in || in->confirmed || ph__requester_gone(h, in->num)) return;
  ph_member *to = ph__member(h, h->sys->nodes[in->num.node]);
  if (to && to != &h->self) {
    send_report(h, to, c, pid);
    return;
  }
  for (ph_req *q = c->row->reqs; q; q = ph__req_older(q))
    if (ph_number_eq(ph__req_number(q), in->num)) ph__run_reported(h, q, h->self.node, pid);
}
