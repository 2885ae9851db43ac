#include "hub/durable/value/keyed.h"

#include "base/invariant.h"
#include "wire/reader.h"
#include "wire/writer.h"

enum { MOST_ROOM = 160, INDEX_TABLES = 2, BIN_8_HEAD = 2 };
/* Average bytes that the allocator adds to a block, and that the index takes for a record. */
enum { BLOCK_OVERHEAD = 16, INDEX_OVERHEAD = 28, HEADER = offsetof(ph_keyed_record, key) };

enum { SEGMENT_ROOM = PH_SEGMENT_STUB + sizeof(ph_bytes *) }; /* the stub, and then the body */

typedef ph_keyed_change change;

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

bool ph__keyed_take_change(ph_key *changes, ph_keyed_change *out) {
  if (changes->n == 0) return false;
  ph_reader r = reader_of(*changes);
  bool has_change = next_change(&r, out);
  *changes = (ph_key){r.p, ph_reader_left(&r)};
  return has_change;
}

size_t ph__change_size(ph_keyed_change c) {
  return c.key.n + (ph_is_segment_key(c.key) ? ph_segment_length(c.value) : c.value.n);
}

int ph__keyed_check(ph_key changes) {
  ph_reader r = reader_of(changes);
  for (change c; ph_reader_left(&r);)
    if (!next_change(&r, &c)) return PH_EMALFORMED; /* which checks both values */
  return 0;
}

/* A packed key is no prefix of another one. */
static bool begins_with_key(const void *change_at, const void *key) {
  const ph_key *k = key;
  return memcmp(change_at, k->p, k->n) == 0;
}

static int index_last_changes(ph_key changes, uint64_t seed, ph_index *last) {
  for (change c; ph__keyed_take_change(&changes, &c);) {
    uint64_t hash = ph_hash(c.key.p, c.key.n, seed);
    const void *earlier = ph_index_find(last, hash, begins_with_key, &c.key);
    if (earlier) ph_index_remove(last, hash, earlier);
    if (ph_index_put(last, hash, (void *)c.key.p)) return PH_ENOMEM;
  }
  return 0;
}

