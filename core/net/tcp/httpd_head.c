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

static bool is_token(const char *name) {
  for (const char *c = name; *c; c++)
    if (*c <= ' ' || *c > '~' || strchr("\"(),/:;<=>?@[\\]{}", *c)) return false;
  return *name != '\0';
}

static enum MHD_Result note_header(void *ctx, enum MHD_ValueKind kind, const char *name,
                                   const char *value) {
  head *h = ctx;
  (void)kind;
  if (!value) value = "";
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
  return MHD_YES;
}

/* Before 1.0, the library appends a folded line to the previous header's name, ends a value at a
 * NUL, and ends the head at a header without a name. It reports none of that. But it parses in
 * place, so the headers of such a request do not cover the bytes of its head. */
static bool has_lost_bytes(struct MHD_Connection *mhd, const char *method, const head *h) {
  if (ph__mhd.get_version()[0] != '0') return false;
  const union MHD_ConnectionInfo *info =
      ph__mhd.get_connection_info(mhd, MHD_CONNECTION_INFO_REQUEST_HEADER_SIZE);
  return h->has_gap || !info ||
         (uintptr_t)method + info->header_size - h->line_end > 2 * LINE_BREAK;
}

bool ph__httpd_is_valid_head(struct MHD_Connection *mhd, const char *method, const char *version,
                             unsigned long long *length) {
  head h = {.line_end = (uintptr_t)version + strlen(version)};
  ph__mhd.get_connection_values(mhd, MHD_HEADER_KIND, note_header, &h);
  *length = h.length;
  if (h.is_malformed || h.lengths + h.encodings > 1) return false;
  if (h.encodings && strcmp(version, MHD_HTTP_VERSION_1_0) == 0) return false;
  return !has_lost_bytes(mhd, method, &h);
}
