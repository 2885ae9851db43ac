#include "app/io/http_text.h"

#include <curl/curl.h>
#include <limits.h>
#include <string.h>

#include "values/values.h"

/* url_host(url) -> the host that a request would reach, an IPv6 address in its brackets; nothing if
 * the URL is malformed */
static int url_host(lua_State *L) {
  enum { MAX_HOST = 1023 };
  char copy[MAX_HOST + 1], *host = NULL;
  size_t size;
  const char *text = luaL_checklstring(L, 1, &size);
  if (strlen(text) != size) return 0;
  CURLU *url = curl_url();
  CURLUcode result = url ? curl_url_set(url, CURLUPART_URL, text, 0) : CURLUE_OUT_OF_MEMORY;
  if (result == CURLUE_OK) result = curl_url_get(url, CURLUPART_HOST, &host, 0);
  bool has_host = result == CURLUE_OK && strlen(host) <= MAX_HOST;
  if (has_host) memcpy(copy, host, strlen(host) + 1);
  curl_free(host);
  curl_url_cleanup(url);
  if (result == CURLUE_OUT_OF_MEMORY) return lph_raise(L, PH_ENOMEM, NULL);
  if (!has_host) return 0;
  lua_pushstring(L, copy);
  return 1;
}

/* percent_decode(text) -> bytes, and true if each % has begun an escape. Any other % is kept. */
static int percent_decode(lua_State *L) {
  size_t size, signs = 0;
  const char *text = luaL_checklstring(L, 1, &size);
  luaL_argcheck(L, size <= INT_MAX, 1, "too long");
  for (size_t i = 0; i < size; i++) signs += text[i] == '%';
  luaL_Buffer b;
  char *copy = luaL_buffinitsize(L, &b, size); /* may raise, so it precedes libcurl's memory */
  int n;
  char *bytes = curl_easy_unescape(NULL, text, (int)size, &n);
  if (!bytes) return lph_raise(L, PH_ENOMEM, NULL);
  memcpy(copy, bytes, (size_t)n);
  curl_free(bytes);
  luaL_pushresultsize(&b, (size_t)n);
  lua_pushboolean(L, size - (size_t)n == 2 * signs);
  return 2;
}

/* parse_http_date(text) -> seconds since 1970; nothing if it is no date */
static int parse_http_date(lua_State *L) {
  time_t seconds = curl_getdate(luaL_checkstring(L, 1), NULL);
  if (seconds == -1) return 0;
  lua_pushinteger(L, seconds);
  return 1;
}

const luaL_Reg lph_http_text_functions[] = {{"url_host", url_host},
                                            {"percent_decode", percent_decode},
                                            {"parse_http_date", parse_http_date},
                                            {NULL, NULL}};
