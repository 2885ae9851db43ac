/* Starts and stops, and what their answers promise: each start of an id is a number, which has been
 * answered, may have ended, or must have. */
#include "hub/durable/paxos/writer.h"
#include "sim.h"

enum { FEW = 6 }; /* ids in a history of few children */

/* ---- Numbers */

sim_num *sim_num_of(const sim *s, const hs_node *n, int id, ph_number num) {
  const ph_nodeent *e = n->node.sys.nodes[num.node];
  sim_num *x = id < SIM_IDS ? s->nums[id] : NULL;
  while (x && (x->counter != num.counter || x->incarnation != e->incarnation ||
               strcmp(x->name, e->name) != 0))
    x = x->next;
  return x;
}

static bool follows(const sim_num *later, const sim_num *earlier) {
  for (int k = 0; k < SIM_KNOWN; k++)
    if (later->follows[k] == earlier) return !earlier->lost;
  return false;
}

/* The order of live starts, as of ph__row_compare. A start that has ended is no rival of the starts
 * that follow it, even if it still lives behind a partition. */
bool sim_displaces(const sim *s, const sim_num *a, const sim_num *b) {
  if (follows(b, a)) return false;
  if (s->weather & SIM_DURABLE) { /* the lower number stays */
    const sim_num *first = a;
    a = b;
    b = first;
  }
  if (a->counter != b->counter) return a->counter > b->counter;
  int c = strcmp(a->name, b->name);
  return c ? c > 0 : a->incarnation > b->incarnation;
}

/* Both starts may have saved, in two clusters or under two rosters, and a node has reported that.
 * The start whose state stays ends the other one, whichever number it has. */
bool sim_may_supersede(const sim *s, const sim_num *a, const sim_num *b) {
  bool is_reported = s->dropped[a->id] || s->majority_lost;
  return s->weather & SIM_DURABLE && is_reported && a->ran && !follows(b, a);
}

static bool is_number(const ph_hub *h, ph_number num, const sim_num *x) {
  const ph_nodeent *e = h->sys->nodes[num.node];
  return num.counter == x->counter && e->incarnation == x->incarnation &&
         strcmp(e->name, x->name) == 0;
}

static ph_row *row_of(ph_hub *h, int id) {
  char text[16];
  int n = snprintf(text, sizeof text, "c%d", id);
  return ph__row_find(h, text, (size_t)n);
}

bool sim_holds(ph_hub *h, const sim_num *x, bool ended) {
  const ph_row *r = row_of(h, x->id);
  for (const ph_intent *in = r && !ended ? r->live : NULL; in; in = in->next)
    if (is_number(h, in->num, x)) return true;
  for (const ph_list *l = h->registry.requesters.next; ended && l != &h->registry.requesters;
       l = l->next) {
    const ph_requester *q = PH_CONTAINER(l, ph_requester, list);
    if (q->incarnation == x->incarnation && q->name_len == strlen(x->name) &&
        memcmp(q->name, x->name, q->name_len) == 0)
      return ph_ranges_has(&q->ended, x->counter);
  }
  return false;
}

static int holders(const sim *s, const sim_num *x, bool ended, int but) {
  int n = 0;
  for (int i = 0; i < s->w->count; i++) {
    ph_hub *h = i == but ? NULL : sim_member(s, i);
    n += h && sim_holds(h, x, ended);
  }
  return n;
}

/* Has it been told, and not read yet? Nobody waits for it, and what it acknowledges counts. */
bool sim_is_sealed(const sim *s, int i) {
  return s->w->n[i].up && ph_seal_is_set(&s->w->n[i].node.seal);
}

static int a_holder(const sim *s, const sim_num *x, int but) {
  int i = 0;
  while (i == but || !sim_member(s, i) || !sim_holds(sim_hub(s, i), x, false)) i++;
  return i;
}

/* a: the stop that may have ended it, NULL: something else */
static void may_end(sim_num *x, const sim_act *a) {
  x->ender = x->may_end ? NULL : a;
  x->may_end = true;
}

/* Any member of that hub's view may be the arbiter of the next start. */
static bool has_ended_in_view(const sim *s, ph_hub *h, const sim_num *x) {
  for (int i = 0; i < s->w->count; i++) {
    ph_hub *other = sim_hub(s, i);
    if (other && other->view.hash == h->view.hash && !sim_holds(other, x, true)) return false;
  }
  return sim_holds(h, x, true);
}

