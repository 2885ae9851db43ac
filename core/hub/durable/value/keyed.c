#include "hub/durable/value/keyed.h"

#include "base/invariant.h"
#include "wire/reader.h"
#include "wire/writer.h"

enum { MOST_ROOM = 160, INDEX_TABLES = 2 };
/* Average bytes that the allocator adds to a block, and that the index takes for a record. */
enum { BLOCK_OVERHEAD = 16, INDEX_OVERHEAD = 28, HEADER = offsetof(ph_keyed_record, key) };

typedef struct change {
  ph_key key, value; /* value.p NULL: remove */
} change;

static bool read_value(ph_reader *r, ph_key *out) {
  const uint8_t *p;
  if (ph_r_value(r, &p, &out->n)) return false;
  out->p = p;
  return true;
}

static bool next_change(ph_reader *r, change *out) {
  if (!ph_reader_left(r) || !read_value(r, &out->key)) return false;
  out->value = (ph_key){0};
  return ph_r_is_nil(r) || read_value(r, &out->value);
}

static ph_reader reader_of(ph_key bytes) {
  ph_reader r;
  ph_reader_init(&r, bytes.p, bytes.n);
  return r;
}

int ph__keyed_check(ph_key changes) {
  ph_reader r = reader_of(changes);
  for (change c; ph_reader_left(&r);)
    if (!next_change(&r, &c)) return PH_EMALFORMED; /* which checks both values */
  return 0;
}

static bool has_key(const void *item, const void *key) {
  const ph_keyed_record *x = item;
  return ph_key_is(key, x->key, x->key_len);
}

ph_key ph__record_name(ph_key key) {
  ph_reader r = reader_of(key);
  ph_token t;
  return ph_r_next(&r, &t) == 0 && t.type == PH_T_BIN ? (ph_key){t.ptr, t.len} : (ph_key){0};
}

static ph_section section_of(ph_key key) {
  ph_key name = ph__record_name(key);
  int kind = name.n ? *(const uint8_t *)name.p : 0;
  if (kind == 'k') return PH_SECTION_KEYS;
  if (kind == 'w') return PH_SECTION_ROWS;
  return kind == 'j' || kind == 'o' || kind == 'r' ? PH_SECTION_MESSAGES : PH_SECTION_STATE;
}

static ph_keyed_record *find(const ph_keyed *k, ph_key key) {
  const ph_index *index = k->sections[section_of(key)];
  return index ? ph_index_find(index, ph_hash(key.p, key.n, k->seed), has_key, &key) : NULL;
}

const ph_keyed_record *ph__keyed_get(const ph_keyed *k, ph_key key) {
  return find(k, key);
}

/* A new record has no value until the changes are applied. NULL: no memory */
static ph_keyed_record *reserve(const ph_env *env, ph_keyed *k, const change *c) {
  ph_section section = section_of(c->key);
  ph_index **index = &k->sections[section];
  if (!*index) {
    if (!(*index = ph_alloc(env, sizeof **index))) return NULL;
    ph_index_init(*index, env);
  }
  uint64_t hash = ph_hash(c->key.p, c->key.n, k->seed);
  ph_keyed_record *x = ph_index_find(*index, hash, has_key, &c->key);
  if (x) return x;
  size_t room = c->value.n <= MOST_ROOM ? c->value.n : 0;
  if (room < sizeof(ph_bytes *)) room = sizeof(ph_bytes *);
  if (!(x = ph_index_new(*index, hash, HEADER + c->key.n + room))) return NULL;
  x->hash = hash;
  x->key_len = (uint32_t)c->key.n;
  x->room = (uint8_t)room;
  x->section = (uint8_t)section;
  memcpy(x->key, c->key.p, c->key.n);
  return x;
}

static size_t size_of(const ph_keyed_record *x) {
  size_t n = ph__record_value(x).n;
  return n ? x->key_len + n : 0;
}

static size_t memory_of(const ph_keyed_record *x) {
  const ph_bytes *large = ph__record_large(x);
  size_t bytes = INDEX_OVERHEAD + BLOCK_OVERHEAD + HEADER + (size_t)x->key_len + x->room;
  return large ? bytes + BLOCK_OVERHEAD + sizeof *large + large->len : bytes;
}

static bool is_counted(const ph_env *env, const ph_keyed_record *x) {
  return x->section == PH_SECTION_KEYS && x->used && env->keys;
}

static void drop_value(const ph_env *env, ph_keyed_record *x) {
  if (is_counted(env, x)) {
    PH_ASSERT(env->keys->bytes >= memory_of(x));
    env->keys->count--;
    env->keys->bytes -= memory_of(x);
  }
  ph_bytes_unref(env, ph__record_large(x));
  x->used = 0;
}

