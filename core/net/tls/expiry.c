/* When the certificates in use end. */
#include <openssl/x509v3.h>
#include <time.h>

#include "net/tls/tls_int.h"

enum { NEAR_PART = 10, NEAR_MOST = 30 * 24 * 3600 }; /* of a lifetime; seconds */

static int64_t seconds_of(const ASN1_TIME *time) {
  struct tm fields;
  return ASN1_TIME_to_tm(time, &fields) ? timegm(&fields) : 0;
}

static int64_t end_of(const X509 *x) {
  return seconds_of(X509_get0_notAfter(x));
}

static void note(ph_tls_expiry *out, X509 *x, bool is_ca, int64_t now) {
  int64_t end = end_of(x);
  int64_t lifetime = end - seconds_of(X509_get0_notBefore(x));
  bool is_near = end - now <= lifetime / NEAR_PART && end - now <= NEAR_MOST;
  if (!out->earliest || end < out->earliest) out->earliest = end;
  if (!is_near || (out->near && out->near <= end)) return;
  out->near = end;
  out->is_ca = is_ca;
  ph__tls_subject(x, out->subject, sizeof out->subject);
}

/* A bundle may keep CAs that have expired. One counts only if the node has no other issuer. */
static void note_cas(ph_tls_expiry *out, STACK_OF(X509) * cas, X509 *issued, int64_t now) {
  X509 *issuer = NULL;
  for (int i = 0; i < sk_X509_num(cas); i++) {
    X509 *ca = sk_X509_value(cas, i);
    if (end_of(ca) >= now) note(out, ca, true, now);
    bool has_issued = X509_check_issued(ca, issued) == X509_V_OK;
    if (has_issued && (!issuer || end_of(ca) > end_of(issuer))) issuer = ca;
  }
  if (issuer) note(out, issuer, true, now);
}

void ph_tls_read_expiry(ph_transport *transport, ph_tls_expiry *out) {
  *out = (ph_tls_expiry){0};
  if (!transport || !transport->has_certificate) return;
  ph__tls *t = PH_CONTAINER(transport, ph__tls, t);
  (void)!ph__tls_refresh(t); /* a failure leaves the context in use */
  int64_t now = (int64_t)(ph_wall(&t->env) / 1000);
  X509 *last = SSL_CTX_get0_certificate(t->ctx);
  note(out, last, false, now);
  STACK_OF(X509) *chain = NULL;
  SSL_CTX_get0_chain_certs(t->ctx, &chain);
  for (int i = 0; i < sk_X509_num(chain); i++) {
    last = sk_X509_value(chain, i);
    note(out, last, true, now);
  }
  STACK_OF(X509) *cas = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(t->ctx));
  note_cas(out, cas, last, now);
  sk_X509_pop_free(cas, X509_free);
}
