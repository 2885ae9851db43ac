/* Discovery files: each running node keeps one, named after it, in a directory that only its user
 * can use. A file holds the address and who wrote it (pid and start time of the process, so that a
 * pid used again does not revive it); it appears whole, by rename.
 *
 * The writer holds a lock on its file (flock) while it runs. So a process in another pid
 * namespace, which cannot see the writer, knows whether it runs: containers may share the
 * directory. A file without a writer is ignored, and swept away when a node announces itself. A
 * file that lacks the last line is of a node that holds no lock, as its file system knows none. It
 * is judged by its pid and never swept: the process may be there for others.
 *
 * Two processes may bear one name for a while, though a cluster lets only one in. The first keeps
 * its file, the second's has its pid in its name too, and is found when the first is gone or
 * stopped. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "base/index.h"
#include "net/tcp/tcp_int.h"

enum {
  FILE_SIZE = 1024,
  READABLE_NAME = 180,
  NAME_SIZE = READABLE_NAME + 32,
  SECOND_SIZE = NAME_SIZE + 24,
  SWEEP = 1000,
  FILES = 4,     /* open at a time */
  TOUCH_S = 3600 /* what cleans /tmp removes what is old */
};

#define LOCKED "locked"

void ph__discovery_dir(char *out, size_t size) {
  const char *run = getenv("XDG_RUNTIME_DIR");
  struct stat st;
  /* another user's (as after su or sudo) is not ours to write to */
  if (run && run[0] == '/' && stat(run, &st) == 0 && S_ISDIR(st.st_mode) &&
      st.st_uid == geteuid()) {
    int n = snprintf(out, size, "%s/phub", run);
    if (n > 0 && (size_t)n < size) return;
  }
  snprintf(out, size, "/tmp/phub-%lu", (unsigned long)geteuid());
}

