/* Casts and calls by child id, made by the functions of core/hub that the binding uses, too.
 *
 * Whatever happens, a message is heard at most once, and the casts of one sender to one child are
 * heard in order. A cast that was accepted is heard, if no fault and no end of its child came in
 * between; a call always gets some answer. */
#include "sim.h"

enum { CALL_MS = 5000, HEARD_MS = 20000, ARRIVE_MS = 1000 };

typedef enum { WAITS, SENT, CALLS, OVER } state;

struct sim_msg {
  sim *s;
  uint64_t number, due, at; /* at: sent */
  uint64_t faults;          /* so far, then */
  uint64_t hub;             /* that has sent it: ph_hub.started */
  uint64_t before;          /* the next message that was sent after its answer */
  uint64_t unseen_by;       /* a bit for each host that did not have its sender in view then */
  int id, node;
  state state;
  bool call, accepted, heard, doubt, routing;
  bool kept;  /* its hub has the message, until the child runs */
  bool calm;  /* when it was sent */
  bool split; /* it is given back after a cut: by one of two instances, or to a node out of view */
  int err;
  ph_route route;
  ph_waiter waiter;
  ph_attempt attempt;
  size_t bytes;          /* of a cast */
  uint64_t start, count; /* of a call: who has heard it, and how many messages before */
};

static ph_hub *hub_of(const sim_msg *x) {
  return x->s->w->n[x->node].hub;
}

static ph_sys *sys_of(const sim_msg *x) {
  return &x->s->w->n[x->node].node.sys;
}

