#include "app/io/link_local.h"

#include <netinet/in.h>
#include <stdint.h>
#include <string.h>

typedef struct prefix {
  uint8_t bytes[12];
  size_t size;
} prefix;

/* An IPv4 address follows each of these. */
static const prefix ipv4_carriers[] = {
    {{[10] = 0xff, 0xff}, 12},      /* mapped */
    {{[8] = 0xff, 0xff}, 12},       /* translated */
    {{0}, 12},                      /* compatible */
    {{0x00, 0x64, 0xff, 0x9b}, 12}, /* NAT64 */
    {{0x20, 0x02}, 2},              /* 6to4 */
};

/* Not link-local by its scope, but EC2 has the same services there as in 169.254.0.0/16. */
static const prefix ec2_services = {{0xfd, 0x00, 0x0e, 0xc2}, 8};

static bool has_prefix(const uint8_t *bytes, const prefix *p) {
  return memcmp(bytes, p->bytes, p->size) == 0;
}

static bool is_link_local_ipv4(const uint8_t *bytes) {
  return bytes[0] == 169 && bytes[1] == 254;
}

static bool is_link_local_ipv6(const struct in6_addr *address) {
  const uint8_t *bytes = address->s6_addr;
  for (size_t i = 0; i < sizeof ipv4_carriers / sizeof *ipv4_carriers; i++) {
    const prefix *carrier = &ipv4_carriers[i];
    if (has_prefix(bytes, carrier)) return is_link_local_ipv4(bytes + carrier->size);
  }
  return IN6_IS_ADDR_LINKLOCAL(address) || has_prefix(bytes, &ec2_services);
}

bool lph_is_link_local(const struct sockaddr *address) {
  const struct sockaddr_in *ipv4 = (const void *)address;
  const struct sockaddr_in6 *ipv6 = (const void *)address;
  if (address->sa_family == AF_INET) return is_link_local_ipv4((const uint8_t *)&ipv4->sin_addr);
  return address->sa_family == AF_INET6 && is_link_local_ipv6(&ipv6->sin6_addr);
}
