/* `receive` and `send` of phub.socket's connected sockets, and of serial ports. The results are
 * luasocket's.
 *
 * A socket is a Lua table. `raw` is luasocket's or luasec's object, which never waits, and `stream`
 * has what was read ahead. With luasocket's, data goes straight to the descriptor and back, since
 * its own buffer reads a line in one go, however long that is.
 *
 * After each piece others have their turn. They may use the same socket: sends stay whole by
 * send_queue.h, and receives by `stream.reader`. */
#include <errno.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <unistd.h>

#include "io/io.h"
#include "io/send_queue.h"

enum { PIECE = 64 * 1024 };

/* Where the stack of receive and send has what they need when they go on:
 *   socket, pattern, prefix, FOUND, TOTAL
 *   socket, data, nil, nil, TOTAL, OWN_SEND */
enum { FOUND = 4, TOTAL = 5, OWN_SEND = 6 };

typedef enum { LINE, ALL, BYTES } pattern;

/* At FOUND, as a to-be-closed slot: the result of a receive that has not returned yet. */
typedef struct partial {
  ph_buf bytes;
  pattern what;
  size_t wanted;         /* for BYTES, including the prefix */
  bool is_complete;      /* nothing is missing */
  bool is_cut_off;       /* another receive has consumed the error that ended the stream */
  struct stream *stream; /* whose `reader` this is, or NULL */
} partial;

typedef struct stream {
  lph_watch watch;
  bool is_port;
  bool secured; /* luasec's, which may loop for ever when it is used after a final error: */
  bool read_over, write_over;
  bool wants; /* when the time is over it says what luasec does: "wantread", "wantwrite" */
  ph_buf ahead;
  uint64_t received, sent; /* bytes, unless it is secured */
  ph_list sends;           /* lph_queued_send.link */
  /* The receive that has paused with a part of its result, or NULL. The next bytes belong to it, so
   * `ahead` is empty. Whichever receive reads them adds them to that result. None waits for the
   * reader to run: it may be a coroutine that only the waiting process could resume. */
  partial *reader;
} stream;

static const char stream_name[] = "phub.stream", found_name[] = "phub.found";

/* How a try to read or write has ended: */
typedef struct outcome {
  size_t n; /* bytes that were read, or the position of the last one that was sent */
  const char *data;
  const char *err; /* NULL, or what luasocket says */
  uint32_t event;  /* to be waited for; 0: none */
  bool is_end;     /* the other side has closed in order: nothing is missing */
} outcome;

/* the socket's stream, whose methods have it at index 1 */
static stream *stream_of(lua_State *L) {
  luaL_checktype(L, 1, LUA_TTABLE);
  lua_getfield(L, 1, "stream");
  stream *s = luaL_testudata(L, -1, stream_name);
  if (!s) luaL_argerror(L, 1, "connected socket expected");
  lua_pop(L, 1);
  return s;
}

static outcome failed(int err, uint32_t event) {
  if (err == EAGAIN) return (outcome){.err = "timeout", .event = event};
  if (err == EPIPE || err == ECONNRESET || err == ECONNABORTED) return (outcome){.err = "closed"};
  if (err == ETIMEDOUT) return (outcome){.err = "timeout"};
  return (outcome){.err = err == ECONNREFUSED ? "connection refused" : strerror(err)};
}

/* The same for luasec's object, by the three results on the stack. */
static outcome secured(lua_State *L, uint32_t event) {
  if (lua_toboolean(L, -3)) return (outcome){0};
  const char *err = lua_tostring(L, -2);
  if (!err) return (outcome){.err = "closed"}; /* with OpenSSL 3.5, EPIPE has no message */
  if (strcmp(err, "closed") == 0) return (outcome){.err = err, .is_end = true};
  if (strcmp(err, "wantread") == 0) return (outcome){.err = err, .event = EPOLLIN};
  if (strcmp(err, "wantwrite") == 0) return (outcome){.err = err, .event = EPOLLOUT};
  return (outcome){.err = err, .event = strcmp(err, "timeout") == 0 ? event : 0};
}

