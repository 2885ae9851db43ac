#include "testing/memory.h"

#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "lphub.h"

/* One part for each type of object and one for all else. Strings come and go as the addresses of
 * C's strings fall into a small cache of Lua's, and the others must not move for it. A part grows
 * by STEP: a system without overcommit counts only what is in use. */
enum { PARTS = 16, SMALL = 1024, CLASSES = SMALL / 16 + 1, POWERS = 48 };
#define PART_SIZE  (UINT64_C(1) << 30)
#define ARENA_SIZE (PARTS * PART_SIZE)
#define ALIGNMENT  (UINT64_C(1) << 32)
#define FIRST_AT   UINT64_C(0x200000000000)
#define STEP       (UINT64_C(256) * 1024)

/* when to collect: at twice what the last collection has left, and so much more */
enum { SPARE_OBJECTS = 20000, SPARE_BYTES = 32 << 20, LONG_STRING = 4096 };

/* Blocks of one part and size share a sequence of draws. The core's blocks form one more part. */
enum { SEQUENCES = 509, CORE_PART = PARTS };

typedef struct part {
  char *top, *usable, *end;
  void *small[CLASSES], *big[POWERS]; /* free blocks */
} part;

struct lph_arena {
  char *base;
  part parts[PARTS];
  size_t objects, bytes; /* without the strings that are not long */
  size_t objects_left, bytes_left;
  size_t used; /* bytes of all blocks */
  lph_guard *guard;
  /* The first block has the seed. By the second call of the allocator Lua has made it, and no
   * string yet. */
  char *state;
  size_t state_size; /* 0: the seed is set */
  uint32_t seed;
  uint64_t period;           /* counts the calls of lph_arena_refuse that begin refusals */
  uint32_t draws[SEQUENCES]; /* in this period */
  uint32_t refused;
  bool looks, fails; /* only that block is wanted: the second call fails */
};

enum { SEED_IS_GIVEN = LUA_VERSION_NUM >= 505 }; /* by lph_newstate */

static size_t seed_at; /* where the seed is in the first block; 0: unknown */

/* ---- Blocks ---- */

static size_t room(size_t n) {
  if (n <= SMALL) return (n + 15) / 16 * 16;
  if (n > PART_SIZE) return 2 * PART_SIZE; /* more than any part has */
  return (size_t)1 << (64 - __builtin_clzll(n - 1));
}

static void **list_of(part *p, size_t room) {
  return room <= SMALL ? &p->small[room / 16] : &p->big[__builtin_ctzll(room)];
}

static bool make_usable(part *p, size_t size) {
  size_t more = (size - (size_t)(p->usable - p->top) + STEP - 1) / STEP * STEP;
  if (more > (size_t)(p->end - p->usable)) return false;
  if (mprotect(p->usable, more, PROT_READ | PROT_WRITE) != 0) return false;
  p->usable += more;
  return true;
}

static void *take(part *p, size_t size) {
  void **list = list_of(p, size), *block = *list;
  if (block) {
    *list = *(void **)block;
    return block;
  }
  if ((size_t)(p->usable - p->top) < size && !make_usable(p, size)) return NULL;
  block = p->top;
  p->top += size;
  return block;
}

static void put(part *p, void *block, size_t size) {
  void **list = list_of(p, size);
  *(void **)block = *list;
  *list = block;
}

/* True for a small string. Its allocation depends on paths, and on the addresses of C strings. */
static bool is_incidental(size_t type, size_t size) {
  return type == LUA_TSTRING && size < LONG_STRING;
}

static bool draw_refusal(lph_arena *a, size_t type, size_t size) {
  if (!a->refused || is_incidental(type, size)) return false;
  uint64_t sequence = (size / 16 * (CORE_PART + 1) + type) % SEQUENCES;
  uint64_t place[] = {a->period, sequence, a->draws[sequence]++};
  return (uint32_t)ph_hash(place, sizeof place, a->seed) < a->refused;
}

/* `sign` 1: a block of that size was made; -1: it is gone */
static void count(lph_arena *a, size_t type, size_t size, int sign) {
  a->used += (size_t)sign * size;
  if (is_incidental(type, size)) return;
  a->bytes += (size_t)sign * size;
  if (type) a->objects += (size_t)sign;
}

static void set_seed(lph_arena *a) {
  if (seed_at) memcpy(a->state + seed_at, &a->seed, sizeof a->seed);
  a->state_size = 0;
}

/* a lua_Alloc; `old` is the type of a new object, 0 for other blocks */
static void *allocate(void *ud, void *block, size_t old, size_t n) {
  lph_arena *a = ud;
  size_t type = block ? (size_t)((char *)block - a->base) / PART_SIZE : old % PARTS;
  part *p = &a->parts[type];
  size_t had = block ? room(old) : 0, size = n ? room(n) : 0;
  if (block && had == size) return block;
  if (n && (a->fails || (size > had && draw_refusal(a, type, size)))) return NULL;
  if (a->guard && size > had) {
    lph_block_kind if_new = type ? LPH_NEW_OBJECT : LPH_NEW_BLOCK;
    if (!a->guard(block ? LPH_RESIZED : if_new, size, a->used)) return NULL;
  }
  if (size > PART_SIZE) return NULL;
  if (n && a->state_size) set_seed(a);
  void *made = NULL;
  if (n) {
    made = take(p, size);
    if (!made) return NULL;
    count(a, type, size, 1);
    if (!a->state) {
      a->state = made;
      a->state_size = n;
      a->fails = a->looks;
    }
  }
  if (made && block) memcpy(made, block, old < n ? old : n);
  if (block) {
    put(p, block, had);
    count(a, type, had, -1);
  }
  return made;
}

