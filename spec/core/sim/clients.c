#include "clients.h"

#include "hub/host/once.h"
#include "hub/test/linearizability.h"

enum { IN_USE = 4, PER_CHILD = 3, CLIENTS = IN_USE * PER_CHILD };
enum { THINK_MS = 400, HURRY_MS = 4, PROBE_MS = 5000, RETRY_MS = 200, SHOWN = 24 };
enum { KINDS = LIN_READ + 1, RECORDS = 7, LONG_RECORD = 2, VALUES = 128 };

static const char *const kind_names[KINDS] = {"start", "stop", "increment", "finish", "read"};

/* To the model these are reads without a reply: only their no_child says something. */
typedef enum command { NO_COMMAND, RESTART, MIGRATE } command;
static const char *const command_names[] = {NULL, "restart_child", "migrate_child"};
enum { COMMAND_PERCENT = 6 /* of reads */, FIELD_BITS = 20, FIELD = (1 << FIELD_BITS) - 1 };

typedef struct workload {
  int weights[KINDS];    /* by lin_kind */
  int on_demand_percent; /* of increments and reads */
} workload;

/* A stop with an unknown outcome can explain any later loss, so some children never get one. */
static const workload workloads[] = {
    {{2, 0, 58, 0, 40}, 50}, /* never ends */
    {{14, 5, 46, 3, 32}, 0}, /* started and stopped explicitly */
    {{0, 0, 60, 8, 32}, 90}, /* started on demand, and ends by itself */
    {{6, 4, 52, 4, 34}, 50},
};

typedef struct detail { /* of an operation, for reports */
  uint64_t invoked_at, returned_at;
  int node, err;
  command command;
  uint32_t spec; /* 1 + the index of the operation whose spec the replying child had; 0: no reply */
} detail;

typedef struct child {
  const workload *workload;
  const char *function;
  lin_op *ops;
  detail *details;
  size_t count, capacity;
} child;

typedef struct request {
  int node, id;
  lin_kind kind;
  bool on_demand;
  command command;
} request;

typedef struct client {
  clients *all;
  bool busy;
  request request; /* the current or last one */
  size_t index;    /* of that in its child's history */
  uint64_t due;    /* ns: the timeout if busy, else the next invocation */
  hs_call call;
  hs_op op;
  ph_route probe;
  ph_pin pin;
} client;

struct clients {
  sim *s;
  bool admitted[SIM_HOSTS];
  child children[CLIENTS_IDS];
  int used, in_use[IN_USE];
  uint32_t events;
  client clients[CLIENTS + 1]; /* the last one probes */
  request probes[SIM_HOSTS * IN_USE + CLIENTS_IDS + 2];
  int probes_left; /* they are taken from the end */
  char probing[96];
  void (*acknowledged)(void *ctx, int node, int id);
  void *ctx;
};

/* ---- The children. Their state is hs_kid.heard, and a request holds its kind and number.
 * The argument in a spec is the number of the operation that has brought the spec. */

static lin_state unpack_state(uint64_t packed) {
  return (lin_state){.count = packed >> FIELD_BITS & FIELD, .writer = packed & FIELD};
}

static uint64_t argument_of(const hs_kid *k) {
  const ph_spec *spec = ph_child_spec(ph_child_of(k->proc));
  ph_reader r;
  uint32_t count;
  uint64_t argument;
  ph_reader_init(&r, spec->args, spec->args_len);
  return ph_r_array(&r, &count) || ph_r_uint(&r, &argument) ? 0 : argument;
}

/* The records of a child are idempotency keys, rows, and others, which stay in memory. */
static ph_key record_key(uint32_t n, uint8_t room[4]) {
  uint8_t i = n % RECORDS;
  memcpy(room, (uint8_t[]){0xc4, 2, i % 3 == 1 ? 'k' : 'w', i}, 4);
  return i % 3 ? (ph_key){room, 4} : (ph_key){room + 3, 1};
}

/* The increment that finds the count n writes this record. Its value is a small integer, or for one
 * key a list that begins with that, and is long enough for a summary in the storage. */
static void put_record(const hs_kid *k, uint32_t n) {
  enum { LONG = 255 };
  uint8_t key[4], list[4 + LONG] = {0x92, n % VALUES, 0xc4, LONG};
  ph_key value = n % RECORDS == LONG_RECORD ? (ph_key){list, sizeof list} : (ph_key){list + 1, 1};
  assert_int_equal(ph_hub_record(k->proc, record_key(n, key), value), 0);
}