/* ---- Waiting -----------------------------------------------------------------------------------
 */

/* a field in seconds, as ns from now; PH_NEVER: for ever */
static uint64_t due_by(lua_State *L, const lph_ctx *ctx, const char *field) {
  bool limited = lua_getfield(L, 1, field) == LUA_TNUMBER;
  lua_Number seconds = limited ? lua_tonumber(L, -1) : 0;
  lua_pop(L, 1);
  if (!limited || seconds > 1e9) return PH_NEVER;
  return seconds > 0 ? ph_now(ctx->env) + (uint64_t)(seconds * 1e9) : 0;
}

/* Until when the call may wait now; 0: not at all. The limit of the whole call stays at TOTAL. It
 * is `block` where there is no `total`, as in luasocket. */
static uint64_t may_wait(lua_State *L, const lph_ctx *ctx) {
  uint64_t due = due_by(L, ctx, "block");
  if (lua_isnil(L, TOTAL)) {
    uint64_t total = due_by(L, ctx, "total");
    lua_pushinteger(L, (lua_Integer)(total == PH_NEVER ? due : total));
    lua_replace(L, TOTAL);
  }
  uint64_t end = (uint64_t)lua_tointeger(L, TOTAL);
  if (end == PH_NEVER) return due;
  if (end <= ph_now(ctx->env)) return 0;
  return end < due ? end : due;
}

/* The main chunk cannot yield: there, and only there, lph_wait returns, and the caller's loop goes
 * on. */
static int woken(lua_State *, int, lua_KContext k) {
  return ((const lph_task *)k)->err;
}

static lua_KFunction then(lua_State *L, const lph_ctx *ctx, lua_KFunction more) {
  return lph_waits_as(L, ctx) == ctx->main ? woken : more;
}

/* 0, or why there is no use in another try. `ref`, unless NULL, gets the ref of the wait. */
static int wait(lua_State *L, lph_ctx *ctx, stream *s, uint32_t event, uint64_t due,
                lua_KFunction more, ph_ref *ref) {
  lph_task *t = lph_wait_begin(L, ctx);
  int rc = lph_watch_wait(ctx, t, &s->watch, event, due);
  if (rc == PH_ENOMEM) lph_raise(L, rc, NULL);
  if (rc < 0) return rc;
  if (ref) *ref = t->w.obj.ref;
  return lph_wait(L, t, then(L, ctx, more));
}

static void release_reader(stream *s) {
  if (s->reader) s->reader->stream = NULL;
  s->reader = NULL;
}

static void give_way(lua_State *L, lph_ctx *ctx, lua_KFunction more) {
  if (lph_can_wait(L, ctx)) (void)lph_give_way(L, ctx, then(L, ctx, more));
}

/* ---- What was asked for ------------------------------------------------------------------------
 */

static pattern asked_for(lua_State *L, size_t *bytes) {
  *bytes = 0;
  if (lua_isnumber(L, 2)) {
    lua_Number n = lua_tonumber(L, 2);
    luaL_argcheck(L, n >= 0, 2, "invalid receive pattern");
    *bytes = n < (lua_Number)PTRDIFF_MAX ? (size_t)n : PTRDIFF_MAX;
    return BYTES;
  }
  const char *p = luaL_optstring(L, 2, "*l");
  bool known = p[0] == '*' && (p[1] == 'l' || p[1] == 'a');
  luaL_argcheck(L, known, 2, "invalid receive pattern");
  return p[1] == 'l' ? LINE : ALL;
}

static int found_close(lua_State *L) {
  partial *result = lua_touserdata(L, 1);
  if (result->stream) release_reader(result->stream);
  ph_buf_deinit(&result->bytes);
  return 0;
}

