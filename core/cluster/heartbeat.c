/* Heartbeats [5, seq, stall ms, digest, arrived, repeated, lease ms]: that a node lives, how long
 * its other machine has been away, whether it knows the same link states, on a relayed stream what
 * has arrived there (kept.c), and for how long it vouches for the other node (vouch.c).
 * While a child blocks the other machine, the two numbers of its ph_blocker follow. */
#include "cluster/internal.h"

enum { DIFFER_AGAIN = 64 };

void ph__heartbeat_send(ph__link *l) {
  ph_cluster *c = l->c;
  ph_buf *b = ph__control(c, PH_M_HEARTBEAT, c->blocker.child ? 8 : 6);
  ph_w_uint(b, c->beat_seq);
  ph_w_uint(b, ph__stall(c));
  ph_w_uint(b, c->digest);
  ph_w_uint(b, l->relayed ? l->node->kept.arrived : 0);
  ph__vouch_write(l->node, b);
  if (c->blocker.child) {
    ph_w_uint(b, c->blocker.hub);
    ph_w_uint(b, c->blocker.child);
  }
  (void)ph__control_end(l);
}

/* Once for each stall, because a restart of the child on request ends what the event has begun. */
static void tell_blocker(ph__node *node, ph_blocker blocker) {
  if (blocker.child && blocker.child != node->blocker)
    ph__tell(node->c, PH_EV_BLOCKED, blocker.hub, blocker.child, node->name, node->name_len);
  node->blocker = blocker.child;
}

/* Past stall_timeout the node is down though its link is not. When it runs again the link is made
 * anew, so that the other side learns (LINK_RESET) that frames were lost. */
static int judge_stall(ph__link *l, uint64_t stall, ph_blocker blocker) {
  ph_cluster *c = l->c;
  ph__node *node = l->node;
  node->stall = stall;
  if (node->hidden) return 0;
  bool stalled = c->stall_timeout && stall > c->stall_timeout;
  tell_blocker(node, stalled ? blocker : (ph_blocker){0});
  if (stalled == node->stalled) return 0;
  node->stalled = stalled;
  if (stalled) {
    ph_logf(&c->env, PH_LOG_WARN, "cluster: %s has stalled for %llu ms", node->name,
            (unsigned long long)stall);
    ph__member_down(node, false);
    return 0;
  }
  ph__link_failed(l, PH_ECLOSED);
  return PH_ECLOSED;
}

/* Who knows other link states than we do is asked which: soon, then ever more rarely, for what
 * keeps them apart may last. */
static void compare(ph__link *l, uint64_t digest) {
  if (digest == l->c->digest) {
    l->beats_differ = 0;
    return;
  }
  if (digest != l->their_digest) l->beats_differ = 0;
  l->their_digest = digest;
  uint64_t n = ++l->beats_differ;
  if (n >= 2 && ((n & (n - 1)) == 0 || n % DIFFER_AGAIN == 0)) ph__summary_send(l, true);
}

int ph__heartbeat_receive(ph__link *l, ph_reader *r, uint32_t fields) {
  uint64_t seq, stall, digest, had, repeated, ms;
  if (fields < 6 || ph_r_uint(r, &seq) < 0 || ph_r_uint(r, &stall) < 0 ||
      ph_r_uint(r, &digest) < 0 || ph_r_uint(r, &had) < 0 || ph_r_uint(r, &repeated) < 0 ||
      ph_r_uint(r, &ms) < 0)
    return PH_EMALFORMED;
  ph_blocker blocker = {0};
  if (fields < 8 || ph_r_uint(r, &blocker.hub) < 0 || ph_r_uint(r, &blocker.child) < 0)
    blocker.child = 0;
  if (l->relayed && ph__kept_had(l->node, had) < 0) return PH_EMALFORMED;
  if (!l->relayed && !l->node->hidden) compare(l, digest);
  ph__vouch_read(l->node, seq, stall, repeated, ms);
  return judge_stall(l, stall, blocker);
}

void ph__heartbeat_scan(ph_cluster *c, uint64_t now) {
  if (now >= c->beat_due) {
    c->beats[++c->beat_seq % PH__BEATS] = now;
    ph_buf_deinit(&c->spare); /* may be large */
    PH_EACH(ph__link, l, &c->links, in_all)
      if (!l->said_leave) ph__heartbeat_send(l);
    PH_EACH(ph__link, l, &c->streams, in_all) ph__heartbeat_send(l);
    ph__deadlines_put_off(c);
    c->beat_due = now + c->interval;
  }
  ph__want(c, c->beat_due);
  PH_EACH_SAFE(ph__link, l, &c->pending, in_all) {
    if (now < l->due) {
      ph__want(c, l->due);
    } else {
      ph__link_end(l, PH_ETIMEOUT, false);
    }
  }
}

static void later(uint64_t *due, uint64_t at_least) {
  if (*due < at_least) *due = at_least;
}

/* What waits in the sockets must be read before anyone is judged by the clock. */
void ph__resumed(ph_cluster *c, uint64_t now) {
  uint64_t grace = now + 2 * c->interval;
  ph_logf(&c->env, PH_LOG_INFO, "cluster: this process was stopped for %llu ms",
          (unsigned long long)((now - c->seen) / PH_MS(1)));
  ph__tell(c, PH_EV_RESUMED, c->seen, now, NULL, 0);
  PH_EACH(ph__node, node, &c->nodes, in_all) {
    if (ph__way(node)) ph__way(node)->grace = grace;
    node->asked = node->peer != 0;
    if (node->down_due != PH_NEVER) later(&node->down_due, grace);
    if (node->challenger) node->probe_due = now + PH_MS(PH__PROBE_WAIT);
  }
  PH_EACH(ph__link, l, &c->pending, in_all) later(&l->due, grace);
  PH_EACH(ph__link, l, &c->links, in_all)
    ph__control_number(l, PH_M_PROBE, 0); /* to be answered soon */
  c->woken = grace;
  c->view_dirty = true;
  c->beat_due = now;
  ph__want(c, now);
}
