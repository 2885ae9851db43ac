/* Strategies written in Lua.
 *
 * own.c: the hub's copies of them, and calls of their methods. distribution.c, redundancy.c,
 * migration.c, synchronization.c, partition.c: what the core asks them (core/hub/host/strategy.h).
 */
#ifndef LPH_OWN_H
#define LPH_OWN_H

#include "process/lsched.h"

#include "strategy/strategy.h"

enum { LPH_OWN_NAME = 64 }; /* the longest name of one */

struct lph_own {
  union {
    ph_any_strategy table;
    ph_strategy is;
  };
  lph_hub *hub;     /* NULL: the hub has none of this kind */
  uint32_t self;    /* the slot of its table */
  uint32_t handler; /* the slot of a function that hands work to a process of the strategy's */
  bool begun;       /* its init is over */
  int late;         /* methods in a row that were ended because they computed for too long, */
  uint64_t late_at; /* and when the last one was, ns */
  char name[LPH_OWN_NAME + 1];
};

static inline lph_own *lph_own_of(const void *state) { /* the core's, in which a strategy acts */
  return (lph_own *)((const ph_raw *)state)->is;
}

typedef struct lph_method { /* a call */
  lph_own *own;
  const char *name;
  int (*give)(lua_State *L, void *arg);  /* pushes the arguments after self and hub: how many */
  void (*take)(lua_State *L, void *arg); /* reads the two results on the top; may raise */
  void *arg;
  bool quiet; /* an error is not logged */
  bool over;
  char *why; /* LPH_TEXT bytes for the error; or NULL */
} lph_method;

/* ---- own.c */
bool lph_own_ask(lph_method *m); /* false: it has failed */
/* The answer `idx` of a method is wrong: raises, with what was expected. */
int lph_own_wrong(lua_State *L, int idx, const char *expected);
int lph_own_begin(void *state, ph_hub *h);
/* Pushes a field of the strategy, or else the option of that name, which it may have inherited from
 * one of phub's [+1]; its type. */
int lph_own_field(lua_State *L, const lph_own *o, const char *name);
/* Makes the strategies in the field `own` of the hub's configuration, a table by kind, which Lua
 * has checked. The hub's object is on the top; raises [-0, +0]. */
void lph_own_read(lua_State *L, int config, lph_hub *hub, const ph_strategy *own[PH_KINDS]);
void lph_own_forget(lph_hub *hub); /* the core's hub has gone */
/* Calls `init` of each. PH_KINDS, or the kind of the one that has failed, and why. */
int lph_own_init(lph_hub *hub, char why[LPH_TEXT]);

/* ---- The others: each completes the table of functions for the strategy on the top, in the table
 * `own` below it [-0, +0] */
void lph_own_distribution(lua_State *L, lph_own *o);
void lph_own_redundancy(lua_State *L, lph_own *o);
void lph_own_migration(lua_State *L, lph_own *o);
void lph_own_synchronization(lua_State *L, lph_own *o);
void lph_own_partition(lua_State *L, lph_own *o);

/* Does the distribution strategy let these children start? The indexes are those of the arguments
 * of a start: specs, or one of them (`single`), and options. 0, or 2 with nil and an error. */
int lph_own_admit(lua_State *L, lph_hub *hub, int specs, int options, bool single);
extern const luaL_Reg lph_own_functions[], lph_migration_functions[], lph_partition_functions[],
    lph_synchronization_functions[];

#endif
