/* Calls by child id or with a child spec, made by the functions that the binding uses. */
#include "hubsim.h"

static void go(hs_call *c);

ph_msg *hs_number_msg(ph_sys *sys, ph_class cls, uint64_t number) {
  ph_buf b;
  ph_buf_init(&b, sys->env);
  ph_w_uint(&b, number);
  ph_msg *m = b.oom ? NULL : ph_msg_bytes(sys, cls, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return m;
}

uint64_t hs_number_of(const ph_msg *m) {
  ph_reader r;
  uint64_t number;
  ph_reader_init(&r, m->data, m->len);
  return ph_r_uint(&r, &number) ? 0 : number;
}

static void over(hs_call *c, int err) {
  c->busy = false;
  c->err = err;
  if (c->over) c->over(c);
}

static void answered(ph_waiter *w, int err, ph_msg *m, ph_bytes *) {
  hs_call *c = PH_CONTAINER(w, hs_call, waiter);
  c->reply = m && m->len == 1 ? m->data[0] : 0;
  c->result = m ? hs_number_of(m) : 0;
  if (m) ph_msg_free(w->sys, m);
  ph_hub_call_repeats(&c->attempt, w, err) ? go(c) : over(c, err);
}

static void call_pid(hs_call *c, ph_pid pid) {
  hs_node *n = &c->s->n[c->node];
  ph_msg *m = c->number ? hs_number_msg(&n->node.sys, PH_C_CALL, c->number)
                        : ph_msg_bytes(&n->node.sys, PH_C_CALL, c->value, sizeof c->value);
  int err = m ? 0 : PH_ENOMEM;
  ph_waiter_init(&n->node.sys, &c->waiter, answered);
  if (!err) err = ph_hub_call(&c->attempt, ph_hub_pid(n->hub), pid, m, &c->waiter, PH_NEVER);
  if (!err) return;
  ph_msg_free(&n->node.sys, m);
  over(c, err);
}

static void routed(ph_route *r, int err, ph_pid pid) {
  hs_call *c = PH_CONTAINER(r, hs_call, route);
  c->attempt.tries = r->tries;
  if (r->why) snprintf(c->why, sizeof c->why, "%.*s", (int)r->why->len - 1, r->why->data + 1);
  if (err == PH_ESPEC)
    go(c);
  else
    err ? over(c, err) : call_pid(c, pid);
}

static ph_op *start_of(const hs_call *c, ph_hub *h, const char *id, size_t len) {
  ph_op *op = ph_op_new(h, PH_OP_START, 1);
  c->s->argument = c->argument;
  ph_spec *spec = op ? hs_spec(c->s, h, c->fn, "transient") : NULL;
  c->s->argument = 0;
  if (spec && ph_op_add(op, id, len, spec, NULL) == 0) return op;
  if (spec) ph_spec_unref(ph_hub_specs(h), spec);
  if (op) ph_op_free(op);
  return NULL;
}

static void go(hs_call *c) {
  char id[16];
  ph_pid pid;
  ph_hub *h = c->s->n[c->node].hub;
  size_t len = (size_t)snprintf(id, sizeof id, "c%d", c->id);
  if (!h) {
    over(c, PH_ENOTALIVE);
    return;
  }
  c->route = (ph_route){.done = routed, .needs = c->attempt.needs, .tries = c->attempt.tries};
  ph_list_init(&c->route.list);
  ph_op *op = c->fn && !ph_hub_find(h, id, len) ? start_of(c, h, id, len) : NULL;
  int err = ph_hub_route(h, id, len, c->attempt.dead, PH_NEVER, &c->route, &pid);
  if (op) ph_hub_need(op);
  if (err != PH_EAGAIN) err ? over(c, err) : call_pid(c, pid);
}

void hs_call_begin(hs_call *c) {
  c->busy = true;
  c->attempt = (ph_attempt){.needs = c->fn != NULL};
  go(c);
}

void hs_call_cancel(hs_call *c) {
  if (!c->busy) return;
  c->busy = false;
  ph_route_cancel(&c->route);
  if (c->waiter.sys) ph_wait_cancel(&c->waiter);
}
