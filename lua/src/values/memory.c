/* Lua's memory. Lua makes and drops small blocks by the million. glibc keeps seven free ones of
 * each size at hand; for all others it takes a lock as soon as a process has a second thread, and
 * phub starts one. mimalloc (D. Leijen, B. Zorn, L. de Moura, "Mimalloc: Free List Sharding in
 * Action", 2019) takes none: what makes tables is up to 1.6 times as fast (doc/dev/bench.md).
 *
 * A state also holds blocks that malloc made before phub was there, and each block must go back to
 * the allocator that it came from. Its address tells which: malloc's blocks lie at multiples of 16,
 * those of mimalloc are handed to Lua 8 bytes past one. Lua itself needs no more than multiples of
 * 8. Userdata comes from malloc, because C libraries may keep there what needs 16. So do large
 * blocks: the system moves their pages when they grow, where mimalloc would copy them. */
#include <dlfcn.h>
#include <errno.h>
#include <limits.h>
#include <mimalloc.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <unistd.h>

#include "values/values.h"

enum { ALIGNMENT = 16, SHIFT = 8, LARGE = 256 * 1024 };

/* What lph_push_block makes a string of: the next large block that Lua asks for is this one. */
static thread_local struct {
  void *block;
  size_t size;
  bool taken;
} offer;

static lua_Alloc stock_alloc;  /* what luaL_newstate gives a state; NULL: every state keeps it */
static bool replaces_in_hosts; /* not only in the states that phub has made */

/* Only of the C library's malloc is the alignment known: one that was linked or preloaded instead
 * may align small blocks to 8. Such a one was chosen for its speed or its checks, and stays. */
static bool has_libc_malloc(void) {
  Dl_info of_malloc, of_libc;
  return dladdr((void *)malloc, &of_malloc) && dladdr((void *)sysconf, &of_libc) &&
         of_malloc.dli_fbase == of_libc.dli_fbase;
}

static bool is_chosen(const char *allocator) {
  const char *chosen = getenv("PHUB_MALLOC");
  return chosen && strcmp(chosen, allocator) == 0;
}

/* lua, lua5.4, lua54 or lua-5.4 */
static bool names_interpreter(const char *path) {
  const char *slash = strrchr(path, '/');
  const char *name = slash ? slash + 1 : path;
  if (strncmp(name, "lua", 3) != 0) return false;
  const char *version = name + 3;
  return version[strspn(version, "0123456789.-")] == '\0';
}

static bool is_standalone_interpreter(void) {
  char path[PATH_MAX];
  if (names_interpreter(program_invocation_name)) return true;
  ssize_t length = readlink("/proc/self/exe", path, sizeof path - 1);
  if (length < 0) return false;
  path[length] = '\0';
  return names_interpreter(path);
}

static void find_stock(void) {
  if (is_chosen("libc")) return;
  replaces_in_hosts = is_chosen("mimalloc") || is_standalone_interpreter();
  if (sizeof(void *) < 8 || !has_libc_malloc()) return; /* 32 bits: malloc may align to 8 */
  lua_State *L = luaL_newstate();
  if (!L) return;
  stock_alloc = lua_getallocf(L, NULL);
  lua_close(L);
}

static bool is_shifted(const void *block) {
  return (uintptr_t)block % ALIGNMENT == SHIFT;
}

static void *shifted(char *block) {
  return block ? block + SHIFT : NULL;
}

static void *unshifted(void *block) {
  return (char *)block - SHIFT;
}

static void *large_block(void *ud, size_t kind, size_t size) {
  void *block = offer.block;
  offer.taken = block && kind == LUA_TSTRING && size == offer.size;
  offer.block = NULL;
  return offer.taken ? block : stock_alloc(ud, NULL, kind, size);
}