/* The records have to be those of the state, whichever way they were copied. */
static void check_records(sim *s, const hs_kid *k) {
  ph_handle *handle = &ph__saver_of(ph_child_of(k->proc))->handle;
  if (handle->state != PH_HANDLE_OPEN) return;
  const ph_keyed *records = handle->backend->records(handle);
  uint32_t count = unpack_state(k->heard).count, first = count > RECORDS ? count - RECORDS : 0;
  /* The hub writes this record itself: see ph__once_note_failed_start. */
  bool has_failed_start = ph__keyed_get(records, (ph_key){(uint8_t[]){0xc4, 1, 'F'}, 3}) != NULL;
  bool agree = ph__keyed_count(records) == count - first + has_failed_start;
  for (uint32_t n = first; agree && n < count; n++) {
    const ph_keyed_record *x = ph__keyed_get(records, record_key(n, (uint8_t[4]){0}));
    agree = x && ((const uint8_t *)ph__record_value(x).p)[n % RECORDS == LONG_RECORD] == n % VALUES;
  }
  if (!agree) sim_fail(s, "c%d has the count %u, but not the records of that state", k->id, count);
}

static void on_message(void *ctx, hs_kid *k, ph_msg *m) {
  if (m->cls != PH_C_CALL) return;
  uint64_t kind = hs_number_of(m) % KINDS, writer = hs_number_of(m) / KINDS;
  check_records(ctx, k);
  if (kind != LIN_READ) put_record(k, unpack_state(k->heard).count);
  uint64_t reply = argument_of(k) << 2 * FIELD_BITS | k->heard;
  ph_hub_reply(k->proc, m->ref, hs_number_msg(k->proc->sys, PH_C_REPLY, reply));
  if (kind != LIN_READ)
    k->heard = (uint64_t)(unpack_state(k->heard).count + 1) << FIELD_BITS | writer;
  if (kind == LIN_FINISH) hs_kid_end(k, "normal");
}

static int new_child(clients *all) {
  static const char *const functions[] = {"ok", "ok", "ok", "ok", "slow", "lazy"};
  child *x = &all->children[all->used];
  x->workload = &workloads[sim_below(all->s, sizeof workloads / sizeof *workloads)];
  x->function = functions[sim_below(all->s, sizeof functions / sizeof *functions)];
  return all->used++;
}

/* ---- The record */

static const char *describe(const child *x, size_t i) {
  static char text[96];
  const lin_op *op = &x->ops[i];
  char result[48] = "pending";
  if (op->outcome == LIN_OK && op->kind != LIN_START && op->kind != LIN_STOP)
    snprintf(result, sizeof result, "found count %u of #%u", op->seen.count, op->seen.writer);
  else if (op->outcome == LIN_OK)
    snprintf(result, sizeof result, "ok");
  else if (op->returned != LIN_PENDING)
    snprintf(result, sizeof result, "%s%s", ph_err_code(x->details[i].err),
             op->outcome == LIN_UNKNOWN ? " (unknown)" : "");
  snprintf(text, sizeof text, "#%zu %s%s: %s", i + 1,
           x->details[i].command ? command_names[x->details[i].command] : kind_names[op->kind],
           op->on_demand ? " on demand" : "", result);
  return text;
}

static void record_invocation(client *c, request r) {
  sim *s = c->all->s;
  child *x = &c->all->children[r.id];
  if (x->count == x->capacity) {
    x->capacity = 2 * x->capacity + 256;
    x->ops = realloc(x->ops, x->capacity * sizeof *x->ops);
    x->details = realloc(x->details, x->capacity * sizeof *x->details);
  }
  c->busy = true;
  c->request = r;
  c->index = x->count++;
  x->ops[c->index] = (lin_op){.kind = r.kind,
                              .on_demand = r.on_demand,
                              .invoked = ++c->all->events,
                              .returned = LIN_PENDING};
  x->details[c->index] = (detail){.invoked_at = sim_now(s), .node = r.node, .command = r.command};
  ph_hub *h = sim_hub(s, r.node);
  if (ph_hub_coverage(h) == PH_SEEKS_CLUSTER) sim_count(s, SIM_SEEKS_CLUSTER);
  if (!ph_hub_next_member(h, NULL)) sim_count(s, SIM_LONE_OBSERVER);
  s->sum->msgs++;
  TELL(s, r.node, "c%d %s", r.id, describe(x, c->index));
}

static lin_outcome outcome_of(request r, int err) {
  int refusal = r.kind == LIN_START ? PH_EALREADY : r.kind == LIN_STOP ? PH_ENOTFOUND : PH_ENOCHILD;
  if (!err) return r.command ? LIN_UNKNOWN : LIN_OK;
  return err == refusal ? LIN_REFUSED : LIN_UNKNOWN;
}

