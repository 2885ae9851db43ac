/* The first rows of a query: filters the actors that it is offered, and keeps the best in order.
 * With a limit of 0 it keeps no rows, and counts the actors that match.
 *
 * Values sort as absent, text, numbers, false, true, and then by the actor's name. Text compares by
 * bytes, and numbers exactly. lua/phub/app/find/sql.lua gives PostgreSQL the same order. */
#ifndef LPH_SELECTION_H
#define LPH_SELECTION_H

#include "hub/host/fields.h"

enum { LPH_CONDITIONS = 32 };

typedef enum lph_relation { LPH_EQUAL, LPH_FROM, LPH_BELOW } lph_relation;

typedef struct lph_condition {
  ph_token field;
  uint32_t relation; /* lph_relation */
  ph_token value;
} lph_condition;

typedef struct lph_position {
  ph_token value; /* of the field that the query sorts by */
  ph_key name;
} lph_position;

typedef struct lph_match {
  lph_position position; /* points into the next two */
  ph_bytes *name, *fields;
} lph_match;

typedef struct lph_selection {
  const ph_env *env;
  uint32_t limit, below_version, condition_count; /* below_version 0: any version matches */
  ph_token order;                                 /* a field, or nil */
  bool is_descending;
  lph_position after; /* name.p NULL: this is the first page */
  lph_condition conditions[LPH_CONDITIONS];
  uint32_t oldest; /* the lowest version among all actors that were offered */
  uint64_t total;  /* with a limit of 0: the actors that have matched */
  uint32_t count;
  lph_match *matches;
} lph_selection;

/* The query is packed by lua/phub/app/find/query.lua, and must outlive the selection.
 * PH_EMALFORMED, PH_ENOMEM. lph_selection_deinit follows in any case, and may be repeated. */
[[nodiscard]] int lph_selection_init(lph_selection *s, const ph_env *env, ph_key query);
void lph_selection_deinit(lph_selection *s);

/* `fields` is from ph_fields_pack. Each actor may be offered once. PH_ENOMEM */
[[nodiscard]] int lph_selection_offer(lph_selection *s, ph_key name, ph_bytes *fields);
/* True if the selection is full, and none of its rows sorts after this actor. */
bool lph_selection_ends_by(const lph_selection *s, ph_key name, const ph_bytes *fields);

#endif