int ph__changes_coalesce(ph_buf *changes) {
  ph_key rest = {ph_buf_at(changes), ph_buf_size(changes)};
  uint64_t seed = ph_random64(changes->env);
  ph_index last;
  ph_index_init(&last, changes->env);
  int err = index_last_changes(rest, seed, &last);
  uint8_t *end = ph_buf_at(changes);
  for (change c; !err && ph__keyed_take_change(&rest, &c);) {
    size_t size = (size_t)((const uint8_t *)rest.p - (const uint8_t *)c.key.p);
    if (ph_index_remove(&last, ph_hash(c.key.p, c.key.n, seed), c.key.p)) {
      memmove(end, c.key.p, size);
      end += size;
    } else {
      changes->len -= size;
    }
  }
  ph_index_deinit(&last);
  return err;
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

/* Further values may follow the key. */
static ph_section section_of(ph_key key) {
  ph_key name = ph__record_name(key);
  int kind = name.n ? *(const uint8_t *)name.p : 0;
  if (kind == 'k') return PH_SECTION_KEYS;
  if (kind == 'w') return PH_SECTION_ROWS;
  if (kind == PH_INDEX_LETTER) return PH_SECTION_INDEXES;
  if (kind == PH_SEGMENT_LETTER && ph_is_segment_key((ph_key){key.p, BIN_8_HEAD + name.n}))
    return PH_SECTION_SEGMENTS;
  return kind == 'j' || kind == 'o' || kind == 'r' ? PH_SECTION_MESSAGES : PH_SECTION_STATE;
}

static ph_keyed_record *find(const ph_keyed *k, ph_key key) {
  const ph_keyed_section *s = k->sections[section_of(key)];
  return s ? ph_index_find(&s->records, ph_hash(key.p, key.n, k->seed), has_key, &key) : NULL;
}

const ph_keyed_record *ph__keyed_get(const ph_keyed *k, ph_key key) {
  return find(k, key);
}

/* A new record has no value until the changes are applied. NULL: no memory */
static ph_keyed_record *reserve(const ph_env *env, ph_keyed *k, const change *c) {
  ph_section section = section_of(c->key);
  if (!k->sections[section]) {
    if (!(k->sections[section] = ph_zalloc(env, sizeof(ph_keyed_section)))) return NULL;
    ph_index_init(&k->sections[section]->records, env);
  }
  ph_index *index = &k->sections[section]->records;
  uint64_t hash = ph_hash(c->key.p, c->key.n, k->seed);
  ph_keyed_record *x = ph_index_find(index, hash, has_key, &c->key);
  if (x) return x;
  size_t room = c->value.n <= MOST_ROOM ? c->value.n : 0;
  if (room < sizeof(ph_bytes *)) room = sizeof(ph_bytes *);
  if (section == PH_SECTION_SEGMENTS) room = SEGMENT_ROOM;
  if (!(x = ph_index_new(index, hash, HEADER + c->key.n + room))) return NULL;
  x->hash = hash;
  x->key_len = (uint32_t)c->key.n;
  x->room = (uint8_t)room;
  x->section = (uint8_t)section;
  memcpy(x->key, c->key.p, c->key.n);
  return x;
}

static size_t size_of(const ph_keyed_record *x) {
  if (!x->used) return 0;
  ph_key value = ph__record_value(x);
  return x->key_len + (x->section == PH_SECTION_SEGMENTS ? ph_segment_length(value) : value.n);
}

/* ---- The node's totals of idempotency keys */

static size_t memory_of_bytes(const ph_bytes *b) {
  return b ? BLOCK_OVERHEAD + sizeof *b + b->len : 0;
}

static size_t memory_of(const ph_keyed_record *x) {
  size_t bytes = INDEX_OVERHEAD + BLOCK_OVERHEAD + HEADER + (size_t)x->key_len + x->room;
  return bytes + memory_of_bytes(ph__record_large(x));
}

static bool is_counted(const ph_env *env, const ph_keyed_record *x) {
  return x->section >= PH_SECTION_KEYS && x->section != PH_SECTION_ROWS && x->used && env->keys;
}

static uint32_t keys_in(const ph_keyed_record *x) {
  if (x->section != PH_SECTION_INDEXES) return x->section == PH_SECTION_KEYS;
  ph_reader r = reader_of(ph__record_value(x));
  uint32_t fields, count;
  return ph_r_array(&r, &fields) || ph_r_u32(&r, &count) ? 0 : count;
}

size_t ph__estimate_key_memory(const ph_keyed *k) {
  size_t bytes = 0;
  size_t overhead = INDEX_OVERHEAD + BLOCK_OVERHEAD + HEADER + SEGMENT_ROOM;
  for (ph_section s = PH_SECTION_KEYS; s < PH_SECTIONS; s++)
    if (s != PH_SECTION_ROWS) bytes += ph__section_bytes(k, s) + overhead * ph__section_count(k, s);
  return bytes - ph__evicted_body_bytes(k);
}

size_t ph__count_keys(const ph_keyed *k) {
  size_t count = ph__section_count(k, PH_SECTION_KEYS);
  ph_index_iter it = {0};
  for (const ph_keyed_record *x; (x = ph__section_next(k, PH_SECTION_INDEXES, &it));)
    count += keys_in(x);
  return count;
}

/* ---- The bodies of segments */

ph_bytes *ph__segment_body(const ph_keyed_record *x) {
  ph_bytes *body = NULL;
  if (x->section == PH_SECTION_SEGMENTS)
    memcpy(&body, x->key + x->key_len + PH_SEGMENT_STUB, sizeof(ph_bytes *));
  return body;
}

void ph__segment_set_body(const ph_env *env, ph_keyed *k, const ph_keyed_record *x,
                          ph_bytes *body) {
  PH_ASSERT(x->section == PH_SECTION_SEGMENTS);
  ph_bytes *old = ph__segment_body(x);
  k->sections[PH_SECTION_SEGMENTS]->body_bytes += ph__bytes_key(body).n - ph__bytes_key(old).n;
  if (env->keys) env->keys->bytes += memory_of_bytes(body) - memory_of_bytes(old);
  memcpy((uint8_t *)x->key + x->key_len + PH_SEGMENT_STUB, &body, sizeof(ph_bytes *));
  ph_bytes_unref(env, old);
}

size_t ph__evicted_body_bytes(const ph_keyed *k) {
  const ph_keyed_section *s = k->sections[PH_SECTION_SEGMENTS];
  return s ? s->bytes - s->body_bytes - PH_SEGMENT_KEY * ph_index_count(&s->records) : 0;
}

/* ---- Changes */

static void drop_value(const ph_env *env, ph_keyed_record *x) {
  if (is_counted(env, x)) {
    PH_ASSERT(env->keys->bytes >= memory_of(x));
    env->keys->count -= keys_in(x);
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
  env->keys->count += keys_in(x);
  env->keys->bytes += memory_of(x);
}

/* Takes over `large`, a copy of a value that does not fit. False: the record had that value. */
static bool assign_value(const ph_env *env, ph_keyed *k, ph_keyed_record *x, ph_key value,
                         ph_bytes *large) {
  ph_key old = ph__record_value(x);
  bool same = value.n ? ph_same(old.p, old.n, value.p, value.n) : old.n == 0;
  size_t before = size_of(x);
  drop_value(env, x);
  set_value(env, x, value, large);
  size_t growth = size_of(x) - before; /* modulo 2^64 */
  k->bytes += growth;
  k->sections[x->section]->bytes += growth;
  return !same;
}

/* The same for any record. An unchanged segment stays evicted, because no write would follow. */
static bool assign(const ph_env *env, ph_keyed *k, ph_keyed_record *x, ph_key value,
                   ph_bytes *large) {
  ph_bytes *body = NULL;
  uint8_t stub[PH_SEGMENT_STUB];
  bool is_segment = x->section == PH_SECTION_SEGMENTS;
  if (is_segment && large) {
    body = large;
    large = NULL;
    value = ph_segment_stub(body->len, stub);
  }
  bool has_changed = assign_value(env, k, x, value, large);
  if (is_segment && has_changed)
    ph__segment_set_body(env, k, x, body);
  else if (body)
    ph_bytes_unref(env, body);
  return has_changed;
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
    bool is_body = x->section == PH_SECTION_SEGMENTS && c.value.p && !ph_is_segment_stub(c.value);
    if (c.value.n <= x->room && !is_body) continue;
    if (!(s->large = ph_bytes_new(env, c.value.p, c.value.n))) return PH_ENOMEM;
  }
  return 0;
}

/* The first step of a record takes it out of its index, and only that step frees it. */
static void drop_valueless(const ph_env *env, ph_keyed *k, step *steps, size_t count) {
  for (size_t i = 0; i < count; i++) {
    const ph_keyed_record *x = steps[i].record;
    if (x->used || !ph_index_remove(&k->sections[x->section]->records, x->hash, x))
      steps[i].record = NULL;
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
      if (touched) touched(ctx, s->record);
    }
  }
  drop_valueless(env, k, steps, count);
  ph_buf_deinit(&buffer);
  return result;
}

