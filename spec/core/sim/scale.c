/* How what a cluster costs grows with its nodes and with its children: whole nodes in one OS
 * process, over the simulated network, in simulated time.
 *
 *   scale NODES:CHILDREN ...
 *
 * Each row is a world of its own, in a process of its own. Of each: messages, bytes and CPU a node
 * (of all that it sends, and of the simulation with it) for a quiet minute, the start of 10,000
 * children, a node that joins and a node that crashes, the last three without what a quiet cluster
 * sends meanwhile. Behind each figure is its growth against the first row. Limits are limits of
 * growth; the exit status says whether they hold. */
#include <stdio.h>
#include <sys/resource.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

#include "hub/test/hubsim.h"

enum { LOOK = 100, LOOKS = 6000, STARTED = 10000, FIRST = 10, REST = 30000, MINUTE = 60000 };
enum { ROWS = 16 };

typedef enum { FORM, START, QUIET, JOIN, CRASH, PHASES } phase;
static const char *const phase_names[] = {"all nodes start", "start of 10000 children",
                                          "a quiet minute", "a node joins", "a node crashes"};

typedef struct figure {
  double messages, bytes, cpu, ms; /* a node; ms of simulated time */
} figure;

typedef struct row {
  int nodes, children;
  figure f[PHASES];
  double memory, peak; /* KB a node, MB of the process */
} row;

static hs world;

/* ---- measuring */

static double cpu_ms(void) {
  struct timespec t;
  clock_gettime(CLOCK_PROCESS_CPUTIME_ID, &t);
  return (double)t.tv_sec * 1000 + (double)t.tv_nsec / 1e6;
}

static double nodes_up(const hs *s) {
  int n = 0;
  for (int i = 0; i < s->count; i++) n += s->n[i].up;
  return n;
}

static figure totals(hs *s) {
  figure f = {.cpu = cpu_ms(), .ms = (double)ph_memnet_now(s->net) / 1e6};
  for (int i = 0; i < s->count; i++) {
    ph_cluster_stats st;
    if (!s->n[i].up) continue;
    ph_cluster_stats_get(s->n[i].c, &st);
    f.messages += (double)st.frames_out;
    f.bytes += (double)st.bytes_out;
  }
  return f;
}

static figure since(hs *s, figure a) {
  figure b = totals(s);
  double n = nodes_up(s);
  return (figure){(b.messages - a.messages) / n, (b.bytes - a.bytes) / n, (b.cpu - a.cpu) / n,
                  b.ms - a.ms};
}

/* All see the same, each child runs where it should, and nobody is at work. */
static bool rests(hs *s, int children) {
  const ph_hub *first = NULL;
  if (s->running != children || !hs_formed(s, NULL)) return false;
  for (int i = 0; i < s->count; i++) {
    const ph_hub *h = s->n[i].up ? s->n[i].hub : NULL;
    if (!h) continue;
    if (!first) first = h;
    if (h->children.starting || h->moves.count || h->reconcile.scan.at ||
        !ph_list_empty(&h->requests.ops) || (int)h->registry.live_count != children ||
        h->registry.top != first->registry.top)
      return false;
  }
  return true;
}

static void until_rest(hs *s, int children) {
  for (int i = 0; !rests(s, children); i++) {
    if (i == LOOKS) {
      hs_dump(s);
      fail_msg("no rest");
    }
    hs_ms(s, LOOK);
  }
}

/* ---- what is measured */

/* how far a long run is */
static void tell(const row *r, phase p) {
  const figure *f = &r->f[p];
  fprintf(stderr, "%d:%d: %s: %.0f messages, %.0f bytes, %.2f ms a node; %.0f s of CPU so far\n",
          r->nodes, r->children, phase_names[p], f->messages, f->bytes, f->cpu, cpu_ms() / 1000);
}

/* In groups: when all come at once most of the traffic is about who is not there yet, and all of it
 * is in memory at one time. */
static void form(hs *s, int nodes) {
  while (s->count < nodes) {
    int from = s->count, more = from / 5 > FIRST ? from / 5 : FIRST;
    for (int i = 0; i < more && s->count < nodes; i++) {
      int x = hs_add_alone(s);
      if (x > 0) hs_join(s, x, from ? i % from : 0);
    }
    until_rest(s, 0);
  }
}

static void start(hs *s, int node, int from, int n) {
  hs_op o;
  if (n == 0) return;
  assert_int_equal(hs_start(s, node, &o, from, n, "ok", "permanent"), 0);
  hs_op_wait(s, &o, 600000);
  assert_int_equal(o.started, n);
  hs_op_end(&o);
  until_rest(s, from + n);
}

static void right(hs *s) {
  bool ok = hs_quiet(s, NULL);
  if (!ok) hs_dump(s);
  assert_true(ok);
}

