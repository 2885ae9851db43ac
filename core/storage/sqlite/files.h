/* The folder of a storage, as far as it concerns the file system and not SQLite. Functions that
 * return an int return 0, or -1 with errno set. */
#ifndef LPH_FILES_H
#define LPH_FILES_H

#include <limits.h>
#include <stdint.h>
#include <sys/types.h>

#define LPH_DATABASE    "hub.db"
#define LPH_LOG         LPH_DATABASE "-wal"
#define LPH_INDEX       LPH_DATABASE "-shm"
#define LPH_FORMAT_1    LPH_DATABASE ".format-1" /* the database as it was before format 2 */
#define LPH_REPLACEMENT LPH_DATABASE ".next"     /* complete, and about to replace the database */
#define LPH_LOCK        "lock"
#define LPH_PARTIAL     "partial" /* the folder in which `phub restore` builds the database */
#define LPH_COPY_OF     "copy-of" /* names the node of whose storage this one is a copy */

enum { LPH_DB_PATH = PATH_MAX - 64, LPH_FILE_COUNT = 4 };

typedef struct lph_file_name {
  char text[PATH_MAX];
} lph_file_name;

lph_file_name lph_file(const char *folder, const char *name);
int lph_sync_file(const char *path); /* or a folder */
/* Creates the folder if necessary and locks it. *lock is the descriptor of the lock file; if it is
 * open already but no longer in the folder, it is replaced. EWOULDBLOCK: another hub has it. */
int lph_lock_folder(const char *folder, int *lock);
/* Releases the locks of a descriptor, and closes it. close() alone would leave them to a forked
 * process, such as a command that is being started. */
void lph_unlock_and_close(int fd);

/* The files of an open database: which ones they are, and shared locks on them.
 *
 * SQLite uses POSIX locks, which a process loses as soon as it closes any descriptor of the file,
 * for example after io.open. The next sqlite3 command would then believe that it is the only user,
 * and delete the log. The locks here belong to their descriptors instead. */
typedef struct lph_files {
  bool watched;
  int database, index; /* descriptors */
  struct {
    dev_t device;
    ino_t inode;
  } ids[LPH_FILE_COUNT];
} lph_files;

typedef enum lph_files_state {
  LPH_FILES_INTACT,
  LPH_FILES_REMOVED,  /* some are gone, and no other database is in their place */
  LPH_FILES_DISPLACED /* the database was moved, or another file has its name */
} lph_files_state;

int lph_files_watch(lph_files *f, const char *folder);
void lph_files_unwatch(lph_files *f); /* before SQLite closes the database */
lph_files_state lph_files_check(const lph_files *f, const char *folder);

/* When a hub that worked last wrote to that folder, ms of the wall clock; 0: that is not known. */
uint64_t lph_files_written(const char *folder);
/* Copies the files of a storage that no hub has open (EWOULDBLOCK) into an empty folder. */
int lph_files_copy(const char *folder, const char *to);
void lph_files_remove(const char *folder); /* and the folder, if nothing else is in it */
/* True if a restore has begun in the folder, and has not published the database. If it has, its
 * leftovers are removed. */
bool lph_files_await_restore(const char *folder);
int lph_files_mark_copy(const char *folder, const char *original);
/* True if the folder has that mark. `original` then has the node's name, as far as it is legible.
 */
bool lph_files_are_copy(const char *folder, char *original, size_t size);
/* Moves the files into a new subdirectory `damaged-TIME`, whose path goes to `to`. */
int lph_files_set_aside(const char *folder, lph_file_name *to);
/* If there is an LPH_REPLACEMENT, it becomes the database. Can be repeated after a failure or a
 * crash. The old database and its log are set aside, or are removed if `aside` is NULL. */
int lph_files_install(const char *folder, lph_file_name *aside);

#endif
