#include "net/tcp/httpd_head.h"

#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum { LINE_BREAK = 2 }; /* bytes at most */

typedef struct head {
  unsigned long long length;
  unsigned lengths, encodings; /* counts of these headers */
  bool is_malformed;
  uintptr_t line_end; /* of the previous line, in the library's buffer */
  bool has_gap;
} head;

static const char placeholder_name[] = MHD_HTTP_HEADER_COOKIE;

/* Up to 1.0.2 the library parses only the first Cookie header, so an empty one is put before the
 * client's. Its value must lie in the request line: version 1.0 reuses the memory after the last
 * value. */
void ph__httpd_limit_parsing(struct MHD_Connection *mhd, char *target) {
  MHD_set_connection_value(mhd, MHD_HEADER_KIND, placeholder_name, target + strlen(target));
  char *query = strchr(target, '?');
  if (query) query[1] = '\0';
}

typedef struct visitor {
  ph_httpd_header_fn *fn;
  void *ctx;
} visitor;

static enum MHD_Result visit(void *p, enum MHD_ValueKind, const char *name, const char *value) {
  const visitor *v = p;
  if (name != placeholder_name) v->fn(v->ctx, name, value ? value : "");
  return MHD_YES;
}

void ph__httpd_each_header(struct MHD_Connection *mhd, ph_httpd_header_fn *fn, void *ctx) {
  visitor v = {fn, ctx};
  MHD_get_connection_values(mhd, MHD_HEADER_KIND, visit, &v);
}

static bool is_token(const char *name) {
  for (const char *c = name; *c; c++)
    if (*c <= ' ' || *c > '~' || strchr("\"(),/:;<=>?@[\\]{}", *c)) return false;
  return *name != '\0';
}

static void note_header(void *ctx, const char *name, const char *value) {
  head *h = ctx;
  if (!is_token(name) || strchr(value, '\r')) h->is_malformed = true;
  if (strcasecmp(name, "Content-Length") == 0) {
    h->lengths++;
    h->length = strtoull(value, NULL, 10);
  } else if (strcasecmp(name, "Transfer-Encoding") == 0) {
    h->encodings++;
    if (strcasecmp(value, "chunked") != 0) h->is_malformed = true;
  }
  if ((uintptr_t)name - h->line_end > LINE_BREAK) h->has_gap = true;
  h->line_end = (uintptr_t)value + strlen(value);
}

/* Before 1.0, the library appends a folded line to the previous header's name, ends a value at a
 * NUL, and ends the head at a header without a name. It reports none of that. But it parses in
 * place, so the headers of such a request do not cover the bytes of its head. */
static bool has_lost_bytes(struct MHD_Connection *mhd, const char *method, const head *h) {
  if (MHD_get_version()[0] != '0') return false;
  const union MHD_ConnectionInfo *info =
      MHD_get_connection_info(mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
  return h->has_gap || !info ||
         (uintptr_t)method + info->header_size - h->line_end > 2 * LINE_BREAK;
}

bool ph__httpd_is_valid_head(struct MHD_Connection *mhd, const char *method, const char *version,
                             unsigned long long *length) {
  head h = {.line_end = (uintptr_t)version + strlen(version)};
  ph__httpd_each_header(mhd, note_header, &h);
  *length = h.length;
  if (h.is_malformed || h.lengths + h.encodings > 1) return false;
  if (h.encodings && strcmp(version, MHD_HTTP_VERSION_1_0) == 0) return false;
  return !has_lost_bytes(mhd, method, &h);
}