static void set_value(const ph_env *env, ph_keyed_record *x, ph_key value, ph_bytes *large) {
  x->used = large ? PH_RECORD_IS_LARGE : (uint8_t)value.n;
  if (large)
    memcpy(x->key + x->key_len, &large, sizeof(ph_bytes *));
  else if (value.n)
    memcpy(x->key + x->key_len, value.p, value.n);
  if (!is_counted(env, x)) return;
  env->keys->count++;
  env->keys->bytes += memory_of(x);
}

/* Takes over `large`, a copy of a value that does not fit. False: the record had that value. */
static bool assign(const ph_env *env, ph_keyed *k, ph_keyed_record *x, ph_key value,
                   ph_bytes *large) {
  ph_key old = ph__record_value(x);
  bool same = value.n ? ph_same(old.p, old.n, value.p, value.n) : old.n == 0;
  k->bytes -= size_of(x);
  drop_value(env, x);
  set_value(env, x, value, large);
  k->bytes += size_of(x);
  return !same;
}

/* A change with all the memory that it needs. Several may have the same record. */
typedef struct step {
  ph_keyed_record *record;
  ph_key value;
  ph_bytes *large;
} step;

/* After a failure, `steps` still has all that was allocated. */
static int prepare(const ph_env *env, ph_keyed *k, ph_key changes, ph_buf *steps) {
  enum { USUAL_STEPS = 8 };
  ph_reader r = reader_of(changes);
  for (change c; next_change(&r, &c);) {
    step *s = (void *)ph_buf_reserve(steps, (steps->len ? 1 : USUAL_STEPS) * sizeof *s);
    if (!s) return PH_ENOMEM;
    ph_keyed_record *x = c.value.p ? reserve(env, k, &c) : find(k, c.key);
    if (!x && c.value.p) return PH_ENOMEM;
    if (!x) continue;
    *s = (step){.record = x, .value = c.value};
    steps->len += sizeof *s;
    if (c.value.n <= x->room) continue;
    if (!(s->large = ph_bytes_new(env, c.value.p, c.value.n))) return PH_ENOMEM;
  }
  return 0;
}

/* The first step of a record takes it out of its index, and only that step frees it. */
static void drop_valueless(const ph_env *env, ph_keyed *k, step *steps, size_t count) {
  for (size_t i = 0; i < count; i++) {
    const ph_keyed_record *x = steps[i].record;
    if (size_of(x) || !ph_index_remove(k->sections[x->section], x->hash, x)) steps[i].record = NULL;
  }
  for (size_t i = 0; i < count; i++) ph_free(env, steps[i].record);
}

int ph__keyed_apply(const ph_env *env, ph_keyed *k, ph_key changes, ph_keyed_touched *touched,
                    void *ctx) {
  if (changes.n == 0) return 0;
  ph_buf buffer;
  ph_buf_init(&buffer, env);
  int result = prepare(env, k, changes, &buffer);
  step *steps = (void *)ph_buf_at(&buffer);
  size_t count = ph_buf_size(&buffer) / sizeof *steps;
  for (size_t i = 0; i < count; i++) {
    const step *s = &steps[i];
    if (result < 0) {
      ph_bytes_unref(env, s->large);
    } else if (assign(env, k, s->record, s->value, s->large)) {
      result = 1;
      if (touched) touched(ctx, s->record->hash);
    }
  }
  drop_valueless(env, k, steps, count);
  ph_buf_deinit(&buffer);
  return result;
}

bool ph__keyed_clear_some(const ph_env *env, ph_keyed *k, ph_index_iter *it, size_t n) {
  for (ph_section s = 0; s < PH_SECTIONS; s++) {
    if (!k->sections[s]) continue;
    for (ph_keyed_record *x; (x = ph_index_next(k->sections[s], it));) {
      drop_value(env, x);
      ph_free(env, x);
      if (--n == 0) return false;
    }
    ph_index_deinit(k->sections[s]);
    ph_free(env, k->sections[s]);
    k->sections[s] = NULL;
    *it = (ph_index_iter){0};
  }
  *k = (ph_keyed){.seed = k->seed};
  return true;
}

void ph__keyed_clear(const ph_env *env, ph_keyed *k) {
  (void)ph__keyed_clear_some(env, k, &(ph_index_iter){0}, SIZE_MAX);
}

const ph_keyed_record *ph__section_next(const ph_keyed *k, ph_section s, ph_index_iter *it) {
  return k->sections[s] ? ph_index_next(k->sections[s], it) : NULL;
}

