/* Converts the text of forms and files to UTF-8, with the C library's iconv. */
#include <iconv.h>

#include "library/library.h"

enum { MAX_GROWTH = 4 }; /* bytes of UTF-8 for one byte of input */

/* to_utf8(text, charset) -> the text, or nothing if it is invalid or the charset is unknown */
static int to_utf8(lua_State *L) {
  size_t in_left;
  char *in = (char *)luaL_checklstring(L, 1, &in_left);
  const char *charset = luaL_checkstring(L, 2);
  size_t size = in_left * MAX_GROWTH, out_left = size;
  luaL_Buffer buffer;
  char *out = luaL_buffinitsize(L, &buffer, size); /* may raise, so it precedes the converter */
  iconv_t converter = iconv_open("UTF-8", charset);
  if (converter == (iconv_t)-1) return 0;
  /* The second call writes a letter that the converter has held back for a combining accent. */
  bool is_valid = iconv(converter, &in, &in_left, &out, &out_left) != (size_t)-1 &&
                  iconv(converter, NULL, NULL, &out, &out_left) != (size_t)-1;
  iconv_close(converter);
  if (!is_valid) return 0;
  luaL_pushresultsize(&buffer, size - out_left);
  return 1;
}

const luaL_Reg lph_charset_functions[] = {{"to_utf8", to_utf8}, {NULL, NULL}};
