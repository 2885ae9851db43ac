/* The functions of libmicrohttpd, which is loaded when the first HTTP server starts. */
#ifndef PH_NET_TCP_MHD_H
#define PH_NET_TCP_MHD_H

#include <microhttpd.h>
#include <stdbool.h>

#define PH__MHD_FUNCTIONS(X)                                                                       \
  X(get_version)                                                                                   \
  X(start_daemon)                                                                                  \
  X(stop_daemon)                                                                                   \
  X(get_daemon_info)                                                                               \
  X(add_connection)                                                                                \
  X(get_connection_info)                                                                           \
  X(get_timeout)                                                                                   \
  X(run)                                                                                           \
  X(suspend_connection)                                                                            \
  X(resume_connection)                                                                             \
  X(lookup_connection_value)                                                                       \
  X(set_connection_value)                                                                          \
  X(get_connection_values)                                                                         \
  X(basic_auth_get_username_password)                                                              \
  X(free)                                                                                          \
  X(create_response_from_buffer)                                                                   \
  X(create_response_from_fd_at_offset64)                                                           \
  X(add_response_header)                                                                           \
  X(queue_response)                                                                                \
  X(destroy_response)

typedef struct ph__mhd_functions {
#define FIELD(name) __typeof__(MHD_##name) *name;
  PH__MHD_FUNCTIONS(FIELD)
#undef FIELD
} ph__mhd_functions;

extern ph__mhd_functions ph__mhd; /* valid once ph__mhd_load has returned true */

bool ph__mhd_load(void); /* any thread; false if the library is not installed */

#endif
