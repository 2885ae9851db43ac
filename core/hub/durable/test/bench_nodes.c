/* What a creation and a write cost all nodes together, by the size of the cluster: see
 * doc/dev/scale.md. The nodes are simulated, in three zones. `bench_nodes 24` measures one size. */
#include <time.h>

#include "hub/test/hubsim.h"

enum { CHILDREN = 256, PATIENCE_MS = 60000 };

typedef struct cost {
  double messages, bytes, commits, us;
} cost;

static uint64_t messages;
static int pending;

static bool on_frame(void *, hs_node *, uint64_t, const uint8_t *, size_t) {
  messages++;
  return false;
}

static void on_message(void *, hs_kid *k, ph_msg *m) {
  if (m->cls != PH_C_CALL) return;
  ph_hub_reply(k->proc, m->ref, hs_number_msg(k->proc->sys, PH_C_REPLY, ++k->heard));
}

static void on_reply(hs_call *c) {
  assert_int_equal(c->err, 0);
  pending--;
}

static bool is_answered(hs *, void *) {
  return pending == 0;
}

static cost read_cost(const hs *s) {
  cost c = {(double)messages, (double)s->sent, 0, (double)clock() * 1e6 / CLOCKS_PER_SEC};
  for (int i = 0; i < s->count; i++) c.commits += (double)s->n[i].disk.writes;
  return c;
}

static void call_all(hs *s, const char *what, int first, int at_once) {
  static hs_call calls[CHILDREN];
  cost a = read_cost(s);
  for (int i = 0; i < CHILDREN; i++) {
    calls[i] = (hs_call){
        .s = s, .node = i % s->count, .id = first + i, .fn = "ok", .number = 1, .over = on_reply};
    pending++;
    hs_call_begin(&calls[i]);
    if ((i + 1) % at_once == 0) assert_true(hs_until(s, is_answered, NULL, PATIENCE_MS));
  }
  hs_ms(s, 20);
  cost b = read_cost(s);
  printf("%5d %-9s %7d %9.1f %7.0f %8.2f %7.0f\n", s->count, what, at_once,
         (b.messages - a.messages) / CHILDREN, (b.bytes - a.bytes) / CHILDREN,
         (b.commits - a.commits) / CHILDREN, (b.us - a.us) / CHILDREN);
}

static void measure(int nodes) {
  char strategy[80];
  hs *s = malloc(sizeof *s);
  hs_init_large(s, 1, nodes, 2 * CHILDREN + 1);
  snprintf(strategy, sizeof strategy, "static_quorum quorum_size=%d startup_confirm=true",
           nodes / 2 + 1);
  hs_strategy(s, PH_PARTITION_TOLERANCE, strategy);
  s->hooks = (hs_hooks){.message = on_message, .frame = on_frame};
  s->durable = s->disks = s->always = s->config.waives_leases = true;
  for (int i = 0; i < nodes; i++) ph_node_set_zone(&s->n[hs_add(s)].node, &"abc"[i % 3], 1);
  assert_true(hs_until(s, hs_formed, NULL, PATIENCE_MS));
  hs_ms(s, 2 * s->hb_timeout);
  hs_start_all(s, 0, 2 * CHILDREN, 1, "ok");
  hs_ms(s, 1000);
  call_all(s, "creation", 0, 1);
  call_all(s, "write", 0, 1);
  call_all(s, "creation", CHILDREN, CHILDREN);
  call_all(s, "write", CHILDREN, CHILDREN);
  hs_free(s);
}

int main(int argc, char **argv) {
  printf("nodes operation at once  messages   bytes  commits  CPU us\n");
  if (argc > 1) measure(atoi(argv[1]));
  for (int nodes = 3; argc == 1 && nodes <= 48; nodes *= 4) measure(nodes);
  return 0;
}
