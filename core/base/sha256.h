/* OpenSSL's SHA-256. Its own SHA256() looks the algorithm up by name at each call. */
#ifndef PH_SHA256_H
#define PH_SHA256_H

#include <stddef.h>
#include <stdint.h>

enum { PH_SHA256_BYTES = 32 };

[[nodiscard]] int ph_sha256(const void *p, size_t n, uint8_t out[PH_SHA256_BYTES]); /* PH_ECRYPTO */

#endif
