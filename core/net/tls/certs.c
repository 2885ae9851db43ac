/* Certificates: from files to a context of OpenSSL, and what they say. */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <string.h>

#include "net/tls/tls_int.h"

enum {
  CERT,
  KEY,
  CA,
  FILE_MOST = 1024 * 1024, /* bytes */
  CHAIN_MOST = 16 * 1024,  /* bytes of a peer's certificates */
  BASE64_LINE = 64         /* characters in a line of PEM, and of the shortest key (Ed25519) */
};

static const char *const option[PH__TLS_FILES] = {"cert", "key", "ca"};

typedef struct contents {
  ph_buf file[PH__TLS_FILES];
  int err[PH__TLS_FILES]; /* errno; 0: read */
} contents;

/* ---- reading ---- */

static int read_file(const char *path, ph_buf *out) {
  ERR_clear_error();
  BIO *b = BIO_new_file(path, "r");
  if (!b) {
    unsigned long e = ERR_peek_error();
    return ERR_GET_LIB(e) == ERR_LIB_SYS ? ERR_GET_REASON(e) : EIO;
  }
  int n = 1;
  while (n > 0 && ph_buf_size(out) < FILE_MOST) {
    uint8_t *to = ph_buf_reserve(out, 4096);
    n = to ? BIO_read(b, to, 4096) : -1;
    if (n > 0) out->len += (size_t)n;
  }
  BIO_free(b);
  return out->oom ? ENOMEM : n < 0 ? EIO : 0;
}

static int read_files(ph__tls *t, contents *all) {
  for (int i = 0; i < PH__TLS_FILES; i++) {
    ph_buf_init(&all->file[i], &t->env);
    all->err[i] = read_file(t->files[i], &all->file[i]);
  }
  return all->err[CERT] == ENOMEM || all->err[KEY] == ENOMEM || all->err[CA] == ENOMEM ? PH_ENOMEM
                                                                                       : 0;
}

static void forget_files(contents *all) {
  for (int i = 0; i < PH__TLS_FILES; i++) {
    ph_buf *b = &all->file[i];
    if (b->data) OPENSSL_cleanse(b->data, b->cap);
    ph_buf_deinit(b);
  }
}

static bool digest_of(const contents *all, uint8_t out[PH__DIGEST]) {
  EVP_MD_CTX *md = EVP_MD_CTX_new();
  bool good = md && EVP_DigestInit_ex(md, EVP_sha256(), NULL);
  for (int i = 0; i < PH__TLS_FILES && good; i++) {
    size_t head[2] = {(size_t)all->err[i], ph_buf_size(&all->file[i])};
    good = EVP_DigestUpdate(md, head, sizeof head) &&
           EVP_DigestUpdate(md, ph_buf_at(&all->file[i]), head[1]);
  }
  good = good && EVP_DigestFinal_ex(md, out, NULL);
  EVP_MD_CTX_free(md);
  return good;
}

/* ---- a context ---- */

/* Nobody types a passphrase: the loop would wait for it. */
static int no_passphrase(char *, int, int, void *) {
  return -1;
}

static BIO *text_of(const contents *all, int i) {
  return BIO_new_mem_buf(ph_buf_size(&all->file[i]) ? ph_buf_at(&all->file[i]) : (void *)"",
                         (int)ph_buf_size(&all->file[i]));
}

static bool no_more(void) {
  unsigned long e = ERR_peek_last_error();
  return ERR_GET_LIB(e) == ERR_LIB_PEM && ERR_GET_REASON(e) == PEM_R_NO_START_LINE;
}

/* Gives each certificate of a file to `add`, which keeps a reference of its own. False: there is
 * none, or one that cannot be used. */
static bool each_cert(const contents *all, int i, SSL_CTX *ctx,
                      int (*add)(SSL_CTX *, X509 *, int)) {
  BIO *b = text_of(all, i);
  int count = 0;
  bool good = b != NULL;
  for (X509 *x; good && (x = PEM_read_bio_X509(b, NULL, no_passphrase, NULL)); X509_free(x))
    good = add(ctx, x, count++) > 0;
  BIO_free(b);
  if (!good || count == 0 || !no_more()) return false;
  ERR_clear_error();
  return true;
}

