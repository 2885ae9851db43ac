/* The context of a node without a certificate.
 *
 * A server of TLS 1.3 must present a key, so the node generates one and signs it itself. Nobody
 * checks that certificate, and the key never leaves the process. */
#include <openssl/ec.h>
#include <openssl/err.h>

#include "net/tls/tls_int.h"

/* Nodes that require a certificate log this name when they refuse the connection. */
#define SUBJECT "node without a certificate"

static bool sign(X509 *cert, EVP_PKEY *key) {
  X509_NAME *name = X509_get_subject_name(cert);
  return X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC, (const uint8_t *)SUBJECT, -1, -1,
                                    0) &&
         X509_set_issuer_name(cert, name) &&
         ASN1_TIME_set_string(X509_getm_notBefore(cert), "700101000000Z") &&
         ASN1_TIME_set_string(X509_getm_notAfter(cert), "99991231235959Z") &&
         X509_set_pubkey(cert, key) && X509_sign(cert, key, EVP_sha256()) > 0;
}

static bool add_key(SSL_CTX *ctx) {
  EVP_PKEY *key = EVP_EC_gen("P-256");
  X509 *cert = X509_new();
  bool is_added =
      key && cert && sign(cert, key) && SSL_CTX_use_cert_and_key(ctx, cert, key, NULL, 1);
  X509_free(cert);
  EVP_PKEY_free(key);
  return is_added;
}

int ph__tls_anonymous(ph__tls *t, bool is_server) {
  if (!t->ctx) t->ctx = ph__tls_new_context(t);
  bool needs_key = t->ctx && is_server && !SSL_CTX_get0_privatekey(t->ctx);
  if (t->ctx && (!needs_key || add_key(t->ctx))) return 0;
  ERR_clear_error();
  return PH_ECRYPTO;
}