static sim_num *num_new(sim *s, int id, int host, uint64_t counter, char kind) {
  sim_num *x = calloc(1, sizeof *x);
  const hs_node *n = &s->w->n[host];
  *x = (sim_num){.next = s->nums[id],
                 .counter = counter,
                 .incarnation = n->incarnation,
                 .id = id,
                 .host = host,
                 .end_host = -1,
                 .kind = kind};
  snprintf(x->name, sizeof x->name, "%s", n->name);
  s->nums[id] = x;
  int k = 0;
  for (const sim_num *y = x->next; y && k < SIM_KNOWN; y = y->next)
    if (y->ran && has_ended_in_view(s, n->hub, y)) x->follows[k++] = y;
  for (const sim_act *a = s->acts; a; a = a->next)
    if (a->kind == PH_OP_STOP && id >= a->from && id < a->from + a->n) may_end(x, NULL);
  /* with clocks that differ a late stop may be younger than what was asked for after it */
  for (const sim_range *r = s->weather & SIM_SKEW ? s->open : NULL; r; r = r->next)
    if (id >= r->from && id < r->from + r->n) may_end(x, NULL);
  return x;
}

void sim_num_free(sim *s, sim_num *x) {
  sim_num **at = &s->nums[x->id];
  while (*at != x) at = &(*at)->next;
  *at = x->next;
  for (sim_num *y = s->nums[x->id]; y; y = y->next)
    for (int k = 0; k < SIM_KNOWN; k++)
      if (y->follows[k] == x) y->follows[k] = NULL;
  free(x);
}

/* doc/guarantees.md: once the loss of a majority has been reported, a stopped child may come back,
 * because its tombstone is gone. It needs a new start if some node remembers the end of the old
 * one. Without that report the new start stays unknown here, and fails the history.
 * During a fault, a start whose function has failed on one node, or whose outcome is open, may have
 * run and saved before its requester withdraws it. That state is kept too
 * (doc/hubs/hub_guarantees.md, "Starts and stops"). */
void sim_revived(sim *s, const hs_node *n, int id) {
  if (id >= SIM_IDS) return;
  const ph_reg *reg = row_of(n->hub, id)->reg;
  const sim_num *old = sim_num_of(s, n, id, reg->writer->handle->num);
  if (!old) return;
  bool has_failed_elsewhere = old->has_failed_in_fault && old->ran;
  if (!s->majority_lost && !has_failed_elsewhere) return;
  sim_num *x = num_new(s, id, n->host, n->hub->requests.next_start - 1, old->kind);
  x->fate = SIM_DONE;
  x->done_at = sim_now(s);
  x->lost = true;
  memcpy(x->guided, old->guided, sizeof x->guided);
}

/* another start of the same id, in another view, may have ended it */
static bool displaced(const sim *s, const sim_num *x) {
  for (const sim_num *y = s->nums[x->id]; y; y = y->next)
    if (y != x && (sim_displaces(s, y, x) || sim_may_supersede(s, y, x))) return true;
  return false;
}

static bool is_owed(const sim_num *x) {
  return x->fate == SIM_DONE && !x->may_end && !x->lost;
}

/* A start that supersedes this one keeps the id known, unless it may be gone itself. */
static bool may_leave_no_start(const sim *s, const sim_num *x) {
  for (const sim_num *y = s->nums[x->id]; y; y = y->next)
    if (y != x && (sim_displaces(s, y, x) || (!is_owed(y) && sim_may_supersede(s, y, x))))
      return true;
  return false;
}

bool sim_must_be_known(const sim *s, int id, uint64_t at) {
  for (const sim_num *x = s->nums[id]; x; x = x->next)
    if (is_owed(x) && x->done_at <= at && !may_leave_no_start(s, x)) return true;
  return false;
}

