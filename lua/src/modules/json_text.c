#include "modules/json_text.h"

#include <float.h>
#include <locale.h>
#include <math.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { FLOAT_TEXT = LPH_JSON_NUMBER_TEXT };

/* The position behind the string that begins at `at`, or `end`. */
static const char *skip_string(const char *at, const char *end) {
  for (at++; at < end && *at != '"'; at++)
    if (*at == '\\' && at + 1 < end) at++;
  return at < end ? at + 1 : end;
}

/* Each value but the outermost follows a comma, or is the first in an array or an object. */
size_t lph_json_count_values(const char *text, size_t n) {
  size_t count = 1;
  bool is_first = false;
  for (const char *at = text, *end = text + n; at < end;) {
    char c = *at;
    at = c == '"' ? skip_string(at, end) : at + 1;
    if (c == ' ' || c == '\t' || c == '\r' || c == '\n') continue;
    count += c == ',' || (is_first && c != ']' && c != '}');
    is_first = c == '[' || c == '{';
  }
  return count;
}

/* ---- Numbers */

static locale_t c_locale;

static void create_locale(void) {
  c_locale = newlocale(LC_ALL_MASK, "C", (locale_t)0);
}

static locale_t get_c_locale(void) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  pthread_once(&once, create_locale);
  return c_locale;
}

/* Makes this thread read and write a decimal point. Returns the former locale. */
static locale_t use_c_locale(void) {
  return uselocale(get_c_locale());
}

double lph_json_read_float(const char *text) {
  return strtod_l(text, NULL, get_c_locale());
}

/* The next float from `at` on, and its length; NULL if there is none. */
static const char *find_float(const char *at, const char *end, size_t *length) {
  while (at < end) {
    *length = *at == '-' || (*at >= '0' && *at <= '9') ? strspn(at, "0123456789+-.eE") : 0;
    if (*length > 0 && strspn(at, "0123456789-") < *length) return at;
    at = *at == '"' ? skip_string(at, end) : at + (*length ? *length : 1);
  }
  return NULL;
}

/* False if the text would be read as another number. */
static bool write_rounded(char text[FLOAT_TEXT], double x, int digits) {
  snprintf(text, FLOAT_TEXT, "%.*g", digits, x);
  return strtod(text, NULL) == x;
}

/* Doubles lie twice as far apart above a power of two as below it. So the decimal above may be read
 * back exactly although the nearer one below is not, as for 2^-44. */
static bool write_rounded_up(char text[FLOAT_TEXT], double x, int digits) {
  snprintf(text, FLOAT_TEXT, "%.*e", digits - 1, x);
  char *last = strchr(text, 'e') - 1;
  if (*last == '9') return false; /* the result would have fewer digits, which were tried */
  ++*last;
  return strtod(text, NULL) == x;
}

/* As jansson 2.14 writes a float: 1.0 for 1, and 1e20 for 1e+20, and 1e-7 for 1e-07. */
static void normalise(char text[FLOAT_TEXT]) {
  size_t n = strcspn(text, "e");
  if (text[n])
    snprintf(text + n, FLOAT_TEXT - n, "e%ld", strtol(text + n + 1, NULL, 10));
  else if (!strchr(text, '.'))
    snprintf(text + n, FLOAT_TEXT - n, ".0");
}

/* %g drops trailing zeros, so DBL_DIG digits give any shorter text as well, unless x is subnormal.
 */
static void write_shortest(char text[FLOAT_TEXT], double x) {
  int digits = isnormal(x) || x == 0 ? DBL_DIG : 1;
  while (!write_rounded(text, x, digits) && digits < LPH_JSON_EXACT_DIGITS) {
    if (digits == LPH_JSON_EXACT_DIGITS - 1 && write_rounded_up(text, x, digits)) break;
    digits++;
  }
  normalise(text);
}

/* Writes units / 10^places, with that many digits behind the point. */
static size_t write_decimal(char text[FLOAT_TEXT], bool is_negative, uint64_t units, int places) {
  char digits[FLOAT_TEXT], *end = digits + sizeof digits, *at = end;
  for (int i = 0; i < places; i++, units /= 10) *--at = (char)('0' + units % 10);
  if (places > 0) *--at = '.';
  do *--at = (char)('0' + units % 10);
  while (units /= 10);
  if (is_negative) *--at = '-';
  memcpy(text, at, (size_t)(end - at));
  return (size_t)(end - at);
}

size_t lph_json_write_integer(char text[LPH_JSON_NUMBER_TEXT], int64_t n) {
  return write_decimal(text, n < 0, n < 0 ? -(uint64_t)n : (uint64_t)n, 0);
}

/* Writes a float such as a price without printf. 0 if it needs an exponent or more than DBL_DIG
 * digits. The units and the scale are exact, so the division rounds as strtod does. No two decimals
 * of up to DBL_DIG digits share a double, so the first match is what write_shortest would find. */
static size_t write_short_decimal(char text[FLOAT_TEXT], double x) {
  double size = fabs(x), scale = 10;
  bool needs_exponent = size != 0 && size < 1e-4;
  if (needs_exponent || FLT_EVAL_METHOD != 0) return 0;
  for (int places = 1; size * scale < 1e15; places++, scale *= 10) {
    int64_t units = (int64_t)(size * scale + 0.5);
    if ((double)units / scale == size)
      return write_decimal(text, signbit(x), (uint64_t)units, places);
  }
  return 0;
}

size_t lph_json_write_float(char text[LPH_JSON_NUMBER_TEXT], double x) {
  size_t length = write_short_decimal(text, x);
  if (length > 0) return length;
  locale_t former = use_c_locale();
  write_shortest(text, x);
  uselocale(former);
  return strlen(text);
}

static bool keeps_all(const char *text, const char *end, int digits) {
  char rounded[FLOAT_TEXT];
  size_t length;
  for (const char *at; (at = find_float(text, end, &length)); text = at + length)
    if (!write_rounded(rounded, strtod(at, NULL), digits)) return false;
  return true;
}

unsigned lph_json_common_digits(const char *text) {
  const char *end = text + strlen(text);
  size_t length;
  if (!find_float(text, end, &length)) return 0;
  int digits = DBL_DIG;
  locale_t former = use_c_locale();
  while (digits < LPH_JSON_EXACT_DIGITS && !keeps_all(text, end, digits)) digits++;
  uselocale(former);
  return (unsigned)digits;
}
