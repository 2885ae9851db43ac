/* The C library's strcmp takes five times as long at some addresses, which depend on the path of
 * the clone. This one is preloaded instead, and costs the same everywhere. */
int strcmp(const char *a, const char *b) {
  while (*a && *a == *b) a++, b++;
  return (unsigned char)*a - (unsigned char)*b;
}