/* Host i ends, and with it what no other knows. */
void sim_lost(sim *s, int i) {
  ph_hub *h = sim_hub(s, i);
  sim_static_lost(s, i);
  for (int id = 0; id < SIM_IDS; id++)
    for (sim_num *x = s->nums[id]; x; x = x->next) {
      if (x->lost) continue;
      bool ended = x->must_end || x->fate == SIM_ERROR;
      bool knew = (h && sim_holds(h, x, ended)) || x->end_host == i || sim_is_sealed(s, i);
      if (knew && !ended && x->host == i && holders(s, x, ended, i) == 1) {
        sim_count(s, "one node alone knows the start that a crashed one asked for");
        s->heir = a_holder(s, x, i);
      }
      if (!knew || holders(s, x, ended, i) > 0) continue;
      TELL(s, i, "it alone knew that c%d %s %llx has %s", id, x->name,
           (unsigned long long)x->counter, ended ? "ended" : "begun");
      x->lost = true;
      s->lost_starts[id] |= sim_start_bit(x->counter);
      if (ended) s->told[id] = (sim_told){0};
      sim_count(s, ended ? "the last who knew of an end crashes"
                         : "the last who knew of a start crashes");
    }
}

/* May some hub know more than its registry shows? One that is sealed has yet to read it. One that
 * has just left, too, without an heir, has taken it along. */
static bool some_hide(const sim *s, int but) {
  for (int i = 0; i < s->w->count; i++) {
    const sim_node *x = &s->n[i];
    bool left_alone = x->leave_at && s->w->n[i].stopped && !x->departing && x->heirs == 0;
    if (i != but && (left_alone || (sim_member(s, i) && sim_is_sealed(s, i)))) return true;
  }
  return false;
}

/* Its hub has left: what it knew, others know, if there are any. If that cannot be seen yet, the
 * start still counts: later checks fail unless some node has it then. */
void sim_left(sim *s, int i) {
  if (s->finale) return; /* nobody is left to know anything */
  bool alone = s->n[i].heirs == 0, hidden = some_hide(s, i);
  s->losses++;
  sim_static_lost(s, -1);
  for (int id = 0; id < SIM_IDS; id++)
    for (sim_num *x = s->nums[id]; x; x = x->next) {
      if (x->lost) continue;
      bool ended = x->must_end || x->fate == SIM_ERROR;
      if (holders(s, x, ended, -1) > 0) continue;
      bool owed = x->fate == SIM_DONE && !x->may_end && !alone && !s->oom && !displaced(s, x);
      if (owed && hidden) continue;
      if (owed)
        sim_fail(s, "c%d %s %llx was started, and nobody knows it now that node %d has left", id,
                 x->name, (unsigned long long)x->counter, i);
      x->lost = true;
      s->lost_starts[id] |= sim_start_bit(x->counter);
    }
}

void sim_own_end(sim *s, const hs_kid *k) {
  sim_num *x = sim_num_of(s, k->n, k->id, k->num);
  const ph_row *r = row_of(k->n->hub, k->id);
  may_end(x, NULL);
  x->has_finished |= s->finishing == k;
  /* without memory it starts again */
  if (!r || !r->child || r->child->proc != k->proc || s->oom) return;
  /* One that is being stopped may only obey, or have handed over its state. */
  bool works = r->child->state == PH_CH_RUNNING || r->child->state == PH_CH_HOLDING;
  if (!works && s->finishing != k) return;
  /* A durable child ends with its tombstone, which an instance that was replaced cannot write. */
  if (s->w->durable && !sim_calm(s)) return;
  x->must_end = true;
  x->lost = false;
  x->end_host = k->n->host;
}

/* ---- Operations */

static sim_act *act_new(sim *s, ph_op_kind kind, int node, int from, int n) {
  sim_act *a = calloc(1, sizeof *a);
  *a = (sim_act){.kind = kind,
                 .from = from,
                 .n = n,
                 .node = node,
                 .calm = sim_calm(s),
                 .at = sim_now(s),
                 .losses = s->losses,
                 .faults = s->fault_count,
                 .next = s->acts};
  a->nums = calloc((size_t)n * (kind == PH_OP_STOP ? SIM_KNOWN : 1), sizeof(sim_num *));
  s->acts = a;
  s->sum->acts++;
  s->sum->ids += (uint64_t)n;
  return a;
}

static void act_free(sim *s, sim_act *a) {
  sim_act **at = &s->acts;
  while (*at != a) at = &(*at)->next;
  *at = a->next;
  hs_op_end(&a->op);
  free(a->nums);
  free(a);
}