/* without what a quiet cluster sends in that time */
static void subtract(figure *f, const figure *quiet) {
  double part = f->ms / quiet->ms;
  double *x[] = {&f->messages, &f->bytes, &f->cpu};
  const double y[] = {quiet->messages, quiet->bytes, quiet->cpu};
  for (int i = 0; i < 3; i++) *x[i] = *x[i] > y[i] * part ? *x[i] - y[i] * part : 0;
}

static double memory(const hs *s) {
  double sum = 0;
  for (int i = 0; i < s->count; i++)
    if (s->n[i].up) sum += (double)(s->n[i].te.bytes + s->n[i].mem.bytes);
  return sum / nodes_up(s) / 1024;
}

static void measure(row *r) {
  hs *s = &world;
  hs_init_large(s, 1, r->nodes + 1, r->children);
  figure at = totals(s);
  form(s, r->nodes);
  r->f[FORM] = since(s, at);
  tell(r, FORM);
  start(s, 0, 0, r->children - STARTED);
  at = totals(s);
  start(s, r->nodes / 2, r->children - STARTED, STARTED);
  r->f[START] = since(s, at);
  tell(r, START);
  hs_ms(s, REST);
  r->memory = memory(s);
  at = totals(s);
  hs_ms(s, MINUTE);
  r->f[QUIET] = since(s, at);
  tell(r, QUIET);
  right(s);

  at = totals(s);
  hs_add(s);
  hs_ms(s, LOOK);
  until_rest(s, r->children);
  r->f[JOIN] = since(s, at);
  tell(r, JOIN);
  right(s);

  at = totals(s);
  figure gone = {0};
  ph_cluster_stats st;
  ph_cluster_stats_get(s->n[1].c, &st);
  gone.messages = (double)st.frames_out;
  gone.bytes = (double)st.bytes_out;
  hs_crash(s, 1);
  at.messages -= gone.messages;
  at.bytes -= gone.bytes;
  hs_ms(s, LOOK);
  until_rest(s, r->children);
  r->f[CRASH] = since(s, at);
  tell(r, CRASH);
  right(s);
  const phase events[] = {START, JOIN, CRASH};
  for (int i = 0; i < 3; i++) subtract(&r->f[events[i]], &r->f[QUIET]);
  struct rusage used;
  getrusage(RUSAGE_SELF, &used);
  r->peak = (double)used.ru_maxrss / 1024;
  hs_end(s);
}

/* in a process of its own, whose memory goes with it */
static bool measure_apart(row *r) {
  int ends[2], status;
  if (pipe(ends)) return false;
  fflush(stdout);
  pid_t pid = fork();
  if (pid < 0) return false;
  if (pid == 0) {
    close(ends[0]);
    measure(r);
    _exit(write(ends[1], r, sizeof *r) == sizeof *r ? 0 : 1);
  }
  close(ends[1]);
  bool whole = read(ends[0], r, sizeof *r) == sizeof *r;
  close(ends[0]);
  return waitpid(pid, &status, 0) == pid && status == 0 && whole;
}

/* ---- showing and judging */

static double growth(double a, double b) {
  return a > 0 ? b / a : 0;
}

static void show(const row *rows, int n) {
  for (int p = 0; p < PHASES; p++) {
    printf("\n%s\n%8s %9s %9s  %12s %7s %14s %7s %10s %7s\n", phase_names[p], "nodes", "children",
           "took ms", "messages", "", "bytes", "", "CPU ms", "");
    const figure *a = &rows[0].f[p];
    for (int i = 0; i < n; i++) {
      const figure *f = &rows[i].f[p];
      printf("%8d %9d %9.0f  %12.0f %6.2fx %14.0f %6.2fx %10.2f %6.2fx\n", rows[i].nodes,
             rows[i].children, f->ms, f->messages, growth(a->messages, f->messages), f->bytes,
             growth(a->bytes, f->bytes), f->cpu, growth(a->cpu, f->cpu));
    }
  }
  printf("\nmemory\n%8s %9s %12s %14s\n", "nodes", "children", "KB a node", "MB in all, most");
  for (int i = 0; i < n; i++)
    printf("%8d %9d %12.0f %14.0f\n", rows[i].nodes, rows[i].children, rows[i].memory,
           rows[i].peak);
}

static int broken;

static void limit(const row *a, const row *b, const char *what, double x, double y, double most) {
  bool ok = y <= most;
  broken += !ok;
  if (!ok)
    printf("TOO MUCH: %s, from %d nodes and %d children to %d and %d: %.0f to %.0f, at most %.0f\n",
           what, a->nodes, a->children, b->nodes, b->children, x, y, most);
}

enum { LINK_BYTES = 1024 };

/* More nodes: messages a node grow no faster than its links, and so do bytes, beyond those that are
 * the children's. */
