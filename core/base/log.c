#include "base/log.h"

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/env.h"
#include "base/text.h"

enum { NODE_SIZE = 256 };
enum { RECENT = 8, PATIENCE_MS = 100, ESCAPED = 6 }; /* bytes that one may need in JSON */
enum { EXIT_PATIENCE_MS = 1000 };

/* A line written less than a second ago; the same line is counted instead of written again. */
typedef struct recent {
  uint64_t since; /* when it was written; 0: free */
  unsigned repeats;
  int level;
  char line[PH_LOG_TEXT];
} recent;

typedef struct kept {
  uint64_t number, wall;
  int level;
  unsigned repeats;
  char *text;
} kept;

/* The lines of phub, or those of the program. */
typedef struct source {
  recent lines[RECENT];
  kept last[PH_LOG_KEPT]; /* its line n, from 0, is at n % PH_LOG_KEPT */
  uint64_t count;
} source;

enum { PHUB, PROGRAM, SOURCES };

static struct {
  pthread_mutex_t mutex;
  source sources[SOURCES];
  unsigned missing;     /* lines since stderr last took one */
  _Atomic uint64_t due; /* when to report repeats and missing lines; 0: there are none */
  atomic_bool json, is_journal;
  atomic_int program_level;
  char node[NODE_SIZE]; /* see ph_log_sign; "": lines are not signed */
  uint64_t count;       /* of both sources, whose lines are numbered together */
  _Atomic uint64_t levels[PH_LOG_DEBUG + 1]; /* lines of each */
  void (*told)(void *ctx);                   /* NULL: nobody reads, so lines go to stderr */
  void *reader;
  uint64_t read; /* the last line that the reader has handled */
} all = {.mutex = PTHREAD_MUTEX_INITIALIZER};

void ph_log_set_program_level(int level) {
  atomic_store(&all.program_level, level);
}

int ph_log_program_level(void) {
  return atomic_load(&all.program_level);
}

static source *source_of(const char *text) {
  return &all.sources[strchr(text, PH_LOG_SEPARATOR) ? PROGRAM : PHUB];
}

const char *ph_log_split(ph_log_line *l) {
  char *separator = strchr(l->text, PH_LOG_SEPARATOR);
  if (!separator) return NULL;
  *separator = '\0';
  return separator + 1;
}

/* ---- As text or JSON ------------------------------------------------------------------------- */

void ph_log_json(bool on) {
  atomic_store(&all.json, on);
}

void ph_log_journal(const char *stream) {
  struct stat st;
  char own[48];
  bool is_known = stream && fstat(STDERR_FILENO, &st) == 0;
  if (is_known) snprintf(own, sizeof own, "%ju:%ju", (uintmax_t)st.st_dev, (uintmax_t)st.st_ino);
  atomic_store(&all.is_journal, is_known && strcmp(stream, own) == 0);
}

void ph_log_sign(const char *node) {
  pthread_mutex_lock(&all.mutex);
  snprintf(all.node, sizeof all.node, "%s", node);
  ph_blank_controls(all.node);
  pthread_mutex_unlock(&all.mutex);
}

void ph_log_stamp(uint64_t wall, char out[PH_LOG_STAMP]) {
  struct tm tm;
  time_t seconds = (time_t)(wall / 1000);
  gmtime_r(&seconds, &tm);
  size_t n = strftime(out, PH_LOG_STAMP - 6, "%Y-%m-%dT%H:%M:%S", &tm);
  snprintf(out + n, PH_LOG_STAMP - n, ".%03uZ", (unsigned)(wall % 1000));
}

static size_t escape(const char *text, char *out) {
  char *o = out;
  for (const unsigned char *p = (const unsigned char *)text; *p;) {
    size_t n = ph_utf8_length((const char *)p);
    if (n == 0) {
      o += sprintf(o, "\\ufffd");
    } else if (*p < 0x20) {
      o += sprintf(o, "\\u%04x", *p);
    } else {
      if (*p == '"' || *p == '\\') *o++ = '\\';
      memcpy(o, p, n);
      o += n;
    }
    p += n ? n : 1;
  }
  *o = '\0';
  return (size_t)(o - out);
}