static bool is_prober(const client *c) {
  return c == &c->all->clients[CLIENTS];
}

static void record_return(client *c, int err, uint64_t result) {
  clients *all = c->all;
  sim *s = all->s;
  child *x = &all->children[c->request.id];
  lin_op *op = &x->ops[c->index];
  op->outcome = outcome_of(c->request, err);
  op->returned = ++all->events;
  op->seen = unpack_state(result);
  x->details[c->index].returned_at = sim_now(s);
  x->details[c->index].err = err;
  x->details[c->index].spec = (uint32_t)(result >> 2 * FIELD_BITS);
  if (c->request.command && op->outcome == LIN_REFUSED) sim_count(s, SIM_COMMAND_REFUSED);
  TELL(s, c->request.node, "c%d %s", c->request.id, describe(x, c->index));
  sim_mix(s, c->request.node, err + (int)op->seen.count);
  bool definite = op->outcome != LIN_UNKNOWN;
  s->sum->heard += definite;
  c->busy = false;
  int wait_ms = !is_prober(c) ? 1 + sim_below(s, THINK_MS) : definite ? 0 : RETRY_MS;
  c->due = sim_now(s) + PH_MS(wait_ms);
  all->probes_left -= is_prober(c) && definite;
  void (*acknowledged)(void *, int, int) = all->acknowledged;
  if (err || !acknowledged) return;
  all->acknowledged = NULL;
  acknowledged(all->ctx, c->request.node, c->request.id);
}

/* ---- Operations */

static void on_call_over(hs_call *call) {
  record_return(call->ctx, call->err, call->err ? 0 : call->result);
}

static void on_op_done(void *, hs_op *op) {
  int err = op->cut_off ? PH_ENOTALIVE : op->ok[0] == 1 ? 0 : op->err[0];
  if (!err && op->ok[0] != 1) err = PH_ESTARTFAILED;
  hs_op_end(op);
  record_return(PH_CONTAINER(op, client, op), err, 0);
}

/* An operation that the hub does not even accept has no effect, and is not recorded. */
static void start_or_stop(client *c, request r, uint64_t timeout_ms) {
  hs *w = c->all->s->w;
  const char *function = c->all->children[r.id].function;
  hs_options = (ph_op_options){.timeout = timeout_ms, .await_timeout = timeout_ms};
  w->argument = c->all->children[r.id].count + 1;
  int err = r.kind == LIN_START ? hs_start(w, r.node, &c->op, r.id, 1, function, "transient")
                                : hs_stop(w, r.node, &c->op, r.id, 1);
  if (err) {
    TELL(c->all->s, r.node, "c%d %s is not accepted: %s", r.id, kind_names[r.kind],
         ph_err_code(err));
    hs_op_end(&c->op);
    return;
  }
  record_invocation(c, r);
  c->due = PH_NEVER;
}

/* A client is a process of its node, so it does nothing while the node is paused or stalled. */
static bool is_running(const clients *all, int node) {
  const hs_node *n = &all->s->w->n[node];
  return n->up && !n->paused && n->away <= sim_now(all->s);
}

static void on_migrated(ph_pin *p) {
  record_return(PH_CONTAINER(p, client, pin), p->err, 0);
}

static void on_probed(ph_route *r, int err, ph_pid) {
  record_return(PH_CONTAINER(r, client, probe), err, 0);
}

/* As restart_child does: the holder restarts the child, and a probe says whether there is one. */
static int restart(client *c, ph_key id, uint64_t due) {
  sim *s = c->all->s;
  ph_pid pid;
  for (int i = 0; i < s->w->count; i++)
    if (s->w->live[i][c->request.id] && is_running(c->all, i) && sim_hub(s, i))
      (void)ph_hub_restart(sim_hub(s, i), id.p, id.n);
  c->probe = (ph_route){.probes = true, .done = on_probed};
  return ph_hub_route(sim_hub(s, c->request.node), id.p, id.n, 0, due, &c->probe, &pid);
}

static int migrate(client *c, ph_key id, uint64_t due) {
  sim *s = c->all->s;
  const char *to = s->w->n[sim_below(s, s->w->count)].name;
  c->pin = (ph_pin){.done = on_migrated};
  int err = ph_hub_pin(sim_hub(s, c->request.node), id.p, id.n, to, strlen(to), due, &c->pin);
  return err ? err : PH_EAGAIN;
}

