/* Reads of this node's processes, for lua/phub/inspect/processes. None of them changes or wakes a
 * process. Those that walk the core's lists run while the collector rests, so no finalizer can
 * change the lists. States, messages and coroutines are handed to Lua as they are, and not as
 * copies. */
#include "hub/reports/inspect.h"
#include "hub/reports/stats.h"
#include "hubs/child.h"
#include "node/node.h"
#include "proc/inspect.h"
#include "proc/supervisor.h"
#include "topic/inspect.h"

enum { MAX_LISTED = 50, MAX_COROUTINES = 10 };

static void append(lua_State *L) { /* the value on the top to the list below it [-1, +0] */
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
}

static void set_integer(lua_State *L, const char *key, uint64_t value) {
  lua_pushinteger(L, (lua_Integer)value);
  lua_setfield(L, -2, key);
}

static void set_flag(lua_State *L, const char *key, bool value) {
  if (!value) return;
  lua_pushboolean(L, true);
  lua_setfield(L, -2, key);
}

static void set_pid(lua_State *L, const char *key, ph_pid pid) {
  lph_push_pid(L, pid);
  lua_setfield(L, -2, key);
}

static void set_ms(lua_State *L, const char *key, uint64_t from, uint64_t to) {
  if (to != PH_NEVER) set_integer(L, key, to > from ? (to - from) / PH_MS(1) : 0);
}

static ph_proc *proc_arg(lua_State *L) {
  luaL_checkstack(L, 20, NULL);
  return ph_proc_find(lph_get(L)->sys, lph_check_pid(L, 1));
}

/* ---- Finding processes ----------------------------------------------------------------------- */

/* processes() -> the pids of all that live */
static int processes(lua_State *L) {
  const ph_index *all = &lph_get(L)->sys->procs;
  ph_index_iter it = {0};
  lua_Integer count = 0;
  lua_createtable(L, (int)ph_index_count(all), 0);
  for (const ph_proc *p; (p = ph_index_next(all, &it));) {
    if (p->killed) continue;
    lph_push_pid(L, p->pid);
    lua_rawseti(L, -2, ++count);
  }
  return 1;
}

/* process_of_serial(serial) -> pid; nothing unless it lives on this node */
static int process_of_serial(lua_State *L) {
  uint64_t serial = (uint64_t)luaL_checkinteger(L, 1);
  ph_pid pid = ph_pid_make(PH_SELF, serial);
  if (serial > PH_SERIAL_MASK || !ph_proc_find(lph_get(L)->sys, pid)) return 0;
  lph_push_pid(L, pid);
  return 1;
}

static void push_task(lua_State *L, const lph_task *t);

/* process_of_child(hub, id) -> the pid of this node's instance, also while that starts or stops. A
 * start function that has begun no process yet runs in the name of the hub's process. The task of
 * a start function follows. */
static int process_of_child(lua_State *L) {
  size_t n;
  lph_ctx *ctx = lph_get(L);
  const lph_hub *hub = lph_hub_arg(L, ctx, 1);
  const char *id = luaL_checklstring(L, 2, &n);
  if (!hub || !lph_id_fits(n)) return 0;
  const lph_task *start = lph_child_start_task(hub, id, n);
  ph_pid pid = ph_hub_instance(hub->h, id, n);
  if (!pid && start) {
    bool has_begun = start->made && ph_proc_find(ctx->sys, start->made->pid);
    pid = has_begun ? start->made->pid : start->self;
  }
  lph_push_pid(L, pid);
  if (start) push_task(L, start);
  return start ? 2 : 1;
}

/* ---- What a process does --------------------------------------------------------------------- */

/* { kind, from } [-0, +1]. Unless the message is a call or a signal, only the node of `from`
 * counts.
 */
static void push_header(lua_State *L, const ph_msg *m) {
  static const char *const kinds[] = {
      [PH_C_INFO] = "message", [PH_C_CALL] = "call",       [PH_C_CAST] = "cast",
      [PH_C_DOWN] = "down",    [PH_C_EXIT] = "exit",       [PH_C_STOP] = "stop",
      [PH_C_REPLY] = "reply",  [PH_C_CAPTURE] = "capture", [PH_C_ALTER] = "alter",
      [PH_C_MERGE] = "alter",  [PH_C_MARK] = "mark",       [PH_C_SAVE] = "capture",
      [PH_C_TIMER] = "timer"};
  bool is_published = m->cls == PH_C_INFO && m->ref;
  lua_createtable(L, 0, 3);
  lph_field(L, "kind", is_published ? "topic" : kinds[m->cls]);
  set_pid(L, "from", ph_is_pid(m->from) ? m->from : 0);
}