enum { SIGNATURE = ESCAPED * NODE_SIZE + 16, WRITTEN = ESCAPED * PH_LOG_TEXT + SIGNATURE + 128 };

static size_t format(ph_log_line *l, char out[WRITTEN]) {
  static const char *const levels[] = {"error", "warn", "info", "debug"};
  static const char *const priorities[] = {"<3>", "<4>", "<6>", "<7>"}; /* of syslog */
  const char *priority = atomic_load(&all.is_journal) ? priorities[l->level] : "";
  char stamp[PH_LOG_STAMP], times[48] = "", signature[SIGNATURE] = "";
  const char *fields = ph_log_split(l);
  int n;
  ph_log_stamp(l->wall, stamp);
  if (atomic_load(&all.json)) {
    char text[ESCAPED * PH_LOG_TEXT], node[ESCAPED * NODE_SIZE];
    (void)escape(l->text, text);
    if (escape(all.node, node)) snprintf(signature, sizeof signature, ",\"node\":\"%s\"", node);
    if (l->repeats) snprintf(times, sizeof times, ",\"repeated\":%u", l->repeats);
    n = snprintf(out, WRITTEN, "%s{\"time\":\"%s\",\"level\":\"%s\",\"message\":\"%s\"%s%s%s%s}\n",
                 priority, stamp, levels[l->level], text, fields ? ",\"fields\":" : "",
                 fields ? fields : "", times, signature);
  } else {
    if (l->repeats) snprintf(times, sizeof times, " (repeated %u times)", l->repeats);
    if (all.node[0]) snprintf(signature, sizeof signature, " [logged by %s]", all.node);
    const char *shown = fields && strcmp(fields, "{}") != 0 ? fields : "";
    /* The journal has its own times. */
    n = snprintf(out, WRITTEN, "%s%s%s %s: %s%s%s%s%s\n", *priority ? priority : stamp,
                 *priority ? "" : " ", fields ? "app" : "phub", levels[l->level], l->text,
                 *shown ? " " : "", shown, times, signature);
  }
  return (size_t)n;
}

/* ---- To stderr ------------------------------------------------------------------------------- */

/* A closed stderr must not end the process: SIGPIPE is blocked around the write, and one that the
 * write raised is taken back. False: not all was written, for a disk that is full, say. */
static bool write_quietly(const char *p, size_t n) {
  sigset_t pipe_set, before, pending;
  sigemptyset(&pipe_set);
  sigaddset(&pipe_set, SIGPIPE);
  sigpending(&pending);
  bool was_pending = sigismember(&pending, SIGPIPE);
  pthread_sigmask(SIG_BLOCK, &pipe_set, &before);
  ssize_t rc;
  do rc = write(STDERR_FILENO, p, n);
  while (rc < 0 && errno == EINTR);
  if (rc < 0 && errno == EPIPE && !was_pending) {
    struct timespec zero = {0, 0};
    while (sigtimedwait(&pipe_set, NULL, &zero) < 0 && errno == EINTR) {
    }
  }
  pthread_sigmask(SIG_SETMASK, &before, NULL);
  return rc == (ssize_t)n;
}

/* The reader of stderr may have stopped: a pipe to a program that hangs, a terminal after Ctrl-S.
 */
static bool has_room(int patience_ms) {
  struct pollfd fd = {.fd = STDERR_FILENO, .events = POLLOUT};
  int rc;
  do rc = poll(&fd, 1, patience_ms);
  while (rc < 0 && errno == EINTR);
  return rc != 0;
}

static uint64_t wall_now(void) {
  struct timespec ts;
  clock_gettime(CLOCK_REALTIME, &ts);
  return (uint64_t)ts.tv_sec * 1000 + (uint64_t)ts.tv_nsec / 1000000;
}

