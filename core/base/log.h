/* The log of this OS process: what all environments of ph_env_real log goes to stderr, or to one
 * reader. Any thread.
 *
 * A line that comes again within a second is counted instead. Logging waits for nobody: what stderr
 * or the reader has no room for is counted, and told later. The last PH_LOG_KEPT lines can be read
 * again, and as many of the program's own, which therefore never displace phub's. */
#ifndef PH_BASE_LOG_H
#define PH_BASE_LOG_H

#include <stddef.h>
#include <stdint.h>

enum { PH_LOG_KEPT = 1000, PH_LOG_TEXT = 1024, PH_LOG_STAMP = 32 };

/* The text of a line of the program is its message, this byte, and its fields as a JSON object.
 * ph_logf blanks control characters, so none of phub's lines has the byte. */
enum { PH_LOG_SEPARATOR = 0x1f };

typedef struct ph_log_line {
  uint64_t number; /* from 1; one that is missing was lost */
  uint64_t wall;   /* ms since 1970 */
  int level;
  unsigned repeats; /* so often it came again since it was logged; 0: it is new */
  char text[PH_LOG_TEXT];
} ph_log_line;

/* what ph_env.log of a real process does; now: ns */
void ph_log_write(uint64_t now, int level, const char *text);
/* Now and then: reports repeated and missing lines, if no other line has come since. PH_NEVER: all
 * of them, before the program ends. That may wait a second for stderr. */
void ph_log_rest(uint64_t now);
uint64_t ph_log_due(void); /* when ph_log_rest has something to write, ns; PH_NEVER */

/* The last level of the program's lines that is written. ph_log_write does not check it. */
void ph_log_set_program_level(int level);
int ph_log_program_level(void);

void ph_log_json(bool on); /* lines on stderr are JSON objects, not text */
/* Lines begin with their priority if this value of JOURNAL_STREAM, which may be NULL, is stderr. */
void ph_log_journal(const char *stream);
/* Lines on stderr name this node from now on, because several nodes write there. */
void ph_log_sign(const char *node);

/* Copies the first line after that number that is still kept. False: there is none. */
bool ph_log_next(uint64_t after, ph_log_line *out);
/* Leaves only the message in l->text, and returns the fields behind it. NULL: a line of phub's. */
const char *ph_log_split(ph_log_line *l);
uint64_t ph_log_count(int level); /* phub's lines of that level so far, with their repeats */
uint64_t ph_log_last(void);       /* the number of the last line; 0: nothing was logged */
/* Wall time as text, "2026-01-31T12:00:00.000Z" */
void ph_log_stamp(uint64_t wall, char out[PH_LOG_STAMP]);

/* From now on lines go to a reader and not to stderr: it is told of each, on any thread, and must
 * not log there. The last one to call this has them. */
void ph_log_to(void (*told)(void *ctx), void *ctx);
void ph_log_read(uint64_t number); /* the reader has handled the lines up to this one */
/* That reader goes: the lines that it has not handled, and later ones, go to stderr. */
void ph_log_back(const void *ctx);

#endif
