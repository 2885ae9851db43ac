#include "base/text.h"

#include <stdint.h>

size_t ph_utf8_length(const char *text) {
  const unsigned char *p = (const unsigned char *)text;
  size_t n = p[0] < 0x80 ? 1 : p[0] < 0xc2 ? 0 : p[0] < 0xe0 ? 2 : p[0] < 0xf0 ? 3 : 4;
  if (p[0] > 0xf4) return 0;
  for (size_t i = 1; i < n; i++)
    if ((p[i] & 0xc0) != 0x80) return 0; /* the NUL at the end, too */
  bool overlong = (p[0] == 0xe0 && p[1] < 0xa0) || (p[0] == 0xf0 && p[1] < 0x90);
  bool beyond = (p[0] == 0xed && p[1] > 0x9f) || (p[0] == 0xf4 && p[1] > 0x8f);
  return overlong || beyond ? 0 : n;
}

static uint32_t decode(const char *text, size_t n) {
  const unsigned char *p = (const unsigned char *)text;
  uint32_t code = n == 1 ? p[0] : p[0] & (0xffu >> (n + 1));
  for (size_t i = 1; i < n; i++) code = code << 6 | (p[i] & 0x3fu);
  return code;
}

static bool is_control(uint32_t code) {
  return code < 0x20 || (code >= 0x7f && code <= 0x9f) || (code >= 0x2028 && code <= 0x202e) ||
         (code >= 0x2066 && code <= 0x2069);
}

void ph_blank_controls(char *text) {
  char *out = text;
  while (*text) {
    size_t n = ph_utf8_length(text);
    if (n == 0) { /* in Latin-1 the byte may be a C1 control; 0xff is not, and still no UTF-8 */
      *out++ = is_control(decode(text, 1)) ? '\xff' : *text;
      text++;
    } else if (is_control(decode(text, n))) {
      *out++ = ' ';
      text += n;
    } else {
      while (n--) *out++ = *text++;
    }
  }
  *out = '\0';
}
