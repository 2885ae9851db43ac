/* The terminal of `phub shell`: Ctrl-C as a descriptor, and line editing by libedit, which is
 * loaded on first use. It reads one key at a time, so the event loop keeps
 * running.
 *
 * An OS process has one terminal, so this state is global. Only the command calls these functions.
 */
#include "io/terminal.h"

#include <dlfcn.h>
#include <errno.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* ---- Ctrl-C ---------------------------------------------------------------------------------- */

static int interrupts = -1;

static void on_interrupt(int signum) {
  int saved = errno;
  (void)signum;
  (void)eventfd_write(interrupts, 1);
  errno = saved;
}

/* catch_interrupts() -> a descriptor that SIGINT makes readable, instead of ending the program */
static int catch_interrupts(lua_State *L) {
  struct sigaction action = {.sa_handler = on_interrupt, .sa_flags = SA_RESTART};
  if (interrupts < 0) interrupts = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  if (interrupts < 0 || sigaction(SIGINT, &action, NULL) != 0)
    return lph_error(L, PH_EIO, "Ctrl-C cannot be caught: %s", strerror(errno));
  lua_pushinteger(L, interrupts);
  return 1;
}

/* take_interrupt() -> true if SIGINT has come since the last call */
static int take_interrupt(lua_State *L) {
  eventfd_t count;
  lua_pushboolean(L, eventfd_read(interrupts, &count) == 0);
  return 1;
}

/* ---- Lines ----------------------------------------------------------------------------------- */

/* From histedit.h, so that phub builds without it. libedit's readline interface would be simpler,
 * but its symbols clash with those of the readline that lua5.4 is linked with. */
enum { EL_PROMPT = 0, EL_EDITOR = 2, EL_HIST = 10, EL_UNBUFFERED = 15 };
enum { H_SETSIZE = 1, H_ENTER = 10 };
typedef struct history_event {
  int number;
  const char *text;
} history_event;

enum { HISTORY_LINES = 1000, CTRL_D = 4 };

static struct {
  void *(*init)(const char *program, FILE *in, FILE *out, FILE *errors);
  int (*set)(void *line, int option, ...);
  const char *(*gets)(void *line, int *count);
  void *(*history_init)(void);
  int (*history)(void *history, history_event *event, int operation, ...);
} libedit;

static struct {
  enum { UNLOADED, RESTING, EDITING } state;
  void *line, *history;
  char prompt[8];
} editor;

/* Leaving the unbuffered mode restores the terminal. */
static void stop_editing(void) {
  if (editor.state != EDITING) return;
  libedit.set(editor.line, EL_UNBUFFERED, 0);
  editor.state = RESTING;
}

static char *get_prompt(void *line) {
  (void)line;
  return editor.prompt;
}

static bool load_library(void) {
  void *library = dlopen("libedit.so.2", RTLD_NOW | RTLD_LOCAL);
  if (!library) library = dlopen("libedit.so.0", RTLD_NOW | RTLD_LOCAL); /* outside Debian */
  if (!library) return false;
  *(void **)&libedit.init = dlsym(library, "el_init");
  *(void **)&libedit.set = dlsym(library, "el_set");
  *(void **)&libedit.gets = dlsym(library, "el_gets");
  *(void **)&libedit.history_init = dlsym(library, "history_init");
  *(void **)&libedit.history = dlsym(library, "history");
  return libedit.init && libedit.set && libedit.gets && libedit.history_init && libedit.history;
}

static bool open_editor(void) {
  history_event event;
  if (!load_library()) return false;
  (void)setlocale(LC_CTYPE, ""); /* for characters of several bytes */
  editor.line = libedit.init("phub", stdin, stdout, stderr);
  editor.history = libedit.history_init();
  if (!editor.line || !editor.history) return false;
  libedit.history(editor.history, &event, H_SETSIZE, HISTORY_LINES);
  libedit.set(editor.line, EL_HIST, libedit.history, editor.history);
  libedit.set(editor.line, EL_PROMPT, get_prompt);
  libedit.set(editor.line, EL_EDITOR, "emacs");
  return true;
}

/* edit_begin(prompt) -> false unless the input and the output are a terminal and libedit is there
 */
static int edit_begin(lua_State *L) {
  snprintf(editor.prompt, sizeof editor.prompt, "%s", luaL_checkstring(L, 1));
  bool is_terminal = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
  if (editor.state == UNLOADED && is_terminal && open_editor()) editor.state = RESTING;
  if (editor.state == RESTING) {
    libedit.set(editor.line, EL_UNBUFFERED, 1);
    editor.state = EDITING;
  }
  lua_pushboolean(L, editor.state == EDITING);
  return 1;
}

/* edit_key(), when the input is readable -> true and the line once it is entered, or true alone at
 * the end of the input. The line joins the history. */
static int edit_key(lua_State *L) {
  history_event event;
  int count = 0;
  if (editor.state != EDITING) return 0;
  const char *text = libedit.gets(editor.line, &count); /* the line so far */
  bool has_text = text && count > 0;
  bool is_at_end = has_text ? count == 1 && text[0] == CTRL_D : !isatty(STDIN_FILENO);
  bool is_entered = has_text && text[count - 1] == '\n';
  if (!is_at_end && !is_entered) return 0;
  lua_pushboolean(L, true);
  if (is_at_end) return 1;
  const char *line = lua_pushlstring(L, text, (size_t)count - 1);
  if (line[0]) libedit.history(editor.history, &event, H_ENTER, line);
  return 2;
}

/* edit_end(): restores the terminal. The next edit_begin starts with an empty line. */
static int edit_end(lua_State *L) {
  (void)L;
  stop_editing();
  return 0;
}

/* read_input(), when the input is readable -> some bytes; nothing at its end. Unlike io.read, it
 * keeps none in a buffer that polling would miss. */
static int read_input(lua_State *L) {
  char bytes[4096];
  ssize_t n = read(STDIN_FILENO, bytes, sizeof bytes);
  if (n == 0 || (n < 0 && errno != EINTR && errno != EAGAIN)) return 0;
  lua_pushlstring(L, bytes, n < 0 ? 0 : (size_t)n);
  return 1;
}

static int input_is_terminal(lua_State *L) {
  lua_pushboolean(L, isatty(STDIN_FILENO));
  return 1;
}

const luaL_Reg lph_terminal_functions[] = {{"catch_interrupts", catch_interrupts},
                                           {"take_interrupt", take_interrupt},
                                           {"edit_begin", edit_begin},
                                           {"edit_key", edit_key},
                                           {"edit_end", edit_end},
                                           {"read_input", read_input},
                                           {"input_is_terminal", input_is_terminal},
                                           {NULL, NULL}};