static void run_command(client *c, uint64_t timeout_ms) {
  char text[16];
  ph_key id = {text, (size_t)snprintf(text, sizeof text, "c%d", c->request.id)};
  uint64_t due = ph_due(&c->all->s->w->n[c->request.node].env, timeout_ms);
  c->due = PH_NEVER;
  int err = (c->request.command == RESTART ? restart : migrate)(c, id, due);
  if (err != PH_EAGAIN) record_return(c, err, 0);
}

static void invoke(client *c, request r, uint64_t timeout_ms) {
  if (r.kind == LIN_START || r.kind == LIN_STOP) {
    start_or_stop(c, r, timeout_ms);
    return;
  }
  record_invocation(c, r);
  if (r.command) {
    run_command(c, timeout_ms);
    return;
  }
  c->due = sim_now(c->all->s) + PH_MS(timeout_ms);
  c->call = (hs_call){.s = c->all->s->w,
                      .node = r.node,
                      .id = r.id,
                      .fn = r.on_demand ? c->all->children[r.id].function : NULL,
                      .argument = c->index + 1,
                      .number = (c->index + 1) * KINDS + r.kind,
                      .over = on_call_over,
                      .ctx = c};
  hs_call_begin(&c->call);
}

static void give_up(client *c, int err) {
  hs_call_cancel(&c->call);
  record_return(c, err, 0);
}

static bool is_usable(const clients *all, int node) {
  const ph_hub *h = sim_hub(all->s, node);
  return all->admitted[node] && is_running(all, node) && h && !ph_hub_stopping(h);
}

static request draw_request(clients *all, int id) {
  const workload *load = all->children[id].workload;
  request r = {.node = sim_below(all->s, all->s->w->count), .id = id};
  for (int at = sim_below(all->s, 100); at >= load->weights[r.kind]; r.kind++)
    at -= load->weights[r.kind];
  if (r.kind == LIN_READ && sim_below(all->s, 100) < COMMAND_PERCENT)
    r.command = sim_below(all->s, 2) ? RESTART : MIGRATE;
  else if (r.kind == LIN_INCREMENT || r.kind == LIN_READ)
    r.on_demand = sim_below(all->s, 100) < load->on_demand_percent;
  return r;
}

static void invoke_next(client *c) {
  static const uint64_t timeouts_ms[] = {300, 3000, 3000, 15000};
  clients *all = c->all;
  c->due = sim_now(all->s) + PH_MS(RETRY_MS);
  if (is_prober(c) && !all->probes_left) return;
  request r = is_prober(c) ? all->probes[all->probes_left - 1]
                           : draw_request(all, all->in_use[(c - all->clients) / PER_CHILD]);
  if (!is_usable(all, r.node)) return;
  invoke(c, r, is_prober(c) ? PROBE_MS : timeouts_ms[sim_below(all->s, 4)]);
}

uint64_t clients_step(clients *all) {
  uint64_t now = sim_now(all->s), next = PH_NEVER;
  for (client *c = all->clients; c <= all->clients + CLIENTS; c++) {
    if (c->busy && !is_running(all, c->request.node)) continue;
    if (c->busy && c->due <= now) give_up(c, PH_ETIMEOUT);
    if (!c->busy && c->due <= now) invoke_next(c);
    if (c->due < next) next = c->due;
  }
  return next;
}

void clients_hurry(clients *all) {
  for (client *c = all->clients; c < all->clients + CLIENTS; c++)
    if (!c->busy) c->due = sim_now(all->s) + PH_MS(sim_below(all->s, HURRY_MS));
}

void clients_move_on(clients *all) {
  for (int i = 0; i < IN_USE && all->used < CLIENTS_IDS; i++)
    if (sim_below(all->s, 2)) all->in_use[i] = new_child(all);
}

void clients_admit(clients *all, int node, bool admitted) {
  all->admitted[node] = admitted;
}

/* The hub ends starts, stops and commands by itself. */
void clients_disconnect(clients *all, int node) {
  for (client *c = all->clients; c <= all->clients + CLIENTS; c++)
    if (c->call.busy && c->request.node == node) give_up(c, PH_ENOTALIVE);
}

void clients_on_reply(clients *all, void (*acknowledged)(void *ctx, int node, int id), void *ctx) {
  all->acknowledged = acknowledged;
  all->ctx = ctx;
}

/* ---- Progress */

static int some_admitted(clients *all) {
  int node = sim_below(all->s, all->s->w->count);
  while (!all->admitted[node]) node = (node + 1) % all->s->w->count;
  return node;
}

