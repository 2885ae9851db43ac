/* Joins two PEM files of CAs in memory. libcurl reads only one file, and if it had the system's
 * directory beside that, it would parse the file again for each connection. */
#ifndef LPH_CA_BUNDLE_H
#define LPH_CA_BUNDLE_H

#include <sys/stat.h>

typedef struct lph_ca_bundle {
  int fd; /* -1 before the first use */
  char path[32];
  bool is_complete;
  struct stat system, extra; /* the versions that it holds */
} lph_ca_bundle;

bool lph_is_same_file_version(const struct stat *a, const struct stat *b);
/* The path of a file with the current content of both. If one is unusable, that of the other. */
const char *lph_ca_bundle_join(lph_ca_bundle *b, const char *system, const char *extra);
void lph_ca_bundle_deinit(lph_ca_bundle *b);

#endif
