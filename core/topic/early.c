/* Messages for nodes that have just come, or whose link was made again. Such a node has yet to say
 * who subscribes there. Until then the last messages of all topics are kept for it, and older ones
 * are counted. A node that has just started keeps them for the nodes that it is about to join. */
#include "topic/internal.h"

enum { KEPT = 1000, KEPT_BYTES = 1024 * 1024, COUNTED_TOPICS = 100000 };

typedef struct dropped { /* messages to one topic that one node will not get */
  ph__key key;           /* in ph_topics.members */
  ph_list list;          /* in ph__peer.dropped */
  uint64_t count;
} dropped;

typedef struct early {
  ph_list list; /* in ph_topics.early */
  uint64_t number;
  ph_bytes *name, *value;
} early;

static void early_free(ph_topics *ts, early *e) {
  ph_list_remove(&e->list);
  ts->early_count--;
  if (e->value) ts->early_bytes -= e->value->len;
  ph_bytes_unref(ts->sys->env, e->name);
  ph_bytes_unref(ts->sys->env, e->value);
  ph_free(ts->sys->env, e);
}

/* ---- Counts of the messages that were dropped */

static dropped *dropped_get(ph__peer *p, ph__topic *t) {
  ph_topics *ts = p->ts;
  ph__key key = {t, PH_TAG_REF | p->node->index}; /* no subscriber has a ref as its key */
  dropped *d = ph__member_find(ts, t, key.pid);
  if (d || p->dropped_count == COUNTED_TOPICS || !(d = ph_zalloc(ts->sys->env, sizeof *d)))
    return d;
  d->key = key;
  if (ph__member_add(ts, &d->key)) {
    ph_free(ts->sys->env, d);
    return NULL;
  }
  t->uses++;
  p->dropped_count++;
  ph_list_push(&p->dropped, &d->list);
  return d;
}

static void count_dropped(ph_topics *ts, const char *name, size_t n, uint64_t number) {
  ph__topic *t = ph__topic_get(ts, name, n);
  ts->has_published = true;
  PH_EACH(ph__peer, p, &ts->peers, all) {
    if (!p->is_new || number <= p->early) continue;
    dropped *d = t ? dropped_get(p, t) : NULL;
    if (d)
      d->count++;
    else
      p->uncounted = true;
  }
  if (t) ph__topic_put(ts, t);
}

static void report_dropped(ph__peer *p) {
  ph_topics *ts = p->ts;
  for (dropped *d; (d = PH_POP(dropped, &p->dropped, list)); ph_free(ts->sys->env, d)) {
    ph__crowd *c = ph__member_find(ts, d->key.topic, ph_pid_make(p->node->index, 0));
    if (c && p->session) ph__tell_missed(c, d->count);
    ph__member_remove(ts, &d->key);
    ph__topic_put(ts, d->key.topic);
  }
  if (p->uncounted && p->session)
    PH_EACH(ph__crowd, c, &p->crowds, peer_list) ph__tell_missed(c, 1);
  p->dropped_count = 0;
  p->uncounted = false;
}

/* ---- Messages that are kept */

void ph__early_begin(ph__peer *p) {
  p->told_all = false;
  if (p->is_new) return;
  p->is_new = true;
  p->early = p->ts->early_last;
  p->ts->newcomers++;
}

static void drop_oldest(ph_topics *ts) {
  early *e = PH_FIRST(early, &ts->early, list);
  count_dropped(ts, (const char *)e->name->data, e->name->len, e->number);
  early_free(ts, e);
}

/* False: no memory */
static bool keep(ph_topics *ts, const char *name, size_t n, const void *value, size_t len) {
  const ph_env *env = ts->sys->env;
  early *e = ph_zalloc(env, sizeof *e);
  if (!e) return false;
  e->number = ts->early_last;
  e->name = ph_bytes_new(env, name, n);
  e->value = ph_bytes_new(env, value, len);
  ph_list_push(&ts->early, &e->list);
  ts->early_count++;
  if (e->value) ts->early_bytes += len;
  if (e->name && e->value) return true;
  early_free(ts, e);
  return false;
}

void ph__early_keep(ph_topics *ts, const char *name, size_t n, const void *value, size_t len) {
  if (!ts->is_joining) ts->has_published = true;
  if (!ts->newcomers && !ts->is_joining) return;
  ts->early_last++;
  if (!keep(ts, name, n, value, len)) {
    /* The count is sent ahead of the kept messages, so none of these may be older than the gap. */
    while (ts->early_count) drop_oldest(ts);
    count_dropped(ts, name, n, ts->early_last);
  }
  while (ts->early_count > KEPT || ts->early_bytes > KEPT_BYTES) drop_oldest(ts);
}

void ph__early_end(ph__peer *p) {
  ph_topics *ts = p->ts;
  if (!p->is_new) return;
  p->is_new = false;
  report_dropped(p);
  if (p->session)
    PH_EACH(const early, e, &ts->early, list)
      if (e->number > p->early) ph__tell_late(p, e->name, e->value);
  if (--ts->newcomers == 0 && !ts->is_joining) ph__early_free(ts);
}

void ph__early_free(ph_topics *ts) {
  while (!ph_list_empty(&ts->early)) early_free(ts, PH_FIRST(early, &ts->early, list));
}

void ph_topics_joining(ph_topics *ts, bool on) {
  ts->is_joining = on;
  if (on) return;
  ts->has_published |= ts->early_count > 0;
  if (ph_list_empty(&ts->peers)) ph__gaps_suspect(ts);
  if (ts->newcomers == 0) ph__early_free(ts);
}

bool ph_topics_have_early(const ph_topics *ts) {
  return ts->early_count > 0;
}
