/* Checks the head of a request for what libmicrohttpd accepts although RFC 9112 does not. A proxy
 * might see the end of such a request elsewhere than the library does. */
#ifndef PH_NET_TCP_HTTPD_HEAD_H
#define PH_NET_TCP_HTTPD_HEAD_H

#include <microhttpd.h>

#include "net/tcp/httpd.h"

/* Keeps the library from parsing the query and the cookies, whose parts would fill its buffer.
 * `target` is the pointer that the library has passed to its callback for URIs. */
void ph__httpd_limit_parsing(struct MHD_Connection *mhd, char *target);

/* Visits the headers that the client has sent. */
void ph__httpd_each_header(struct MHD_Connection *mhd, ph_httpd_header_fn *fn, void *ctx);

/* `method` and `version` are the pointers that the library has passed to its handler. `*length`
 * becomes the Content-Length, or 0. */
bool ph__httpd_is_valid_head(struct MHD_Connection *mhd, const char *method, const char *version,
                             unsigned long long *length);

#endif
