/* The addresses that phub.http refuses by default, because clouds serve a host's credentials there.
 *
 * link_local.c defines nothing else, so that a test can link its own predicate instead, and needs
 * no request to such an address. */
#ifndef LPH_LINK_LOCAL_H
#define LPH_LINK_LOCAL_H

#include <sys/socket.h>

/* True for 169.254.0.0/16, also inside an IPv6 address, and for fe80::/10 and fd00:ec2::/64. */
bool lph_is_link_local(const struct sockaddr *address);

#endif
