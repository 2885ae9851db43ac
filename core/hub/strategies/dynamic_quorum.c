/* Dynamic quorum: a hub runs children while enough of the nodes that it has seen lately are in its
 * view.
 *
 * A node that has gone counts for threshold_time. While a hub is partitioned it forgets none, or
 * the smaller side of a long cut would run children in the end. Nodes that enter the view have to
 * count the same ones, so they are told.
 *
 * With forget_leavers, a hub that has a quorum forgets a member once that has completed its leave.
 * phub.strategy gives that option by default. Here its default stays false, because that is what
 * the strategy means when a node of 0.10.0 announces it without the option.
 */
#include <math.h>

#include "hub/internal.h"

/* in a message; in the list, by what others say. Members that go are added to these. */
enum { NAMES_MOST = 65536, HEARD_MOST = 16384 };

typedef struct dynamic_quorum {
  double quorum_size, threshold_time, forget_leavers; /* the options */
  ph_seen_list seen;                                  /* `at`: since when one has been gone */
  bool lacks;                                         /* its last answer: there is no quorum */
  bool is_last; /* with forget_leavers: no other node counts, once those that leave have gone */
} dynamic_quorum;

static const ph_option options[] = {
    {.name = "quorum_size", .type = PH_OPTION_NUMBER, .normal = NAN, .most = 100},
    {.name = "threshold_time", .type = PH_OPTION_NUMBER, .normal = 30, .most = HUGE_VAL},
    {.name = "forget_leavers", .type = PH_OPTION_BOOLEAN},
    {.name = NULL},
};

static int begin(void *self, ph_hub *h) {
  dynamic_quorum *s = self;
  const dynamic_quorum *before = ph__partition_before(h, "dynamic_quorum");
  s->lacks = ph__partitioned(&h->self);
  return ph__seen_begin(h, &s->seen, before ? &before->seen : NULL);
}

static void end(void *self, ph_hub *h) {
  ph__seen_end(h, &((dynamic_quorum *)self)->seen);
}

/* ---- What the others are told: the lost nodes, and for how long they have been lost, in ms. Those
 * of a partitioned hub count anew. */

static int tell(const dynamic_quorum *s, ph_hub *h, ph_member *to) {
  ph_buf b;
  uint32_t count = 0;
  uint64_t now = ph_now(h->env);
  bool is_idle = ph__partition_before(h, "dynamic_quorum") != s; /* consulted, while it applies */
  PH_EACH(ph_seen, x, &s->seen.all, list) count += x->gone;
  if (count == 0 || is_idle) return 0;
  ph__strategy_says(h, "dynamic_quorum", &b, 1);
  ph_w_array(&b, 2 * count);
  PH_EACH(const ph_seen, x, &s->seen.all, list) {
    if (!x->gone) continue;
    ph_w_str(&b, x->name, x->len);
    ph_w_uint(&b, s->lacks ? 0 : (now - x->at) / PH_MS(1));
  }
  return ph__send(h, to, &b);
}

static int heard(void *self, ph_hub *h, ph_member *, ph_reader *r) {
  dynamic_quorum *s = self;
  const ph_nodeent *own = h->self.node;
  uint32_t n;
  uint64_t now = ph_now(h->env);
  if (ph_r_array(r, &n) || n % 2 || n / 2 > NAMES_MOST) return PH_EMALFORMED;
  for (; n > 0; n -= 2) {
    const char *name;
    size_t len;
    uint64_t ms;
    if (ph_r_str(r, &name, &len, PH_MAX_ID) || ph_r_uint(r, &ms)) return PH_EMALFORMED;
    ph_seen *x = ph__seen_find(h, &s->seen, name, len);
    bool in_view = x ? !x->gone : ph_same(own->name, own->name_len, name, len);
    if (in_view || (!x && ph_index_count(&s->seen.at) >= HEARD_MOST)) continue;
    if (!x) x = ph__seen_get(h, &s->seen, name, len);
    if (!x) return PH_ENOMEM;
    uint64_t at = ms < now / PH_MS(1) ? now - PH_MS(ms) : 0;
    if (!x->gone || x->at < at) x->at = at;
    x->gone = true;
  }
  return 0;
}

/* ---- Counting */

/* The member's hub has said goodbye. A leaver whose node goes down first may be cut off. */
static bool has_completed_leave(const ph_member *m) {
  return m->leaving && m->node->peer != 0;
}

static int node(void *self, ph_hub *h, ph_member *m, bool up) {
  dynamic_quorum *s = self;
  ph_seen *x = up && tell(s, h, m) ? NULL : ph__seen_node(h, &s->seen, m->node, up);
  if (!x) return up ? PH_ENOMEM : 0;
  x->at = ph_now(h->env);
  bool forgets = !up && s->forget_leavers != 0 && !s->lacks && has_completed_leave(m);
  if (forgets) ph__seen_forget(h, &s->seen, x);
  return 0;
}

static void again(void *self, ph_hub *h, ph_member *m) {
  if (tell(self, h, m)) ph__oom(h);
}

static size_t lost(dynamic_quorum *s, ph_hub *h) {
  double now = (double)ph_now(h->env);
  size_t n = 0;
  PH_EACH_SAFE(ph_seen, x, &s->seen.all, list) {
    bool late = now - (double)x->at > s->threshold_time * 1e9;
    if (x->gone && late && !s->lacks)
      ph__seen_forget(h, &s->seen, x);
    else
      n += x->gone;
  }
  return n;
}

/* Guests have no vote, so they keep no leaver in the roster. */
static size_t count_staying(const ph_hub *h) {
  size_t staying = !h->self.leaving && !ph__is_guest(&h->self);
  PH_EACH(const ph_member, m, &h->members.all, all)
    staying += ph__runs_hub(m) && !m->leaving && !ph__is_guest(m);
  return staying;
}

static bool may_run(void *self, ph_hub *h) {
  dynamic_quorum *s = self;
  double here = (double)h->members.others + 1, all = here + (double)lost(s, h);
  bool had = !s->lacks;
  s->is_last = s->forget_leavers != 0 && all == here && count_staying(h) <= 1;
  s->lacks = 100 * here < s->quorum_size * all;
  /* Others that have just forgotten a node must come to the same answer. */
  if (s->lacks && had && tell(s, h, NULL)) ph__oom(h);
  return ph__has_found_cluster(h) && !s->lacks;
}

/* The quorum follows the size of the cluster, and so does the roster, down to three members.
 * Only graceful leaves take it down to one. */
static size_t quorum(void *self) {
  return ((const dynamic_quorum *)self)->is_last ? 1 : 2;
}

static ph_headcount count_nodes(void *self, ph_hub *h) {
  dynamic_quorum *s = self;
  size_t present = h->members.others + 1;
  double all = (double)(present + lost(s, h));
  return (ph_headcount){.present = present, .needed = (size_t)ceil(s->quorum_size * all / 100)};
}

/* A node that is gone for good cannot be on the other side of a partition. */
static void forget(void *self, ph_hub *h, ph_key name) {
  dynamic_quorum *s = self;
  ph_seen *x = ph__seen_find(h, &s->seen, name.p, name.n);
  if (x && x->gone) ph__seen_forget(h, &s->seen, x);
  ph__kick(h);
}

const ph_partition_tolerance ph__dynamic_quorum = {
    .is = {.name = "dynamic_quorum",
           .version = 1,
           .options = options,
           .size = sizeof(dynamic_quorum),
           .begin = begin,
           .end = end,
           .heard = heard},
    .may_run = may_run,
    .quorum = quorum,
    .count = count_nodes,
    .node = node,
    .again = again,
    .forget = forget,
};