/* the directory, or PH_EIO when it is not ours alone */
static int open_dir(const char *dir, bool make) {
  if (make && mkdir(dir, 0700) < 0 && errno != EEXIST) return PH_EIO;
  int fd = open(dir, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
  if (fd < 0) return errno == ENOENT ? PH_ENOTFOUND : PH_EIO;
  struct stat st;
  if (fstat(fd, &st) == 0 && st.st_uid == geteuid() && (st.st_mode & 077) == 0) return fd;
  close(fd);
  return PH_EIO;
}

/* Letters, digits and -_.@ stand for themselves, but not a leading dot (that of files being
 * written); a long name is cut, and told apart by its hash. */
static void file_name(const char *name, char out[NAME_SIZE]) {
  static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_@";
  size_t n = 0;
  for (const char *p = name; *p; p++) {
    if (n + 3 > READABLE_NAME) {
      snprintf(out + n, NAME_SIZE - n, "%%%016llx",
               (unsigned long long)ph_hash(name, strlen(name), 0));
      return;
    }
    if (strchr(plain, *p) || (*p == '.' && p != name))
      out[n++] = *p;
    else
      n += (size_t)snprintf(out + n, 4, "%%%02x", (unsigned char)*p);
  }
  out[n] = 0;
}

/* start time of a process in clock ticks since boot, 0 when there is none; stopped: by SIGSTOP */
static unsigned long long start_time(long pid, bool *stopped) {
  char path[64], text[1024];
  snprintf(path, sizeof path, "/proc/%ld/stat", pid);
  int fd = open(path, O_RDONLY | O_CLOEXEC);
  if (fd < 0) return 0;
  ssize_t n = read(fd, text, sizeof text - 1);
  close(fd);
  if (n <= 0) return 0;
  text[n] = 0;
  char *p = strrchr(text, ')'); /* the program's name may hold anything */
  unsigned long long start = 0;
  char state = 0;
  if (!p || sscanf(p + 1,
                   " %c %*d %*d %*d %*d %*d %*u %*u %*u %*u %*u %*u %*u %*d %*d %*d %*d %*d %*d"
                   " %llu",
                   &state, &start) != 2)
    return 0;
  *stopped = state == 'T';
  return state == 'Z' || state == 'X' ? 0 : start;
}

typedef struct entry {
  long pid;
  unsigned long long start;
  char address[PH__HOST_SIZE + PH__PORT_SIZE + 3];
  char name[FILE_SIZE];
  bool locks;               /* its writer holds a lock while it runs */
  bool held;                /* ... and does at the moment, or a child that it has forked */
  unsigned long long space; /* its pid namespace */
} entry;

/* 0: unknown */
static unsigned long long pid_space(void) {
  struct stat st;
  return stat("/proc/self/ns/pid", &st) == 0 ? (unsigned long long)st.st_ino : 0;
}

/* PH_ENOTFOUND: no file that could be one of ours */
static int read_file(int dir, const char *file, entry *out) {
  char text[FILE_SIZE], format[64], last[8];
  struct stat st;
  int fd = openat(dir, file, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
  if (fd < 0) return PH_ENOTFOUND;
  ssize_t n = -1;
  if (fstat(fd, &st) == 0 && S_ISREG(st.st_mode) && st.st_uid == geteuid())
    n = read(fd, text, sizeof text - 1);
  out->held = n > 0 && flock(fd, LOCK_SH | LOCK_NB) < 0 && errno == EWOULDBLOCK;
  close(fd);
  if (n <= 0 || text[n - 1] != '\n') return PH_ENOTFOUND;
  text[n] = 0;
  snprintf(format, sizeof format, "phub 1\n%%ld %%llu\n%%%zus\n%%%zu[^\n]\n%%%zus %%llu",
           sizeof out->address - 1, sizeof out->name - 1, sizeof last - 1);
  out->space = 0;
  int fields =
      sscanf(text, format, &out->pid, &out->start, out->address, out->name, last, &out->space);
  out->locks = fields >= 5 && strcmp(last, LOCKED) == 0;
  return fields >= 4 ? 0 : PH_ENOTFOUND;
}

static int read_entry(int dir, const char *name, entry *out) {
  char file[NAME_SIZE];
  file_name(name, file);
  int err = read_file(dir, file, out);
  return err == 0 && strcmp(out->name, name) != 0 ? PH_ENOTFOUND : err;
}

static bool look(const entry *e, bool *stopped) {
  bool seen = e->pid > 0 && e->start != 0 && start_time(e->pid, stopped) == e->start;
  if (!seen) *stopped = false;
  if (!e->locks) return seen;
  return e->held && (seen || e->space != pid_space()); /* from elsewhere it cannot be seen */
}

static bool alive(const entry *e) {
  bool stopped;
  return look(e, &stopped);
}

static bool runs(const entry *e) {
  bool stopped;
  return look(e, &stopped) && !stopped;
}

static bool is_left_behind(int d, const char *file) {
  entry e;
  return read_file(d, file, &e) == 0 && e.locks && !alive(&e);
}

/* Removes the file of a process that is gone. It is moved aside first and looked at again: between
 * the look and the removal a new process may have put its own in its place, which then goes back
 * (unless there is yet another). */
static void remove_stale(int d, const char *file) {
  char aside[64];
  struct stat st;
  if (!is_left_behind(d, file) || fstatat(d, file, &st, AT_SYMLINK_NOFOLLOW) < 0) return;
  snprintf(aside, sizeof aside, ".%ld.%llu.stale", (long)getpid(), (unsigned long long)st.st_ino);
  if (renameat(d, file, d, aside) < 0) return;
  if (!is_left_behind(d, aside)) {
    int rc = linkat(d, aside, d, file, 0);
    (void)rc; /* EEXIST: a newer one is there */
  }
  unlinkat(d, aside, 0);
}

static DIR *files_of(int d) {
  int copy = openat(d, ".", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
  DIR *dir = copy < 0 ? NULL : fdopendir(copy);
  if (!dir && copy >= 0) close(copy);
  return dir;
}

/* so that what killed processes leave does not gather */
static void sweep(int d) {
  DIR *dir = files_of(d);
  struct dirent *f;
  if (!dir) return;
  for (int i = 0; i < SWEEP && (f = readdir(dir)); i++)
    if (f->d_name[0] != '.') remove_stale(d, f->d_name);
  closedir(dir);
}

/* the file of a process of that name which was not the first of its name */
static void second_name(const char *name, long pid, char out[SECOND_SIZE]) {
  file_name(name, out);
  size_t n = strlen(out);
  snprintf(out + n, SECOND_SIZE - n, "~%ld", pid);
}

static bool find_second(int d, const char *name, entry *out) {
  char file[SECOND_SIZE];
  DIR *dir = files_of(d);
  struct dirent *f;
  bool found = false;
  while (dir && !found && (f = readdir(dir))) {
    if (!strchr(f->d_name, '~') || read_file(d, f->d_name, out) < 0) continue;
    second_name(name, out->pid, file);
    found = strcmp(out->name, name) == 0 && strcmp(f->d_name, file) == 0 && runs(out);
  }
  if (dir) closedir(dir);
  return found;
}

size_t ph_nodes_here(ph_local_node *nodes, size_t most) {
  char path[sizeof((ph__tcp *)0)->dir];
  ph__discovery_dir(path, sizeof path);
  int d = open_dir(path, false);
  DIR *dir = d < 0 ? NULL : files_of(d);
  struct dirent *f;
  size_t n = 0;
  while (dir && n < most && (f = readdir(dir))) {
    entry e;
    if (f->d_name[0] == '.' || read_file(d, f->d_name, &e) < 0) continue;
    ph_local_node *node = &nodes[n];
    if (!look(&e, &node->is_stopped)) continue;
    snprintf(node->name, sizeof node->name, "%.255s", e.name);
    snprintf(node->address, sizeof node->address, "%.255s", e.address);
    n++;
  }
  if (dir) closedir(dir);
  if (d >= 0) close(d);
  return n;
}

int ph__discovery_find(const char *dir, const char *name, char *address, size_t size) {
  int err = ph__files_left(FILES);
  if (err < 0) return err;
  int fd = open_dir(dir, false);
  if (fd < 0) return PH_ENOTFOUND;
  entry e, second;
  bool found = read_entry(fd, name, &e) == 0 && alive(&e);
  if ((!found || !runs(&e)) && find_second(fd, name, &second)) {
    e = second;
    found = true;
  }
  close(fd);
  if (!found) return PH_ENOTFOUND;
  int n = snprintf(address, size, "%s", e.address);
  return n > 0 && (size_t)n < size ? 0 : PH_ENOTFOUND;
}

static int write_all(int fd, const char *p, size_t n) {
  while (n) {
    ssize_t rc = write(fd, p, n);
    if (rc < 0 && errno == EINTR) continue;
    if (rc <= 0) return PH_EIO;
    p += rc;
    n -= (size_t)rc;
  }
  return 0;
}

/* Writes a file whole and gives it its name; returns it, open and locked. */
static int make_file(int d, const char *file, const char *text, size_t n) {
  char tmp[SECOND_SIZE + 32];
  snprintf(tmp, sizeof tmp, ".%ld.%s", (long)getpid(), file);
  unlinkat(d, tmp, 0); /* left by a process that died half-way, with a pid used again */
  int fd = openat(d, tmp, O_WRONLY | O_CREAT | O_EXCL | O_NOFOLLOW | O_CLOEXEC, 0600);
  if (fd < 0) return PH_EIO;
  /* where a file system knows no locks the last line is left out */
  if (flock(fd, LOCK_EX | LOCK_NB) < 0) n = (size_t)(strstr(text, "\n" LOCKED " ") + 1 - text);
  if (write_all(fd, text, n) == 0 && renameat(d, tmp, d, file) == 0) return fd;
  unlinkat(d, tmp, 0);
  close(fd);
  return PH_EIO;
}

int ph__discovery_put(const char *dir, const char *name, const char *address) {
  char file[SECOND_SIZE], text[FILE_SIZE];
  entry first;
  bool stopped;
  int err = ph__files_left(FILES);
  if (err < 0) return err;
  long pid = (long)getpid();
  unsigned long long start = start_time(pid, &stopped);
  if (start == 0) return PH_EIO;
  if (!*name || strchr(name, '\n') || strpbrk(address, " \t\r\n")) return PH_EINVAL;
  int n = snprintf(text, sizeof text, "phub 1\n%ld %llu\n%s\n%s\n" LOCKED " %llu\n", pid, start,
                   address, name, pid_space());
  if (n < 0 || (size_t)n >= sizeof text - 1) return PH_EINVAL;
  int d = open_dir(dir, true);
  if (d < 0) return PH_EIO;
  sweep(d);
  file_name(name, file);
  if (read_entry(d, name, &first) == 0 && (first.pid != pid || first.start != start) &&
      runs(&first))
    second_name(name, pid, file);
  int held = make_file(d, file, text, (size_t)n);
  close(d);
  return held;
}

/* the name under which the file that is held lies in the directory; false: it is not there */
static bool name_of(int d, const char *name, int held, char file[SECOND_SIZE]) {
  struct stat own, st;
  if (fstat(held, &own) < 0) return false;
  for (int i = 0; i < 2; i++) {
    if (i == 0)
      file_name(name, file);
    else
      second_name(name, (long)getpid(), file);
    if (fstatat(d, file, &st, AT_SYMLINK_NOFOLLOW) == 0 && st.st_ino == own.st_ino &&
        st.st_dev == own.st_dev)
      return true;
  }
  return false;
}

int ph__discovery_keep(const char *dir, const char *name, const char *address, int held) {
  char file[SECOND_SIZE];
  struct stat own;
  if (fstat(held, &own) == 0 && time(NULL) - own.st_mtime > TOUCH_S) futimens(held, NULL);
  int d = open_dir(dir, false);
  bool there = d >= 0 && name_of(d, name, held, file);
  if (d >= 0) close(d);
  if (there) return held;
  int again = ph__discovery_put(dir, name, address);
  if (again < 0) return held;
  close(held);
  return again;
}

long ph__discovery_rival(const char *dir, const char *name) {
  entry first;
  int d = open_dir(dir, false);
  bool there = d >= 0 && read_entry(d, name, &first) == 0 && runs(&first) &&
               (first.pid != (long)getpid() || first.space != pid_space());
  if (d >= 0) close(d);
  return there ? first.pid : 0;
}

void ph__discovery_remove(const char *dir, const char *name, int held) {
  char file[SECOND_SIZE];
  int d = open_dir(dir, false);
  if (d >= 0 && name_of(d, name, held, file)) unlinkat(d, file, 0);
  if (d >= 0) close(d);
  close(held);
}
