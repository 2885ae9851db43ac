/* Gaps that a node reports to a node that it meets for the first time.
 *
 * The other node has missed all earlier messages. Usually it has just started, and so have its
 * subscriptions. They may be older than a message in two cases:
 *
 * 1. That node has started before this one.
 * 2. It comes from behind a partition, where subscribers may have moved to it. This node suspects
 *    one while a lost node may be running, or while its `join` list has not answered. The nodes of
 *    the other side connect one by one, so the suspicion lasts a little longer.
 *
 * An older node knows nothing of one that has started out of its reach. The younger node then
 * reports the gap to its own subscribers. */
#include <string.h>

#include "topic/internal.h"

enum { HEALING_MS = 60000, MOST_ABSENT = 1000 };

typedef struct absent {
  ph_list list; /* in ph_topics.absent */
  size_t len;
  char name[];
} absent;

static void absent_free(ph_topics *ts, absent *a) {
  ph_list_remove(&a->list);
  ph_free(ts->sys->env, a);
}

/* False: no node of that name is absent. */
static bool remove_absent(ph_topics *ts, const char *name, size_t n) {
  PH_EACH(absent, a, &ts->absent, list) {
    if (!ph_same(a->name, a->len, name, n)) continue;
    absent_free(ts, a);
    return true;
  }
  return false;
}

void ph__gaps_suspect(ph_topics *ts) {
  ts->suspect_until = PH_NEVER;
}

void ph__gaps_lose(ph_topics *ts, const ph_nodeent *node) {
  size_t count = 0;
  PH_EACH(const absent, a, &ts->absent, list) count++;
  if (count == MOST_ABSENT) absent_free(ts, PH_FIRST(absent, &ts->absent, list));
  absent *a = ph_alloc(ts->sys->env, sizeof *a + node->name_len);
  if (!a) {
    ph__gaps_suspect(ts);
    return;
  }
  a->len = node->name_len;
  memcpy(a->name, node->name, a->len);
  ph_list_push(&ts->absent, &a->list);
}

void ph__gaps_meet(ph_topics *ts, const ph_nodeent *node) {
  bool is_back = remove_absent(ts, node->name, node->name_len);
  if (is_back || ts->suspect_until == PH_NEVER)
    ts->suspect_until = ph_due(ts->sys->env, HEALING_MS);
}

/* An incarnation is the time of the node's start. */
static bool is_older(const ph_topics *ts, const ph_nodeent *node) {
  return node->incarnation <= ph_sys_node_at(ts->sys, PH_SELF)->incarnation;
}

bool ph__was_out_of_reach(const ph_topics *ts, const ph_nodeent *node) {
  return ts->has_missed_join && is_older(ts, node);
}

bool ph__may_have_missed(const ph_topics *ts, const ph_nodeent *node) {
  if (!ts->has_published) return false;
  bool suspects_partition = !ph_list_empty(&ts->absent) || ph_now(ts->sys->env) < ts->suspect_until;
  return is_older(ts, node) || suspects_partition;
}

void ph__gaps_report(ph_topics *ts, const ph_nodeent *node) {
  ph_index_iter it = {0};
  for (ph__topic *t; (t = ph_index_next(&ts->names, &it));) ph__post_missed(t, node->index, 1);
}

void ph__gaps_free(ph_topics *ts) {
  while (!ph_list_empty(&ts->absent)) absent_free(ts, PH_FIRST(absent, &ts->absent, list));
}

void ph_topics_named(ph_topics *ts) {
  ts->has_published = false;
  ts->has_missed_join = false;
  ts->is_leaving = false;
}

void ph_topics_leave(ph_topics *ts) {
  ts->is_leaving = true;
}

void ph_topics_join_expires(ph_topics *ts) {
  ts->has_missed_join = true;
}

void ph_topics_forget(ph_topics *ts, const char *name, size_t n) {
  (void)remove_absent(ts, name, n);
}