static void append(lua_State *L, ph_buf *to, const char *p, size_t n) {
  if (ph_buf_append(to, p, n) < 0) lph_raise(L, PH_ENOMEM, NULL);
}

/* What the call has found so far, behind the prefix and room for the head of a string; NULL:
 * nothing. */
static ph_buf *found(lua_State *L) {
  partial *result = lua_touserdata(L, FOUND);
  return result ? &result->bytes : NULL;
}

static size_t found_size(lua_State *L) {
  return found(L) ? ph_buf_size(found(L)) - LPH_STRING_HEAD : 0;
}

/* The call's own result, which begins with the prefix. */
static partial *own_result(lua_State *L, const lph_ctx *ctx) {
  partial *result = lua_touserdata(L, FOUND);
  if (result) return result;
  result = lua_newuserdatauv(L, sizeof *result, 0);
  *result = (partial){0};
  result->what = asked_for(L, &result->wanted);
  ph_buf_init(&result->bytes, ctx->env);
  luaL_setmetatable(L, found_name);
  lua_replace(L, FOUND);
  lua_toclose(L, FOUND);
  size_t size;
  const char head[LPH_STRING_HEAD] = {0}, *prefix = luaL_optlstring(L, 3, "", &size);
  append(L, &result->bytes, head, sizeof head);
  append(L, &result->bytes, prefix, size);
  return result;
}

static void push_found(lua_State *L) {
  ph_buf *all = found(L);
  size_t size = found_size(L);
  if (!all) {
    lua_pushliteral(L, "");
    return;
  }
  append(L, all, "", 1);
  if (lph_push_block(L, (char *)ph_buf_at(all), size)) ph_buf_init(all, all->env);
  ph_buf_deinit(all);
}

static size_t extend_line(lua_State *L, partial *result, const char *p, size_t n) {
  const char *end = memchr(p, '\n', n);
  size_t line = end ? (size_t)(end - p) : n, used = end ? line + 1 : n;
  for (const char *cr; (cr = memchr(p, '\r', line));) { /* luasocket leaves out all of them */
    size_t before = (size_t)(cr - p);
    append(L, &result->bytes, p, before);
    p = cr + 1;
    line -= before + 1;
  }
  append(L, &result->bytes, p, line);
  result->is_complete = end != NULL;
  return used;
}

/* Adds to a result what it lacks of these bytes. Returns how many were used. */
static size_t extend(lua_State *L, partial *result, const char *p, size_t n) {
  if (result->what == LINE) return extend_line(L, result, p, n);
  size_t missing = result->wanted - (ph_buf_size(&result->bytes) - LPH_STRING_HEAD);
  bool is_enough = result->what == BYTES && n >= missing;
  size_t used = is_enough ? missing : n;
  append(L, &result->bytes, p, used);
  result->is_complete = is_enough;
  return used;
}

/* Pushes the line at p if it is whole and needs no copy. Returns how many bytes were used, or 0. */
static size_t push_line(lua_State *L, const char *p, size_t n) {
  const char *end = memchr(p, '\n', n);
  if (!end) return 0;
  size_t line = (size_t)(end - p);
  const char *cr = memchr(p, '\r', line);
  if (cr && cr != end - 1) return 0;
  lua_pushlstring(L, p, cr ? line - 1 : line);
  return line + 1;
}

/* Takes from these bytes what is asked for: how many. Pushes the result if this completes it. */
static size_t take(lua_State *L, const lph_ctx *ctx, const char *p, size_t n, bool *done) {
  if (!found(L)) {
    size_t bytes;
    pattern what = asked_for(L, &bytes);
    *done = true;
    if (what == BYTES && n >= bytes) {
      lua_pushlstring(L, p, bytes);
      return bytes;
    }
    size_t line = what == LINE ? push_line(L, p, n) : 0;
    if (line) return line;
  }
  partial *result = own_result(L, ctx);
  size_t used = extend(L, result, p, n);
  *done = result->is_complete;
  if (*done) push_found(L);
  return used;
}