/* not even begun, for lack of memory */
static void refused(sim *s, sim_act *a, int err) {
  TELL(s, a->node, "refused: %s", ph_err_text(err));
  bool partitioned = err == PH_EPARTITIONED && s->weather & SIM_QUORUM;
  if (!partitioned && (err != PH_ENOMEM || !s->oom)) sim_fail(s, "refused: %s", ph_err_text(err));
  act_free(s, a);
}

void sim_start(sim *s, int node, int from, int n, const char *fn, const char *restart) {
  TELL(s, node, "starts c%d..%d (%s, %s)", from, from + n - 1, fn, restart);
  int8_t guided[SIM_COPIES_MOST];
  if (s->guided && !sim_guide(s, node, guided)) return;
  sim_act *a = act_new(s, PH_OP_START, node, from, n);
  s->w->tag = fn[0] == 'o' ? NULL : fn;
  int err = hs_start(s->w, node, &a->op, from, n, fn, restart);
  if (err) {
    refused(s, a, err);
    return;
  }
  for (int i = 0; i < n; i++) {
    a->nums[i] = num_new(s, from + i, node, a->op.base + (uint64_t)i, fn[0]);
    if (s->guided) memcpy(a->nums[i]->guided, guided, sizeof guided);
  }
}

static void knows(sim *s, sim_act *a) {
  ph_hub *h = s->w->n[a->node].hub;
  for (int i = 0; a->from < SIM_IDS && i < a->n; i++) {
    int k = 0;
    sim_shaken(s, a->from + i);
    for (sim_num *x = s->nums[a->from + i]; x; x = x->next) {
      may_end(x, x->fate == SIM_DONE ? a : NULL);
      if (k < SIM_KNOWN && x->fate != SIM_ERROR && sim_holds(h, x, false))
        a->nums[i * SIM_KNOWN + k++] = x;
    }
  }
}

void sim_stop(sim *s, int node, int from, int n) {
  TELL(s, node, "stops c%d..%d", from, from + n - 1);
  sim_act *a = act_new(s, PH_OP_STOP, node, from, n);
  knows(s, a);
  int err = hs_stop(s->w, node, &a->op, from, n);
  if (err) refused(s, a, err);
}

/* ---- Answers */

static const char *outcome(const hs_op *o, int i) {
  if (o->ok[i] == 1) return "done";
  return o->err[i] ? ph_err_code(o->err[i]) : "failed";
}

/* Has a hub ended since this was asked for? One that has just left is counted in the next step. */
static bool lost_since(const sim *s, const sim_act *a) {
  for (int i = 0; i < s->w->count; i++)
    if (s->n[i].leave_at && !s->n[i].departing && s->w->n[i].stopped) return true;
  return s->losses != a->losses;
}

/* An observer is none of the two nodes that are to know what it is told. The member that tells it
 * may have been alone a moment ago. */
bool sim_enough(const sim *s, const sim_act *a, int holders) {
  const ph_hub *h = s->w->n[a->node].hub;
  size_t others = h->members.others;
  bool changes = !a->calm || a->faults != s->fault_count;
  if (lost_since(s, a)) return true;
  return holders >= 2 || others == 0 || (ph__observes(h) && (changes || (size_t)holders >= others));
}

/* An answer rests on two nodes that know it, unless its node is alone in view, or nobody else had
 * answered when its time was over; one of the two may have crashed since it said so. */
static void check_holders(sim *s, const sim_act *a, const sim_num *x, bool ended) {
  ph_hub *h = s->w->n[a->node].hub;
  int n = holders(s, x, ended, -1);
  for (int i = 0; i < s->w->count; i++) n += sim_is_sealed(s, i);
  if (sim_enough(s, a, n) || (!ended && displaced(s, x))) return;
  if (a->op.op->alone) return;
  if (ended && n == 0) return; /* there was nothing to withdraw */
  sim_fail(s, "node %d is told that c%d %s %llx has %s, and only %d of its %zu others know",
           a->node, x->id, x->name, (unsigned long long)x->counter, ended ? "ended" : "begun", n,
           h->members.others);
}

/* where few starts at a time are allowed, those that never end may take all the room */
bool sim_roomy(const sim *s) {
  return s->w->config.max_concurrent_starts > SIM_IDS;
}

