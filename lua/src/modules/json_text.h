/* Passes over JSON text for what jansson does not offer: a limit on the number of values, and a
 * precision for each float. None depends on the locale or on jansson's version. */
#ifndef LPH_JSON_TEXT_H
#define LPH_JSON_TEXT_H

#include "lphub.h"

enum { LPH_JSON_EXACT_DIGITS = 17 }; /* with which no double changes */

/* The number of values, including arrays and objects. Exact for valid JSON. For other text it is at
 * least the number of values before the first error. */
size_t lph_json_count_values(const char *text, size_t n);

/* The functions that follow take valid JSON that ends with a NUL. */

/* Pushes the text with each float in the fewest digits that are read back exactly. [-0, +1] */
void lph_json_push_shortest(lua_State *L, const char *text);
/* The precision with which 0.3.0 has written all floats of the text: the lowest from 15 on that
 * changes none. 0 if there are no floats. */
unsigned lph_json_common_digits(const char *text);

#endif
