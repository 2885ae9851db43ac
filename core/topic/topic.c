/* Topics, and who subscribes on this node. */
#include "topic/topic.h"

#include <string.h>

#include "topic/internal.h"

enum { RETRY_MS = 100 };

/* ---- Topics by name */

typedef struct name_key {
  const char *p;
  size_t n;
} name_key;

static bool name_eq(const void *item, const void *key) {
  const ph_bytes *name = ((const ph__topic *)item)->name;
  const name_key *k = key;
  return name->len == k->n && memcmp(name->data, k->p, k->n) == 0;
}

static uint64_t name_hash(const ph_topics *ts, const void *name, size_t n) {
  return ph_hash(name, n, ts->sys->seed);
}

ph__topic *ph__topic_find(const ph_topics *ts, const char *name, size_t n) {
  return ph_index_find(&ts->names, name_hash(ts, name, n), name_eq, &(name_key){name, n});
}

ph__topic *ph__topic_get(ph_topics *ts, const char *name, size_t n) {
  const ph_env *env = ts->sys->env;
  ph__topic *t = ph__topic_find(ts, name, n);
  if (!t) {
    t = ph_zalloc(env, sizeof *t);
    if (!t) return NULL;
    t->name = ph_bytes_new(env, name, n);
    if (!t->name || ph_index_put(&ts->names, name_hash(ts, name, n), t)) {
      ph_bytes_unref(env, t->name);
      ph_free(env, t);
      return NULL;
    }
    ph_list_init(&t->own);
    ph_list_init(&t->crowds);
    ph_list_init(&t->busy);
    ph_list_init(&t->events);
    t->ts = ts;
  }
  t->uses++;
  return t;
}

void ph__topic_put(ph_topics *ts, ph__topic *t) {
  if (--t->uses) return;
  ph_index_remove(&ts->names, name_hash(ts, t->name->data, t->name->len), t);
  ph_bytes_unref(ts->sys->env, t->name);
  ph_free(ts->sys->env, t);
}

/* ---- Members by topic and pid */

static bool member_eq(const void *item, const void *key) {
  const ph__key *a = item, *b = key;
  return a->pid == b->pid && a->topic == b->topic;
}

static uint64_t member_hash(const ph__topic *t, ph_pid pid) {
  return ph_hash64((uint64_t)(uintptr_t)t ^ ph_hash64(pid));
}

void *ph__member_find(const ph_topics *ts, const ph__topic *t, ph_pid pid) {
  ph__key k = {(ph__topic *)t, pid};
  return ph_index_find(&ts->members, member_hash(t, pid), member_eq, &k);
}

int ph__member_add(ph_topics *ts, ph__key *k) {
  return ph_index_put(&ts->members, member_hash(k->topic, k->pid), k);
}

void ph__member_remove(ph_topics *ts, ph__key *k) {
  ph_index_remove(&ts->members, member_hash(k->topic, k->pid), k);
}

/* ---- Subscribers of this node */

bool ph__same_info(const ph_bytes *a, const ph_bytes *b) {
  if (!a || !b) return a == b;
  return a->len == b->len && memcmp(a->data, b->data, a->len) == 0;
}

/* all that its end needs no more */
static void drop_data(ph__own *o) {
  const ph_env *env = o->m.key.topic->ts->sys->env;
  ph_bytes_unref(env, o->m.info);
  ph_bytes_unref(env, o->missed);
  o->m.info = o->missed = NULL;
}

void ph__own_free(ph_topics *ts, ph__own *o) {
  drop_data(o);
  ph_list_remove(&o->log.list);
  ph__topic_put(ts, o->m.key.topic);
  ph_free(ts->sys->env, o);
}

/* the place of `o` among the subscribers of its topic */
static void stand(ph__own *o) {
  ph__topic *t = o->m.key.topic;
  ph_list_push(o->presence ? t->own.next : &t->own, &o->m.at);
}

static void step_aside(ph__own *o) {
  ph__topic *t = o->m.key.topic;
  if (t->next == &o->m.at) t->next = o->m.at.next;
  ph_list_remove(&o->m.at);
}

void ph__own_leave(ph__own *o) {
  ph__topic *t = o->m.key.topic;
  ph_topics *ts = t->ts;
  step_aside(o);
  t->own_count--;
  ts->own_count--;
  ph__member_remove(ts, &o->m.key);
  ph__post_presence(t, "topic_left", &o->m);
  ph__tell_supersede(ts, o);
  drop_data(o);
  if (o->moving) ph__moving_left(o->moving);
  o->moving = NULL;
  o->proc = NULL;
  o->left = true;
  ph__tell_left(ts, o);
}

