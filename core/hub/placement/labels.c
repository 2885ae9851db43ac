/* See placement/labels.h. */
#include <stdio.h>

#include "hub/internal.h"

typedef struct label {
  const char *name, *value;
  size_t name_len, value_len;
} label;

/* ---- Maps, which have passed ph_labels_are_valid */

static ph_reader read_labels(ph_key map) {
  ph_reader r;
  uint32_t count;
  ph_reader_init(&r, map.p, map.n);
  (void)ph_r_map(&r, &count);
  return r;
}

static bool next_label(ph_reader *r, label *out) {
  return !ph_r_str(r, &out->name, &out->name_len, PH_MAX_LABEL) &&
         !ph_r_str(r, &out->value, &out->value_len, PH_MAX_LABEL);
}

/* ---- Members */

static const ph_bytes *labels_of(const ph_member *m) {
  return m == &m->hub->self ? m->hub->node->labels : m->labels;
}

const ph_bytes *ph_hub_labels(ph_hub *h, const ph_nodeent *member) {
  const ph_member *m = ph__member(h, member);
  return m ? labels_of(m) : NULL;
}

static bool has_label(const ph_member *m, const label *wanted) {
  const ph_bytes *all = labels_of(m);
  if (!all) return false;
  ph_reader r = read_labels((ph_key){all->data, all->len});
  for (label x; next_label(&r, &x);)
    if (ph_same(x.name, x.name_len, wanted->name, wanted->name_len))
      return ph_same(x.value, x.value_len, wanted->value, wanted->value_len);
  return false;
}

bool ph__has_labels(const ph_member *m, ph_key required) {
  ph_reader r = read_labels(required);
  for (label wanted; next_label(&r, &wanted);)
    if (!has_label(m, &wanted)) return false;
  return true;
}

static size_t count_in(const ph_ring *ring, const ph_spec *s) {
  size_t count = 0;
  for (size_t i = 0; i < ring->node_count; i++) count += ph__qualifies(ring->nodes[i].user, s);
  return count;
}

size_t ph__count_qualified(ph_hub *h, const ph_spec *s) {
  if (!ph__ring_ready(h)) return 0;
  size_t count = count_in(&h->placement.ring, s);
  return count > 0 ? count : count_in(&h->placement.reserve.ring, s);
}

/* ---- Greetings */

void ph__labels_write(const ph_hub *h, ph_buf *b) {
  const ph_bytes *own = h->node->labels;
  own ? ph_w_bin(b, own->data, own->len) : ph_w_bin(b, "", 0);
}

int ph__labels_read(ph_hub *h, ph_member *m, ph_reader *r) {
  const uint8_t *map;
  size_t len;
  if (m->labels || ph_r_bin(r, &map, &len, SIZE_MAX) || len == 0) return 0;
  if (!ph_labels_are_valid((ph_key){map, len}, PH_MAX_LABELS + 1)) return PH_EMALFORMED;
  m->labels = ph_bytes_new(h->env, map, len);
  return m->labels ? 0 : PH_ENOMEM;
}

/* ---- In words */

static bool is_in_ring(const ph_ring *ring, const label *wanted) {
  for (size_t i = 0; i < ring->node_count; i++)
    if (has_label(ring->nodes[i].user, wanted)) return true;
  return false;
}

static bool is_missing(const ph_hub *h, const label *wanted) {
  return !is_in_ring(&h->placement.ring, wanted) && !is_in_ring(&h->placement.reserve.ring, wanted);
}

const char *ph_hub_explain_labels(ph_hub *h, const ph_spec *s, char out[PH_LABELS_TEXT]) {
  bool is_ruled_out = ph__count_qualified(h, s) > 0;
  ph_reader r = read_labels(s->required);
  for (label x; next_label(&r, &x);) {
    if (!is_missing(h, &x)) continue;
    snprintf(out, PH_LABELS_TEXT, "no node has the label %.*s=%.*s", (int)x.name_len, x.name,
             (int)x.value_len, x.value);
    return out;
  }
  const char *separator =
      is_ruled_out ? "the child cannot be placed on the nodes with " : "no node has all of ";
  size_t len = 0;
  r = read_labels(s->required);
  for (label x; len < PH_LABELS_TEXT && next_label(&r, &x); separator = ", ")
    len += (size_t)snprintf(out + len, PH_LABELS_TEXT - len, "%s%.*s=%.*s", separator,
                            (int)x.name_len, x.name, (int)x.value_len, x.value);
  return out;
}

void ph__log_missing_labels(ph_hub *h, const ph_row *r) {
  char why[PH_LABELS_TEXT];
  const ph_spec *s = r->live->spec;
  uint64_t key = ph_hash(s->required.p, s->required.n, 0) >> 1; /* UINT64_MAX is not allowed */
  if (ph_ranges_add(&h->placement.logged_labels, (ph_range){key, key}, NULL, NULL) <= 0) return;
  ph_logf(h->env, PH_LOG_WARN,
          "hub %s: child %.*s waits, like any other that requires the same: %s", h->id,
          (int)r->id_len, r->id, ph_hub_explain_labels(h, s, why));
}
