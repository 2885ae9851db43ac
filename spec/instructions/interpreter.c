/* interpreter FILE [ARGUMENT...]: runs a Lua program under `callgrind --instr-atstart=no`. Only
 * what happens between its calls of begin_count() and end_count() is instrumented. */
#include <lauxlib.h>
#include <lualib.h>
#include <stdlib.h>
#include <valgrind/callgrind.h>

/* Replaces Lua's function. Simulated nodes preempt with a hook that slows down every bytecode,
 * which real nodes do not pay for. */
void lua_sethook(lua_State *, lua_Hook, int, int) {
}

static int begin_count(lua_State *) {
  CALLGRIND_START_INSTRUMENTATION;
  return 0;
}

static int end_count(lua_State *) {
  CALLGRIND_DUMP_STATS;
  CALLGRIND_STOP_INSTRUMENTATION;
  return 0;
}

int main(int argc, char **argv) {
  lua_State *L = luaL_newstate();
  if (!L || argc < 2) return 2;
  setenv("PHUB_MALLOC", "mimalloc", 0); /* as in the standalone interpreter */
  luaL_openlibs(L);
  lua_register(L, "begin_count", begin_count);
  lua_register(L, "end_count", end_count);
  lua_newtable(L);
  for (int i = 0; i < argc; i++) {
    lua_pushstring(L, argv[i]);
    lua_rawseti(L, -2, i - 1);
  }
  lua_setglobal(L, "arg");
  bool has_failed = luaL_dofile(L, argv[1]);
  if (has_failed) fprintf(stderr, "%s\n", luaL_tolstring(L, -1, NULL));
  lua_close(L);
  return has_failed;
}
