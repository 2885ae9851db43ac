/* Checks the head of a request for what libmicrohttpd accepts although RFC 9112 does not. A proxy
 * might see the end of such a request elsewhere than the library does. */
#ifndef PH_NET_TCP_HTTPD_HEAD_H
#define PH_NET_TCP_HTTPD_HEAD_H

#include "net/tcp/mhd.h"

/* `method` and `version` are the pointers that the library has passed to its handler. `*length`
 * becomes the Content-Length, or 0. */
bool ph__httpd_is_valid_head(struct MHD_Connection *mhd, const char *method, const char *version,
                             unsigned long long *length);

#endif
