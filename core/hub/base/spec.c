#include "hub/base/spec.h"

#include <string.h>

#include "wire/reader.h"
#include "wire/writer.h"

void ph_specs_init(ph_specs *s, const ph_env *env, uint64_t seed) {
  s->env = env;
  s->seed = seed;
  ph_index_init(&s->index, env);
  ph_index_init(&s->entries, env);
  s->forget = NULL;
}

void ph_specs_deinit(ph_specs *s) {
  ph_index_iter it = {0};
  for (ph_spec *spec; (spec = ph_index_next(&s->index, &it));) {
    if (s->forget) s->forget(s->forget_ctx, spec);
    ph_free(s->env, spec);
  }
  ph_index_deinit(&s->index);
  it = (ph_index_iter){0};
  for (ph_entry *e; (e = ph_index_next(&s->entries, &it));) ph_free(s->env, e);
  ph_index_deinit(&s->entries);
}

/* ---- Start functions by their names */

typedef struct entry_key {
  const char *module, *function;
  size_t m, f;
} entry_key;

static bool same_entry(const void *item, const void *key) {
  const ph_entry *e = item;
  const entry_key *k = key;
  return ph_same(e->module, e->module_len, k->module, k->m) &&
         ph_same(e->function, e->function_len, k->function, k->f);
}

ph_entry *ph_entry_get(ph_specs *ss, const char *module, size_t m, const char *function, size_t f) {
  entry_key k = {module, function, m, f};
  uint64_t hash = ph_hash(function, f, ph_hash(module, m, ss->seed));
  ph_entry *e = ph_index_find(&ss->entries, hash, same_entry, &k);
  if (!e) {
    e = ph_index_new(&ss->entries, hash, sizeof *e + m + f + 2);
    if (!e) return NULL;
    e->hash = hash;
    e->module_len = (uint16_t)m;
    e->function_len = (uint16_t)f;
    e->function = e->module + m + 1;
    memcpy(e->module, module, m);
    memcpy(e->module + m + 1, function, f);
  }
  e->refs++;
  return e;
}

void ph_entry_unref(ph_specs *ss, ph_entry *e) {
  if (--e->refs > 0) return;
  ph_index_remove(&ss->entries, e->hash, e);
  ph_free(ss->env, e);
}

/* ---- Specs */

static bool same_blob(const void *item, const void *key) {
  const ph_spec *s = item;
  return ph_key_is(key, s->blob, s->blob_len);
}

static bool is(const ph_token *t, const char *text) {
  if (t->type != PH_T_STR || t->len == 0 || *t->ptr != (uint8_t)*text) return false;
  return ph_same(t->ptr, t->len, text, strlen(text));
}

static int field_start(ph_spec *s, ph_reader *r) {
  uint32_t n;
  if (ph_r_array(r, &n) || n < 2 || n > 3) return PH_ESPEC;
  if (ph_r_str(r, &s->module, &s->module_len, 1024) || s->module_len == 0) return PH_ESPEC;
  if (ph_r_str(r, &s->function, &s->function_len, 1024) || s->function_len == 0) return PH_ESPEC;
  if (n == 3) {
    ph_reader look = *r;
    ph_token t;
    if (ph_r_next(&look, &t) || (t.type != PH_T_ARRAY && !(t.type == PH_T_MAP))) return PH_ESPEC;
    return ph_r_value(r, &s->args, &s->args_len) ? PH_ESPEC : 0;
  }
  return 0;
}

static int field_restart(ph_spec *s, ph_reader *r) {
  ph_token t;
  if (ph_r_next(r, &t)) return PH_ESPEC;
  if (is(&t, "permanent"))
    s->restart = PH_RESTART_PERMANENT;
  else if (is(&t, "transient"))
    s->restart = PH_RESTART_TRANSIENT;
  else if (is(&t, "temporary"))
    s->restart = PH_RESTART_TEMPORARY;
  else
    return PH_ESPEC;
  return 0;
}

static int field_shutdown(ph_spec *s, ph_reader *r) {
  ph_token t;
  if (ph_r_next(r, &t)) return PH_ESPEC;
  if (is(&t, "brutal_kill"))
    s->shutdown = PH_SHUTDOWN_BRUTAL;
  else if (is(&t, "infinity"))
    s->shutdown = PH_SHUTDOWN_INFINITY;
  else if (t.type == PH_T_UINT && t.u > 0 && t.u < UINT64_MAX)
    s->shutdown = t.u;
  else if (t.type == PH_T_DOUBLE && t.d > 0) /* rounded up; past the range it waits for ever */
    s->shutdown =
        t.d >= 9e15 ? PH_SHUTDOWN_INFINITY : (uint64_t)t.d + (t.d > (double)(uint64_t)t.d);
  else if ((t.type == PH_T_UINT && t.u == 0) || (t.type == PH_T_DOUBLE && t.d == 0))
    s->shutdown = 1; /* a time that is over at once, but not a brutal kill */
  else
    return PH_ESPEC;
  return 0;
}