/* ---- receive ----------------------------------------------------------------------------------
 */

static outcome read_plain(stream *s, char *piece) {
  if (s->watch.fd < 0) return (outcome){.err = "closed"};
  struct iovec to = {piece, PIECE};
  struct msghdr msg = {.msg_iov = &to, .msg_iovlen = 1};
  ssize_t n =
      s->is_port ? read(s->watch.fd, piece, PIECE) : recvmsg(s->watch.fd, &msg, MSG_DONTWAIT);
  if (n < 0) return failed(errno, EPOLLIN);
  /* A read also stops where descriptors were sent along, which are left out. A terminal gives one
   * line at a time. */
  s->watch.drained = n < PIECE && !(msg.msg_flags & MSG_CTRUNC) && !s->is_port;
  s->received += (uint64_t)n;
  return (outcome){.n = (size_t)n, .data = piece, .err = n ? NULL : "closed", .is_end = n == 0};
}

/* The data stays on the stack. */
static outcome read_secured(lua_State *L, stream *s) {
  if (s->read_over) return (outcome){.err = "closed", .is_end = true};
  lua_getfield(L, 1, "raw");
  lua_getfield(L, -1, "receive");
  lua_insert(L, -2);
  lua_pushinteger(L, PIECE);
  lua_call(L, 2, 3);
  outcome o = secured(L, EPOLLIN);
  o.data = lua_tolstring(L, o.err ? -1 : -3, &o.n);
  s->read_over = o.err && !o.event;
  if (s->read_over && !o.is_end) s->write_over = true;
  return o;
}

/* nil, the error, and what was found */
static int not_found(lua_State *L, const char *err) {
  lua_pushnil(L);
  lua_pushstring(L, err);
  push_found(L);
  return 3;
}

static int over(lua_State *L, outcome o) {
  const partial *result = lua_touserdata(L, FOUND);
  bool any = found_size(L) > lua_rawlen(L, 3);
  bool is_whole = any && result->what == ALL && o.is_end && !result->is_cut_off;
  if (!is_whole) return not_found(L, o.err);
  push_found(L);
  return 1;
}

static bool take_ahead(lua_State *L, const lph_ctx *ctx, stream *s) {
  bool done = false;
  size_t n = ph_buf_size(&s->ahead);
  if (n == 0) return false;
  ph_buf_consume(&s->ahead, take(L, ctx, (const char *)ph_buf_at(&s->ahead), n, &done));
  if (ph_buf_size(&s->ahead) == 0) ph_buf_deinit(&s->ahead); /* it may wait for long now */
  return done;
}

/* Gives another receive, the reader, its share of what was read. The rest goes to `ahead`. */
static void serve_reader(lua_State *L, stream *s, outcome o) {
  partial *reader = s->reader;
  if (o.err && !o.event && !o.is_end) reader->is_cut_off = true;
  if (o.n == 0) return;
  size_t used = extend(L, reader, o.data, o.n);
  if (reader->is_complete) release_reader(s);
  append(L, &s->ahead, o.data + used, o.n - used);
}

static bool take_read(lua_State *L, const lph_ctx *ctx, stream *s, outcome o) {
  if (s->reader && s->reader != lua_touserdata(L, FOUND)) {
    serve_reader(L, s, o);
    return take_ahead(L, ctx, s);
  }
  bool done = false;
  if (o.n == 0) return false;
  size_t used = take(L, ctx, o.data, o.n, &done);
  append(L, &s->ahead, o.data + used, o.n - used);
  return done;
}

/* Before a receive pauses. One that has taken nothing has no claim to the next bytes. */
static void become_reader(lua_State *L, stream *s) {
  partial *result = lua_touserdata(L, FOUND);
  if (!result || s->reader || result->stream) return;
  bool has_taken_bytes = found_size(L) > lua_rawlen(L, 3);
  if (!has_taken_bytes) return;
  result->stream = s;
  s->reader = result;
}

