/* The gateway's HTTP server: libmicrohttpd, with limits on time and memory for untrusted clients.
 *
 * The status server (http.h) has to answer while Lua is blocked, so it runs on the event loop. This
 * server is useless without Lua, so it has no callbacks, timers or locks. Its owner waits for its
 * descriptors, calls ph_httpd_run, and takes the complete requests. One thread makes all calls.
 *
 * Long responses leave the library (ph_httpd_detach), because it scans all suspended connections
 * whenever one of them resumes. */
#ifndef PH_NET_TCP_HTTPD_H
#define PH_NET_TCP_HTTPD_H

#include "base/buf.h"
#include "net/tcp/loop.h"

enum { PH_HTTPD_HEADERS = 64, PH_HTTPD_ADDRESS = 128, PH_HTTPD_PEER = 46 };

typedef struct ph_httpd ph_httpd;

typedef struct ph_httpd_config {
  const char *listen;
  bool reuses_port; /* SO_REUSEPORT: other processes of this user may listen there too */
  size_t max_body;
  /* For all large bodies and responses in transit. Beyond it, the oldest transfer is aborted; first
   * those of an owner who holds more than a quarter. Bodies with equal Authorization headers have
   * one owner. */
  size_t max_buffered;
  uint64_t timeout; /* for being idle, for a head, and for each 16 KiB of a body or response; ns */
} ph_httpd_config;

typedef struct ph_httpd_info {
  char address[PH_HTTPD_ADDRESS];
  int listener;       /* readable: call ph_httpd_accept */
  int events;         /* readable: call ph_httpd_run */
  size_t descriptors; /* connections, and files that are being sent */
  size_t exchanges;   /* requests that have begun, and whose response is not written yet */
} ph_httpd_info;

/* Valid until the request is answered or detached, even if the client has gone. */
typedef struct ph_httpd_request {
  const char *method, *version;
  char peer[PH_HTTPD_PEER]; /* the client's IP address */
  char *target;             /* the path and the query, not decoded */
  ph_buf body;              /* the taker may deinit it */
} ph_httpd_request;

typedef struct ph_httpd_file {
  int fd; /* duplicated */
  uint64_t offset, size;
} ph_httpd_file;

typedef struct ph_httpd_response {
  unsigned status;
  const char *headers[PH_HTTPD_HEADERS][2]; /* names and values */
  size_t header_count;
  const char *body; /* copied */
  size_t size;
  const ph_httpd_file *file; /* instead of the body */
  uint64_t owner;            /* any number that identifies the recipient */
} ph_httpd_response;

/* A request that was not read to its end. The taker sends the status and closes the socket. */
typedef struct ph_httpd_rejection {
  int fd;
  unsigned status; /* 400: malformed head; 413: max_body; 503: max_buffered */
} ph_httpd_rejection;

typedef void ph_httpd_header_fn(void *ctx, const char *name, const char *value);

/* PH_ENOMEM, PH_EFILES, and the errors of listening. */
[[nodiscard]] int ph_httpd_new(ph_loop *l, const ph_httpd_config *cfg, ph_httpd **out);
void ph_httpd_free(ph_httpd *h); /* may outlive the loop */
const ph_httpd_info *ph_httpd_get_info(const ph_httpd *h);

/* Accepts up to `most` connections. False if the system lacks descriptors or memory. */
bool ph_httpd_accept(ph_httpd *h, size_t most);
/* Closes the listener. Each later response closes its connection. */
void ph_httpd_drain(ph_httpd *h);
/* Does a bounded amount of I/O, and returns the ns until the next run is due. A run is also due
 * after an accept, a reply and a detach. */
uint64_t ph_httpd_run(ph_httpd *h);

ph_httpd_request *ph_httpd_take(ph_httpd *h); /* NULL: none is complete */
bool ph_httpd_take_rejection(ph_httpd *h, ph_httpd_rejection *out);
void ph_httpd_each_header(ph_httpd_request *r, ph_httpd_header_fn *fn, void *ctx);
/* True if the peer is a socket of this host that belongs to this OS user or to root. */
bool ph_httpd_is_own_user(ph_httpd_request *r);
/* Closes the connection if the response is NULL or cannot be built. */
void ph_httpd_reply(ph_httpd *h, ph_httpd_request *r, const ph_httpd_response *response);
/* The bytes of this owner's large responses that are still being written. */
size_t ph_httpd_unsent(const ph_httpd *h, uint64_t owner);
/* Hands the socket over to the caller. -1: no descriptor is free, and the connection is closed. */
int ph_httpd_detach(ph_httpd *h, ph_httpd_request *r);

#endif
