/* The parts of the keeper: keeper.c starts and ends the program, family.c finds all processes that
 * it has started, output.c passes on what these write. */
#ifndef PH_KEEPER_H
#define PH_KEEPER_H

#include <poll.h>
#include <stddef.h>
#include <sys/types.h>

enum { NODE = 3, TIMER = 4, CHUNK = 32 * 1024 }; /* see keeper.c; bytes of the largest message */

/* ---- keeper.c */
void say(char what, const void *p, size_t n); /* to the node: waits for room */
/* A line for its log, lost where there is no room */
void warn(const char *format, ...) __attribute__((format(printf, 1, 2)));

/* ---- family.c */
size_t signal_family(pid_t group, int signum); /* group: the program's. How many were alive */

/* ---- output.c */
/* The descriptor that the program writes to. file: "" for the node; "-": the program has the node's
 * own stdout and stderr, and the result is 0. -1: see errno */
int output_begin(const char *file);
bool output_run(void);   /* passes on what comes from now on; false: it cannot */
void output_hurry(void); /* the program has to end: a named pipe that nobody empties is given up */
/* All writers are gone: waits until the rest is passed on. to_node false: only to a file. */
void output_end(bool to_node);

#endif
