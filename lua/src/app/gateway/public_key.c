/* TLS shares this thread's queue of OpenSSL errors, so each function leaves that queue empty. */
#include "app/gateway/public_key.h"

#include <lauxlib.h>
#include <openssl/core_names.h>
#include <openssl/ec.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/param_build.h>
#include <string.h>

static const char *const key_name = "phub.public_key";

typedef enum key_kind { RSA_KEY, P256_KEY, ED25519_KEY } key_kind;

enum { MAX_NUMBER_BYTES = 2048, P256_BYTES = 32 };

/* A key keeps its bytes, and no object of OpenSSL, because a simulated node that crashes runs no
 * finalizers. */
typedef struct public_key {
  key_kind kind;
  size_t first_size, second_size;
  unsigned char data[]; /* the arguments of public_key, side by side */
} public_key;

typedef struct bytes {
  const unsigned char *at;
  size_t size;
} bytes;

static bytes check_bytes(lua_State *L, int arg) {
  bytes b;
  b.at = (const unsigned char *)luaL_checklstring(L, arg, &b.size);
  return b;
}

/* ---- Keys ------------------------------------------------------------------------------------ */

static EVP_PKEY *from_params(const char *type, OSSL_PARAM *params) {
  EVP_PKEY *pkey = NULL;
  EVP_PKEY_CTX *ctx = EVP_PKEY_CTX_new_from_name(NULL, type, NULL);
  if (ctx && params && EVP_PKEY_fromdata_init(ctx) == 1)
    EVP_PKEY_fromdata(ctx, &pkey, EVP_PKEY_PUBLIC_KEY, params);
  EVP_PKEY_CTX_free(ctx);
  return pkey;
}

/* With the exponent 1, anybody could sign. */
static EVP_PKEY *new_rsa(bytes modulus, bytes exponent) {
  if (modulus.size > MAX_NUMBER_BYTES || exponent.size > MAX_NUMBER_BYTES) return NULL;
  BIGNUM *n = BN_bin2bn(modulus.at, (int)modulus.size, NULL);
  BIGNUM *e = BN_bin2bn(exponent.at, (int)exponent.size, NULL);
  OSSL_PARAM_BLD *builder = OSSL_PARAM_BLD_new();
  OSSL_PARAM *params = NULL;
  bool is_valid = n && e && BN_is_odd(n) && BN_is_odd(e) && !BN_is_one(e);
  if (is_valid && builder && OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_N, n) &&
      OSSL_PARAM_BLD_push_BN(builder, OSSL_PKEY_PARAM_RSA_E, e))
    params = OSSL_PARAM_BLD_to_param(builder);
  EVP_PKEY *pkey = from_params("RSA", params);
  OSSL_PARAM_free(params);
  OSSL_PARAM_BLD_free(builder);
  BN_free(e);
  BN_free(n);
  return pkey;
}

/* OpenSSL refuses a point that is not on the curve. */
static EVP_PKEY *new_p256(bytes point) {
  char group[] = "P-256";
  OSSL_PARAM params[] = {
      OSSL_PARAM_construct_utf8_string(OSSL_PKEY_PARAM_GROUP_NAME, group, 0),
      OSSL_PARAM_construct_octet_string(OSSL_PKEY_PARAM_PUB_KEY, (void *)point.at, point.size),
      OSSL_PARAM_construct_end()};
  return point.size == 1 + 2 * P256_BYTES ? from_params("EC", params) : NULL;
}

static EVP_PKEY *new_pkey(const public_key *key) {
  bytes first = {key->data, key->first_size}, second = {first.at + first.size, key->second_size};
  if (key->kind == RSA_KEY) return new_rsa(first, second);
  if (key->kind == P256_KEY) return new_p256(first);
  return EVP_PKEY_new_raw_public_key(EVP_PKEY_ED25519, NULL, first.at, first.size);
}

int lph_public_key(lua_State *L) {
  static const char *const kinds[] = {"RSA", "P-256", "Ed25519", NULL};
  key_kind kind = (key_kind)luaL_checkoption(L, 1, NULL, kinds);
  bytes first = check_bytes(L, 2);
  bytes second = kind == RSA_KEY ? check_bytes(L, 3) : (bytes){first.at, 0};
  public_key *key = lua_newuserdatauv(L, sizeof *key + first.size + second.size, 0);
  *key = (public_key){.kind = kind, .first_size = first.size, .second_size = second.size};
  memcpy(key->data, first.at, first.size);
  memcpy(key->data + first.size, second.at, second.size);
  luaL_newmetatable(L, key_name);
  lua_setmetatable(L, -2);
  EVP_PKEY *pkey = new_pkey(key);
  int results = pkey ? 1 : 0;
  EVP_PKEY_free(pkey);
  ERR_clear_error();
  return results;
}

/* ---- Signatures ------------------------------------------------------------------------------ */

static bool verify(const public_key *key, bytes text, bytes signature) {
  const EVP_MD *digest = key->kind == ED25519_KEY ? NULL : EVP_sha256();
  EVP_PKEY *pkey = new_pkey(key);
  EVP_MD_CTX *ctx = EVP_MD_CTX_new();
  bool is_valid = pkey && ctx && EVP_DigestVerifyInit(ctx, NULL, digest, NULL, pkey) == 1 &&
                  EVP_DigestVerify(ctx, signature.at, signature.size, text.at, text.size) == 1;
  EVP_MD_CTX_free(ctx);
  EVP_PKEY_free(pkey);
  return is_valid;
}

/* A token has r and s side by side, and OpenSSL wants them in DER. */
static bool verify_p256(const public_key *key, bytes text, bytes signature) {
  if (signature.size != 2 * P256_BYTES) return false;
  ECDSA_SIG *pair = ECDSA_SIG_new();
  BIGNUM *r = BN_bin2bn(signature.at, P256_BYTES, NULL);
  BIGNUM *s = BN_bin2bn(signature.at + P256_BYTES, P256_BYTES, NULL);
  unsigned char *der = NULL;
  int size = 0;
  if (pair && r && s && ECDSA_SIG_set0(pair, r, s)) {
    size = i2d_ECDSA_SIG(pair, &der);
  } else {
    BN_free(r);
    BN_free(s);
  }
  bool is_valid = size > 0 && verify(key, text, (bytes){der, (size_t)size});
  OPENSSL_free(der);
  ECDSA_SIG_free(pair);
  return is_valid;
}

int lph_verify_signature(lua_State *L) {
  const public_key *key = luaL_checkudata(L, 1, key_name);
  bytes text = check_bytes(L, 2), signature = check_bytes(L, 3);
  bool is_valid =
      key->kind == P256_KEY ? verify_p256(key, text, signature) : verify(key, text, signature);
  ERR_clear_error();
  lua_pushboolean(L, is_valid);
  return 1;
}
