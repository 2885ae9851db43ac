/* A small HTTP server on the event loop, for GET requests: the status of a node.
 *
 * libmicrohttpd speaks the protocol. It has no thread here: the loop watches its epoll set, and
 * whoever holds the loop runs it. So a request is answered while Lua stands still, unless only Lua
 * knows the answer: then it waits for ph_http_reply, for PH_HTTP_WAIT_MS at most.
 *
 * It is that library because parsers such as llhttp leave connections, timeouts and authentication
 * to the application, and most other servers bring their own event loop or threads. */
#ifndef PH_NET_TCP_HTTP_H
#define PH_NET_TCP_HTTP_H

#include "net/tcp/loop.h"

enum { PH_HTTP_WAIT_MS = 5000, PH_HTTP_PATH = 256 };

typedef struct ph_http ph_http;

typedef struct ph_http_request {
  uint64_t number;         /* never used again */
  char path[PH_HTTP_PATH]; /* decoded, without the query */
  bool trusted;            /* see ph_http_config */
} ph_http_request;

typedef struct ph_http_answer {
  unsigned status;
  const char *type; /* of the body, which is copied */
  const void *body;
  size_t n;
} ph_http_answer;

typedef struct ph_http_config {
  const char *listen;
  /* Trusted is who knows this token: as a bearer token, or as the password of any user. NULL: who
   * asks for localhost or an IP address, and not for a name that may belong to somebody else. */
  const char *token;
  void *ctx;
  /* With the mutex, on either thread. True: here is the answer. False: ph_http_reply will come,
   * after ph_http_take. */
  bool (*ask)(void *ctx, const ph_http_request *r, ph_http_answer *out);
} ph_http_config;

/* The interpreter's thread only, without the mutex. The config's texts are copied. PH_ENOMEM, and
 * why it cannot listen */
[[nodiscard]] int ph_http_new(ph_loop *l, const ph_http_config *cfg, ph_http **out);
void ph_http_free(ph_http *h); /* before the loop; NULL is allowed */
/* The next request that waits for a reply, once. False: there is none. */
bool ph_http_take(ph_http *h, ph_http_request *out);
/* One that nobody waits for any more is ignored. */
void ph_http_reply(ph_http *h, uint64_t number, const ph_http_answer *a);

#endif
