/* Which Lua code blocks the node, for the log and for the other nodes.
 *
 * This runs in a copy of the OS process (net/tcp/blocked.c), where the interpreter stands wherever
 * it stood: so it reads stacks and records, and allocates nothing. */
#include <stdio.h>

#include "hubs/hubs.h"
#include "node/node.h"

enum { SHOWN = 4 }; /* lines of a stack */

typedef struct lines {
  char text[300];
  size_t len;
  int count;
} lines;

/* "a.lua:12 <- b.lua:3", the innermost line first */
static void add_lines(lines *to, lua_State *L) {
  lua_Debug ar;
  for (int i = 0; to->count < SHOWN && lua_getstack(L, i, &ar); i++) {
    lua_getinfo(L, "Sl", &ar);
    if (ar.currentline <= 0) continue;
    int n = snprintf(to->text + to->len, sizeof to->text - to->len, "%s%s:%d",
                     to->count ? " <- " : "", ar.short_src, ar.currentline);
    if (n < 0 || (size_t)n >= sizeof to->text - to->len) return;
    to->len += (size_t)n;
    to->count++;
  }
}

static bool is_in_c(lua_State *L) {
  lua_Debug ar;
  return lua_getstack(L, 0, &ar) && lua_getinfo(L, "S", &ar) && ar.what[0] == 'C';
}

static const ph_hub *hub_of(const lph_ctx *ctx, ph_pid pid) {
  ph_hub *h = NULL;
  while ((h = ph_node_hub_next(ctx->node, h)) && ph_hub_pid(h) != pid) {
  }
  return h;
}

/* The code of a task: of a process, or of a function that a hub calls. */
static void show_task(lph_ctx *ctx, const lines *at, char *out) {
  char who[LPH_PROCESS_TEXT];
  size_t n;
  const ph_hub *h = hub_of(ctx, ctx->cur->self);
  if (!lph_child_starts(ctx, who, sizeof who)) {
    if (h)
      snprintf(who, sizeof who, "a function that hub %s has called", ph_hub_id(h, &n));
    else
      lph_process_text(ctx, ctx->cur->self, who);
  }
  snprintf(out, PH_BLOCKER, "%s%s%s", who, at->count ? " at " : "", at->text);
}

/* The child whose callback, start function or helper process runs; NULL: there is none. */
static const ph_child *running_child(lph_ctx *ctx) {
  const ph_child *own = lph_child_self(ctx);
  const ph_proc *ancestor = own ? NULL : lph_supervised_ancestor(ctx, ctx->cur->self);
  return ancestor ? ph_child_of(ancestor) : own;
}

void lph_find_blocker(void *p, ph_block *out) {
  lph_ctx *ctx = p;
  const lph_level *v = ctx->level;
  lines at = {.text = ""};
  if (ph_rt_started(ctx->rt) && !ph_rt_address(ctx->rt)) return; /* hidden: it holds nobody up */
  if (!v) {
    /* An interactive interpreter that waits for a line runs no Lua code, and a program with a loop
     * of its own has nothing to do for phub. */
    if (!ctx->driving) add_lines(&at, ctx->main);
    if (at.count && ph_rt_wanted(ctx->rt))
      snprintf(out->text, PH_BLOCKER, "the main chunk at %s", at.text);
    return;
  }
  if (!ph_rt_started(ctx->rt) && !ph_rt_wanted(ctx->rt)) return;
  if (v->base && !is_in_c(v->L) && lph_may_stop(ctx, v)) return; /* it is about to give way */
  for (; v; v = v == v->base ? NULL : v->up) add_lines(&at, v->L);
  show_task(ctx, &at, out->text);
  const ph_child *child = running_child(ctx);
  if (child) out->blocker = ph_child_as_blocker(child);
}