/* it->table counts through the tables of all sections. */
const ph_keyed_record *ph__keyed_next(const ph_keyed *k, ph_index_iter *it) {
  for (int s; (s = it->table / INDEX_TABLES) < PH_SECTIONS;) {
    it->table %= INDEX_TABLES;
    const ph_keyed_record *x = ph__section_next(k, (ph_section)s, it);
    it->table += s * INDEX_TABLES;
    if (x) return x;
    *it = (ph_index_iter){.table = (s + 1) * INDEX_TABLES};
  }
  return NULL;
}

static bool any(const void *item, const void *key) {
  (void)item, (void)key;
  return true;
}

const ph_keyed_record *ph__keyed_by_hash(const ph_keyed *k, uint64_t hash) {
  const ph_keyed_record *x = NULL;
  for (ph_section s = 0; s < PH_SECTIONS && !x; s++)
    if (k->sections[s]) x = ph_index_find(k->sections[s], hash, any, NULL);
  return x;
}

static void write_section(const ph_keyed *k, ph_section s, ph_buf *out) {
  ph_index_iter it = {0};
  for (const ph_keyed_record *x; (x = ph__section_next(k, s, &it));) {
    ph_key value = ph__record_value(x);
    ph_w_raw(out, x->key, x->key_len);
    ph_w_raw(out, value.p, value.n);
  }
}

void ph__keyed_write(const ph_keyed *k, ph_buf *out) {
  for (ph_section s = 0; s < PH_SECTIONS; s++) write_section(k, s, out);
}

bool ph__is_in_bulk(ph_key key) {
  return section_of(key) >= PH_SECTION_KEYS;
}

ph_bulk ph__bulk_of(const ph_keyed *k) {
  ph_bulk bulk = {0};
  for (ph_section s = PH_SECTION_KEYS; s < PH_SECTIONS; s++) {
    ph_index_iter it = {0};
    for (const ph_keyed_record *x; (x = ph__section_next(k, s, &it));) {
      ph_key value = ph__record_value(x);
      bulk.bytes += size_of(x);
      bulk.digest += ph_hash(value.p, value.n, x->hash);
    }
  }
  return bulk;
}

void ph__bulk_add(ph_bulk *bulk, uint64_t seed, ph_key changes) {
  ph_reader r = reader_of(changes);
  for (change c; next_change(&r, &c) && c.value.p;) {
    bulk->bytes += c.key.n + c.value.n;
    bulk->digest += ph_hash(c.value.p, c.value.n, ph_hash(c.key.p, c.key.n, seed));
  }
}

void ph__bulk_move(ph_keyed *from, ph_keyed *to, size_t bytes) {
  PH_ASSERT(from->seed == to->seed);
  for (ph_section s = PH_SECTION_KEYS; s < PH_SECTIONS; s++) {
    PH_ASSERT(ph__section_count(to, s) == 0);
    ph_index *empty = to->sections[s];
    to->sections[s] = from->sections[s];
    from->sections[s] = empty;
  }
  from->bytes -= bytes;
  to->bytes += bytes;
}

size_t ph__count_without_bulk(const ph_keyed *k) {
  return ph__section_count(k, PH_SECTION_STATE) + ph__section_count(k, PH_SECTION_MESSAGES);
}

void ph__write_without_bulk(const ph_keyed *k, ph_buf *out) {
  for (ph_section s = 0; s < PH_SECTION_KEYS; s++) write_section(k, s, out);
}

static ph_bytes *join(const ph_env *env, ph_key state, const ph_keyed *k, bool with_rows) {
  size_t count = ph__section_count(k, PH_SECTION_STATE);
  if (with_rows) count += ph__section_count(k, PH_SECTION_ROWS);
  if (count == 0) return ph_bytes_new(env, state.p, state.n);
  ph_buf b;
  ph_buf_init(&b, env);
  ph_w_raw(&b, state.p, state.n);
  ph_w_map(&b, (uint32_t)count);
  write_section(k, PH_SECTION_STATE, &b);
  if (with_rows) write_section(k, PH_SECTION_ROWS, &b);
  ph_bytes *joined = b.oom ? NULL : ph_bytes_new(env, ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return joined;
}

ph_bytes *ph__keyed_join(const ph_env *env, ph_key state, const ph_keyed *k) {
  return join(env, state, k, false);
}

ph_bytes *ph__keyed_join_rows(const ph_env *env, ph_key state, const ph_keyed *k) {
  return join(env, state, k, true);
}

void ph__keyed_split(const ph_bytes *joined, ph_key *state, ph_key *changes) {
  ph_reader r = reader_of((ph_key){joined->data, joined->len});
  uint32_t count;
  *state = (ph_key){joined->data, joined->len};
  *changes = (ph_key){0};
  if (read_value(&r, state) && ph_reader_left(&r) && ph_r_map(&r, &count) == 0)
    *changes = (ph_key){r.p, ph_reader_left(&r)};
}
