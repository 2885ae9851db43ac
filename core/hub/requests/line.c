/* The line of a row: this node's requests that have begun for its id, and have no result yet.
 *
 * Thousands may wait for one id, so no request walks the whole line. What is known of a line is
 * kept in its newest request, which keeps rows small.
 *
 * Requests join in the order of their operations (order.c), apart from proposals and rollbacks.
 * The rings of `kin` are in that order without exception. */
#include "hub/internal.h"

static ph_req *next_of_kin(const ph_req *q) {
  return PH_CONTAINER(q->kin.next, ph_req, kin);
}

static ph_req *previous_of_kin(const ph_req *q) {
  return PH_CONTAINER(q->kin.prev, ph_req, kin);
}

static ph_req *next_peer(const ph_req *q) {
  return PH_CONTAINER(q->peers.next, ph_req, peers);
}

static ph_req **oldest_of_kin(ph_line *line, const ph_req *q) {
  return q->op->kind == PH_OP_START ? &line->oldest_start : &line->oldest_stop;
}

static void join_kin(ph_req **oldest, ph_req *q) {
  ph_list_init(&q->kin);
  if (!*oldest || q->op->order < (*oldest)->op->order) {
    if (*oldest) ph_list_push(&(*oldest)->kin, &q->kin);
    *oldest = q;
    return;
  }
  ph_req *before = previous_of_kin(*oldest);
  while (before->op->order > q->op->order) before = previous_of_kin(before);
  ph_list_push(before->kin.next, &q->kin);
}

void ph__line_join(ph_req *q, ph_row *r) {
  ph_req *newest = r->reqs;
  PH_ASSERT(q->state == PH_REQ_NEW && ph_list_empty(&q->peers));
  q->line = newest ? newest->line : (ph_line){0};
  q->line.count++;
  q->line.unqueued++;
  if (newest) ph_list_push(newest->peers.next, &q->peers);
  join_kin(oldest_of_kin(&q->line, q), q);
  q->row = r;
  r->reqs = q;
}

void ph__line_leave(ph_req *q) {
  ph_row *r = q->row;
  ph_line *line = &r->reqs->line;
  line->count--;
  line->unqueued -= !ph__req_is_queued(q);
  PH_ASSERT(line->unqueued <= line->count && (line->count == 0) == ph_list_empty(&q->peers));
  if (line->count == 0) {
    r->reqs = NULL;
    q->row = NULL;
    return;
  }
  if (line->last_found == q) line->last_found = next_peer(q);
  ph_req **oldest = oldest_of_kin(line, q);
  if (*oldest == q) *oldest = ph_list_empty(&q->kin) ? NULL : next_of_kin(q);
  if (r->reqs == q) {
    r->reqs = ph__req_older(q);
    r->reqs->line = *line;
  }
  ph_list_remove(&q->kin);
  ph_list_remove(&q->peers);
  q->row = NULL;
}

static bool has_counter(const ph_req *q, uint64_t counter) {
  return ph__req_number(q).counter == counter;
}

/* Answers mostly arrive in the order of their requests, so the search spreads from the last hit. */
ph_req *ph__req_find(const ph_row *r, uint64_t counter) {
  ph_req *newest = r ? r->reqs : NULL;
  if (!newest || has_counter(newest, counter)) return newest;
  ph_req *newer = newest->line.last_found ? newest->line.last_found : newest;
  ph_req *older = newer;
  while (!has_counter(newer, counter)) {
    older = PH_CONTAINER(older->peers.prev, ph_req, peers);
    if (older == newer) return NULL;
    if (has_counter(older, counter)) return newest->line.last_found = older;
    newer = next_peer(newer);
    if (newer == older) return NULL;
  }
  return newest->line.last_found = newer;
}

bool ph__line_has_stop_before(const ph_row *r, uint64_t order) {
  const ph_req *oldest = r && r->reqs ? r->reqs->line.oldest_stop : NULL;
  if (!oldest) return false;
  for (const ph_req *q = oldest; q->op->order < order;) {
    if (q->state != PH_STOP_DRAINING) return true;
    if ((q = next_of_kin(q)) == oldest) break;
  }
  return false;
}

bool ph__line_has_stop_after(const ph_row *r, uint64_t order) {
  const ph_req *oldest = r->reqs->line.oldest_stop;
  for (const ph_req *q = oldest; q;) {
    q = previous_of_kin(q);
    if (q->op->order <= order) break;
    if (!q->op->undoes) return true;
    if (q == oldest) break;
  }
  return false;
}

/* A start that stays behind a stop holds up all later queued requests: the starts wait for the
 * same stop, and the stops for that start. */
ph_req *ph__line_last_affected(const ph_row *r) {
  if (!r->reqs || !r->reqs->line.oldest_start || !r->reqs->line.oldest_stop) return r->reqs;
  size_t unqueued = r->reqs->line.unqueued;
  bool is_held_up = false;
  ph_req *q = next_peer(r->reqs); /* the oldest */
  for (; q != r->reqs; q = next_peer(q)) {
    if (!ph__req_is_queued(q))
      unqueued--;
    else if (q->op->kind == PH_OP_START && !q->sent_to && !q->filing && !q->follows)
      is_held_up |= ph__line_has_stop_before(r, q->op->order);
    if (is_held_up && unqueued == 0) break;
  }
  return q;
}