/* `kind` is the type of a new object, 0 for other blocks */
static void *new_block(void *ud, size_t kind, size_t size) {
  if (size == 0) return NULL;
  if (size > LARGE) return large_block(ud, kind, size);
  if (kind == LUA_TUSERDATA) return stock_alloc(ud, NULL, kind, size);
  return shifted(mi_malloc(size + SHIFT));
}

static void *outgrown(void *ud, void *block, size_t old, size_t size) {
  void *moved = stock_alloc(ud, NULL, 0, size);
  if (!moved) return NULL;
  memcpy(moved, block, old);
  mi_free(unshifted(block));
  return moved;
}

/* A block that shrinks stays with its allocator, so that this cannot fail. Not inlined: all other
 * calls would save the registers that it needs. */
__attribute__((noinline)) static void *resized(void *ud, void *block, size_t old, size_t size) {
  if (size > LARGE && size > old) return outgrown(ud, block, old, size);
  void *moved = shifted(mi_realloc(unshifted(block), size + SHIFT));
  return moved || size > old ? moved : block;
}

/* a lua_Alloc */
static inline void *allocate(void *ud, void *block, size_t old, size_t size) {
  if (!block) return new_block(ud, old, size);
  if (!is_shifted(block)) return stock_alloc(ud, block, old, size);
  if (size) return resized(ud, block, old, size);
  mi_free(unshifted(block));
  return NULL;
}

/* Not inlined, for the same reason. Lua relies on a block being able to shrink. */
__attribute__((noinline)) static void *out_of_credit(lph_alloc_meter *meter, void *block,
                                                     size_t old, size_t size) {
  size_t had = block ? old : 0;
  if (!meter->allows(meter, size > had ? size - had : 0)) return NULL;
  return meter->allocate(meter->ud, block, old, size);
}

static bool charge(lph_alloc_meter *meter, size_t size) { /* false: the credit is used up */
  meter->credit = (ptrdiff_t)((size_t)meter->credit - size);
  return meter->credit >= 0;
}

/* Lua 5.5 makes an external string of a long buffer, as in string.rep or io.read. Its collector
 * does not count that block, and frees it with the allocator that made it. */
enum { HAS_EXTERNAL_STRINGS = LUA_VERSION_NUM >= 505 };

static void *count_block(lph_alloc_meter *meter, void *result, size_t had, size_t size) {
  if (HAS_EXTERNAL_STRINGS && (result || !size)) meter->used += (ptrdiff_t)(size - had);
  return result;
}

/* Two lua_Alloc with a meter. The first is faster, since the stock allocator ignores its `ud`. */
static void *allocate_metered(void *meter, void *block, size_t old, size_t size) {
  void *result = size && !charge(meter, size) ? out_of_credit(meter, block, old, size)
                                              : allocate(meter, block, old, size);
  return count_block(meter, result, block ? old : 0, size);
}

static void *pass_metered(void *ud, void *block, size_t old, size_t size) {
  lph_alloc_meter *meter = ud;
  void *result = size && !charge(meter, size) ? out_of_credit(meter, block, old, size)
                                              : meter->allocate(meter->ud, block, old, size);
  return count_block(meter, result, block ? old : 0, size);
}

static size_t collectors_count(lua_State *L) {
  int kb = lua_gc(L, LUA_GCCOUNT);
  return kb > 0 ? (size_t)kb * 1024 : 0; /* -1 in a finalizer */
}

void lph_alloc_meter_install(lua_State *L, lph_alloc_meter *meter) {
  meter->used = (ptrdiff_t)collectors_count(L);
  meter->allocate = lua_getallocf(L, &meter->ud);
  lua_setallocf(L, meter->allocate == allocate ? allocate_metered : pass_metered, meter);
}

size_t lph_alloc_meter_used(lua_State *L, const lph_alloc_meter *meter) {
  if (!HAS_EXTERNAL_STRINGS) return collectors_count(L);
  return meter->used > 0 ? (size_t)meter->used : 0;
}