static void judge_nodes(const row *a, const row *b) {
  double links = (b->nodes - 1.0) / (a->nodes - 1.0), more = b->nodes - a->nodes;
  for (int p = START; p < PHASES; p++) {
    const figure *x = &a->f[p], *y = &b->f[p];
    limit(a, b, phase_names[p], x->messages, y->messages, x->messages * links * 1.2);
    double bytes = p == QUIET ? x->bytes * links * 1.05 : x->bytes * 1.2 + more * LINK_BYTES;
    limit(a, b, phase_names[p], x->bytes, y->bytes, bytes);
  }
}

/* The two facts about a child, as ph__w_fact packs them. Each has the child's id, whose length
 * depends on the number of children, and the second has the serial of a process. */
static int bytes_of_two_facts(const row *r) {
  enum { STATE_AND_NUMBER = 11, NO_SERIAL = 3 }; /* the latter with its share of the framing */
  int id = 1 + snprintf(NULL, 0, "c%d", r->children - 1);
  int serial = r->children / r->nodes > UINT16_MAX ? 5 : 3;
  return 2 * (id + STATE_AND_NUMBER) + NO_SERIAL + serial;
}

/* A survivor tells each peer of each child that it takes over one fact, that it runs, and since
 * when; or two: it starts so many in a turn, and those that wait for a later one count as held
 * meanwhile, which is a fact too. What it ran before, and what others take over, costs it no byte.
 */
static void judge_crash(const row *r) {
  enum { SINCE_BYTES = 12, PEER_BYTES = 256 };
  double survivors = r->nodes, peers = survivors - 1;
  double takes = r->children / (survivors + 1) / survivors;
  limit(r, r, "children that a survivor takes over, and its bytes", takes, r->f[CRASH].bytes,
        peers * (takes * (bytes_of_two_facts(r) + SINCE_BYTES) + PEER_BYTES));
}

/* The newcomer asks a few members for the registry, and not all. Besides, what moves is told to
 * all, and each node tells all others of its new link. */
static void judge_join(const row *r) {
  enum { CHILD_BYTES = 250, EDGE_BYTES = 512 };
  double nodes = r->nodes + 1;
  limit(r, r, "children, and the bytes that all nodes send for a join", r->children,
        r->f[JOIN].bytes * nodes, r->children * (double)CHILD_BYTES + nodes * nodes * EDGE_BYTES);
}

/* More children: those that are there cost a quiet minute and a start of others nothing. */
static void judge_children(const row *a, const row *b) {
  double children = (double)b->children / a->children;
  const figure *x = a->f, *y = b->f;
  limit(a, b, "messages of a quiet minute", x[QUIET].messages, y[QUIET].messages,
        x[QUIET].messages * 1.05);
  limit(a, b, "bytes of a quiet minute", x[QUIET].bytes, y[QUIET].bytes, x[QUIET].bytes * 1.05);
  /* Work for each child would grow as the children do. CPU differs from run to run: it may grow
   * half as fast, and by a millisecond. */
  limit(a, b, "CPU of a quiet minute (us)", x[QUIET].cpu * 1000, y[QUIET].cpu * 1000,
        x[QUIET].cpu * 1000 * children / 2 + 1000);
  limit(a, b, "bytes of a start", x[START].bytes, y[START].bytes, x[START].bytes * 1.2);
  limit(a, b, "bytes of a join", x[JOIN].bytes, y[JOIN].bytes, x[JOIN].bytes * children * 1.2);
}

int main(int argc, char **argv) {
  row rows[ROWS];
  int n = 0;
  for (int i = 1; i < argc && n < ROWS; i++, n++) {
    row *r = &rows[n];
    *r = (row){0};
    if (sscanf(argv[i], "%d:%d", &r->nodes, &r->children) != 2 || r->nodes < 3 ||
        r->children < STARTED) {
      fprintf(stderr, "%s: NODES:CHILDREN, at least 3 and %d\n", argv[i], STARTED);
      return 2;
    }
    if (!measure_apart(r)) {
      fprintf(stderr, "%s: failed\n", argv[i]);
      return 1;
    }
    fprintf(stderr, "%s: done\n", argv[i]);
  }
  show(rows, n);
  int compared = 0;
  for (int b = 0; b < n; b++) {
    judge_crash(&rows[b]);
    judge_join(&rows[b]);
    for (int a = 0; a < b; a++) {
      bool same_children = rows[a].children == rows[b].children;
      bool same_nodes = rows[a].nodes == rows[b].nodes;
      if (same_children && rows[a].nodes < rows[b].nodes) judge_nodes(&rows[a], &rows[b]);
      if (same_nodes && rows[a].children < rows[b].children) judge_children(&rows[a], &rows[b]);
      compared += same_children != same_nodes;
    }
  }
  printf("\n%d pairs of rows compared, %d limits broken\n", compared, broken);
  return broken || compared == 0;
}
