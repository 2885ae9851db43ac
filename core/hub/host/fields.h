/* The fields of an actor: the values of its saved state by which it can be found.
 *
 * A field is a top-level boolean, finite number or short text whose key is an identifier. Fields
 * are derived from the packed state alone, so no way of writing a state can leave them stale.
 * PostgreSQL can store and index every field, so no field can make a save fail. */
#ifndef PH_HUB_FIELDS_H
#define PH_HUB_FIELDS_H

#include "base/buf.h"
#include "base/index.h"
#include "wire/reader.h"

#define PH_ACTOR_MODULE "phub.actor.types" /* its functions start actors, one for each type */

enum {
  PH_FIELD_BYTES = 255,  /* of a name, and of a text */
  PH_FIELD_KEYS = 100000 /* A state with more keys has no fields, because jsonb has a size limit. */
};

/* The type of the actor with this packed spec. p is NULL for any other child. */
ph_key ph_actor_type(ph_key spec);

/* Bytes after a state, such as its records, are ignored. A float that equals a 64-bit integer
 * becomes that integer. */

/* Packs the state's version and its fields. *out is NULL if the state is no table. PH_ENOMEM */
[[nodiscard]] int ph_fields_pack(const ph_env *env, ph_key state, ph_bytes **out);
/* Returns the version. The reader then gives the name and the value of each field. */
uint32_t ph_fields_unpack(const ph_bytes *packed, ph_reader *r);

/* Appends the fields as a JSON object. False if the state is no table: nothing is appended then. */
bool ph_fields_json(ph_key state, uint32_t *version, ph_buf *out);

#endif