static bool allow_all(lph_alloc_meter *meter, size_t) {
  meter->credit = PTRDIFF_MAX;
  return true;
}

bool lph_alloc_meter_remove(lua_State *L, lph_alloc_meter *meter) {
  void *ud;
  lua_Alloc current = lua_getallocf(L, &ud);
  bool is_on_top = ud == meter && (current == allocate_metered || current == pass_metered);
  meter->allows = allow_all;
  if (is_on_top) lua_setallocf(L, meter->allocate, meter->ud);
  return is_on_top && !HAS_EXTERNAL_STRINGS;
}

bool lph_memory_is_own(lua_State *L) {
  lua_Alloc current = lua_getallocf(L, NULL);
  return current == allocate || current == allocate_metered;
}

#if MI_MALLOC_VERSION >= 200 && MI_MALLOC_VERSION < 212
/* These versions return a free page after a delay, and only when they next allocate in its segment.
 * mi_collect does not cut that short. So the delay is off during a trim. */
long lph_memory_trim_begin(void) {
  long delay = mi_option_get(mi_option_decommit_delay);
  if (delay) mi_option_set(mi_option_decommit_delay, 0);
  return delay;
}

/* For the pages that were freed earlier: takes all free room in blocks that each need a page of
 * their own, and frees them. Only their first bytes are touched. With transparent huge pages that
 * would make all of them resident, so those are off meanwhile. */
static void visit_segments(void) {
  enum { OWN_PAGE = 160 * 1024 };
  struct rusage usage;
  if (getrusage(RUSAGE_SELF, &usage) < 0) return;
  bool had_huge_pages = prctl(PR_GET_THP_DISABLE, 0L, 0L, 0L, 0L) == 0;
  if (had_huge_pages) (void)prctl(PR_SET_THP_DISABLE, 1L, 0L, 0L, 0L);
  void **last = NULL, **block;
  for (long kb = 0; kb < usage.ru_maxrss && (block = mi_malloc(OWN_PAGE)); kb += OWN_PAGE / 1024) {
    *block = last;
    last = block;
  }
  while ((block = last)) {
    last = *block;
    mi_free(block);
  }
  if (had_huge_pages) (void)prctl(PR_SET_THP_DISABLE, 0L, 0L, 0L, 0L);
}

/* A thread that has begun during another one's trim has seen no delay, and restores none. */
void lph_memory_trim_end(long delay) {
  if (delay) mi_option_set(mi_option_decommit_delay, delay);
}
#else
long lph_memory_trim_begin(void) {
  return 0;
}

static void visit_segments(void) {}

void lph_memory_trim_end(long) {}
#endif

void lph_memory_trim(void) {
  visit_segments();
  mi_collect(true);
  ph_env_trim();
}

static bool add_gaps(const mi_heap_t *, const mi_heap_area_t *area, void *, size_t, void *sum) {
  size_t used = area->used * area->full_block_size;
  if (area->committed > used) *(size_t *)sum += area->committed - used;
  return true;
}

size_t lph_memory_gaps(void) {
  size_t sum = 0;
  mi_heap_visit_blocks(mi_heap_get_default(), false, add_gaps, &sum);
  return sum;
}

bool lph_push_block(lua_State *L, char *block, size_t len) {
  bool offers = len > LARGE && lph_memory_is_own(L);
  offer.block = offers ? block : NULL;
  offer.size = LPH_STRING_HEAD + len + 1;
  offer.taken = false;
  lua_pushlstring(L, block + LPH_STRING_HEAD, len);
  return offer.taken;
}

static void find_stock_once(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, find_stock);
}

void lph_memory_replace(lua_State *L) {
  void *ud;
  find_stock_once();
  if (stock_alloc && lua_getallocf(L, &ud) == stock_alloc) lua_setallocf(L, allocate, ud);
}

void lph_memory_open(lua_State *L) {
  find_stock_once();
  if (replaces_in_hosts) lph_memory_replace(L);
}
