/* What the kernel knows about the progress of a TCP connection. */
#ifndef PH_NET_TCP_TRAFFIC_H
#define PH_NET_TCP_TRAFFIC_H

#include <stdint.h>

typedef struct ph__traffic {
  uint64_t received;  /* bytes from the peer */
  uint64_t delivered; /* bytes that the peer has acknowledged */
} ph__traffic;

/* Both counts are 0 if the kernel does not report them. */
ph__traffic ph__traffic_of(int fd);

#endif