static void ended(ph_end_hook *h) {
  ph__own_leave(PH_CONTAINER(h, ph__own, end));
}

ph__own *ph__next_subscription(const ph_proc *p, const ph__own *last) {
  if (!p->ties) return NULL;
  for (ph_list *l = last ? last->end.list.next : p->ties->ends.next; l != &p->ties->ends;
       l = l->next)
    if (PH_CONTAINER(l, ph_end_hook, list)->ended == ended)
      return PH_CONTAINER(l, ph__own, end.list);
  return NULL;
}

/* p is NULL for a hidden subscriber. */
static ph__own *own_new(ph_topics *ts, ph__topic *t, ph_pid pid, ph_proc *p) {
  ph__own *o = ph_zalloc(ts->sys->env, sizeof *o);
  if (!o) return NULL;
  o->m.key = (ph__key){t, pid};
  o->end.ended = ended;
  if (ph__member_add(ts, &o->m.key)) goto no_member;
  if (p && ph_hook_end(p, &o->end)) goto no_hook;
  o->proc = p;
  o->byte_limit = PH__UNREAD_BYTES;
  o->had = ts->events;
  stand(o);
  ph_list_init(&o->log.list);
  t->uses++;
  t->own_count++;
  ts->own_count++;
  return o;
no_hook:
  ph__member_remove(ts, &o->m.key);
no_member:
  ph_free(ts->sys->env, o);
  return NULL;
}

/* Others are told of it: this is its last change. */
static void note_change(ph_topics *ts, ph__own *o) {
  o->log.number = ++ts->number;
  ph_list_remove(&o->log.list);
  ph_list_push(&ts->log, &o->log.list);
  ts->joined = ts->number;
  ts->sys->before_send = ph__tell_joined;
  ts->sys->before_send_ctx = ts;
  ph__topics_kick(ts);
}

/* takes the info */
static void set_info(ph_topics *ts, ph__own *o, bool before, ph_bytes *info) {
  ph__topic *t = o->m.key.topic;
  bool same = before && ph__same_info(o->m.info, info);
  if (before && !same) {
    ph__post_presence(t, "topic_left", &o->m);
    ph__tell_supersede(ts, o);
  }
  ph_bytes_unref(ts->sys->env, o->m.info);
  o->m.info = info;
  if (same) return;
  ph__post_presence(t, "topic_joined", &o->m);
  note_change(ts, o);
}

static void set_presence(ph__own *o, bool presence) {
  if (o->presence == presence) return;
  ph__catch_up(o);
  step_aside(o);
  o->presence = presence;
  stand(o);
}

int ph_subscribe(ph_topics *ts, ph_proc *p, const char *name, size_t n,
                 const ph_topic_options *options) {
  const ph_env *env = ts->sys->env;
  ph_bytes *info = options->n ? ph_bytes_new(env, options->info, options->n) : NULL;
  if (options->n && !info) return PH_ENOMEM;
  ph__topic *t = ph__topic_get(ts, name, n);
  ph__own *old = t ? ph__member_find(ts, t, p->pid) : NULL;
  ph__own *o = old || !t ? old : own_new(ts, t, p->pid, p);
  if (o) {
    set_info(ts, o, old, info);
    set_presence(o, options->presence);
    o->limit = options->limit;
    o->initial = options->initial;
  } else {
    ph_bytes_unref(env, info);
  }
  if (t) ph__topic_put(ts, t);
  return o ? 0 : PH_ENOMEM;
}

ph__own *ph__subscribe_hidden(ph__topic *t, ph_pid pid, size_t limit) {
  ph__own *o = own_new(t->ts, t, pid, NULL);
  if (!o) return NULL;
  o->limit = limit;
  note_change(t->ts, o);
  return o;
}

static void outdate_save(const ph_proc *p) {
  for (ph__own *o = NULL; (o = ph__next_subscription(p, o));) o->is_saved = false;
}

bool ph_unsubscribe(ph_topics *ts, const ph_proc *p, const char *name, size_t n) {
  const ph__topic *t = ph__topic_find(ts, name, n);
  ph__own *o = t ? ph__member_find(ts, t, p->pid) : NULL;
  if (!o) return false;
  if (o->is_saved) outdate_save(p);
  ph_unhook_end(o->proc, &o->end);
  ph__own_leave(o);
  return true;
}

void ph_unsubscribe_all(const ph_proc *p) {
  for (ph__own *o; (o = ph__next_subscription(p, NULL));) {
    ph_unhook_end(o->proc, &o->end);
    ph__own_leave(o);
  }
}