/* A receive that may wait relies on epoll to announce new bytes. */
static outcome read_piece(lua_State *L, lph_ctx *ctx, stream *s, char *piece, bool may_pause) {
  bool expects_event = s->watch.drained && s->watch.asked & EPOLLIN;
  if (may_pause && expects_event && !s->watch.more) return (outcome){.event = EPOLLIN};
  outcome o = s->secured ? read_secured(L, s) : read_plain(s, piece);
  /* epoll drops the event of bytes that are read before it is collected. Other receives may be
   * waiting for that event, and their results are now complete or in `ahead`. */
  if (expects_event && (o.n || !o.event)) lph_watch_wake_readers(ctx, &s->watch);
  if (o.event == EPOLLIN) s->watch.drained = true;
  return o;
}

static int receive_woken(lua_State *L, int status, lua_KContext k);
static int receive_again(lua_State *L, int status, lua_KContext k);

/* err: how the last wait has ended */
static int receive(lua_State *L, int err, bool has_paused) {
  lph_ctx *ctx = lph_get(L);
  bool turned = false;
  for (;; has_paused = true) {
    char piece[PIECE];
    stream *s = stream_of(L);
    lua_settop(L, TOTAL);
    const partial *result = has_paused ? lua_touserdata(L, FOUND) : NULL;
    if (result && result->is_complete) { /* another receive has read the rest */
      push_found(L);
      return 1;
    }
    if (take_ahead(L, ctx, s)) return 1;
    if (err == PH_EINVAL) return not_found(L, "closed");
    uint64_t due = err ? 0 : may_wait(L, ctx);
    if (!due && !turned) {
      turned = true;
      become_reader(L, s);
      lph_main_turn(ctx, L);
      continue;
    }
    outcome o = read_piece(L, ctx, s, piece, due != 0);
    if (take_read(L, ctx, s, o)) return 1;
    if (o.err && !o.event) return over(L, o);
    if (!o.n && !due) return not_found(L, err && !s->wants ? "timeout" : o.err);
    err = 0;
    become_reader(L, s);
    if (o.n)
      give_way(L, ctx, receive_again);
    else
      err = wait(L, ctx, s, o.event, due, receive_woken, NULL);
  }
}

static int receive_woken(lua_State *L, int, lua_KContext k) {
  return receive(L, ((const lph_task *)k)->err, true);
}

static int receive_again(lua_State *L, int, lua_KContext) {
  return receive(L, 0, true);
}

/* receive(socket[, pattern[, prefix]]) */
static int socket_receive(lua_State *L) {
  size_t bytes, prefix;
  lua_settop(L, 3); /* as luasocket: what else is given does not matter */
  lua_settop(L, TOTAL);
  pattern what = asked_for(L, &bytes);
  luaL_optlstring(L, 3, "", &prefix);
  if (prefix) {
    if (what == BYTES && bytes <= prefix) {
      lua_pushvalue(L, 3);
      return 1;
    }
    own_result(L, lph_get(L));
  }
  return receive(L, 0, false);
}

/* ---- send --------------------------------------------------------------------------------------
 */

static outcome write_plain(stream *s, const char *p, size_t n) {
  if (s->watch.fd < 0) return (outcome){.err = "closed"};
  ssize_t sent =
      s->is_port ? write(s->watch.fd, p, n) : send(s->watch.fd, p, n, MSG_DONTWAIT | MSG_NOSIGNAL);
  if (sent < 0) return failed(errno, EPOLLOUT);
  s->sent += (uint64_t)sent;
  return (outcome){.n = (size_t)sent};
}