static int add_own(SSL_CTX *ctx, X509 *x, int n) {
  return n == 0 ? SSL_CTX_use_certificate(ctx, x) : (int)SSL_CTX_add1_chain_cert(ctx, x);
}

static int add_ca(SSL_CTX *ctx, X509 *x, int) {
  return X509_STORE_add_cert(SSL_CTX_get_cert_store(ctx), x);
}

static int use_key(SSL_CTX *ctx, const contents *all) {
  BIO *b = text_of(all, KEY);
  EVP_PKEY *key = b ? PEM_read_bio_PrivateKey(b, NULL, no_passphrase, NULL) : NULL;
  int good = key && SSL_CTX_use_PrivateKey(ctx, key) && SSL_CTX_check_private_key(ctx);
  EVP_PKEY_free(key);
  BIO_free(b);
  return good;
}

static const char *reason(const contents *all, int i) {
  int lib = ERR_GET_LIB(ERR_peek_last_error());
  if (all->err[i]) return strerror(all->err[i]);
  if (i == KEY && lib != ERR_LIB_X509 && lib != ERR_LIB_SSL)
    return "no private key in it, or one with a passphrase";
  if (no_more()) return "no certificate in it";
  const char *text = ERR_reason_error_string(ERR_peek_last_error());
  return text ? text : "it cannot be used";
}

/* Was a key or a certificate given in place of the name of its file, as PEM or in base64? */
static bool looks_like_contents(const char *name) {
  static const char base64[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
  if (strstr(name, "-----") || strchr(name, '\n')) return true;
  for (size_t n; *name; name += n ? n : 1)
    if ((n = strspn(name, base64)) >= BASE64_LINE) return true;
  return false;
}

/* Says in `problem` which file cannot be used, and why; false: it can. */
static bool is_useless(const ph__tls *t, const contents *all, int i, bool good, char *problem) {
  if (all->err[i] == 0 && good) return false;
  if (all->err[i] && looks_like_contents(t->files[i])) /* a secret must not reach the log */
    snprintf(problem, PH_TLS_WHY,
             "%s: %s; the value looks like the contents of a file, but its name is expected",
             option[i], reason(all, i));
  else
    snprintf(problem, PH_TLS_WHY, "%s: %s: %s", option[i], t->files[i], reason(all, i));
  ERR_clear_error();
  return true;
}

/* Each node dials and is dialled. Public CAs sign for servers only, so a certificate for one of the
 * two uses will do for both; one for mail will not. */
static bool serves_tls(X509_STORE_CTX *store) {
  X509 *x = X509_STORE_CTX_get_current_cert(store);
  int is_ca = X509_STORE_CTX_get_error_depth(store) > 0;
  return X509_check_purpose(x, X509_PURPOSE_SSL_SERVER, is_ca) > 0 ||
         X509_check_purpose(x, X509_PURPOSE_SSL_CLIENT, is_ca) > 0;
}

/* Remembers for the log whose certificate is refused. */
static int on_verify(int good, X509_STORE_CTX *store) {
  if (good) return 1;
  if (X509_STORE_CTX_get_error(store) == X509_V_ERR_INVALID_PURPOSE && serves_tls(store)) {
    X509_STORE_CTX_set_error(store, X509_V_OK);
    return 1;
  }
  const SSL *ssl = X509_STORE_CTX_get_ex_data(store, SSL_get_ex_data_X509_STORE_CTX_idx());
  ph__tls *t = SSL_CTX_get_app_data(SSL_get_SSL_CTX(ssl));
  if (ph__tls_is_anonymous(t, ssl)) return 1;
  char subject[PH_TLS_WHY / 2];
  ph__tls_subject(X509_STORE_CTX_get0_cert(store), subject, sizeof subject);
  snprintf(t->why, sizeof t->why, "its certificate %s is refused: %s", subject,
           X509_verify_cert_error_string(X509_STORE_CTX_get_error(store)));
  return 0;
}

SSL_CTX *ph__tls_new_context(ph__tls *t) {
  SSL_CTX *ctx = SSL_CTX_new(TLS_method());
  if (!ctx) return NULL;
  SSL_CTX_set_app_data(ctx, t);
  SSL_CTX_set_mode(ctx, SSL_MODE_RELEASE_BUFFERS | SSL_MODE_NO_AUTO_CHAIN);
  SSL_CTX_set_max_cert_list(ctx, CHAIN_MOST);
  SSL_CTX_set_session_cache_mode(ctx, SSL_SESS_CACHE_OFF);
  SSL_CTX_set_alpn_select_cb(ctx, ph__tls_select, t);
  if (t->t.has_certificate)
    SSL_CTX_set_verify(ctx, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, on_verify);
  /* An intermediate CA in `ca` is trusted without the root that has signed it. */
  if (X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(ctx), X509_V_FLAG_PARTIAL_CHAIN) &&
      SSL_CTX_set_min_proto_version(ctx, TLS1_3_VERSION) && SSL_CTX_set_num_tickets(ctx, 0))
    return ctx;
  SSL_CTX_free(ctx);
  return NULL;
}

