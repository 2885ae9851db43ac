/* Threads that phub starts. They take no signals, which are meant for the program's own threads.
 * The stack has the same size with each C library: musl's default is 128 KiB. */
#ifndef PH_BASE_THREAD_H
#define PH_BASE_THREAD_H

#include <pthread.h>

#include "base/error.h"

/* Runs body(arg). out: for pthread_join; NULL: the thread is detached. Else PH_ENOMEM. */
[[nodiscard]] int ph_thread_start(pthread_t *out, size_t stack, void *(*body)(void *), void *arg);

#endif