void lph_arena_guard(lph_arena *a, lph_guard *guard) {
  a->guard = guard;
}

void lph_arena_refuse(lph_arena *a, uint32_t refused) {
  a->refused = refused;
  if (!refused) return;
  a->period++;
  memset(a->draws, 0, sizeof a->draws);
}

bool lph_arena_refuses(lph_arena *a, size_t size) {
  return draw_refusal(a, CORE_PART, room(size));
}

/* ---- Arenas ---- */

static char *map_at(uint64_t at, size_t size) {
  void *p =
      mmap((void *)at, size, PROT_NONE,
           MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE | (at ? MAP_FIXED_NOREPLACE : 0), -1, 0);
  return p == MAP_FAILED ? NULL : p;
}

/* The first free place, so that addresses in texts are the same, too; else anywhere. */
static char *map(void) {
  enum { PLACES = 256 };
  for (uint64_t i = 0; i < PLACES; i++) {
    char *p = map_at(FIRST_AT + i * ARENA_SIZE, ARENA_SIZE);
    if (p == (char *)(FIRST_AT + i * ARENA_SIZE)) return p;
    if (p) munmap(p, ARENA_SIZE); /* a kernel that does not know the flag */
  }
  char *p = map_at(0, ARENA_SIZE + ALIGNMENT);
  if (!p) return NULL;
  size_t before = (size_t)(-(uint64_t)p % ALIGNMENT);
  if (before) munmap(p, before);
  munmap(p + before + ARENA_SIZE, ALIGNMENT - before);
  return p + before;
}

static lph_arena *arena_new(uint32_t seed) {
  lph_arena *a = calloc(1, sizeof *a);
  if (a) a->base = map();
  if (!a || !a->base) {
    free(a);
    return NULL;
  }
  a->seed = seed;
  for (size_t i = 0; i < PARTS; i++) {
    part *p = &a->parts[i];
    p->top = p->usable = a->base + i * PART_SIZE;
    p->end = p->top + PART_SIZE;
  }
  return a;
}

void lph_arena_free(lph_arena *a) {
  if (!a) return;
  munmap(a->base, ARENA_SIZE);
  free(a);
}

void lph_arena_collect(lph_arena *a, lua_State *L) {
  if (a->objects < 2 * a->objects_left + SPARE_OBJECTS &&
      a->bytes < 2 * a->bytes_left + SPARE_BYTES)
    return;
  lua_gc(L, LUA_GCCOLLECT);
  a->objects_left = a->objects;
  a->bytes_left = a->bytes;
}

/* ---- The seed ---- */

/* Both point to the same place of their arenas, or are the same. */
static bool corresponds(const lph_arena *a, uint64_t x, const lph_arena *b, uint64_t y) {
  return x == y || x - (uint64_t)a->base == y - (uint64_t)b->base ||
         (x == (uint64_t)a && y == (uint64_t)b);
}

/* Two new states differ in the seed alone. */
static size_t differing(const lph_arena *a, const lph_arena *b) {
  size_t found = 0, at = 0;
  for (size_t i = 0; i + 8 <= a->state_size; i += 8) {
    uint64_t x, y;
    memcpy(&x, a->state + i, sizeof x);
    memcpy(&y, b->state + i, sizeof y);
    if (corresponds(a, x, b, y)) continue;
    for (size_t half = 0; half < 8; half += 4) {
      if (memcmp(a->state + i + half, b->state + i + half, 4) == 0) continue;
      found++;
      at = i + half;
    }
  }
  return found == 1 ? at : 0;
}

static void find_seed(void) {
  lph_arena *a = arena_new(0), *b = arena_new(0);
  if (a && b) {
    a->looks = b->looks = true;
    if (!lph_newstate(allocate, a, 0) && !lph_newstate(allocate, b, 0)) seed_at = differing(a, b);
  }
  lph_arena_free(a);
  lph_arena_free(b);
}

lua_State *lph_arena_state(lph_arena **out, uint32_t seed, const char **why) {
  if (!seed_at && !SEED_IS_GIVEN) find_seed();
  *why = "no room for its memory";
  *out = arena_new(seed);
  if (!*out) return NULL;
  bool known = seed_at || SEED_IS_GIVEN;
  lua_State *L = known ? lph_newstate(allocate, *out, seed) : NULL;
  if (L) {
    lua_gc(L, LUA_GCSTOP);
    return L;
  }
  if (!known) *why = "the seed of this Lua's hashes cannot be set";
  lph_arena_free(*out);
  *out = NULL;
  return NULL;
}
