#include "base/sha256.h"

#include <openssl/evp.h>
#include <stdatomic.h>

#include "base/error.h"

static const EVP_MD *algorithm(void) {
  static EVP_MD *_Atomic kept;
  EVP_MD *known = kept;
  if (known) return known;
  EVP_MD *fetched = EVP_MD_fetch(NULL, "SHA256", NULL);
  if (atomic_compare_exchange_strong(&kept, &known, fetched)) return fetched;
  EVP_MD_free(fetched);
  return known;
}

int ph_sha256(const void *p, size_t n, uint8_t out[PH_SHA256_BYTES]) {
  const EVP_MD *sha256 = algorithm();
  return sha256 && EVP_Digest(p, n, out, NULL, sha256, NULL) ? 0 : PH_ECRYPTO;
}