bool sim_is(const sim *s, int id, char kind) {
  for (const sim_num *x = id < SIM_IDS ? s->nums[id] : NULL; x; x = x->next)
    if (x->kind == kind) return true;
  return false;
}

/* Has a start of this id reason to wait? One that never ends holds up those that meet it. */
static bool may_wait(const sim *s, int id) {
  for (const sim_num *x = id < SIM_IDS ? s->nums[id] : NULL; x; x = x->next)
    if (x->kind == 'n') return true;
  return s->guided /* its node may have left */ || (s->w->durable && sim_replicas_lack_nodes(s));
}

/* Was a slow start function still at work when the request's time was over? One fits into that
 * time, but a second may follow it: if the first was withdrawn, or given up by a leaver. */
static bool still_starting(const sim *s, const sim_act *a, int id) {
  uint64_t start = PH_MS(s->w->slow_start_ms), timeout = PH_MS(hs_options.timeout);
  if (2 * start < timeout) return false;
  for (const sim_num *x = id < SIM_IDS ? s->nums[id] : NULL; x; x = x->next)
    if (x->kind == 's' && x->called_at + start >= a->at + timeout) return true;
  return false;
}

static void check_error(sim *s, const sim_act *a, int id, int err, const sim_num *x) {
  const char *why = NULL;
  if (s->oom) return;
  switch (err) {
  case 0:
    if (x->kind != 'f' && x->kind != 'm') why = "its start function does not fail";
    break;
  case PH_EALREADY:
    if (s->nums[id] == x && !x->next) why = "there was no other";
    break;
  case PH_ENOTFOUND:
    if (x && !x->may_end && !displaced(s, x)) why = "nobody stopped it";
    break;
  case PH_ENODETIMEOUT:
    if (still_starting(s, a, id)) break;
    if (!may_wait(s, id) && a->calm && a->faults == s->fault_count && sim_roomy(s))
      why = "nothing hindered it";
    break;
  case PH_EPARTITIONED:
    if (!(s->weather & SIM_QUORUM)) why = "it needs no quorum";
    break;
  case PH_ENOMODULE:
    if (!(s->weather & SIM_LACKS))
      why = "no node lacks anything";
    else if (a->calm && a->faults == s->fault_count && sim_is_there(s, x->kind))
      why = "a node can start it";
    break;
  case PH_ENOTALIVE:
    if (!s->w->n[a->node].hub->life.stops) why = "its hub does not stop";
    break;
  default:
    why = "that is no such error";
  }
  if (why)
    sim_fail(s, "node %d: c%d: %s, but %s", a->node, id, err ? ph_err_code(err) : "failed", why);
}

/* After these errors a child that saves may have run, and may have answered others. */
static bool leaves_outcome_open(int err) {
  return err == PH_ENODETIMEOUT || err == PH_EPARTITIONED || err == PH_ENOTALIVE;
}

static bool may_have_started(const sim *s, int err) {
  return s->w->durable && leaves_outcome_open(err);
}

static void start_answered(sim *s, sim_act *a, int i) {
  sim_num *x = a->nums[i];
  const hs_op *o = &a->op;
  if (o->cut_off) {
    x->fate = SIM_UNKNOWN;
    return;
  }
  if (o->ok[i] == 1) {
    x->fate = SIM_DONE;
    x->done_at = sim_now(s);
    if (sim_below(s, 4) == 0) s->asked = x->id;
    if (!x->ran)
      sim_fail(s, "c%d %s %llx was started, but never ran", x->id, x->name,
               (unsigned long long)x->counter);
    if (!x->may_end) check_holders(s, a, x, false);
    return;
  }
  x->fate = may_have_started(s, o->err[i]) ? SIM_UNKNOWN : SIM_ERROR;
  bool is_undisturbed = a->calm && a->faults == s->fault_count;
  x->has_failed_in_fault = (o->err[i] == 0 || leaves_outcome_open(o->err[i])) && !is_undisturbed;
  if (o->err[i] != PH_EALREADY) sim_shaken(s, x->id);
  check_error(s, a, x->id, o->err[i], x);
  if (x->fate == SIM_ERROR && o->op->rows[i].is_repeated) check_holders(s, a, x, true);
}

