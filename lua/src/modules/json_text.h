/* What the libraries do not offer for JSON text: a limit on the number of values, and the shortest
 * text of each number. Nothing here depends on the locale or on a library's version. */
#ifndef LPH_JSON_TEXT_H
#define LPH_JSON_TEXT_H

#include "lphub.h"

enum { LPH_JSON_EXACT_DIGITS = 17 }; /* with which no double changes */

/* The number of values, including arrays and objects. Exact for valid JSON. For other text it is at
 * least the number of values before the first error. */
size_t lph_json_count_values(const char *text, size_t n);

/* The float with which the text begins. Infinite if it is too large. */
double lph_json_read_float(const char *text);

enum { LPH_JSON_NUMBER_TEXT = 32 };

/* Both return the length, and need not write a NUL. A float is finite, and gets the fewest digits
 * that are read back exactly. */
size_t lph_json_write_integer(char text[LPH_JSON_NUMBER_TEXT], int64_t n);
size_t lph_json_write_float(char text[LPH_JSON_NUMBER_TEXT], double x);

/* The precision with which 0.3.0 has written all floats of the text: the lowest from 15 on that
 * changes none. 0 if there are no floats. The text is valid JSON that ends with a NUL. */
unsigned lph_json_common_digits(const char *text);

#endif