static outcome write_secured(lua_State *L, stream *s, int data, lua_Integer next, size_t n) {
  if (s->write_over) return (outcome){.err = "closed"};
  lua_getfield(L, 1, "raw");
  lua_getfield(L, -1, "send");
  lua_insert(L, -2);
  lua_pushvalue(L, data);
  lua_pushinteger(L, next);
  lua_pushinteger(L, next + (lua_Integer)n - 1);
  lua_call(L, 4, 3);
  outcome o = secured(L, EPOLLOUT);
  o.n = (size_t)(lua_tointeger(L, o.err ? -1 : -3) - next + 1);
  s->write_over = o.err && !o.event;
  return o;
}

/* `data` is the stack index of the string. */
static outcome write_piece(lua_State *L, stream *s, int data, lua_Integer next, lua_Integer last) {
  size_t n = last - next < PIECE ? (size_t)(last - next + 1) : PIECE;
  if (s->secured) return write_secured(L, s, data, next, n);
  return write_plain(s, lua_tostring(L, data) + next - 1, n);
}

/* Writes a piece of the first send in the queue, which may be that of another caller. */
static outcome write_first(lua_State *L, stream *s) {
  lph_queued_send *first = lph_send_push_first(L, OWN_SEND);
  int data = lua_gettop(L);
  outcome o = write_piece(L, s, data, first->next, first->last);
  /* OpenSSL keeps a record that it could not write, and must be given the same bytes again. */
  if (o.n || s->secured) first->must_finish = true;
  lph_send_advance(L, data - 1, o.n);
  return o;
}

static int sent(lua_State *L, const char *err, lua_Integer last) {
  if (err) {
    lua_pushnil(L);
    lua_pushstring(L, err);
  }
  lua_pushnumber(L, (lua_Number)last); /* as luasocket: no integer */
  return err ? 3 : 1;
}

static int send_woken(lua_State *L, int status, lua_KContext k);
static int send_again(lua_State *L, int status, lua_KContext k);

/* The caller learns how far its send has come, so the rest is the caller's again. */
static int give_up(lua_State *L, lph_queued_send *own, const char *err) {
  own->must_finish = false;
  return sent(L, err, own->next - 1);
}

static int send_rest(lua_State *L, int err) {
  lph_ctx *ctx = lph_get(L);
  lph_queued_send *own = lua_touserdata(L, OWN_SEND);
  while (own->next <= own->last) {
    if (err == PH_EINVAL) return give_up(L, own, "closed");
    stream *s = stream_of(L);
    outcome o = write_first(L, s);
    if (own->next > own->last) break;
    if (o.err && !o.event) return give_up(L, own, o.err);
    lua_settop(L, OWN_SEND);
    uint64_t due = o.n || err ? 0 : may_wait(L, ctx);
    if (o.n) {
      give_way(L, ctx, send_again);
      err = 0;
    } else if (due) {
      err = wait(L, ctx, s, o.event, due, send_woken, &own->wait);
    } else {
      bool has_waited = err || own->wait;
      return give_up(L, own, has_waited && !s->wants ? "timeout" : o.err);
    }
  }
  return sent(L, NULL, own->last);
}

static int send_woken(lua_State *L, int, lua_KContext k) {
  return send_rest(L, ((const lph_task *)k)->err);
}

static int send_again(lua_State *L, int, lua_KContext) {
  return send_rest(L, 0);
}