/* a list of strings */
static int field_names(ph_reader *r, const uint8_t **out, size_t *out_len) {
  ph_reader look = *r;
  uint32_t n;
  if (ph_r_array(&look, &n)) return PH_ESPEC;
  for (uint32_t i = 0; i < n; i++) {
    const char *p;
    size_t len;
    if (ph_r_str(&look, &p, &len, 1024)) return PH_ESPEC;
  }
  return ph_r_value(r, out, out_len) ? PH_ESPEC : 0;
}

static int field_modules(ph_spec *s, ph_reader *r) {
  return field_names(r, &s->modules, &s->modules_len);
}

static int field_nodes(ph_spec *s, ph_reader *r) {
  return field_names(r, &s->nodes, &s->nodes_len);
}

bool ph_labels_are_valid(ph_key map, uint32_t most) {
  ph_reader r;
  uint32_t count;
  ph_reader_init(&r, map.p, map.n);
  if (ph_value_check(map.p, map.n) || ph_r_map(&r, &count)) return false;
  if (count == 0 || count > most) return false;
  for (uint32_t i = 0; i < 2 * count; i++) {
    const char *text;
    size_t len;
    if (ph_r_str(&r, &text, &len, PH_MAX_LABEL) || len == 0) return false;
  }
  return true;
}

static int field_requires(ph_spec *s, ph_reader *r) {
  const uint8_t *map;
  size_t len;
  if (ph_r_value(r, &map, &len)) return PH_ESPEC;
  s->required = (ph_key){map, len};
  return ph_labels_are_valid(s->required, PH_MAX_LABELS) ? 0 : PH_ESPEC;
}

static int field_type(ph_spec *s, ph_reader *r) {
  ph_token t;
  if (ph_r_next(r, &t)) return PH_ESPEC;
  s->supervisor = is(&t, "supervisor");
  return s->supervisor || is(&t, "worker") ? 0 : PH_ESPEC;
}

static int field_durable(ph_spec *s, ph_reader *r) {
  if (s->has_durable) return PH_ESPEC;
  s->has_durable = true;
  return ph_r_bool(r, &s->durable) ? PH_ESPEC : 0;
}

/* The limit keeps the time in ns from overflowing. */
static int read_ms(ph_reader *r, double least, uint64_t *out) {
  const double most = 1e12;
  ph_token t;
  if (ph_r_next(r, &t)) return PH_ESPEC;
  double ms = t.type == PH_T_UINT ? (double)t.u : t.type == PH_T_DOUBLE ? t.d : 0;
  if (!(ms >= least)) return PH_ESPEC;
  *out = (uint64_t)(ms < most ? ms : most);
  return 0;
}

static int field_sleep_after(ph_spec *s, ph_reader *r) {
  return read_ms(r, 1000, &s->sleep_after);
}

static int field_key_lifetime(ph_spec *s, ph_reader *r) {
  return read_ms(r, 1, &s->key_lifetime);
}

static int field_exactly_once(ph_spec *s, ph_reader *r) {
  return ph_r_bool(r, &s->exactly_once) ? PH_ESPEC : 0;
}

static const struct {
  const char *key;
  int (*read)(ph_spec *s, ph_reader *r);
} known_fields[] = {{"start", field_start},
                    {"restart", field_restart},
                    {"shutdown", field_shutdown},
                    {"modules", field_modules},
                    {"type", field_type},
                    {"nodes", field_nodes},
                    {"durable", field_durable},
                    {"sleep_after", field_sleep_after},
                    {"exactly_once", field_exactly_once},
                    {"key_lifetime", field_key_lifetime},
                    {"requires", field_requires}};
enum { FIELDS = sizeof known_fields / sizeof *known_fields };

static int parse(ph_spec *s, const char **bad) {
  ph_reader r;
  uint32_t n;
  *bad = "spec";
  if (ph_value_check(s->blob, s->blob_len)) return PH_ESPEC;
  ph_reader_init(&r, s->blob, s->blob_len);
  if (ph_r_map(&r, &n)) return PH_ESPEC;
  s->restart = PH_RESTART_PERMANENT;
  for (uint32_t i = 0; i < n; i++) {
    ph_token key;
    size_t k = 0;
    const uint8_t *pair = r.p;
    if (ph_r_next(&r, &key)) return PH_ESPEC;
    while (k < FIELDS && !is(&key, known_fields[k].key)) k++;
    *bad = k < FIELDS ? known_fields[k].key : "unknown key";
    if (k == FIELDS || known_fields[k].read(s, &r)) return PH_ESPEC;
    s->has_shutdown |= known_fields[k].read == field_shutdown;
    if (known_fields[k].read != field_durable) continue;
    s->durable_at = (uint32_t)(pair - s->blob);
    s->durable_end = (uint32_t)(r.p - s->blob);
  }
  *bad = "durable";
  if (s->durable && s->supervisor) return PH_ESPEC;
  if (!s->durable) s->sleep_after = 0; /* specs travel without `durable` */
  if (!s->durable) s->exactly_once = false;
  *bad = "start";
  if (!s->module) return PH_ESPEC;
  if (!s->has_shutdown) s->shutdown = s->supervisor ? PH_SHUTDOWN_INFINITY : 5000;
  return 0;
}

