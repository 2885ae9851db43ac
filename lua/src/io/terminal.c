/* The terminal of `phub shell`: Ctrl-C as a descriptor, and line editing by libedit. It reads one
 * key at a time, so the event loop keeps running.
 *
 * An OS process has one terminal, so this state is global. Only the command calls these functions.
 */
#include "io/terminal.h"

#include <errno.h>
#include <histedit.h>
#include <locale.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

/* ---- Ctrl-C ---------------------------------------------------------------------------------- */

static int interrupts = -1;

static void on_interrupt(int) {
  int saved = errno;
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

/* libedit's readline interface would be simpler, but its symbols clash with those of the readline
 * that lua5.4 is linked with. Those of histedit.h do not. */

enum { HISTORY_LINES = 1000, CTRL_D = 4 };

static struct {
  enum { UNOPENED, RESTING, EDITING } state;
  EditLine *line;
  History *history;
  char prompt[8];
} editor;

/* Leaving the unbuffered mode restores the terminal. */
static void stop_editing(void) {
  if (editor.state != EDITING) return;
  el_set(editor.line, EL_UNBUFFERED, 0);
  editor.state = RESTING;
}

static char *get_prompt(EditLine *) {
  return editor.prompt;
}

/* libedit decodes the keys by the locale, and in the C locale it drops every byte above 127. */
static bool choose_locale(void) {
  const char *name = setlocale(LC_CTYPE, "");
  bool is_ascii = !name || strcmp(name, "C") == 0 || strcmp(name, "POSIX") == 0;
  return !is_ascii || setlocale(LC_CTYPE, "C.UTF-8");
}

static bool open_editor(void) {
  HistEvent event;
  if (!choose_locale()) return false;
  editor.line = el_init("phub", stdin, stdout, stderr);
  editor.history = history_init();
  if (!editor.line || !editor.history) return false;
  history(editor.history, &event, H_SETSIZE, HISTORY_LINES);
  el_set(editor.line, EL_HIST, history, editor.history);
  el_set(editor.line, EL_PROMPT, get_prompt);
  el_set(editor.line, EL_EDITOR, "emacs");
  el_set(editor.line, EL_BIND, "^I", "ed-insert", NULL); /* a tab would be dropped */
  return true;
}

/* edit_begin(prompt) -> false unless the input and the output are a terminal */
static int edit_begin(lua_State *L) {
  snprintf(editor.prompt, sizeof editor.prompt, "%s", luaL_checkstring(L, 1));
  bool is_terminal = isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);
  if (editor.state == UNOPENED && is_terminal && open_editor()) editor.state = RESTING;
  if (editor.state == RESTING) {
    el_set(editor.line, EL_UNBUFFERED, 1);
    editor.state = EDITING;
  }
  lua_pushboolean(L, editor.state == EDITING);
  return 1;
}

/* edit_key(), when the input is readable -> true and the line once it is entered, or true alone at
 * the end of the input. The line joins the history. */
static int edit_key(lua_State *L) {
  HistEvent event;
  int count = 0;
  if (editor.state != EDITING) return 0;
  const char *text = el_gets(editor.line, &count); /* the line so far */
  bool has_text = text && count > 0;
  bool is_at_end = has_text ? count == 1 && text[0] == CTRL_D : !isatty(STDIN_FILENO);
  bool is_entered = has_text && text[count - 1] == '\n';
  if (!is_at_end && !is_entered) return 0;
  lua_pushboolean(L, true);
  if (is_at_end) return 1;
  const char *line = lua_pushlstring(L, text, (size_t)count - 1);
  if (line[0]) history(editor.history, &event, H_ENTER, line);
  return 2;
}

/* edit_end(): restores the terminal. The next edit_begin starts with an empty line. */
static int edit_end(lua_State *) {
  stop_editing();
  return 0;
}

/* read_input(), when the input is readable -> some bytes; nothing at its end. Unlike io.read, it
 * keeps none in a buffer that polling would miss. */
static int read_input(lua_State *L) {
  char bytes[16384];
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