/* send(socket, data[, first[, last]]) */
static int socket_send(lua_State *L) {
  const lph_ctx *ctx = lua_touserdata(L, lua_upvalueindex(1));
  if (ctx->forbids_effects) return lph_refuse_effect(L);
  size_t size;
  luaL_checktype(L, 1, LUA_TTABLE);
  luaL_checklstring(L, 2, &size);
  lua_Integer first = (lua_Integer)luaL_optnumber(L, 3, 1);
  lua_Integer last = (lua_Integer)luaL_optnumber(L, 4, -1), n = (lua_Integer)size;
  if (first < 0) first += n + 1;
  if (last < 0) last += n + 1;
  if (first < 1) first = 1;
  if (last > n) last = n;
  if (first > last) return sent(L, NULL, first - 1);
  stream *s = stream_of(L);
  outcome o = {0};
  bool may_skip_queue = ph_list_empty(&s->sends) && last - first < PIECE;
  if (may_skip_queue) {
    o = write_piece(L, s, 2, first, last);
    first += (lua_Integer)o.n;
    if (first > last) return sent(L, NULL, last);
    if (o.err && !o.event) return sent(L, o.err, first - 1);
  }
  lua_settop(L, 2);
  lua_settop(L, TOTAL);
  lua_getfield(L, 1, "stream");
  lph_queued_send *own = lph_send_enqueue(L, &s->sends, 2);
  own->next = first;
  own->last = last;
  own->must_finish = o.n > 0;
  return send_rest(L, 0);
}

/* ---- The stream ---------------------------------------------------------------------------------
 */

static int stream_gc(lua_State *L) {
  stream *s = lua_touserdata(L, 1);
  lph_watch_end(lph_of(L), &s->watch);
  release_reader(s);
  ph_buf_deinit(&s->ahead);
  return 0;
}

/* stream(fd, secured, wants, ahead): of a connected socket; `ahead`: a string, what luasocket has
 * read */
static int core_stream(lua_State *L) {
  lph_ctx *ctx = lph_get(L);
  lua_Integer fd = luaL_checkinteger(L, 1);
  size_t size;
  const char *ahead = luaL_checklstring(L, 4, &size);
  stream *s = lua_newuserdatauv(L, sizeof *s, 1); /* the user value is for `sends` */
  struct stat st;
  bool is_port = fstat((int)fd, &st) == 0 && !S_ISSOCK(st.st_mode);
  *s = (stream){.watch.fd = (int)fd, .secured = lua_toboolean(L, 2), .is_port = is_port};
  s->wants = lua_toboolean(L, 3);
  ph_buf_init(&s->ahead, ctx->env);
  ph_list_init(&s->sends);
  luaL_setmetatable(L, stream_name);
  append(L, &s->ahead, ahead, size);
  return 1;
}

/* stream_state(socket[, received[, sent]]): bytes read ahead, received and sent; sets the last two
 */
static int core_stream_state(lua_State *L) {
  stream *s = stream_of(L);
  s->received = (uint64_t)luaL_optnumber(L, 2, (lua_Number)s->received);
  s->sent = (uint64_t)luaL_optnumber(L, 3, (lua_Number)s->sent);
  lua_pushinteger(L, (lua_Integer)ph_buf_size(&s->ahead));
  lua_pushnumber(L, (lua_Number)s->received);
  lua_pushnumber(L, (lua_Number)s->sent);
  return 3;
}

/* stream_end(socket): it is about to be closed */
static int core_stream_end(lua_State *L) {
  stream *s = stream_of(L);
  lph_watch_end(lph_get(L), &s->watch);
  s->read_over = s->write_over = true;
  release_reader(s);
  return 0;
}

static const luaL_Reg functions[] = {
    {"stream", core_stream},         {"stream_state", core_stream_state},
    {"stream_end", core_stream_end}, {"receive_stream", socket_receive},
    {"send_stream", socket_send},    {NULL, NULL}};

static const luaL_Reg stream_methods[] = {{"__gc", stream_gc}, {NULL, NULL}};
static const luaL_Reg found_methods[] = {
    {"__gc", found_close}, {"__close", found_close}, {NULL, NULL}};

static void new_class(lua_State *L, const char *name, const luaL_Reg *methods) {
  luaL_newmetatable(L, name);
  luaL_setfuncs(L, methods, 0);
  lua_pop(L, 1);
}

void lph_open_stream(lph_ctx *ctx, lua_State *L) {
  new_class(L, stream_name, stream_methods);
  new_class(L, found_name, found_methods);
  lph_open_send_queue(L);
  lph_setfuncs(ctx, L, functions);
}
