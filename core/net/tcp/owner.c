/* Which user owns the other end of a connection over loopback.
 *
 * TCP carries no credentials, but the kernel knows the owner of each socket on this host. It is
 * asked through sock_diag(7). Where that is not available (a sandbox that forbids netlink, a kernel
 * without the module), the tables in /proc/net are searched, which is slower.
 *
 * The kernel reports root as the owner of a socket that no process holds: one that was closed, or
 * has not been accepted yet. Such a socket has no inode, and counts as not found. */
#include <errno.h>
#include <linux/inet_diag.h>
#include <linux/netlink.h>
#include <linux/sock_diag.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "net/tcp/tcp_int.h"

typedef struct endpoint {
  struct in6_addr address; /* an IPv4 address is mapped */
  in_port_t port;          /* in network order */
} endpoint;

static int read_endpoint(int fd, bool remote, endpoint *out) {
  union {
    struct sockaddr any;
    struct sockaddr_in v4;
    struct sockaddr_in6 v6;
  } a;
  socklen_t n = sizeof a;
  memset(&a, 0, sizeof a);
  if ((remote ? getpeername(fd, &a.any, &n) : getsockname(fd, &a.any, &n)) < 0) return PH_ENOTFOUND;
  if (a.any.sa_family == AF_INET6) {
    *out = (endpoint){a.v6.sin6_addr, a.v6.sin6_port};
    return 0;
  }
  *out = (endpoint){.port = a.v4.sin_port};
  out->address.s6_addr16[5] = 0xffff;
  out->address.s6_addr32[3] = a.v4.sin_addr.s_addr;
  return 0;
}

static bool is_ipv4(const endpoint *e) {
  return IN6_IS_ADDR_V4MAPPED(&e->address);
}

static bool is_loopback(const endpoint *e) {
  return is_ipv4(e) ? e->address.s6_addr[12] == IN_LOOPBACKNET : IN6_IS_ADDR_LOOPBACK(&e->address);
}

static int open_error(void) {
  return errno == EMFILE || errno == ENFILE ? PH_EFILES : PH_ENOTFOUND;
}

/* ---- sock_diag ---- */

static void copy_address(uint32_t out[4], const endpoint *e) {
  if (is_ipv4(e))
    out[0] = e->address.s6_addr32[3];
  else
    memcpy(out, &e->address, sizeof e->address);
}

static int ask_kernel(const endpoint *peer, const endpoint *own, uid_t *out) {
  struct {
    struct nlmsghdr head;
    struct inet_diag_req_v2 body;
  } request = {
      .head = {.nlmsg_len = sizeof request,
               .nlmsg_type = SOCK_DIAG_BY_FAMILY,
               .nlmsg_flags = NLM_F_REQUEST},
      .body = {.sdiag_family = is_ipv4(peer) ? AF_INET : AF_INET6,
               .sdiag_protocol = IPPROTO_TCP,
               .id = {.idiag_sport = peer->port,
                      .idiag_dport = own->port,
                      .idiag_cookie = {INET_DIAG_NOCOOKIE, INET_DIAG_NOCOOKIE}}},
  };
  struct {
    struct nlmsghdr head;
    struct inet_diag_msg body;
  } reply; /* the attributes that follow are cut off */
  copy_address(request.body.id.idiag_src, peer);
  copy_address(request.body.id.idiag_dst, own);
  int fd = socket(AF_NETLINK, SOCK_DGRAM | SOCK_CLOEXEC, NETLINK_SOCK_DIAG);
  if (fd < 0) return open_error();
  /* The kernel queues its reply before send returns. */
  bool answered = send(fd, &request, sizeof request, 0) == (ssize_t)sizeof request &&
                  recv(fd, &reply, sizeof reply, MSG_DONTWAIT) == (ssize_t)sizeof reply;
  close(fd);
  if (!answered || reply.head.nlmsg_type != SOCK_DIAG_BY_FAMILY) return PH_ENOTFOUND;
  /* If the connection is gone, the kernel describes a listener on that port instead. */
  if (reply.body.id.idiag_dport != own->port || !reply.body.idiag_inode) return PH_ENOTFOUND;
  *out = reply.body.idiag_uid;
  return 0;
}

/* ---- /proc/net ---- */

enum { ENDPOINT_TEXT = 32 + 1 + 4 + 1 };

static void format_endpoint(const endpoint *e, bool ipv6, char out[ENDPOINT_TEXT]) {
  for (int i = ipv6 ? 0 : 3; i < 4; i++) out += sprintf(out, "%08X", e->address.s6_addr32[i]);
  sprintf(out, ":%04X", ntohs(e->port));
}

static int search_table(bool ipv6, const endpoint *peer, const endpoint *own, uid_t *out) {
  char local[ENDPOINT_TEXT], remote[ENDPOINT_TEXT], wanted[2 * ENDPOINT_TEXT + 2], line[256];
  format_endpoint(peer, ipv6, local);
  format_endpoint(own, ipv6, remote);
  size_t n = (size_t)snprintf(wanted, sizeof wanted, ": %s %s ", local, remote);
  FILE *table = fopen(ipv6 ? "/proc/net/tcp6" : "/proc/net/tcp", "re");
  if (!table) return open_error();
  int err = PH_ENOTFOUND;
  while (err && fgets(line, sizeof line, table)) {
    const char *at = strstr(line, wanted);
    unsigned long uid, inode;
    /* state, queues, timer, retransmits, uid, probes, inode */
    if (!at || sscanf(at + n, "%*s %*s %*s %*s %lu %*s %lu", &uid, &inode) != 2 || !inode) continue;
    *out = (uid_t)uid;
    err = 0;
  }
  fclose(table);
  return err;
}

/* An IPv6 socket may have an IPv4 connection. */
static int search_tables(const endpoint *peer, const endpoint *own, uid_t *out) {
  int err = is_ipv4(peer) ? search_table(false, peer, own, out) : PH_ENOTFOUND;
  return err == PH_ENOTFOUND ? search_table(true, peer, own, out) : err;
}

bool ph__peer_is_loopback(int fd) {
  endpoint peer;
  return read_endpoint(fd, true, &peer) == 0 && is_loopback(&peer);
}

int ph__peer_owner(int fd, unsigned sources, uid_t *out) {
  endpoint own, peer;
  if (read_endpoint(fd, false, &own) < 0 || read_endpoint(fd, true, &peer) < 0) return PH_ENOTFOUND;
  if (!is_loopback(&peer)) return PH_EUNREACHABLE;
  ph_stdio_hold();
  int err = sources & PH__OWNER_DIAG ? ask_kernel(&peer, &own, out) : PH_ENOTFOUND;
  if (err == PH_ENOTFOUND && (sources & PH__OWNER_PROC)) err = search_tables(&peer, &own, out);
  ph_stdio_release();
  return err;
}
