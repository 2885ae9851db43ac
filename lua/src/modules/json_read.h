/* Makes Lua values of JSON text, from yajl's events and without a tree in between. It accepts only
 * strict JSON, but does not describe a syntax error: json.c asks jansson for that. */
#ifndef LPH_JSON_READ_H
#define LPH_JSON_READ_H

#include "lphub.h"

enum { LPH_JSON_MAX_DEPTH = 1000 };

typedef struct lph_json_reading {
  int max_depth;    /* at most LPH_JSON_MAX_DEPTH */
  bool allows_null; /* in an array and at the top */
  bool rounds;      /* an integer that does not fit becomes a float */
  size_t max_values;
  /* After a failure: */
  const char *problem; /* specific only if a value is too deep, or a null */
  char *path;          /* LPH_PATH bytes of the caller's: where that value is, or "" */
} lph_json_reading;

/* Pushes the value, and above it nil or a list in which each object with null members is followed
 * by the list of their names. text[n] must be the text's only NUL. On failure, anything may be left
 * on the stack. Raises if memory runs out. */
bool lph_json_read(lph_ctx *ctx, lua_State *L, const char *text, size_t n, lph_json_reading *how);

#endif
