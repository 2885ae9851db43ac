/* Keeps phub's descriptors away from those of stdin, stdout and stderr. */
#ifndef PH_BASE_STDIO_H
#define PH_BASE_STDIO_H

/* Between the two no descriptor that is opened becomes 0, 1 or 2: these are the program's, also
 * when it has closed them. Any thread; they nest. */
void ph_stdio_hold(void);
void ph_stdio_release(void);

/* After the first uv_loop_init: handlers run in forked children in the order of their registration,
 * and libuv's must find the descriptors held. */
void ph__stdio_watch_forks(void);

#endif
