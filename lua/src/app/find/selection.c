#include "app/find/selection.h"

enum { MOST_ROWS = 1001 }; /* a page, and one row that shows whether another page follows */

/* ---- Order */

typedef enum rank { ABSENT, TEXT, NUMBER, BOOLEAN } rank;

static rank rank_of(const ph_token *t) {
  if (t->type == PH_T_UINT || t->type == PH_T_INT || t->type == PH_T_DOUBLE) return NUMBER;
  return t->type == PH_T_STR ? TEXT : t->type == PH_T_BOOL ? BOOLEAN : ABSENT;
}

#define COMPARE(a, b) (((a) > (b)) - ((a) < (b)))

static int compare_bytes(ph_key a, ph_key b) {
  int order = memcmp(a.p, b.p, a.n < b.n ? a.n : b.n);
  return order ? order : COMPARE(a.n, b.n);
}

/* No float among the fields equals an integer. Only the largest integers round to one, to 2^63. */
static int compare_numbers(const ph_token *a, const ph_token *b) {
  if (a->type != PH_T_DOUBLE && b->type != PH_T_DOUBLE) return COMPARE(a->i, b->i);
  if (a->type != PH_T_DOUBLE) return (double)a->i <= b->d ? -1 : 1;
  if (b->type != PH_T_DOUBLE) return (double)b->i <= a->d ? 1 : -1;
  return COMPARE(a->d, b->d);
}

static int compare_values(const ph_token *a, const ph_token *b) {
  rank r = rank_of(a);
  if (r != rank_of(b) || r == ABSENT) return COMPARE(r, rank_of(b));
  if (r == TEXT) return compare_bytes((ph_key){a->ptr, a->len}, (ph_key){b->ptr, b->len});
  return r == NUMBER ? compare_numbers(a, b) : COMPARE(a->b, b->b);
}

static bool is_before(const lph_selection *s, const lph_position *a, const lph_position *b) {
  int order = compare_values(&a->value, &b->value);
  if (order == 0) order = compare_bytes(a->name, b->name);
  return s->is_descending ? order > 0 : order < 0;
}

/* ---- Conditions */

static ph_token value_of(const ph_bytes *fields, const ph_token *field) {
  ph_reader r;
  ph_token name, value;
  (void)ph_fields_unpack(fields, &r);
  while (field->type == PH_T_STR && !ph_r_next(&r, &name) && !ph_r_next(&r, &value))
    if (ph_same(name.ptr, name.len, field->ptr, field->len)) return value;
  return (ph_token){.type = PH_T_NIL};
}

static bool meets_conditions(const lph_selection *s, const ph_bytes *fields) {
  for (const lph_condition *c = s->conditions; c < s->conditions + s->condition_count; c++) {
    ph_token value = value_of(fields, &c->field);
    if (rank_of(&value) != rank_of(&c->value)) return false;
    int order = compare_values(&value, &c->value);
    bool holds = c->relation == LPH_FROM    ? order >= 0
                 : c->relation == LPH_BELOW ? order < 0
                                            : !order;
    if (!holds) return false;
  }
  return true;
}

/* ---- Rows */

static void release(const lph_selection *s, const lph_match *match) {
  ph_bytes_unref(s->env, match->name);
  ph_bytes_unref(s->env, match->fields);
}

static bool ends_by(const lph_selection *s, const lph_position *position) {
  if (s->limit == 0) return true;
  return s->count == s->limit && !is_before(s, position, &s->matches[s->count - 1].position);
}

static void insert(lph_selection *s, const lph_match *match) {
  if (s->count == s->limit) release(s, &s->matches[--s->count]);
  uint32_t low = 0;
  for (uint32_t high = s->count; low < high;) {
    uint32_t middle = (low + high) / 2;
    if (is_before(s, &s->matches[middle].position, &match->position))
      low = middle + 1;
    else
      high = middle;
  }
  memmove(s->matches + low + 1, s->matches + low, (s->count++ - low) * sizeof *match);
  s->matches[low] = *match;
}

int lph_selection_offer(lph_selection *s, ph_key name, ph_bytes *fields) {
  ph_reader r;
  uint32_t version = ph_fields_unpack(fields, &r);
  if (version < s->oldest) s->oldest = version;
  if (s->below_version && version >= s->below_version) return 0;
  if (s->limit == 0) {
    s->total += meets_conditions(s, fields);
    return 0;
  }
  lph_match match = {.position = {value_of(fields, &s->order), name}};
  if (s->after.name.p && !is_before(s, &s->after, &match.position)) return 0;
  if (ends_by(s, &match.position) || !meets_conditions(s, fields)) return 0;
  if (!(match.name = ph_bytes_new(s->env, name.p, name.n))) return PH_ENOMEM;
  match.position.name.p = match.name->data;
  match.fields = ph_bytes_ref(fields);
  insert(s, &match);
  return 0;
}

bool lph_selection_ends_by(const lph_selection *s, ph_key name, const ph_bytes *fields) {
  return ends_by(s, &(lph_position){value_of(fields, &s->order), name});
}

/* ---- Life */

static int read_query(lph_selection *s, ph_reader *r) {
  ph_token name;
  if (ph_r_u32(r, &s->limit) || ph_r_u32(r, &s->below_version) || ph_r_next(r, &s->order) ||
      ph_r_bool(r, &s->is_descending) || ph_r_next(r, &s->after.value) || ph_r_next(r, &name))
    return PH_EMALFORMED;
  if (name.type == PH_T_STR) s->after.name = (ph_key){name.ptr, name.len};
  while (ph_reader_left(r) && s->condition_count < LPH_CONDITIONS) {
    lph_condition *c = &s->conditions[s->condition_count++];
    if (ph_r_next(r, &c->field) || ph_r_u32(r, &c->relation) || ph_r_next(r, &c->value))
      return PH_EMALFORMED;
  }
  return ph_reader_left(r) || s->limit > MOST_ROWS ? PH_EMALFORMED : 0;
}

/* At least 1, because a selection without `matches` is closed. */
static size_t capacity(const lph_selection *s) {
  return s->limit ? s->limit : 1;
}

int lph_selection_init(lph_selection *s, const ph_env *env, ph_key query) {
  ph_reader r;
  ph_reader_init(&r, query.p, query.n);
  *s = (lph_selection){.env = env, .oldest = UINT32_MAX};
  int err = read_query(s, &r);
  if (err) return err;
  s->matches = ph_alloc(env, capacity(s) * sizeof *s->matches);
  return s->matches ? 0 : PH_ENOMEM;
}

void lph_selection_deinit(lph_selection *s) {
  if (!s->matches) return;
  while (s->count > 0) release(s, &s->matches[--s->count]);
  ph_free(s->env, s->matches);
  s->matches = NULL;
}