static ph_msg *pack(const sim_msg *x) {
  ph_buf b;
  ph_buf_init(&b, &x->s->w->te.env);
  ph_w_array(&b, 2);
  ph_w_uint(&b, x->number);
  char *pad = calloc(1, x->bytes + 1);
  ph_w_bin(&b, pad, x->bytes);
  free(pad);
  ph_msg *m =
      ph_msg_bytes(sys_of(x), x->call ? PH_C_CALL : PH_C_CAST, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return m;
}

/* True if the hub of `host` has that node in its view. */
static bool sees(const sim *s, int host, int node) {
  const char *name = s->w->n[node].name;
  ph_hub *h = sim_hub(s, host);
  const ph_member *m = h ? ph__member_named(h, name, strlen(name)) : NULL;
  return host == node || (m && (m->phase == PH_INCLUDED || m->phase == PH_OBSERVES));
}

static sim_msg *msg_new(sim *s, int node, int id, bool call, size_t bytes) {
  if (s->msg_count == s->msg_cap) {
    s->msg_cap = s->msg_cap ? s->msg_cap * 2 : 256;
    s->msgs = realloc(s->msgs, s->msg_cap * sizeof(sim_msg *));
  }
  sim_msg *x = calloc(1, sizeof *x);
  *x = (sim_msg){.s = s,
                 .number = s->msg_base + s->msg_count,
                 .id = id,
                 .node = node,
                 .call = call,
                 .bytes = bytes,
                 .due = sim_now(s) + PH_MS(CALL_MS)};
  x->at = sim_now(s);
  x->faults = s->fault_count;
  x->hub = hub_of(x)->started;
  x->calm = sim_calm(s);
  for (int i = 0; i < s->w->count; i++)
    if (!sees(s, i, node)) x->unseen_by |= UINT64_C(1) << i;
  x->doubt = s->shaken[id] || !x->calm;
  s->msgs[s->msg_count++] = x;
  s->sum->msgs++;
  return x;
}

static void over(sim_msg *x, int err) {
  bool steady = x->calm && x->faults == x->s->fault_count && !x->s->oom;
  if (hub_of(x) && ph_hub_partitioned(hub_of(x))) steady = false;
  if (err == PH_ENOCHILD && steady && sim_must_be_known(x->s, x->id, x->at))
    sim_fail(x->s, "node %d finds no c%d, whose start had been answered", x->node, x->id);
  x->state = OVER;
  x->err = err;
  x->before = x->s->msg_base + x->s->msg_count;
  TELL(x->s, x->node, "%llu to c%d: %s", (unsigned long long)x->number, x->id,
       err ? ph_err_code(err) : "ok");
  sim_mix(x->s, x->node, 1000 - err);
}

/* ---- Casts */

static int cast_to(sim_msg *x, const char *id, size_t len, ph_pid pid) {
  ph_msg *m = pack(x);
  int err = m ? ph_hub_cast(hub_of(x), id, len, pid, m, false) : PH_ENOMEM;
  if (err && m) ph_msg_free(sys_of(x), m);
  if (err == PH_EBUSY) sim_count(x->s, "a full queue refuses a message");
  x->accepted = !err;
  x->kept = !err && !pid;
  return err;
}

static void cast_routed(ph_route *r, int err, ph_pid pid) {
  sim_msg *x = PH_CONTAINER(r, sim_msg, route);
  x->routing = false;
  over(x, err ? err : cast_to(x, "", 0, pid));
}

void sim_cast(sim *s, int node, int id, size_t bytes) {
  char text[16];
  ph_pid pid;
  if (s->copies > 1) return; /* those that come to different instances have no order */
  size_t len = (size_t)snprintf(text, sizeof text, "c%d", id);
  sim_msg *x = msg_new(s, node, id, false, bytes);
  TELL(s, node, "casts to c%d: %llu", id, (unsigned long long)x->number);
  int err = ph_hub_where(hub_of(x), text, len, &pid);
  if (!err || err == PH_EAGAIN) err = cast_to(x, text, len, pid);
  if (err == PH_EAGAIN) { /* whether there is such a child is not known here */
    ph_list_init(&x->route.list);
    x->route.done = cast_routed;
    err = ph_hub_route(hub_of(x), text, len, 0, x->due, &x->route, &pid);
    x->routing = err == PH_EAGAIN;
    if (x->routing) return;
  }
  over(x, err);
}

/* ---- Calls */

static void call_go(sim_msg *x);

static void call_done(ph_waiter *w, int err, ph_msg *m, ph_bytes *) {
  sim_msg *x = PH_CONTAINER(w, sim_msg, waiter);
  if (m) ph_msg_free(sys_of(x), m);
  const ph_nodeent *e = ph_sys_node_at(sys_of(x), ph_id_node(w->obj.target_pid));
  if (err == PH_ETIMEOUT && e->index != PH_SELF && !e->peer)
    sim_fail(x->s, "a call to c%d waits for node %s, which is not there", x->id, e->name);
  if (!ph_hub_call_repeats(&x->attempt, w, err)) {
    if (!err && !x->heard) sim_fail(x->s, "a call to c%d is answered that nobody heard", x->id);
    if (!err && x->s->weather & SIM_DURABLE) sim_durable_told(x->s, x->id, x->start, x->count);
    over(x, err);
    return;
  }
  sim_count(x->s, "a call that nobody has seen is made again");
  call_go(x);
}

static void call_pid(sim_msg *x, ph_pid pid) {
  ph_msg *m = pack(x);
  int err = m ? 0 : PH_ENOMEM;
  ph_waiter_init(sys_of(x), &x->waiter, call_done);
  if (!err) err = ph_hub_call(&x->attempt, ph_hub_pid(hub_of(x)), pid, m, &x->waiter, x->due);
  if (err && m) ph_msg_free(sys_of(x), m);
  x->state = CALLS;
  if (err) over(x, err);
}

static void call_routed(ph_route *r, int err, ph_pid pid) {
  sim_msg *x = PH_CONTAINER(r, sim_msg, route);
  x->routing = false;
  if (err)
    over(x, err);
  else
    call_pid(x, pid);
}

static void call_go(sim_msg *x) {
  char text[16];
  ph_pid pid;
  size_t len = (size_t)snprintf(text, sizeof text, "c%d", x->id);
  if (!hub_of(x)) {
    over(x, PH_ENOTALIVE);
    return;
  }
  ph_list_init(&x->route.list);
  x->route.done = call_routed;
  int err = ph_hub_route(hub_of(x), text, len, x->attempt.dead, x->due, &x->route, &pid);
  x->routing = err == PH_EAGAIN;
  if (!err)
    call_pid(x, pid);
  else if (err != PH_EAGAIN)
    over(x, err);
}

void sim_call(sim *s, int node, int id) {
  if (s->copies > 1) return;
  sim_msg *x = msg_new(s, node, id, true, 8);
  TELL(s, node, "calls c%d: %llu", id, (unsigned long long)x->number);
  call_go(x);
}

/* ---- Where they are heard */

void sim_heard(sim *s, hs_kid *k, const ph_msg *m) {
  ph_reader r;
  uint32_t n;
  uint64_t number;
  if (m->cls == PH_C_INFO && s->one_active) sim_role(s, k, m);
  if (m->cls != PH_C_CALL && m->cls != PH_C_CAST) return;
  ph_reader_init(&r, m->data, m->len);
  if (ph_r_array(&r, &n) || ph_r_uint(&r, &number) || number >= s->msg_base + s->msg_count)
    sim_fail(s, "c%d hears what nobody sent", k->id);
  if (number < s->msg_base && s->kept[k->id]-- > 0) return; /* it waited for its child */
  if (number < s->msg_base)
    sim_fail(s, "c%d hears message %llu after all came to rest", k->id, (unsigned long long)number);
  sim_msg *x = s->msgs[number - s->msg_base];
  if (x->id != k->id) sim_fail(s, "c%d hears a message for c%d", k->id, x->id);
  if (x->heard) sim_fail(s, "c%d hears message %llu twice", k->id, (unsigned long long)number);
  sim_quorum_heard(s, k);
  k->heard++;
  sim_state_seen(s, k);
  x->heard = true;
  s->heard_at = sim_now(s);
  TELL(s, k->n->host, "c%d hears %llu of node %d", k->id, (unsigned long long)number, x->node);
  s->sum->heard++;
  if (x->call) {
    ph_msg *reply = ph_msg_bytes(k->proc->sys, PH_C_REPLY, "\x01", 1);
    x->start = sim_start_hash(k->proc->sys, k->num);
    x->count = k->heard;
    if (reply && k->proc->saves)
      ph_hub_reply(k->proc, m->ref, reply);
    else if (reply && ph_reply(k->proc->sys, m->from, m->ref, reply))
      ph_msg_free(k->proc->sys, reply);
    return;
  }
  sim_last *last = &s->last[x->node][x->id];
  /* Casts that wait for their answers come from several processes, which have no order. But for
   * `split`, one instance hears the others in the order in which they were accepted. */
  bool follows = x->before <= last->number && (!x->doubt || last->serial == k->serial);
  if (number < last->number && last->hub == x->hub && follows && !x->split)
    sim_fail(s, "c%d hears message %llu of node %d after %llu", k->id, (unsigned long long)number,
             x->node, (unsigned long long)last->number);
  if (number > last->number) *last = (sim_last){number, k->serial, x->hub};
}

void sim_msgs_gone(sim *s, int node) {
  for (size_t i = 0; i < s->msg_count; i++) {
    sim_msg *x = s->msgs[i];
    if (x->node != node) continue;
    x->doubt |= x->kept;
    if (x->state == OVER) continue;
    if (x->routing) ph_route_cancel(&x->route);
    if (!x->routing && x->call) ph_wait_cancel(&x->waiter);
    x->routing = false;
    x->doubt = true;
    over(x, PH_ENOTALIVE);
  }
}

static void check_heard(const sim_msg *x, const char *when) {
  if (x->call || !x->accepted || x->heard || x->doubt || x->state != OVER) return;
  sim_fail(x->s, "message %llu of node %d to c%d was accepted, and nobody heard it%s",
           (unsigned long long)x->number, x->node, x->id, when);
}

/* What was sent just before may be lost. What was sent long before, to a child that has run for
 * long, may not, wherever that child went meanwhile. */
void sim_msgs_doubt(sim *s, int id) {
  for (size_t i = 0; i < s->msg_count; i++) {
    sim_msg *x = s->msgs[i];
    if (id >= 0 && x->id != id) continue;
    uint64_t since = x->at > s->began_at[x->id] ? x->at : s->began_at[x->id];
    bool old = sim_now(s) > since + PH_MS(HEARD_MS) && sim_roomy(s) && !x->heard &&
               (s->w->runs[x->id] == 1 || sim_is_asleep(s, x->id));
    if (old) check_heard(x, " before the next fault");
    x->doubt = true;
  }
}

void sim_msgs_lower_counts(sim *s, int node) {
  for (size_t i = 0; i < s->msg_count; i++) {
    sim_msg *x = s->msgs[i];
    if (x->call && x->heard && x->state != OVER)
      x->count = sim_durable_without(s, node, x->id, (sim_told){x->start, x->count});
  }
}

void sim_msgs_split(sim *s, int id) {
  for (size_t i = 0; i < s->msg_count; i++) s->msgs[i]->split |= s->msgs[i]->id == id;
}

/* A move does not wait for a sender that is out of view. */
void sim_msgs_back(sim *s, int host, int id) {
  for (size_t i = 0; i < s->msg_count; i++)
    if (s->msgs[i]->id == id && s->msgs[i]->unseen_by >> host & 1) s->msgs[i]->split = true;
}

/* Unread messages that cannot be returned to their sender follow the child without that sender.
 * When the sender is reachable again, its later messages may arrive first. */
void sim_msgs_forwarded(sim *s, int host, int id) {
  for (size_t i = 0; i < s->msg_count; i++) {
    sim_msg *x = s->msgs[i];
    bool sender_runs = sim_hub(s, x->node) && hub_of(x)->started == x->hub;
    if (x->id == id && sender_runs && !sees(s, host, x->node)) x->split = true;
  }
}

void sim_shaken(sim *s, int id) {
  s->shaken[id] = true;
  s->most_told[id] = 0;
  sim_msgs_doubt(s, id);
}

/* One to a child that waits in backoff may wait for ever. If the child has just begun, what has
 * waited is on its way. */
static bool still_kept(const sim_msg *x) {
  const sim *s = x->s;
  bool waits = s->w->runs[x->id] == 0 || sim_now(s) < s->began_at[x->id] + PH_MS(ARRIVE_MS);
  return !x->call && x->accepted && !x->heard && waits;
}

bool sim_msgs_open(const sim *s) {
  for (size_t i = 0; i < s->msg_count; i++)
    if (s->msgs[i]->state != OVER) return true;
  return false;
}

void sim_msgs_tell(const sim *s) {
  for (size_t i = 0; i < s->msg_count; i++) {
    const sim_msg *x = s->msgs[i];
    if (x->state == OVER) continue;
    fprintf(stderr, "%s %llu of node %d to c%d has no answer%s\n", x->call ? "call" : "cast",
            (unsigned long long)x->number, x->node, x->id,
            x->routing ? ", waits for its route" : "");
  }
}

void sim_msgs_free(sim *s) {
  for (size_t i = 0; i < s->msg_count; i++) free(s->msgs[i]);
  free(s->msgs);
}

void sim_msgs_heard(sim *s) {
  for (size_t i = 0; i < s->msg_count; i++) check_heard(s->msgs[i], " before all ended");
}

void sim_msgs_check(sim *s) {
  for (size_t i = 0; i < s->msg_count; i++) {
    sim_msg *x = s->msgs[i];
    if (x->state != OVER)
      sim_fail(s, "%s %llu of node %d to c%d has no answer", x->call ? "call" : "cast",
               (unsigned long long)x->number, x->node, x->id);
    if (still_kept(x))
      s->kept[x->id]++;
    else
      check_heard(x, "");
    free(x);
  }
  s->msg_base += s->msg_count;
  s->msg_count = 0;
}
