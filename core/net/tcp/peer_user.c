#include "net/tcp/peer_user.h"

#include <netinet/in.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* These headers need those of the C library first. */
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>

#include "net/tcp/loop.h"

typedef union endpoint {
  struct sockaddr any;
  struct sockaddr_in v4;
  struct sockaddr_in6 v6;
} endpoint;

typedef struct question {
  struct nlmsghdr header;
  struct inet_diag_req_v2 socket;
} question;

/* The kernel appends attributes, which the read cuts off. */
typedef struct answer {
  struct nlmsghdr header;
  struct inet_diag_msg socket;
} answer;

static void copy_endpoint(const endpoint *e, __be16 *port, __be32 address[4]) {
  if (e->any.sa_family == AF_INET) {
    *port = e->v4.sin_port;
    address[0] = e->v4.sin_addr.s_addr;
  } else {
    *port = e->v6.sin6_port;
    memcpy(address, &e->v6.sin6_addr, sizeof e->v6.sin6_addr);
  }
}

/* The kernel answers during the send, so nothing waits. */
static bool ask_kernel(const question *q, answer *a) {
  ph_stdio_hold();
  int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC | SOCK_NONBLOCK, NETLINK_SOCK_DIAG);
  ph_stdio_release();
  if (fd < 0) return false;
  bool is_complete = send(fd, q, sizeof *q, 0) == (ssize_t)sizeof *q &&
                     recv(fd, a, sizeof *a, 0) == (ssize_t)sizeof *a;
  close(fd);
  return is_complete && a->header.nlmsg_type == SOCK_DIAG_BY_FAMILY;
}

bool ph__peer_user(int fd, uid_t *out) {
  endpoint own = {0}, peer = {0};
  socklen_t own_size = sizeof own, peer_size = sizeof peer;
  if (getsockname(fd, &own.any, &own_size) < 0) return false;
  if (getpeername(fd, &peer.any, &peer_size) < 0) return false;
  question q = {.header = {.nlmsg_len = sizeof q,
                           .nlmsg_type = SOCK_DIAG_BY_FAMILY,
                           .nlmsg_flags = NLM_F_REQUEST},
                .socket = {.sdiag_family = (__u8)peer.any.sa_family,
                           .sdiag_protocol = IPPROTO_TCP,
                           .idiag_states = ~0U,
                           .id.idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}};
  copy_endpoint(&peer, &q.socket.id.idiag_sport, q.socket.id.idiag_src);
  copy_endpoint(&own, &q.socket.id.idiag_dport, q.socket.id.idiag_dst);
  answer a;
  if (!ask_kernel(&q, &a)) return false;
  /* A closed socket has no inode, and may show as root's. If the connection is gone, the kernel
   * describes a listener on the peer's port instead. */
  if (a.socket.idiag_inode == 0 || a.socket.id.idiag_dport != q.socket.id.idiag_dport) return false;
  *out = a.socket.idiag_uid;
  return true;
}