bool ph__keyed_clear_some(const ph_env *env, ph_keyed *k, ph_index_iter *it, size_t n) {
  for (ph_section s = 0; s < PH_SECTIONS; s++) {
    if (!k->sections[s]) continue;
    for (ph_keyed_record *x; (x = ph_index_next(&k->sections[s]->records, it));) {
      if (s == PH_SECTION_SEGMENTS) ph__segment_set_body(env, k, x, NULL);
      drop_value(env, x);
      ph_free(env, x);
      if (--n == 0) return false;
    }
    ph_index_deinit(&k->sections[s]->records);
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
  return k->sections[s] ? ph_index_next(&k->sections[s]->records, it) : NULL;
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

static bool any(const void *, const void *) {
  return true;
}

const ph_keyed_record *ph__keyed_by_hash(const ph_keyed *k, uint64_t hash) {
  const ph_keyed_record *x = NULL;
  for (ph_section s = 0; s < PH_SECTIONS && !x; s++)
    if (k->sections[s]) x = ph_index_find(&k->sections[s]->records, hash, any, NULL);
  return x;
}

ph_key ph__record_content(const ph_keyed_record *x) {
  const ph_bytes *body = ph__segment_body(x);
  return body ? ph__bytes_key(body) : ph__record_value(x);
}

void ph__record_write(const ph_keyed_record *x, ph_buf *out) {
  ph_key value = ph__record_content(x);
  ph_w_raw(out, x->key, x->key_len);
  ph_w_raw(out, value.p, value.n);
}

void ph__section_write(const ph_keyed *k, ph_section s, ph_buf *out) {
  ph_index_iter it = {0};
  for (const ph_keyed_record *x; (x = ph__section_next(k, s, &it));) ph__record_write(x, out);
}

void ph__keyed_write(const ph_keyed *k, ph_buf *out) {
  for (ph_section s = 0; s < PH_SECTIONS; s++) ph__section_write(k, s, out);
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
    bulk->bytes += ph__change_size(c);
    bulk->digest += ph_hash(c.value.p, c.value.n, ph_hash(c.key.p, c.key.n, seed));
  }
}

void ph__bulk_move(ph_keyed *from, ph_keyed *to, size_t bytes) {
  PH_ASSERT(from->seed == to->seed);
  for (ph_section s = PH_SECTION_KEYS; s < PH_SECTIONS; s++) {
    PH_ASSERT(ph__section_count(to, s) == 0);
    ph_keyed_section *empty = to->sections[s];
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
  for (ph_section s = 0; s < PH_SECTION_KEYS; s++) ph__section_write(k, s, out);
}

static ph_bytes *take_joined(ph_buf *b) {
  ph_bytes *joined = b->oom ? NULL : ph_bytes_new(b->env, ph_buf_at(b), ph_buf_size(b));
  ph_buf_deinit(b);
  return joined;
}

static ph_bytes *join(const ph_env *env, ph_key state, const ph_keyed *k, bool with_rows) {
  size_t count = ph__section_count(k, PH_SECTION_STATE);
  if (with_rows) count += ph__section_count(k, PH_SECTION_ROWS);
  if (count == 0) return ph_bytes_new(env, state.p, state.n);
  ph_buf b;
  ph_buf_init(&b, env);
  ph_w_raw(&b, state.p, state.n);
  ph_w_map(&b, (uint32_t)count);
  ph__section_write(k, PH_SECTION_STATE, &b);
  if (with_rows) ph__section_write(k, PH_SECTION_ROWS, &b);
  return take_joined(&b);
}

ph_bytes *ph__keyed_join(const ph_env *env, ph_key state, const ph_keyed *k) {
  return join(env, state, k, false);
}

ph_bytes *ph__keyed_join_rows(const ph_env *env, ph_key state, const ph_keyed *k) {
  return join(env, state, k, true);
}

ph_bytes *ph__keyed_join_bare(const ph_env *env, ph_key state, const ph_keyed *k) {
  const ph_keyed_record *incarnation = ph__keyed_get(k, (ph_key){"\xc4\x01I", 3});
  const ph_keyed_record *summary = ph__keyed_get(k, (ph_key){"\xc4\x01W", 3});
  if (!incarnation && !summary) return ph_bytes_new(env, state.p, state.n);
  ph_buf b;
  ph_buf_init(&b, env);
  ph_w_raw(&b, state.p, state.n);
  ph_w_map(&b, incarnation && summary ? 2 : 1);
  if (incarnation) ph__record_write(incarnation, &b);
  if (summary) ph__record_write(summary, &b);
  return take_joined(&b);
}

void ph__keyed_split(const ph_bytes *joined, ph_key *state, ph_key *changes) {
  ph_reader r = reader_of((ph_key){joined->data, joined->len});
  uint32_t count;
  *state = (ph_key){joined->data, joined->len};
  *changes = (ph_key){0};
  if (read_value(&r, state) && ph_reader_left(&r) && ph_r_map(&r, &count) == 0)
    *changes = (ph_key){r.p, ph_reader_left(&r)};
}