static const char *task_state(const lph_task *t) {
  switch (t->state) {
  case LPH_HELD:
    return "held";
  case LPH_RUNNING:
  case LPH_PREEMPTED:
    return "computing";
  case LPH_RECEIVING:
  case LPH_LOOPED_RECEIVING:
    return "receiving";
  case LPH_WAITING:
  case LPH_PLAIN_WAITING:
  case LPH_STEPPED_WAITING:
  case LPH_LOOPED_WAITING:
    return "waiting";
  default:
    return "runnable";
  }
}

/* { state, ms, timeout_ms, the coroutine and those that it has resumed... } [-0, +1] */
static void push_task(lua_State *L, const lph_task *t) {
  uint64_t now = ph_now(t->ctx->env);
  bool is_in_loop = t->kind == LPH_T_MAIN && t->state == LPH_RUNNING && t->ctx->driving;
  lua_createtable(L, 1, 3);
  lph_field(L, "state", is_in_loop ? "waiting" : task_state(t));
  if (t->since) set_ms(L, "ms", t->since, now);
  if (t->w.state == PH_W_WAITING)
    set_ms(L, "timeout_ms", now, ph_timer_due(&t->ctx->sys->timers, &t->w.timer));
  lua_State *co = t->L;
  for (int depth = 0; co && depth < MAX_COROUTINES && lua_checkstack(co, 2); depth++) {
    lua_pushthread(co);
    lua_xmove(co, L, 1);
    append(L);
    co = lua_status(co) == LUA_YIELD ? lph_resumed_by(co) : NULL;
  }
}

static void set_names(lua_State *L, const ph_proc *p) {
  ph_child_name child;
  ph_key name;
  lua_newtable(L);
  for (size_t i = 0; i < MAX_LISTED && ph_name_at(p, i, &name); i++) {
    lua_pushlstring(L, name.p, name.n);
    append(L);
  }
  lua_setfield(L, -2, "names");
  if (!ph_child_name_of(p, &child)) return;
  lua_pushlstring(L, child.hub, child.hub_len);
  lua_setfield(L, -2, "hub");
  lua_pushlstring(L, child.id, child.id_len);
  lua_setfield(L, -2, "id");
}

/* For the process of a hub itself. */
static void set_own_hub(lua_State *L, lph_ctx *ctx, const ph_proc *p) {
  ph_hub *h = ph_node_hub_next(ctx->node, NULL);
  while (h && ph_hub_pid(h) != p->pid) h = ph_node_hub_next(ctx->node, h);
  size_t n;
  if (h) lph_field(L, "own_hub", ph_hub_id(h, &n));
}

static void set_server(lua_State *L, lph_ctx *ctx, const lph_proc *lp) {
  static const char *const phases[] = {[LPH_G_INIT] = "init", [LPH_G_TERM] = "terminate"};
  lph_field(L, "phase", phases[lp->phase]);
  lph_slot_push(ctx, L, lp->module->slot);
  lua_setfield(L, -2, "module");
  if (lp->state) {
    lph_slot_push(ctx, L, lp->state);
    lua_setfield(L, -2, "state");
  }
  if (!lp->task) {
    uint32_t ticks = (uint32_t)(ph_now(ctx->env) >> LPH_IDLE_TICK_BITS) - lp->idle_since;
    set_ms(L, "idle_ms", 0, (uint64_t)ticks << LPH_IDLE_TICK_BITS);
  } else if (lp->task->request) {
    push_header(L, lp->task->request);
    lua_setfield(L, -2, "request");
  }
}

static const lph_proc *lua_side(const lph_ctx *ctx, const ph_proc *p) {
  return lph_is_lua(p) || p == ctx->main_proc.p ? p->data : NULL;
}

/* process_view(pid) -> phub.processes.view; nothing if it has ended */
static int process_view(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const ph_proc *p = proc_arg(L);
  if (!p) return 0;
  const lph_proc *lp = lua_side(ctx, p);
  lua_createtable(L, 0, 12);
  lph_field(L, "kind", p->bh == &lph_plain_bh ? "process" : p->bh->name);
  set_integer(L, "mailbox", p->mailbox.count);
  set_integer(L, "received", p->received);
  set_flag(L, "is_held", p->held);
  set_flag(L, "is_runnable", p->queued);
  set_names(L, p);
  if (!lp) set_own_hub(L, ctx, p);
  if (p->bh == &lph_server_bh) set_server(L, ctx, lp);
  if (lp && lp->task) {
    push_task(L, lp->task);
    lua_setfield(L, -2, "task");
  }
  return 1;
}

/* mailbox_length(pid) -> integer; nothing if it has ended */
static int mailbox_length(lua_State *L) {
  const ph_proc *p = proc_arg(L);
  if (p) lua_pushinteger(L, (lua_Integer)p->mailbox.count);
  return p != NULL;
}

/* ---- Messages -------------------------------------------------------------------------------- */