void clients_probe(clients *all) {
  request *next = all->probes;
  int stopped = -1;
  for (int id = 0; id < all->used; id++) {
    *next++ = (request){some_admitted(all), id, LIN_READ, false, NO_COMMAND};
    if (all->children[id].workload->weights[LIN_STOP]) stopped = id;
  }
  if (stopped >= 0) {
    *next++ = (request){some_admitted(all), stopped, LIN_START, false, NO_COMMAND};
    *next++ = (request){some_admitted(all), stopped, LIN_STOP, false, NO_COMMAND};
  }
  for (int node = 0; node < all->s->w->count; node++)
    for (int i = 0; i < IN_USE && all->admitted[node]; i++)
      *next++ = (request){node, all->in_use[i], LIN_INCREMENT, true, NO_COMMAND};
  all->probes_left = (int)(next - all->probes);
}

const char *clients_probing(clients *all) {
  if (!all->probes_left) return NULL;
  request r = all->probes[all->probes_left - 1];
  snprintf(all->probing, sizeof all->probing, "%s of c%d through node %d", kind_names[r.kind], r.id,
           r.node);
  return all->probing;
}

/* ---- The verdict */

/* Prints the operations around the one that is unexplained, and the starts, stops and finishing
 * calls with unknown outcomes before them. */
static void print_history(const child *x, size_t culprit) {
  for (size_t i = 0; i < x->count && x->ops[i].invoked < x->ops[culprit].returned; i++) {
    const lin_op *op = &x->ops[i];
    const detail *d = &x->details[i];
    bool open = op->outcome == LIN_UNKNOWN && op->kind != LIN_READ && op->kind != LIN_INCREMENT;
    if (i + SHOWN < culprit && !open) continue;
    fprintf(stderr, "%s %11.6f s .. %11.6f s  node %d  %s\n", i == culprit ? "=>" : "  ",
            (double)d->invoked_at / 1e9, (double)d->returned_at / 1e9, d->node, describe(x, i));
  }
}

/* A refused call had no effect. A refused start or stop may have had one, if it was sent twice. */
static lin_op *without_refusals(const child *x) {
  lin_op *ops = calloc(x->count + 1, sizeof *ops);
  for (size_t i = 0; i < x->count; i++) {
    ops[i] = x->ops[i];
    if (ops[i].outcome != LIN_REFUSED) continue;
    ops[i].outcome = LIN_UNKNOWN;
    if (ops[i].kind != LIN_START && ops[i].kind != LIN_STOP) ops[i].kind = LIN_READ;
  }
  return ops;
}

static void check(clients *all, int id, const lin_op *ops, const char *verdict) {
  const child *x = &all->children[id];
  const lin_op *unexplained = lin_check(ops, x->count);
  if (!unexplained) return;
  size_t i = (size_t)(unexplained - ops);
  if (all->s->trace) print_history(x, i);
  sim_fail(all->s, "c%d %s at %.6f s: %s", id, verdict, (double)x->details[i].returned_at / 1e9,
           describe(x, i));
}

/* An operation that was complete before a successful stop began has no say in the next child. */
static void check_specs(clients *all, int id) {
  const child *x = &all->children[id];
  for (size_t i = 0; i < x->count; i++) {
    const lin_op *source = x->details[i].spec ? &x->ops[x->details[i].spec - 1] : NULL;
    if (!source || source->outcome != LIN_OK) continue;
    for (const lin_op *stop = source; stop < &x->ops[i]; stop++) {
      if (stop->kind != LIN_STOP || stop->outcome != LIN_OK) continue;
      if (source->returned < stop->invoked && stop->returned < x->ops[i].invoked)
        sim_fail(all->s, "c%d has the spec of #%u after the stop #%td: %s", id, x->details[i].spec,
                 stop - x->ops + 1, describe(x, i));
    }
  }
}

void clients_check_successes(clients *all) {
  for (int id = 0; id < all->used; id++) {
    lin_op *ops = without_refusals(&all->children[id]);
    check(all, id, ops, "is not linearizable");
    free(ops);
    check_specs(all, id);
  }
}

void clients_check_all(clients *all) {
  clients_check_successes(all);
  for (int id = 0; id < all->used && !all->s->sides_deny; id++)
    check(all, id, all->children[id].ops, "is linearizable only without its refusals");
}

clients *clients_new(sim *s) {
  clients *all = calloc(1, sizeof *all);
  all->s = s;
  for (client *c = all->clients; c <= all->clients + CLIENTS; c++) c->all = all;
  for (int i = 0; i < IN_USE; i++) all->in_use[i] = new_child(all);
  s->w->hooks.message = on_message;
  s->w->hooks.done = on_op_done;
  return all;
}

void clients_free(clients *all) {
  for (int id = 0; id < all->used; id++) {
    free(all->children[id].ops);
    free(all->children[id].details);
  }
  free(all);
}