static void report_missing(uint64_t wall, int patience_ms) {
  if (!all.missing || !has_room(patience_ms)) return;
  ph_log_line note = {.wall = wall, .level = PH_LOG_ERROR};
  char out[WRITTEN];
  snprintf(note.text, sizeof note.text, "%u lines are missing here", all.missing);
  if (write_quietly(out, format(&note, out))) all.missing = 0;
}

/* A pipe's reader may only go on after the exit, so a full pipe is made larger for the last note.
 */
static void report_missing_at_exit(void) {
  int size = all.missing && !has_room(0) ? fcntl(STDERR_FILENO, F_GETPIPE_SZ) : -1;
  if (size > 0) (void)fcntl(STDERR_FILENO, F_SETPIPE_SZ, size + 1);
  report_missing(wall_now(), EXIT_PATIENCE_MS);
}

/* Only the first line that finds no room waits. */
static void to_stderr(ph_log_line *l) {
  char out[WRITTEN];
  report_missing(l->wall, 0);
  if (!all.missing && has_room(PATIENCE_MS) && write_quietly(out, format(l, out))) return;
  all.missing++;
  if (!atomic_load_explicit(&all.due, memory_order_relaxed))
    atomic_store_explicit(&all.due, 1, memory_order_relaxed); /* ph_log_rest sets the next time */
}

/* ---- Kept, and read -------------------------------------------------------------------------- */

static bool keep(const ph_log_line *l) {
  char *text = strdup(l->text);
  if (!text) return false;
  source *s = source_of(text);
  kept *k = &s->last[s->count++ % PH_LOG_KEPT];
  free(k->text);
  *k = (kept){.number = ++all.count,
              .wall = l->wall,
              .level = l->level,
              .repeats = l->repeats,
              .text = text};
  return true;
}

static const kept *first_after(const source *s, uint64_t after) {
  uint64_t low = s->count > PH_LOG_KEPT ? s->count - PH_LOG_KEPT : 0, high = s->count;
  while (low < high) {
    uint64_t middle = low + (high - low) / 2;
    if (s->last[middle % PH_LOG_KEPT].number > after)
      high = middle;
    else
      low = middle + 1;
  }
  return low < s->count ? &s->last[low % PH_LOG_KEPT] : NULL;
}

static bool next(uint64_t after, ph_log_line *out) {
  const kept *k = first_after(&all.sources[PHUB], after);
  const kept *other = first_after(&all.sources[PROGRAM], after);
  if (!k || (other && other->number < k->number)) k = other;
  if (!k) return false;
  *out =
      (ph_log_line){.number = k->number, .wall = k->wall, .level = k->level, .repeats = k->repeats};
  snprintf(out->text, sizeof out->text, "%s", k->text);
  return true;
}

/* Without memory a line goes to stderr at once, whoever reads. */
static void add(int level, const char *text, unsigned repeats) {
  ph_log_line l = {.wall = wall_now(), .level = level, .repeats = repeats};
  snprintf(l.text, sizeof l.text, "%s", text);
  if (keep(&l) && all.told)
    all.told(all.reader);
  else
    to_stderr(&l);
}

bool ph_log_next(uint64_t after, ph_log_line *out) {
  pthread_mutex_lock(&all.mutex);
  bool found = next(after, out);
  pthread_mutex_unlock(&all.mutex);
  return found;
}

uint64_t ph_log_count(int level) {
  return atomic_load(&all.levels[level]);
}

uint64_t ph_log_last(void) {
  pthread_mutex_lock(&all.mutex);
  uint64_t n = all.count;
  pthread_mutex_unlock(&all.mutex);
  return n;
}

static void unread_to_stderr(void) {
  ph_log_line l;
  for (; all.told && next(all.read, &l); all.read = l.number) {
    all.missing += (unsigned)(l.number - all.read - 1);
    to_stderr(&l);
  }
  all.told = NULL;
}