/* Its header and `value`, or `bytes` if unpacking it would exceed the budget. [-0, +1] */
static void push_message(lua_State *L, lph_ctx *ctx, ph_msg *m, lua_Integer *budget) {
  lua_Integer packed = m->form == PH_F_HOST ? 0 : m->len;
  push_header(L, m);
  if (packed > *budget) {
    set_integer(L, "bytes", m->len);
    return;
  }
  *budget -= packed;
  bool is_request = m->cls == PH_C_CALL || m->cls == PH_C_CAST;
  bool has_value =
      is_request ? lph_msg_push(ctx, L, m, false) == 0 : lph_push_event(ctx, L, m, false);
  if (has_value) lua_setfield(L, -2, "value");
}

/* process_messages(pid, count, bytes) -> the first unread messages, of which at most so many bytes
 * are unpacked */
static int push_messages(lua_State *L) {
  const ph_proc *p = proc_arg(L);
  lua_Integer count = luaL_checkinteger(L, 2), budget = luaL_checkinteger(L, 3);
  lua_newtable(L);
  for (ph_msg *m = p ? p->mailbox.head : NULL; m && count-- > 0; m = m->next) {
    push_message(L, lph_get(L), m, &budget);
    set_flag(L, "is_stale", m->cls == PH_C_TIMER && lph_timer_is_stale(L, p->data, m));
    append(L);
  }
  return 1;
}

/* ---- Ties ------------------------------------------------------------------------------------ */

/* Each list has its first items, and the number of all as `count`. */
typedef struct listing {
  lua_State *L;
  uint64_t count;
} listing;

static listing begin_list(lua_State *L) {
  lua_newtable(L);
  return (listing){L, 0};
}

static bool has_room(listing *list) {
  return ++list->count <= MAX_LISTED;
}

static void list_pid(listing *list, ph_pid pid) {
  if (!has_room(list)) return;
  lph_push_pid(list->L, pid);
  append(list->L);
}

static void end_list(const listing *list, const char *key) {
  set_integer(list->L, "count", list->count);
  lua_setfield(list->L, -2, key);
}

static void set_links(lua_State *L, const ph_proc *p) {
  listing links = begin_list(L);
  if (p->tied) list_pid(&links, p->parent->pid(p->owner));
  if (p->ties)
    PH_EACH(ph_link, link, &p->ties->links, proc) list_pid(&links, link->other);
  end_list(&links, "links");
}

/* A pid with the serial 0 stands for some process of that node. */
static void set_monitors(lua_State *L, const ph_proc *p) {
  listing targets = begin_list(L);
  if (p->ties)
    PH_EACH(ph_refobj, o, &p->ties->watching, watcher) {
      if (o->kind == PH_R_MONITOR && o->target_pid) list_pid(&targets, o->target_pid);
    }
  end_list(&targets, "monitors");
  listing watchers = begin_list(L);
  PH_EACH(ph_refobj, o, &p->watched, target) {
    if (o->kind == PH_R_MONITOR) list_pid(&watchers, o->proc->pid);
    if (o->kind == PH_R_REMOTE_MONITOR && !o->is_call)
      list_pid(&watchers, ph_pid_make(ph_id_node(o->ref), 0));
  }
  end_list(&watchers, "monitored_by");
}

static void set_timers(lua_State *L, lph_ctx *ctx, const ph_proc *p) {
  enum { BYTES = 256 * 1024 };
  listing timers = begin_list(L);
  lua_Integer budget = BYTES;
  ph_index_iter it = {0};
  uint64_t due;
  for (ph_msg *m; (m = ph_next_timer(p, &it, &due));) {
    if (!has_room(&timers)) continue;
    push_message(L, ctx, m, &budget);
    set_ms(L, "ms", ph_now(ctx->env), due);
    uint64_t period = m->cls == PH_C_TIMER ? lph_timer_period(L, p->data, m) : 0;
    if (period) set_ms(L, "every_ms", 0, period);
    append(L);
  }
  end_list(&timers, "timers");
}

static void set_topics(lua_State *L, const ph_proc *p) {
  listing topics = begin_list(L);
  const void *at = NULL;
  for (const ph_bytes *name; (name = ph_next_topic(p, &at));) {
    if (!has_room(&topics)) continue;
    lua_pushlstring(L, (const char *)name->data, name->len);
    append(L);
  }
  end_list(&topics, "subscriptions");
}

static void list_tasks(listing *list, const ph_list *tasks, ph_pid pid) {
  PH_EACH(lph_task, t, tasks, list) {
    if (t->self != pid || t->state == LPH_IDLE || ++list->count > MAX_COROUTINES) continue;
    push_task(list->L, t);
    append(list->L);
  }
}

