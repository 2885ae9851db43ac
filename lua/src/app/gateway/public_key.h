/* Verifies the signatures of an OpenID Connect provider's tokens. */
#ifndef LPH_PUBLIC_KEY_H
#define LPH_PUBLIC_KEY_H

#include <lua.h>

/* public_key("RSA", n, e), ("P-256", point) or ("Ed25519", bytes) -> key, or nothing if the bytes
 * are no key. Numbers are big-endian, and the point is uncompressed. The caller judges the size. */
int lph_public_key(lua_State *L);

/* verify_signature(key, text, signature) -> boolean, by RS256, ES256 or EdDSA (RFC 7518 and 8037)
 */
int lph_verify_signature(lua_State *L);

#endif