void ph_log_to(void (*told)(void *ctx), void *ctx) {
  pthread_mutex_lock(&all.mutex);
  if (all.reader != ctx) unread_to_stderr();
  if (!all.told) all.read = all.count;
  all.told = told;
  all.reader = ctx;
  pthread_mutex_unlock(&all.mutex);
}

void ph_log_read(uint64_t number) {
  pthread_mutex_lock(&all.mutex);
  all.read = number;
  pthread_mutex_unlock(&all.mutex);
}

void ph_log_back(const void *ctx) {
  pthread_mutex_lock(&all.mutex);
  if (all.reader == ctx) unread_to_stderr();
  pthread_mutex_unlock(&all.mutex);
}

/* ---- Lines that come again ------------------------------------------------------------------- */

static void forget(recent *r) {
  if (r->repeats) add(r->level, r->line, r->repeats);
  r->since = 0;
  r->repeats = 0;
}

/* Is it that line, but for the numbers of pids ("<name@host.12>")? Many processes may end by one
 * error. */
static bool same_line(const char *known, const char *line) {
  static const char digits[] = "0123456789";
  for (const char *k = known;; k++, line++) {
    size_t n = *k == '.' ? strspn(k + 1, digits) : 0,
           m = *line == '.' ? strspn(line + 1, digits) : 0;
    if (n && m && k[n + 1] == '>' && line[m + 1] == '>') {
      k += n;
      line += m;
    } else if (*k != *line) {
      return k - known == PH_LOG_TEXT - 1; /* it was cut */
    } else if (!*k) {
      return true;
    }
  }
}

static void forget_old(uint64_t now) {
  uint64_t due = 0;
  for (int i = 0; i < SOURCES * RECENT; i++) {
    recent *r = &all.sources[i / RECENT].lines[i % RECENT];
    if (r->since && now - r->since >= PH_MS(1000)) forget(r);
    if (r->repeats) due = r->since + PH_MS(1000);
  }
  if (all.missing && !due) due = now == PH_NEVER ? 1 : now + PH_MS(1000);
  atomic_store_explicit(&all.due, due, memory_order_relaxed);
}

uint64_t ph_log_due(void) {
  uint64_t due = atomic_load_explicit(&all.due, memory_order_relaxed);
  return due ? due : PH_NEVER;
}

void ph_log_rest(uint64_t now) {
  uint64_t due = atomic_load_explicit(&all.due, memory_order_relaxed);
  if (!due || now < due) return;
  int saved = errno;
  pthread_mutex_lock(&all.mutex);
  report_missing(wall_now(), 0);
  forget_old(now);
  if (now == PH_NEVER) report_missing_at_exit();
  pthread_mutex_unlock(&all.mutex);
  errno = saved;
}

void ph_log_write(uint64_t now, int level, const char *text) {
  if (level < 0 || level > PH_LOG_DEBUG) level = PH_LOG_ERROR;
  source *s = source_of(text);
  bool is_phubs = s == &all.sources[PHUB];
  if (is_phubs) atomic_fetch_add(&all.levels[level], 1);
  int saved = errno;
  pthread_mutex_lock(&all.mutex);
  recent *oldest = &s->lines[0], *same = NULL;
  forget_old(now);
  for (int i = 0; i < RECENT; i++) {
    recent *r = &s->lines[i];
    bool is_candidate = r->since && r->level == level;
    if (is_candidate && (is_phubs ? same_line(r->line, text) : strcmp(r->line, text) == 0))
      same = r;
    if (r->since < oldest->since) oldest = r;
  }
  if (same) {
    same->repeats++;
    atomic_store_explicit(&all.due, now + PH_MS(1000), memory_order_relaxed);
  } else {
    forget(oldest);
    oldest->since = now;
    oldest->level = level;
    snprintf(oldest->line, sizeof oldest->line, "%s", text);
    add(level, text, 0);
  }
  pthread_mutex_unlock(&all.mutex);
  errno = saved;
}
