/* What the cluster asks of a network: streams of bytes between nodes.
 *
 * Implementations: net/tcp (real), net/memnet (simulated), net/tls (encrypted, over another one). A
 * connection belongs to the transport; the user keeps a pointer between open and on_close. All
 * calls and callbacks come from the thread that holds the loop. No callback is made from inside a
 * call, except that `write` and `dial` may fail at once by their result, and that `dial` asks
 * `wants`. */
#ifndef PH_NET_TRANSPORT_H
#define PH_NET_TRANSPORT_H

#include "base/env.h"

enum { PH_BINDING = 32 };

typedef struct ph_conn ph_conn; /* the transport's; user data at ph_conn_user */
typedef struct ph_transport ph_transport;

typedef struct ph_transport_events {
  void *ctx;
  /* an inbound connection: returns the user data for it, NULL to refuse (the transport closes it)
   */
  void *(*on_accept)(void *ctx, ph_conn *c);
  /* a dialled connection is open (err 0), or will never be (err < 0: PH_EREFUSED, PH_ETIMEOUT,
   * PH_EUNREACHABLE, PH_ENOTFOUND for a name nobody knows here); after an error the ph_conn is gone
   * and no on_close follows */
  void (*on_dialled)(void *ctx, ph_conn *c, void *user, int err);
  /* n 0: the other side lives, but what it sends is not whole yet (TLS over a slow link) */
  void (*on_data)(void *ctx, ph_conn *c, void *user, const uint8_t *p, size_t n);
  /* the connection ended from the other side or broke (reason: PH_ECLOSED, PH_EIO); the ph_conn is
   * gone when this returns. Not called after ph_transport_close(c). */
  void (*on_close)(void *ctx, ph_conn *c, void *user, int reason);
  /* everything written has gone to the kernel (called after `write` left something queued) */
  void (*on_drain)(void *ctx, ph_conn *c, void *user);
  /* Is this address ("host:port") to be tried for a dial? A name may lead to several; when none is
   * to be tried, the dial ends with PH_EALREADY. Asked from inside `dial` too. NULL: each is. */
  bool (*wants)(void *ctx, void *user, const char *address);
  /* TLS does not go on with this connection, which may also be a dial under way. The user logs why,
   * and closes the connection from inside this call: with flush, the other side learns the reason.
   */
  void (*on_refused)(void *ctx, ph_conn *c, void *user, const char *why);
} ph_transport_events;

struct ph_transport {
  const struct ph_transport_ops *ops;
  ph_transport_events ev; /* set by the user before listen or dial */
  bool has_certificate;   /* of TLS, by which it can prove this node's name */
};

typedef struct ph_transport_ops {
  /* listens on "host:port" ("[::1]:0" for IPv6, port 0: chosen); a transport listens once.
   * `bound` receives the address really listened on. */
  int (*listen)(ph_transport *t, const char *address, char *bound, size_t bound_size);
  /* Makes this node findable by name on this host (a small file), or not any more (name NULL).
   * PH_EIO: the file cannot be written, which is logged. */
  int (*announce)(ph_transport *t, const char *name, const char *address);
  /* Dials "host:port", or a node name ("short@host") through the host's discovery files. The
   * result of dialling comes by on_dialled. timeout_ms limits the connection's making; a handshake
   * of TLS that follows has no limit but the user's patience. */
  int (*dial)(ph_transport *t, const char *target, uint64_t timeout_ms, void *user, ph_conn **out);
  /* Writes all n bytes: to the kernel at once as far as it takes them, the rest is queued. After an
   * error nothing was taken: PH_ENOMEM (with TLS the connection is of no use any more: close it),
   * PH_ENOCONN (a dial still under way), PH_ECLOSED (broken; on_close follows). */
  int (*write)(ph_transport *t, ph_conn *c, const void *p, size_t n);
  size_t (*queued)(ph_transport *t,
                   ph_conn *c); /* bytes written that the kernel has not yet taken */
  /* flush != 0: closes after what is queued has been sent (or a second has passed); either way no
   * further callback for this connection. Also ends a dial under way. */
  void (*close)(ph_transport *t, ph_conn *c, int flush);
  void (*unlisten)(ph_transport *t);
  /* for the log, of an accepted connection: the address of the other node, or its host; "": unknown
   */
  void (*remote)(ph_transport *t, ph_conn *c, char *out, size_t size);
  /* May this open connection lead to the node of that name (NULL: to any)? PH_ETLS: no, and `why`.
   * Else how many bytes were put into `binding`: these are the same at both ends, and nobody
   * between them knows them. 0: the connection is in clear. NULL: connections of this transport
   * always are. */
  int (*vouch)(ph_transport *t, ph_conn *c, const char *name, uint8_t binding[PH_BINDING],
               const char **why);
  /* For a node without a cookie: does the other end of this open connection belong to this user, or
   * to root, on this host? Call it after data has arrived. 0: yes. PH_ECOOKIE: no, and `why`.
   * PH_EFILES, PH_ECLOSED: it cannot be found out. only_asks: the node runs nothing for others, so
   * root may talk to any user. NULL: the transport has no users. */
  int (*check_user)(ph_transport *t, ph_conn *c, bool only_asks, const char **why);
  /* Is the other end of this open connection at a loopback address? NULL: it never is. */
  bool (*is_loopback)(ph_transport *t, ph_conn *c);
  /* Call it right after `dial`: that connection has TLS, or fails. NULL where `vouch` is. */
  void (*require_tls)(ph_transport *t, ph_conn *c);
} ph_transport_ops;

#endif
