/* Guesses about this node's processes, for lua/phub/inspect/troubles.lua: callbacks that seem to be
 * stuck, and mailboxes that keep growing. They are made on request, and change no process. */
#include "arguments/arguments.h"
#include "node/node.h"
#include "proc/growth.h"
#include "process/callback_timeout.h"

enum {
  DEADLOCK_MS = 10000,
  SPINS_MS = 30000,
  BLOCKS_MS = 30000,
  HANGS_MS = 300000,
  MOST_UNREAD = 1000 /* messages that are looked at */
};

/* The arguments of both functions: the id of a hub, and whether that hub also reports the processes
 * that are no children. */
enum { AT_HUB = 1, AT_WITH_OTHERS };

static bool is_wanted(lua_State *L, const ph_proc *p) {
  size_t n;
  const char *hub = luaL_checklstring(L, AT_HUB, &n);
  ph_child_name child;
  if (!ph_child_name_of(p, &child)) return lua_toboolean(L, AT_WITH_OTHERS);
  return ph_same(child.hub, child.hub_len, hub, n);
}

/* Appends the pid to a list in the table on the top. [-0, +0] */
static void add(lua_State *L, const char *symptom, ph_pid pid) {
  luaL_getsubtable(L, -1, symptom);
  lph_push_pid(L, pid);
  lua_rawseti(L, -2, (lua_Integer)lua_rawlen(L, -2) + 1);
  lua_pop(L, 1);
}

/* The call that is being handled does not count, because it may have been answered early. */
static bool has_lost_caller(const ph_proc *p) {
  const ph_msg *m = p->mailbox.head;
  for (int n = 0; m && n < MOST_UNREAD; n++, m = m->next)
    if (m->cls == PH_C_CALL && !ph_is_awaited(p->sys, m->ref)) return true;
  return false;
}

static bool has_lasted(const lph_task *t, uint64_t since, uint64_t ms) {
  return ph_now(t->ctx->env) >= ph_after(since, ms);
}

/* NULL: the callback does not seem to be stuck. */
static const char *find_symptom(const lph_task *t) {
  bool is_waiting = t->state == LPH_WAITING;
  bool is_computing = t->state == LPH_PREEMPTED;
  /* The task may have computed for earlier callbacks too. */
  uint64_t since = t->since > t->callback_since ? t->since : t->callback_since;
  if (is_waiting && has_lasted(t, since, DEADLOCK_MS) && lph_is_in_circle(t)) return "deadlock";
  if (is_computing && has_lasted(t, since, SPINS_MS)) return "spins";
  if (has_lasted(t, t->callback_since, BLOCKS_MS) && has_lost_caller(t->proc->p)) return "blocks";
  if (is_waiting && !ph_timer_armed(&t->w.timer) && has_lasted(t, since, HANGS_MS)) return "hangs";
  return NULL;
}

/* A callback_timeout says how long a callback may take. With exactly_once, the problem is
 * `hanging`. */
static bool is_examined(const lph_task *t) {
  return lph_is_in_callback(t) && !lph_timeout_of(t->proc) && !t->proc->p->exactly_once;
}

static int push_stuck(lua_State *L) {
  lua_settop(L, AT_WITH_OTHERS);
  lua_newtable(L);
  PH_EACH(const lph_task, t, &lph_get(L)->busy_servers, list) {
    const char *symptom = is_examined(t) && is_wanted(L, t->proc->p) ? find_symptom(t) : NULL;
    if (symptom) add(L, symptom, t->self);
  }
  return 1;
}

static int push_growing(lua_State *L) {
  ph_index_iter it = {0};
  lua_settop(L, AT_WITH_OTHERS);
  lua_newtable(L);
  for (const ph_proc *p; (p = ph_next_growing(lph_get(L)->sys, &it));)
    if (is_wanted(L, p)) add(L, "grows", p->pid);
  return 1;
}

/* stuck_callbacks(hub id, with others) -> lists of pids by symptom, the oldest callbacks first */
static int stuck_callbacks(lua_State *L) {
  return lph_resting(lph_get(L), L, push_stuck);
}

/* growing_mailboxes(hub id, with others) -> the same, in no order */
static int growing_mailboxes(lua_State *L) {
  return lph_resting(lph_get(L), L, push_growing);
}

const luaL_Reg lph_trouble_functions[] = {
    {"stuck_callbacks", stuck_callbacks}, {"growing_mailboxes", growing_mailboxes}, {NULL, NULL}};
