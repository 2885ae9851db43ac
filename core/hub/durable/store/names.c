/* The names of stored records. */
#include "hub/internal.h"

void ph__name_serial(uint64_t serial, char out[PH_SERIAL]) {
  for (int i = 0; i < PH_SERIAL; i++) out[i] = (char)(serial >> (56 - 8 * i));
}

uint64_t ph__named_serial(const char *name) {
  uint64_t x = 0;
  for (int i = 0; i < PH_SERIAL; i++) x = x << 8 | (uint8_t)name[i];
  return x;
}

/* Of a keyed record: its copy's seed, the hash of its key, and the child's id. */
size_t ph__name_keyed(uint64_t seed, uint64_t hash, ph_key id, char out[PH_RECORD_NAME]) {
  ph__name_serial(seed, out);
  ph__name_serial(hash, out + PH_SERIAL);
  memcpy(out + 2 * PH_SERIAL, id.p, id.n);
  return 2 * PH_SERIAL + id.n;
}