/* The coroutines that wait in its name, and the start functions that a supervisor or hub runs. */
static void set_coroutines(lua_State *L, const lph_ctx *ctx, const ph_proc *p) {
  listing tasks = begin_list(L);
  const lph_proc *lp = lua_side(ctx, p);
  if (lp && lp->foreign) list_tasks(&tasks, lp->foreign, p->pid);
  if (!lp) list_tasks(&tasks, &ctx->starts, p->pid);
  end_list(&tasks, "coroutines");
}

/* process_ties(pid) -> phub.processes.ties; nothing if it has ended */
static int push_ties(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  const ph_proc *p = proc_arg(L);
  if (!p) return 0;
  lua_createtable(L, 0, 6);
  set_links(L, p);
  set_monitors(L, p);
  set_timers(L, ctx, p);
  set_topics(L, p);
  set_coroutines(L, ctx, p);
  return 1;
}

/* ---- Supervisors ----------------------------------------------------------------------------- */

/* supervised(pid, skip, most) -> { { id, pid, restart, restarts, is_restarting }..., count = of all
 * }; nothing unless it is a supervisor */
static int push_supervised(lua_State *L) {
  static const char *const restarts[] = {[PH_RESTART_PERMANENT] = "permanent",
                                         [PH_RESTART_TRANSIENT] = "transient",
                                         [PH_RESTART_TEMPORARY] = "temporary"};
  const ph_sup *sup = ph_sup_find(lph_get(L)->sys, lph_check_pid(L, 1));
  lua_Integer skip = luaL_checkinteger(L, 2), most = luaL_checkinteger(L, 3), count = 0;
  if (!sup) return 0;
  lua_newtable(L);
  for (const ph_sup_child *c = NULL; (c = ph_sup_next(sup, c)); count++) {
    if (count < skip || count - skip >= most) continue;
    lua_createtable(L, 0, 5);
    lua_pushlstring(L, c->id, c->id_len);
    lua_setfield(L, -2, "id");
    set_pid(L, "pid", c->proc ? c->proc->pid : 0);
    lph_field(L, "restart", restarts[c->restart]);
    set_integer(L, "restarts", c->starts ? c->starts - 1 : 0);
    set_flag(L, "is_restarting", c->restarting);
    append(L);
  }
  set_integer(L, "count", (uint64_t)count);
  return 1;
}

/* ---- Hubs ------------------------------------------------------------------------------------ */

/* hub_recent(hub) -> { phub.hub_map.event... }, moves, restarts of this node; nothing without the
 * hub */
static int push_recent(lua_State *L) {
  static const char *const causes[] = {
      [PH_MOVED_BY_PLACEMENT] = "placement", [PH_MOVED_BY_LOSS] = "loss",
      [PH_MOVED_BY_STOP] = "stop",           [PH_MOVED_BY_DRAIN] = "drain",
      [PH_MOVED_BY_PARTITION] = "partition", [PH_MOVED_BY_FAILURE] = "failure",
      [PH_MOVED_BY_REQUEST] = "request"};
  const lph_hub *hub = lph_hub_arg(L, lph_get(L), 1);
  if (!hub) return 0;
  const ph_recent *recent = ph_hub_recent(hub->h);
  lua_newtable(L);
  for (uint64_t i = 0; i < recent->count && i < PH_RECENT_EVENTS; i++) {
    const ph_recent_event *event = &recent->events[i];
    lua_createtable(L, 0, 7);
    lph_field(L, "kind", event->kind == PH_RECENT_MOVE ? "moved" : "restarted");
    lua_pushlstring(L, event->id, event->id_len);
    lua_setfield(L, -2, "id");
    set_flag(L, "is_cut", event->is_cut);
    lph_field(L, "from", event->from[0] ? event->from : NULL);
    lph_field(L, "cause", event->from[0] ? causes[event->cause] : NULL);
    set_integer(L, "time", event->wall);
    append(L);
  }
  lua_pushinteger(L, (lua_Integer)ph_hub_stats_of(hub->h)->child_moves);
  lua_pushinteger(L, (lua_Integer)ph_hub_stats_of(hub->h)->child_restarts);
  return 3;
}

#define RESTING(name, push)                                                                        \
  static int name(lua_State *L) {                                                                  \
    return lph_resting(lph_get(L), L, push);                                                       \
  }
RESTING(hub_recent, push_recent)
RESTING(process_messages, push_messages)
RESTING(process_ties, push_ties)
RESTING(supervised, push_supervised)

const luaL_Reg lph_processes_functions[] = {{"processes", processes},
                                            {"process_of_serial", process_of_serial},
                                            {"process_of_child", process_of_child},
                                            {"process_view", process_view},
                                            {"mailbox_length", mailbox_length},
                                            {"process_messages", process_messages},
                                            {"process_ties", process_ties},
                                            {"supervised", supervised},
                                            {"hub_recent", hub_recent},
                                            {NULL, NULL}};