/* runs it on a node that acts on the view of node `at`? */
static bool runs_in_view(const sim *s, int at, const sim_num *x) {
  const ph_hub *h = s->w->n[at].hub;
  for (int i = 0; h->view.agreed && i < s->w->count; i++) {
    const hs_node *n = &s->w->n[i];
    const ph_hub *o = sim_hub(s, i);
    if (!o || !o->view.agreed || o->view.hash != h->view.hash || !s->w->live[i][x->id]) continue;
    /* on its way there, it handles nothing yet, and is about to hear that its move is off */
    const ph_row *r = hs_row(s->w, i, x->id);
    if (r && r->child && ph__own_fact(r->child)->state == PH_FACT_ARRIVING) continue;
    PH_EACH(const hs_kid, k, &n->kids, list)
      if (k->id == x->id && is_number(o, k->num, x)) return true;
  }
  return false;
}

/* Had the node that asked for this stop heard of all instances? Others may begin before they hear
 * of the stop, and end by it. News goes over as many links as there are nodes at most. */
static bool heard_before(const sim *s, const sim_act *a, int id) {
  int far_us = s->delayed_us > s->far_us ? s->delayed_us : s->far_us;
  return s->began_at[id] + (uint64_t)(s->w->count * far_us) * 1000 < a->at;
}

static void stop_answered(sim *s, sim_act *a, int i) {
  const hs_op *o = &a->op;
  int id = a->from + i;
  bool done = o->ok[i] == 1;
  if (!done) check_error(s, a, id, o->err[i], NULL);
  if (!done && o->err[i] != PH_ENOTFOUND) return;
  if (done && id >= SIM_IDS) sim_static_stopped(s, a, id);
  /* An observer that has seen no member for a while has forgotten the children. */
  bool forgot = !sim_member(s, a->node) && a->faults != s->fault_count;
  for (int k = 0; k < SIM_KNOWN; k++) {
    sim_num *x = a->nums[i * SIM_KNOWN + k];
    if (!x) break;
    if (sim_holds(s->w->n[a->node].hub, x, false))
      sim_fail(s, "c%d %s %llx was stopped, but lives where that was answered", id, x->name,
               (unsigned long long)x->counter);
    if (!done && !forgot && x->ender == a && !x->lost && !displaced(s, x) && !s->oom)
      sim_fail(s, "c%d %s %llx was there when node %d asked for its stop, and is not found", id,
               x->name, (unsigned long long)x->counter, a->node);
    if (!done) continue;
    /* otherwise it may have come into view after this row, and before the last one, was settled */
    /* the child of a start that was withdrawn may just have begun, and ends by that */
    bool sure =
        x->fate == SIM_DONE && a->calm && a->faults == s->fault_count && heard_before(s, a, id);
    if (sure && runs_in_view(s, a->node, x))
      sim_fail(s, "c%d %s %llx was stopped, but runs in the view of node %d", id, x->name,
               (unsigned long long)x->counter, a->node);
    check_holders(s, a, x, true);
    x->must_end = true;
    x->lost = holders(s, x, true, -1) == 0 && x->lost;
  }
}

static void maybe_kill(sim *s, const sim_act *a) {
  if (!(s->weather & SIM_CRASHES) || s->kill || s->resting || sim_below(s, 12) || sim_ables(s) < 3)
    return;
  s->kill = true;
  s->kill_host = sim_below(s, 2) ? a->node : sim_below(s, s->w->count);
}

void sim_op_done(sim *s, hs_op *o) {
  sim_act *a = PH_CONTAINER(o, sim_act, op);
  for (int i = 0; i < a->n; i++) {
    TELL(s, a->node, "%s of c%d: %s%s", a->kind == PH_OP_START ? "start" : "stop", a->from + i,
         outcome(o, i), o->cut_off ? " (nobody heard it)" : "");
    sim_mix(s, a->node, o->ok[i] * 256 + o->err[i] + 128);
    /* Even if nobody hears the answer: a stop that meets a newer list is repeated, and may have
     * ended the child of that list by now. */
    if (a->kind == PH_OP_STOP && a->from + i >= SIM_IDS) sim_static_stop_over(s, a->from + i);
    if (a->kind == PH_OP_START)
      start_answered(s, a, i);
    else if (!o->cut_off)
      stop_answered(s, a, i);
    bool open = o->cut_off || (o->ok[i] != 1 && o->err[i] != PH_ENOTFOUND);
    if (a->kind == PH_OP_STOP && open) {
      sim_range *r = calloc(1, sizeof *r);
      *r = (sim_range){a->from + i, 1, s->open};
      s->open = r;
    }
  }
  if (!o->cut_off) maybe_kill(s, a);
  act_free(s, a);
}