void ph_publish(ph_topics *ts, const char *name, size_t n, const void *value, size_t len) {
  ph__topic *t = ph__topic_find(ts, name, n);
  ph__early_keep(ts, name, n, value, len);
  if (!t) return;
  ph__tell_message(t, value, len);
  ph__post_message(t, PH_SELF, value, len);
}

static const ph_list *first_crowd(ph_subscribers *it, const ph_list *crowd) {
  it->crowd = crowd;
  if (crowd == &it->topic->crowds) return NULL;
  return PH_CONTAINER(crowd, ph__crowd, topic)->members.next;
}

static bool next_member(ph_topics *ts, const char *name, size_t n, ph_subscribers *it) {
  if (!it->topic) {
    it->topic = ph__topic_find(ts, name, n);
    if (!it->topic) return false;
    it->at = it->topic->own.next;
  }
  const ph_list *end =
      it->crowd ? &PH_CONTAINER(it->crowd, ph__crowd, topic)->members : &it->topic->own;
  if (it->at == end) it->at = first_crowd(it, it->crowd ? it->crowd->next : it->topic->crowds.next);
  if (!it->at) return false;
  const ph__member *m = PH_CONTAINER(it->at, ph__member, at);
  it->pid = m->key.pid;
  it->info = m->info;
  it->at = it->at->next;
  return true;
}

bool ph_subscribers_next(ph_topics *ts, const char *name, size_t n, ph_subscribers *it) {
  while (next_member(ts, name, n, it))
    if (!ph__is_hidden(it->pid)) return true;
  return false;
}

/* ---- Life */

static void turn(ph_waiter *w, int, ph_msg *, ph_bytes *) {
  ph_topics *ts = PH_CONTAINER(w, ph_topics, turn);
  ph__deliver_turn(ts);
  PH_EACH_SAFE(ph__peer, p, &ts->peers, all) {
    ph__tell_turn(p);
    ph__hear_turn(p); /* may free it */
  }
  ph__marks_turn(ts);
}

void ph__topics_kick(ph_topics *ts) {
  if (ts->turn.state == PH_W_IDLE) ph_wait_turn(&ts->turn);
}

static void arm(ph_topics *ts, uint64_t due) {
  (void)ph_timer_start(&ts->sys->timers, &ts->retry, due);
}

static void retry(ph_timer *t) {
  ph_topics *ts = PH_CONTAINER(t, ph_topics, retry);
  arm(ts, PH_NEVER - 1);
  ph__topics_kick(ts);
}

void ph__topics_retry(ph_topics *ts) {
  arm(ts, ph_due(ts->sys->env, RETRY_MS));
}

int ph_topics_init(ph_topics *ts, ph_sys *s) {
  *ts = (ph_topics){.sys = s};
  ph_index_init(&ts->names, s->env);
  ph_index_init(&ts->members, s->env);
  ph_list_init(&ts->peers);
  ph_list_init(&ts->busy);
  ph_list_init(&ts->log);
  ph_list_init(&ts->ended);
  ph_list_init(&ts->early);
  ph_list_init(&ts->absent);
  ph_list_init(&ts->transfers);
  ph_index_init(&ts->transfer_index, s->env);
  ph_list_init(&ts->requests);
  ph_buf_init(&ts->buf, s->env);
  ph_waiter_init(s, &ts->turn, turn);
  ph_timer_init(&ts->retry, retry);
  return ph_timer_start(&s->timers, &ts->retry, PH_NEVER - 1);
}

void ph_topics_deinit(ph_topics *ts) {
  ph__transfers_free(ts);
  ph__marks_free(ts);
  ph_index_deinit(&ts->transfer_index);
  ts->sys->before_send = NULL;
  ph_wait_cancel(&ts->turn);
  ph_timer_stop(&ts->sys->timers, &ts->retry);
  while (!ph_list_empty(&ts->busy)) ph__drop_events(PH_CONTAINER(ts->busy.next, ph__topic, busy));
  while (!ph_list_empty(&ts->peers)) ph__peer_free(PH_CONTAINER(ts->peers.next, ph__peer, all));
  ph__early_free(ts);
  ph__gaps_free(ts);
  while (!ph_list_empty(&ts->log)) {
    ph__own *o = PH_CONTAINER(ts->log.next, ph__own, log.list);
    if (o->proc) ph_unhook_end(o->proc, &o->end);
    ph__own_free(ts, o);
  }
  ph_index_deinit(&ts->names);
  ph_index_deinit(&ts->members);
  ph_buf_deinit(&ts->buf);
}
