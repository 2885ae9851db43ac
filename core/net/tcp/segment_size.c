/* Tunnels may silently drop large packets. The handshake of two nodes then passes, and their data
 * does not. So connections between hosts use small segments. TCP announces the limit, and the other
 * end obeys it too. */
#include <netinet/in.h>
#include <netinet/tcp.h>

#include "net/tcp/tcp_int.h"

void ph_loop_max_segment(ph_loop *l, int bytes) {
  if (l->simulated) return;
  ph_loop_lock(l);
  l->tcp->max_segment = bytes;
  ph_loop_unlock(l);
}

static bool is_loopback(const struct sockaddr *address) {
  if (address->sa_family == AF_INET6)
    return IN6_IS_ADDR_LOOPBACK(&((const struct sockaddr_in6 *)address)->sin6_addr);
  return ntohl(((const struct sockaddr_in *)address)->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
}

void ph__limit_segments(const ph__tcp *t, int fd, const struct sockaddr *address) {
  if (!t->max_segment || is_loopback(address)) return;
  setsockopt(fd, IPPROTO_TCP, TCP_MAXSEG, &t->max_segment, sizeof t->max_segment);
}
