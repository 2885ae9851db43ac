/* The functions of OpenSSL that tokens and phub.crypto need. */
#include <limits.h>
#include <openssl/crypto.h>
#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "library/library.h"

static const unsigned char *check_bytes(lua_State *L, int arg, int *size) {
  size_t n;
  const char *bytes = luaL_checklstring(L, arg, &n);
  luaL_argcheck(L, n < INT_MAX / 2, arg, "too long");
  *size = (int)n;
  return (const unsigned char *)bytes;
}

/* TLS shares this thread's queue of OpenSSL errors. */
static int fail(lua_State *L) {
  ERR_clear_error();
  return lph_raise(L, PH_ECRYPTO, NULL);
}

static const EVP_MD *check_algorithm(lua_State *L, int arg) {
  const EVP_MD *algorithm = EVP_get_digestbyname(luaL_checkstring(L, arg));
  luaL_argcheck(L, algorithm, arg, "OpenSSL lacks this algorithm");
  return algorithm;
}

/* digest(algorithm, text) -> bytes */
static int digest(lua_State *L) {
  int size;
  const unsigned char *text = check_bytes(L, 2, &size);
  unsigned char sum[EVP_MAX_MD_SIZE];
  unsigned n;
  if (!EVP_Digest(text, (size_t)size, sum, &n, check_algorithm(L, 1), NULL)) return fail(L);
  lua_pushlstring(L, (const char *)sum, n);
  return 1;
}

/* The key and the text are the arguments `arg` and `arg + 1`. */
static int push_hmac(lua_State *L, const EVP_MD *algorithm, int arg) {
  int key_size, size;
  const unsigned char *key = check_bytes(L, arg, &key_size), *text = check_bytes(L, arg + 1, &size);
  unsigned char mac[EVP_MAX_MD_SIZE];
  unsigned n;
  if (!HMAC(algorithm, key, key_size, text, (size_t)size, mac, &n)) return fail(L);
  lua_pushlstring(L, (const char *)mac, n);
  return 1;
}

/* hmac(algorithm, key, text) -> bytes */
static int hmac(lua_State *L) {
  return push_hmac(L, check_algorithm(L, 1), 2);
}

/* hmac_sha256(key, text) -> 32 bytes */
static int hmac_sha256(lua_State *L) {
  return push_hmac(L, EVP_sha256(), 1);
}

/* random_bytes(count), from the kernel, or from the seed of a simulation */
static int random_bytes(lua_State *L) {
  const ph_env *env = lph_get(L)->env;
  size_t count = (size_t)luaL_checkinteger(L, 1);
  luaL_Buffer b;
  env->random(env->ctx, luaL_buffinitsize(L, &b, count), count);
  luaL_pushresultsize(&b, count);
  return 1;
}

/* scrypt(password, salt, N, r, p, size) -> bytes. It is slow, and the caller limits its memory. */
static int scrypt(lua_State *L) {
  int password_size, salt_size;
  const unsigned char *password = check_bytes(L, 1, &password_size);
  const unsigned char *salt = check_bytes(L, 2, &salt_size);
  uint64_t n = (uint64_t)luaL_checkinteger(L, 3), r = (uint64_t)luaL_checkinteger(L, 4);
  uint64_t p = (uint64_t)luaL_checkinteger(L, 5);
  size_t size = (size_t)luaL_checkinteger(L, 6);
  luaL_Buffer b;
  unsigned char *key = (unsigned char *)luaL_buffinitsize(L, &b, size);
  if (!EVP_PBE_scrypt((const char *)password, (size_t)password_size, salt, (size_t)salt_size, n, r,
                      p, INT_MAX, key, size))
    return fail(L);
  luaL_pushresultsize(&b, size);
  return 1;
}

/* equals_secret(given, secret), in a time that depends only on the secret's length */
static int equals_secret(lua_State *L) {
  int given_size, size;
  const unsigned char *given = check_bytes(L, 1, &given_size), *secret = check_bytes(L, 2, &size);
  int difference = CRYPTO_memcmp(given_size == size ? given : secret, secret, (size_t)size);
  lua_pushboolean(L, difference == 0 && given_size == size);
  return 1;
}

const luaL_Reg lph_crypto_functions[] = {{"digest", digest},
                                         {"hmac", hmac},
                                         {"hmac_sha256", hmac_sha256},
                                         {"random_bytes", random_bytes},
                                         {"scrypt", scrypt},
                                         {"equals_secret", equals_secret},
                                         {NULL, NULL}};