/* ---- What is drawn */

static void draw_start(sim *s, int node, int from, int n) {
  static const char *const fns[] = {"ok",   "ok",   "ok",    "ok",    "slow", "slow",
                                    "lazy", "fail", "maybe", "brief", "deaf", "never"};
  static const char *const restarts[] = {"permanent", "permanent", "transient", "temporary"};
  const char *fn = fns[sim_below(s, 12)];
  if (fn[0] == 'n' || fn[0] == 'd') n = 1 + n / 8;
  sim_start(s, node, from, n, fn, restarts[sim_below(s, 4)]);
}

/* A stop that may come after the start that is asked for when it has been given up: who is to
 * answer both is stopped meanwhile. */
static void late_stop(sim *s, int node, int from, int n) {
  char id[16];
  int len = snprintf(id, sizeof id, "c%d", from);
  sim_stop(s, node, from, n);
  const ph_member *m = ph__arbiter_of(s->w->n[node].hub, ph_ring_hash(id, (size_t)len));
  int at = m ? hs_node_at(s->w, m->node->name, m->node->incarnation) : -1;
  if (at >= 0 && at != node && sim_able(s, at) && sim_ables(s) >= 3)
    sim_pause(s, at, 1000 + (uint64_t)sim_below(s, 5000));
  sim_run(s, (uint64_t)sim_below(s, 5000));
  int other = sim_some(s);
  if (other >= 0) draw_start(s, other, from, n);
}

void sim_draw_ops(sim *s) {
  int node = sim_some(s);
  if (node < 0) return;
  int most = s->few ? 2 : 20, ids = s->few ? FEW : SIM_IDS;
  int n = 1 + sim_below(s, most), from = sim_below(s, ids - most), what = sim_below(s, 9);
  if (what == 8 && s->weather & SIM_PAUSES) {
    late_stop(s, node, from, n);
    return;
  }
  if (what == 7 && sim_below(s, 4) == 0) {
    n = 1 + sim_below(s, 2);
    sim_static_stop(s, node, sim_below(s, SIM_STATIC + 1 - n), n);
    return;
  }
  if (what == 7) {
    sim_stop(s, node, from, n);
    return;
  }
  draw_start(s, node, from, n);
  if (what >= 3) return;
  int other = sim_some(s);
  if (other < 0) return;
  if (what == 0) { /* the same from two at once */
    draw_start(s, other, from, n);
    return;
  }
  sim_run(s, (uint64_t)sim_below(s, what == 1 ? 3 : 300));
  if (sim_able(s, other)) sim_stop(s, other, from, n);
}

void sim_child_ends(sim *s) {
  static const char *const reasons[] = {"oops", "normal", "shutdown"};
  int id = sim_below(s, SIM_IDS);
  for (int i = 0; i < SIM_IDS && !s->w->runs[id]; i++) id = (id + 1) % SIM_IDS;
  if (!s->w->runs[id]) return;
  for (int i = 0; i < s->w->count; i++) { /* paused ones, or those about to stop: not now */
    if (!s->w->live[i][id]) continue;
    const ph_row *r = sim_able(s, i) ? hs_row(s->w, i, id) : NULL;
    if (!r || !r->live || !r->child || !r->child->proc) return;
  }
  int node = sim_some(s); /* speaks to it before and after, and will be heard */
  for (int i = 0; i < 3 && node >= 0; i++) sim_cast(s, node, id, 8);
  if (sim_below(s, 2)) sim_run(s, 0);
  TELL(s, -1, "c%d is killed", id);
  hs_kill_child(s->w, id, reasons[sim_below(s, 3)]);
  for (int i = 0; i < 3 && node >= 0; i++) sim_cast(s, node, id, 8);
  if (s->calm && sim_below(s, 4) == 0) sim_run(s, 25000); /* no fault excuses what is missing */
}