/* NULL: no memory, or a `problem` with the files */
static SSL_CTX *context_of(ph__tls *t, const contents *all, char *problem) {
  SSL_CTX *ctx = ph__tls_new_context(t);
  problem[0] = '\0';
  ERR_clear_error();
  if (!ctx || (!is_useless(t, all, CA, each_cert(all, CA, ctx, add_ca), problem) &&
               !is_useless(t, all, CERT, each_cert(all, CERT, ctx, add_own), problem) &&
               !is_useless(t, all, KEY, use_key(ctx, all), problem)))
    return ctx;
  SSL_CTX_free(ctx);
  return NULL;
}

/* The files are not those of the last good context. 1: there is a new one. */
static int renew(ph__tls *t, const contents *all) {
  char problem[PH_TLS_WHY];
  SSL_CTX *made = context_of(t, all, problem);
  if (!made && !problem[0]) return PH_ENOMEM;
  if (t->ctx && problem[0] && strcmp(problem, t->problem) != 0)
    ph_logf(&t->env, PH_LOG_WARN, "tls: new files cannot be used, the previous ones still are: %s",
            problem);
  snprintf(t->problem, sizeof t->problem, "%s", problem);
  if (!made) return t->ctx ? 0 : PH_ECONFIG;
  SSL_CTX_free(t->ctx); /* connections have references of their own */
  t->ctx = made;
  return 1;
}

int ph__tls_refresh(ph__tls *t) {
  contents all;
  uint8_t digest[PH__DIGEST];
  int err = read_files(t, &all);
  if (!err && !digest_of(&all, digest)) err = PH_ENOMEM;
  if (!err && t->ctx && memcmp(digest, t->digest, sizeof digest) == 0)
    t->problem[0] = '\0';
  else if (!err)
    err = renew(t, &all);
  forget_files(&all);
  if (err > 0) memcpy(t->digest, digest, sizeof digest);
  return err < 0 ? err : 0;
}

/* ---- what a certificate says ---- */

bool ph__tls_names(X509 *cert, const char *name) {
  const unsigned flags = X509_CHECK_FLAG_NEVER_CHECK_SUBJECT;
  const char *host = strchr(name, '@');
  if (X509_check_email(cert, name, 0, flags) == 1 ||
      X509_check_host(cert, name, 0, flags, NULL) == 1)
    return true;
  return host && (X509_check_host(cert, host + 1, 0, flags, NULL) == 1 ||
                  X509_check_ip_asc(cert, host + 1, 0) == 1);
}

void ph__tls_subject(X509 *cert, char *out, size_t size) {
  out[0] = '\0';
  if (cert) X509_NAME_oneline(X509_get_subject_name(cert), out, (int)size);
}
