/* TLS 1.3 around another transport: the same connections, encrypted.
 *
 * The connection's user sees a stream of bytes as before. `vouch` tells what the certificate says
 * of a node, and gives bytes that only the two ends of this connection know. A connection that TLS
 * does not go on with ends by on_refused, with the reason.
 *
 * Two nodes with certificates check each other's. If one has none, and the other requires none, the
 * connection is anonymous: its user must authenticate the bytes from `vouch`. A node without a
 * certificate dials loopback addresses in clear text.
 *
 * Unless it requires certificates, this transport also talks to nodes without TLS. An accepted
 * connection shows by its first byte which it is. A dialled node that has no TLS answers in clear
 * or closes at once, and is dialled again without TLS. Anybody on the path can cause that, so the
 * user must find out whether the other side could have encrypted.
 *
 * Certificates are read when a connection begins: three small files, while the loop waits. They are
 * parsed again only when they have changed, and the last good ones stay in use while the new ones
 * do not fit together. Memory for TLS itself comes from OpenSSL. A transport and its connections
 * are used by one thread at a time.
 *
 * Left out on purpose: resumption of sessions, which would pass over the certificates of the day.
 */
#ifndef PH_NET_TLS_TLS_H
#define PH_NET_TLS_TLS_H

#include "net/transport.h"

typedef struct ph_tls_config {
  const char *cert, *key, *ca; /* PEM files; see doc/api/node.md. All NULL: no certificate */
  bool required;               /* with a certificate: no connection without the peer's */
  bool check_name;             /* a certificate must name the node, or its host */
  uint64_t rekey;              /* records after which a side changes its key; 0: 4 million */
} ph_tls_config;

enum { PH_TLS_WHY = 512 };

/* `inner` serves this transport alone from now on. PH_ECONFIG: a file cannot be used, and `why`
 * says which and for what reason; PH_ENOMEM. */
[[nodiscard]] int ph_tls_new(const ph_env *env, ph_transport *inner, const ph_tls_config *cfg,
                             char why[PH_TLS_WHY], ph_transport **out);
/* Once its user has closed all connections and stopped listening. NULL is allowed. */
void ph_tls_free(ph_transport *t);

/* Of the node's certificate, its intermediates and its CAs. Times are seconds since 1970, or 0. A
 * certificate is near its end in the last tenth of its lifetime, but at most 30 days before. */
typedef struct ph_tls_expiry {
  int64_t earliest; /* end of any of them */
  int64_t near;     /* the earliest end that is near or past. The rest describes that certificate */
  bool is_ca;
  char subject[PH_TLS_WHY];
} ph_tls_expiry;
/* Takes up new files first, as a new connection would. `t` may be NULL. */
void ph_tls_read_expiry(ph_transport *t, ph_tls_expiry *out);

/* Does a stream that begins with this byte speak TLS? One of frames never does. */
static inline bool ph_tls_begins(uint8_t first) {
  return first >= 20 && first <= 23;
}

/* For the log: the address of whoever dialled, from the first bytes of a stream that speaks TLS.
 * They hold it in clear. Left as it is when there is none. True: whoever dialled would also speak
 * in clear and will come again, or too few bytes have arrived to tell. */
bool ph_tls_caller(const uint8_t *p, size_t n, char *out, size_t size);

#endif
