/* Hexadecimal and base 64 (RFC 4648). OpenSSL converts. Its decoder of base 64 skips some bytes and
 * takes "=" for a digit, so it gets only text that has been checked here.
 *
 * The decoders return nothing for malformed text. */
#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <string.h>

#include "library/library.h"

#define LETTERS_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

/* OpenSSL counts in ints. */
static const char *check_input(lua_State *L, size_t *size) {
  const char *input = luaL_checklstring(L, 1, size);
  luaL_argcheck(L, *size < INT_MAX / 2, 1, "too long");
  return input;
}

/* Copies the text without its white space, and returns the size of the copy. */
static size_t copy_digits(char *digits, const char *text, size_t size) {
  size_t n = 0;
  for (size_t i = 0; i < size; i++) {
    char c = text[i];
    bool is_space = c == ' ' || c == '\t' || c == '\r' || c == '\n';
    if (!is_space) digits[n++] = c;
  }
  return n;
}

static void replace(char *text, size_t size, char from, char to) {
  const char *end = text + size;
  while ((text = memchr(text, from, (size_t)(end - text)))) *text++ = to;
}

/* ---- Hexadecimal */

/* hex_encode(bytes) -> text in lower case, which OpenSSL does not write */
static int hex_encode(lua_State *L) {
  static const char digits[] = "0123456789abcdef";
  size_t size;
  const unsigned char *bytes = (const unsigned char *)check_input(L, &size);
  luaL_Buffer b;
  char *text = luaL_buffinitsize(L, &b, 2 * size);
  for (size_t i = 0; i < size; i++) {
    text[2 * i] = digits[bytes[i] >> 4];
    text[2 * i + 1] = digits[bytes[i] & 15];
  }
  luaL_pushresultsize(&b, 2 * size);
  return 1;
}

/* hex_decode(text) -> bytes. White space is ignored. */
static int hex_decode(lua_State *L) {
  size_t size, decoded;
  const char *text = check_input(L, &size);
  size_t room = size / 2;
  luaL_Buffer b;
  char *bytes = luaL_buffinitsize(L, &b, room + size + 1);
  char *digits = bytes + room;
  size_t n = copy_digits(digits, text, size);
  digits[n] = '\0';
  if (!OPENSSL_hexstr2buf_ex((unsigned char *)bytes, room, &decoded, digits, '\0')) {
    ERR_clear_error(); /* TLS shares this thread's queue of errors */
    return 0;
  }
  if (2 * decoded != n) return 0; /* a NUL has ended it early */
  luaL_pushresultsize(&b, decoded);
  return 1;
}

/* ---- Base 64 */

static int push_base64(lua_State *L, bool is_url) {
  size_t size;
  const unsigned char *bytes = (const unsigned char *)check_input(L, &size);
  luaL_Buffer b;
  char *text = luaL_buffinitsize(L, &b, size / 3 * 4 + 5);
  size_t n = (size_t)EVP_EncodeBlock((unsigned char *)text, bytes, (int)size);
  if (is_url) {
    while (n > 0 && text[n - 1] == '=') n--;
    replace(text, n, '+', '-');
    replace(text, n, '/', '_');
  }
  luaL_pushresultsize(&b, n);
  return 1;
}

/* Padding counts only if it completes the last group. */
static size_t without_padding(const char *digits, size_t n) {
  if (n == 0 || n % 4 != 0 || digits[n - 1] != '=') return n;
  return digits[n - 2] == '=' ? n - 2 : n - 1;
}

/* `is_lenient`: the text may have white space and padding. */
static int push_from_base64(lua_State *L, bool is_url, bool is_lenient) {
  static const char zeros[] = "AAA"; /* complete the last group */
  size_t size;
  const char *text = check_input(L, &size);
  size_t room = size / 4 * 3 + 3;
  luaL_Buffer b;
  char *bytes = luaL_buffinitsize(L, &b, room + size + sizeof zeros);
  char *digits = bytes + room;
  size_t n = size;
  if (is_lenient)
    n = without_padding(digits, copy_digits(digits, text, size));
  else
    memcpy(digits, text, size);
  memcpy(digits + n, zeros, sizeof zeros);
  const char *alphabet = is_url ? LETTERS_AND_DIGITS "-_" : LETTERS_AND_DIGITS "+/";
  if (n % 4 == 1 || strspn(digits, alphabet) < n) return 0;
  if (is_url) {
    replace(digits, n, '-', '+');
    replace(digits, n, '_', '/');
  }
  size_t whole_groups = (n + 3) / 4 * 4;
  EVP_DecodeBlock((unsigned char *)bytes, (const unsigned char *)digits, (int)whole_groups);
  luaL_pushresultsize(&b, n * 3 / 4);
  return 1;
}

/* base64_encode(bytes) -> text with padding */
static int base64_encode(lua_State *L) {
  return push_base64(L, false);
}

/* base64url_encode(bytes) -> text without padding */
static int base64url_encode(lua_State *L) {
  return push_base64(L, true);
}

/* base64_decode(text) -> bytes. White space and padding are optional. */
static int base64_decode(lua_State *L) {
  return push_from_base64(L, false, true);
}

/* base64url_decode(text[, is_lenient]) -> bytes. Tokens may have no white space and no padding. */
static int base64url_decode(lua_State *L) {
  return push_from_base64(L, true, lua_toboolean(L, 2));
}

const luaL_Reg lph_encoding_functions[] = {{"hex_encode", hex_encode},
                                           {"hex_decode", hex_decode},
                                           {"base64_encode", base64_encode},
                                           {"base64_decode", base64_decode},
                                           {"base64url_encode", base64url_encode},
                                           {"base64url_decode", base64url_decode},
                                           {NULL, NULL}};
