/* Finds the OS user at the other end of a TCP connection within one host, with sock_diag(7). */
#ifndef PH_NET_TCP_PEER_USER_H
#define PH_NET_TCP_PEER_USER_H

#include <stdbool.h>
#include <sys/types.h>

/* False if the peer is not on this host, has closed its socket, or the kernel does not answer. */
bool ph__peer_user(int fd, uid_t *out);

#endif
