#include "net/tcp/traffic.h"

#include <netinet/in.h>
#include <sys/socket.h>

/* glibc's tcp_info lacks the byte counts. This header conflicts with the one that libuv includes.
 */
#include <linux/tcp.h>

ph__traffic ph__traffic_of(int fd) {
  struct tcp_info info = {0};
  socklen_t size = sizeof info;
  getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &size);
  return (ph__traffic){.received = info.tcpi_bytes_received, .delivered = info.tcpi_bytes_acked};
}