/* as it is without the field `durable` */
static void w_plain(ph_buf *b, const ph_spec *s) {
  ph_reader r;
  uint32_t fields = 0;
  ph_reader_init(&r, s->blob, s->blob_len);
  (void)ph_r_map(&r, &fields);
  ph_w_map(b, fields - 1);
  ph_w_raw(b, r.p, (size_t)(s->blob + s->durable_at - r.p));
  ph_w_raw(b, s->blob + s->durable_end, s->blob_len - s->durable_end);
}

static int hash_plain(const ph_env *env, ph_spec *s) {
  ph_buf b;
  ph_buf_init(&b, env);
  w_plain(&b, s);
  int err = b.oom ? PH_ENOMEM : 0;
  if (!err) s->plain_hash = ph_value_hash(ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&b);
  return err;
}

int ph_spec_get(ph_specs *ss, const void *blob, size_t n, ph_spec **out, const char **key) {
  ph_key k = {blob, n};
  if (n > UINT32_MAX) return PH_ETOOLARGE;
  uint64_t hash = ph_hash(blob, n, ss->seed);
  ph_spec *s = ph_index_find(&ss->index, hash, same_blob, &k);
  if (s) {
    s->refs++;
    *out = s;
    return 0;
  }
  s = ph_zalloc(ss->env, sizeof *s + n);
  if (!s) return PH_ENOMEM;
  memcpy(s->blob, blob, n);
  s->blob_len = (uint32_t)n;
  s->hash = hash;
  s->refs = 1;
  int err = parse(s, key);
  if (!err && s->has_durable) err = hash_plain(ss->env, s);
  if (!err) s->entry = ph_entry_get(ss, s->module, s->module_len, s->function, s->function_len);
  if (!err && !s->entry) err = PH_ENOMEM;
  if (!err) err = ph_index_put(&ss->index, hash, s);
  if (err) {
    if (s->entry) ph_entry_unref(ss, s->entry);
    ph_free(ss->env, s);
    return err;
  }
  s->entry->specs++;
  *out = s;
  return 0;
}

/* The same spec with a further field */
static int with(ph_specs *ss, const ph_spec *s, const char *name, const void *p, size_t n,
                ph_spec **out) {
  const char *key;
  uint32_t fields = 0;
  ph_reader r;
  ph_buf b;
  ph_reader_init(&r, s->blob, s->blob_len);
  if (ph_r_map(&r, &fields)) return PH_ESPEC;
  ph_buf_init(&b, ss->env);
  ph_w_map(&b, fields + 1);
  ph_w_raw(&b, s->blob + s->blob_len - ph_reader_left(&r), ph_reader_left(&r));
  ph_w_cstr(&b, name);
  ph_w_raw(&b, p, n);
  int err = b.oom ? PH_ENOMEM : ph_spec_get(ss, ph_buf_at(&b), ph_buf_size(&b), out, &key);
  ph_buf_deinit(&b);
  return err;
}

int ph_spec_placed(ph_specs *ss, const ph_spec *s, const void *nodes, size_t n, ph_spec **out) {
  return with(ss, s, "nodes", nodes, n, out);
}

/* The spec without its field `durable`. */
static int without_durable(ph_specs *ss, const ph_spec *s, ph_spec **out) {
  const char *key;
  ph_buf b;
  ph_buf_init(&b, ss->env);
  w_plain(&b, s);
  int err = b.oom ? PH_ENOMEM : ph_spec_get(ss, ph_buf_at(&b), ph_buf_size(&b), out, &key);
  ph_buf_deinit(&b);
  return err;
}

int ph_spec_durable(ph_specs *ss, const ph_spec *s, ph_spec **out) {
  ph_spec *plain = NULL;
  int err = s->has_durable ? without_durable(ss, s, &plain) : 0;
  if (!err) err = with(ss, plain ? plain : s, "durable", "\xc3", 1, out);
  ph_spec_unref(ss, plain);
  return err;
}

void ph_w_spec(ph_buf *b, const ph_spec *s) {
  ph_buf plain;
  if (!s->has_durable) {
    ph_w_bin(b, s->blob, s->blob_len);
    return;
  }
  ph_buf_init(&plain, b->env);
  w_plain(&plain, s);
  ph_w_bin(b, ph_buf_at(&plain), ph_buf_size(&plain));
  b->oom |= plain.oom;
  ph_buf_deinit(&plain);
}

ph_spec *ph_spec_ref(ph_spec *s) {
  if (s) s->refs++;
  return s;
}

void ph_spec_unref(ph_specs *ss, ph_spec *s) {
  if (!s || --s->refs > 0) return;
  if (ss->forget) ss->forget(ss->forget_ctx, s);
  ph_index_remove(&ss->index, s->hash, s);
  s->entry->specs--;
  ph_entry_unref(ss, s->entry);
  ph_free(ss->env, s);
}
