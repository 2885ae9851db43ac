#include "app/io/curl.h"

#include <arpa/inet.h>
#include <curl/curl.h>
#include <locale.h>
#include <pthread.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/stat.h>
#include <sys/timerfd.h>
#include <unistd.h>
#include <uv.h>

#include "app/io/ca_bundle.h"
#include "app/io/link_local.h"
#include "base/list.h"
#include "io/io.h"
#include "preempt/pieces.h"
#include "values/values.h"

enum {
  MAX_HEAD = 256 << 10,
  MAX_UNREAD = 64 << 10, /* of a stream, beyond which its connection is not read */
  IDLE_CONNECTIONS = 64,
  LOOKUP_THREADS = 1024,
  SLICE_NS = 2000000, /* after which `advance` lets other processes run */
  MAX_CA_CACHE_S = 24 * 3600,
};

/* Of libcurl 8.6 and 8.20. The library may be newer than the headers that phub was built with. */
enum { RESULT_TOO_LARGE = 100, MULTI_RESOLVE_THREADS_MAX = 20, MULTI_QUICK_EXIT = 21 };

/* ---- The library */

static bool is_initialised;
static locale_t utf8; /* in which libcurl converts host names; 0 if the system lacks it */

static void initialise(void) {
  ph_stdio_hold();
  is_initialised = curl_global_init(CURL_GLOBAL_DEFAULT) == CURLE_OK;
  utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t)0);
  ph_stdio_release();
}

/* ---- Clients and their transfers */

static const char client_name[] = "phub.http.client", transfer_name[] = "phub.http.transfer";

typedef struct client {
  CURLM *multi;
  int epoll, timer;
  ph_list queue;       /* transfers that libcurl has not been given yet */
  int queue_event;     /* readable while the queue may hold any, and after `wake` */
  ph_list readable;    /* streams that have received data since the last `advance` */
  struct stat ca;      /* of the file of CAs that the latest transfer has used */
  uint64_t ca_seen_at; /* uv_hrtime() when that version of the file was first seen */
  lph_ca_bundle default_cas;
} client;

static const client closed_client = {
    .epoll = -1, .timer = -1, .queue_event = -1, .default_cas.fd = -1};

/* Its user value anchors the client, which is therefore finalised later. */
typedef struct transfer {
  client *client;
  CURL *easy; /* NULL: closed */
  struct curl_slist *headers;
  lua_Integer id;
  ph_list queued, readable;
  ph_buf head, body; /* of the response */
  size_t head_bytes; /* including interim responses and trailers */
  size_t max_size;
  bool is_repeatable; /* libcurl may send the request again by itself */
  bool is_sent;       /* the server may have received a part of the request */
  bool has_head;      /* the headers of the final response are complete */
  bool streams;       /* the body of a 2xx response is read in parts */
  bool is_paused;     /* until the next `read` */
  bool allows_link_local;
  bool has_refused_address, has_accepted_address; /* of those that the host has */
  bool is_done, is_too_large;
  CURLcode result;
} transfer;

/* An error would end all transfers. If the socket cannot be watched, only its own times out. */
static int on_socket(CURL *, curl_socket_t fd, int what, void *arg, void *) {
  const client *c = arg;
  struct epoll_event e = {.data.fd = fd};
  e.events = (what & CURL_POLL_IN ? EPOLLIN : 0) | (what & CURL_POLL_OUT ? EPOLLOUT : 0);
  if (what == CURL_POLL_REMOVE)
    (void)epoll_ctl(c->epoll, EPOLL_CTL_DEL, fd, NULL);
  else if (epoll_ctl(c->epoll, EPOLL_CTL_MOD, fd, &e) != 0)
    (void)epoll_ctl(c->epoll, EPOLL_CTL_ADD, fd, &e);
  return 0;
}

static int on_timer(CURLM *, long ms, void *arg) {
  struct itimerspec due = {0}; /* all zero stops the timer */
  if (ms >= 0) due.it_value = (struct timespec){ms / 1000, ms % 1000 * 1000000 + 1};
  return timerfd_settime(((const client *)arg)->timer, 0, &due, NULL);
}

static int client_close(lua_State *L) {
  client *c = lua_touserdata(L, 1);
  if (c->multi) curl_multi_cleanup(c->multi);
  if (c->epoll >= 0) close(c->epoll);
  if (c->timer >= 0) close(c->timer);
  if (c->queue_event >= 0) close(c->queue_event);
  lph_ca_bundle_deinit(&c->default_cas);
  *c = closed_client;
  return 0;
}

static bool watch(const client *c, int fd) {
  struct epoll_event e = {.events = EPOLLIN, .data.fd = fd};
  return epoll_ctl(c->epoll, EPOLL_CTL_ADD, fd, &e) == 0;
}

/* open() -> client, the descriptor to wait for; or nil, err */
static int client_open(lua_State *L) {
  static pthread_once_t once = PTHREAD_ONCE_INIT;
  if (lph_get(L)->simulated) {
    lua_pushliteral(L, "phub.http has no network here: give testing.cluster a function http");
    return lua_error(L);
  }
  pthread_once(&once, initialise);
  if (!is_initialised) return luaL_error(L, "libcurl could not be initialised");
  client *c = lua_newuserdatauv(L, sizeof *c, 0);
  *c = closed_client;
  ph_list_init(&c->queue);
  ph_list_init(&c->readable);
  luaL_setmetatable(L, client_name);
  ph_stdio_hold();
  c->epoll = epoll_create1(EPOLL_CLOEXEC);
  c->timer = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
  c->queue_event = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
  c->multi = curl_multi_init();
  ph_stdio_release();
  if (!c->multi || !watch(c, c->timer) || !watch(c, c->queue_event))
    return lph_error(L, c->multi ? PH_EFILES : PH_ENOMEM, NULL);
  curl_multi_setopt(c->multi, CURLMOPT_SOCKETFUNCTION, on_socket);
  curl_multi_setopt(c->multi, CURLMOPT_SOCKETDATA, c);
  curl_multi_setopt(c->multi, CURLMOPT_TIMERFUNCTION, on_timer);
  curl_multi_setopt(c->multi, CURLMOPT_TIMERDATA, c);
  curl_multi_setopt(c->multi, CURLMOPT_MAXCONNECTS, (long)IDLE_CONNECTIONS);
  /* Slow lookups must delay neither other lookups nor the exit. Older versions refuse both options,
   * and start a thread for each lookup. */
  curl_multi_setopt(c->multi, (CURLMoption)MULTI_RESOLVE_THREADS_MAX, (long)LOOKUP_THREADS);
  curl_multi_setopt(c->multi, (CURLMoption)MULTI_QUICK_EXIT, 1L);
  lua_pushinteger(L, c->epoll);
  return 2;
}

static void run_socket(const client *c, curl_socket_t fd) {
  int running;
  curl_multi_socket_action(c->multi, fd, 0, &running);
}

/* Handles one ready socket, or the timer. False if there is none. */
static bool handle_event(const client *c) {
  struct epoll_event events[2];
  int count = epoll_wait(c->epoll, events, 2, 0), handled = 0;
  for (int i = 0; i < count; i++) {
    int fd = events[i].data.fd;
    uint64_t expirations;
    if (fd == c->queue_event) continue;
    if (fd == c->timer) (void)!read(fd, &expirations, sizeof expirations);
    run_socket(c, fd == c->timer ? CURL_SOCKET_TIMEOUT : fd);
    handled++;
  }
  return handled > 0;
}

/* Starts the first queued transfer. False if there is none. libcurl would start all that it has in
 * one call, and a TLS handshake takes milliseconds. */
static bool start_next(client *c) {
  transfer *t = PH_POP(transfer, &c->queue, queued);
  eventfd_t count;
  if (ph_list_empty(&c->queue)) (void)eventfd_read(c->queue_event, &count);
  if (!t) return false;
  if (curl_multi_add_handle(c->multi, t->easy) != CURLM_OK) {
    t->is_done = true; /* its process finds that out when its wait ends */
    t->result = CURLE_OUT_OF_MEMORY;
  }
  run_socket(c, CURL_SOCKET_TIMEOUT);
  return true;
}

/* Transfers under way come first, but each slice starts at least one new transfer. */
static void run_slice(client *c) {
  uint64_t end = uv_hrtime() + SLICE_NS;
  locale_t former = uselocale(utf8);
  start_next(c);
  while ((handle_event(c) || start_next(c)) && uv_hrtime() < end) continue;
  uselocale(former);
}

/* advance(client) -> the ids of the transfers that have finished, or have data to read */
static int client_advance(lua_State *L) {
  client *c = luaL_checkudata(L, 1, client_name);
  int left;
  run_slice(c);
  lua_newtable(L);
  lua_Integer count = 0;
  for (const CURLMsg *m; (m = curl_multi_info_read(c->multi, &left));) {
    transfer *t = NULL;
    curl_easy_getinfo(m->easy_handle, CURLINFO_PRIVATE, &t);
    t->is_done = true;
    t->result = m->data.result;
    lua_pushinteger(L, t->id);
    lua_rawseti(L, -2, ++count);
  }
  for (const transfer *t; (t = PH_POP(transfer, &c->readable, readable));) {
    lua_pushinteger(L, t->id);
    lua_rawseti(L, -2, ++count);
  }
  return 1;
}

/* wake(client): ends the wait for the client's descriptor */
static int client_wake(lua_State *L) {
  const client *c = luaL_checkudata(L, 1, client_name);
  (void)eventfd_write(c->queue_event, 1);
  return 0;
}

/* ---- Requests */

static long status_of(const transfer *t) {
  long status = 0;
  curl_easy_getinfo(t->easy, CURLINFO_RESPONSE_CODE, &status);
  return status;
}

/* Gets one line at a time. Keeps only the lines of the final response, without its trailers. */
static size_t on_head(const char *line, size_t, size_t n, void *arg) {
  transfer *t = arg;
  /* always 1 */
  t->is_too_large = (t->head_bytes += n) > MAX_HEAD;
  if (t->is_too_large) return 0;
  if (t->has_head || n == 0) return n;
  if (line[0] != '\r' && line[0] != '\n') return ph_buf_append(&t->head, line, n) ? 0 : n;
  t->has_head = status_of(t) >= 200 || status_of(t) == 101;
  if (!t->has_head) ph_buf_reset(&t->head);
  return n;
}

static bool is_streaming(const transfer *t) {
  return t->streams && t->has_head && status_of(t) / 100 == 2;
}

static bool has_unread(const transfer *t) {
  return ph_buf_size(&t->body) > 0 && is_streaming(t);
}

/* After a pause, libcurl passes the same bytes again. */
static size_t on_stream(transfer *t, const char *bytes, size_t n) {
  t->is_paused = ph_buf_size(&t->body) >= MAX_UNREAD;
  if (t->is_paused) return CURL_WRITEFUNC_PAUSE;
  if (ph_list_empty(&t->readable)) ph_list_push(&t->client->readable, &t->readable);
  return ph_buf_append(&t->body, bytes, n) ? 0 : n;
}

/* Gets the body after it has been decompressed. */
static size_t on_body(const char *bytes, size_t, size_t n, void *arg) {
  transfer *t = arg;
  if (is_streaming(t)) return on_stream(t, bytes, n);
  t->is_too_large = t->is_too_large || n > t->max_size - ph_buf_size(&t->body);
  return t->is_too_large || ph_buf_append(&t->body, bytes, n) ? 0 : n;
}

/* Is called before each sending. If a kept connection ends without a response, libcurl sends the
 * request again over a new one, whatever its method. */
static int on_connected(void *arg, char *, char *, int, int) {
  transfer *t = arg;
  if (t->is_sent && !t->is_repeatable) return CURL_PREREQFUNC_ABORT;
  t->is_sent = true;
  return CURL_PREREQFUNC_OK;
}

/* Gets each address that libcurl is about to try, so no answer of a name server escapes the check.
 * Programs that the node starts must not inherit the connection. */
static curl_socket_t open_socket(void *arg, curlsocktype, const struct curl_sockaddr *to) {
  transfer *t = arg;
  if (!t->allows_link_local && lph_is_link_local(&to->addr)) {
    t->has_refused_address = true;
    return CURL_SOCKET_BAD;
  }
  t->has_accepted_address = true;
  ph_stdio_hold();
  int fd = socket(to->family, to->socktype | SOCK_CLOEXEC, to->protocol);
  ph_stdio_release();
  return fd;
}

/* A proxy would hide such a host from open_socket. */
static bool has_link_local_host(const char *text) {
  struct sockaddr_in ipv4 = {.sin_family = AF_INET};
  struct sockaddr_in6 ipv6 = {.sin6_family = AF_INET6};
  const void *address = NULL;
  char *host = NULL;
  CURLU *url = curl_url();
  if (url && curl_url_set(url, CURLUPART_URL, text, 0) == CURLUE_OK &&
      curl_url_get(url, CURLUPART_HOST, &host, 0) == CURLUE_OK) {
    host[strcspn(host, "]")] = '\0';
    if (inet_pton(AF_INET, host, &ipv4.sin_addr) == 1) address = &ipv4;
    if (host[0] == '[' && inet_pton(AF_INET6, host + 1, &ipv6.sin6_addr) == 1) address = &ipv6;
  }
  curl_free(host);
  curl_url_cleanup(url);
  return address && lph_is_link_local(address);
}

/* The functions that follow return true if libcurl has accepted all their settings. */
#define SET(option, value) (curl_easy_setopt(t->easy, CURLOPT_##option, value) == CURLE_OK)

static bool set_callbacks(transfer *t) {
  return SET(PRIVATE, t) && SET(NOSIGNAL, 1L) && SET(OPENSOCKETFUNCTION, open_socket) &&
         SET(OPENSOCKETDATA, t) && SET(HEADERFUNCTION, on_head) && SET(HEADERDATA, t) &&
         SET(WRITEFUNCTION, on_body) && SET(WRITEDATA, t);
}

/* A kept connection skips open_socket, so none is kept that may lead to a link-local address. */
static bool set_sending(transfer *t, bool is_fresh) {
  return SET(PREREQFUNCTION, on_connected) && SET(PREREQDATA, t) &&
         SET(FRESH_CONNECT, (long)is_fresh) && SET(FORBID_REUSE, (long)t->allows_link_local);
}

/* For how many seconds libcurl may have cached this file of CAs: since the file has changed, but at
 * least 1, because 0 would parse it for each connection. */
static long ca_cache_seconds(client *c, const char *path) {
  struct stat now;
  if (stat(path, &now) != 0) return 0;
  if (!lph_is_same_file_version(&now, &c->ca)) c->ca_seen_at = uv_hrtime();
  c->ca = now;
  uint64_t seconds = (uv_hrtime() - c->ca_seen_at) / 1000000000;
  return seconds < 1 ? 1 : seconds > MAX_CA_CACHE_S ? MAX_CA_CACHE_S : (long)seconds;
}

/* The system's CAs and those of SSL_CERT_FILE, which libcurl does not read itself. */
static const char *default_ca(const transfer *t) {
  const char *system = NULL;
  curl_easy_getinfo(t->easy, CURLINFO_CAINFO, &system);
  return lph_ca_bundle_join(&t->client->default_cas, system, getenv("SSL_CERT_FILE"));
}

/* - With HTTP/2, libcurl would keep a connection on which a request has timed out.
 * - A resumed TLS session would skip the check against a new file of CAs.
 * - libcurl caches the parsed file of CAs only if it has no directory of them as well.
 * - Without QUICK_EXIT, a timeout would block the node until the host's name is resolved. */
static bool set_connection(transfer *t, const char *ca) {
  if (!SET(HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1) || !SET(SSL_SESSIONID_CACHE, 0L) ||
      !SET(SUPPRESS_CONNECT_HEADERS, 1L))
    return false;
  if (ca && !(SET(CAINFO, ca) && SET(CAPATH, NULL))) return false;
  if (!ca) {
    ca = default_ca(t);
    if (ca && !SET(CAINFO, ca)) return false;
  }
  if (ca) (void)(SET(CAPATH, NULL) && SET(CA_CACHE_TIMEOUT, ca_cache_seconds(t->client, ca)));
  return SET(QUICK_EXIT, 1L) && SET(PROTOCOLS_STR, "http,https");
}

static bool set_method(transfer *t, const char *method, const char *body, size_t n) {
  if (strcmp(method, "HEAD") == 0) return SET(NOBODY, 1L);
  if (body && !(SET(POSTFIELDSIZE_LARGE, (curl_off_t)n) && SET(COPYPOSTFIELDS, body))) return false;
  return SET(CUSTOMREQUEST, method);
}

static bool set_headers(transfer *t, lua_State *L, int lines) {
  for (lua_Integer i = 1; lua_rawgeti(L, lines, i) == LUA_TSTRING; lua_pop(L, 1), i++) {
    struct curl_slist *longer = curl_slist_append(t->headers, lua_tostring(L, -1));
    if (!longer) return false;
    t->headers = longer;
  }
  lua_pop(L, 1);
  return SET(HTTPHEADER, t->headers);
}

static int transfer_close(lua_State *L) {
  transfer *t = lua_touserdata(L, 1);
  if (!t->easy) return 0;
  ph_list_remove(&t->queued);
  ph_list_remove(&t->readable);
  curl_multi_remove_handle(t->client->multi, t->easy);
  curl_easy_cleanup(t->easy);
  curl_slist_free_all(t->headers);
  ph_buf_deinit(&t->head);
  ph_buf_deinit(&t->body);
  t->easy = NULL;
  return 0;
}

/* begin(client, id, url, method, header lines, body, max_size, ca, decompresses, is_repeatable,
 * is_fresh, streams, is_direct, allows_link_local) -> transfer */
static int transfer_begin(lua_State *L) {
  enum { CLIENT = 1, ID, URL, METHOD, HEADERS, BODY, MAX_SIZE, CA, DECODES, REPEATABLE, FRESH };
  enum { STREAMS = FRESH + 1, DIRECT, LINK_LOCAL };
  const ph_env *env = lph_env(lph_get(L));
  client *c = luaL_checkudata(L, CLIENT, client_name);
  size_t n;
  const char *body = luaL_optlstring(L, BODY, NULL, &n), *ca = luaL_optstring(L, CA, NULL);
  luaL_checktype(L, HEADERS, LUA_TTABLE);
  lua_settop(L, LINK_LOCAL);
  transfer *t = lua_newuserdatauv(L, sizeof *t, 1);
  *t = (transfer){.client = c,
                  .id = luaL_checkinteger(L, ID),
                  .max_size = (size_t)luaL_checkinteger(L, MAX_SIZE),
                  .is_repeatable = lua_toboolean(L, REPEATABLE),
                  .allows_link_local = lua_toboolean(L, LINK_LOCAL),
                  .streams = lua_toboolean(L, STREAMS)};
  ph_list_init(&t->queued);
  ph_list_init(&t->readable);
  ph_buf_init(&t->head, env);
  ph_buf_init(&t->body, env);
  luaL_setmetatable(L, transfer_name);
  lua_pushvalue(L, CLIENT);
  lua_setiuservalue(L, -2, 1);
  t->easy = curl_easy_init();
  bool is_set = t->easy && set_callbacks(t) && set_sending(t, lua_toboolean(L, FRESH)) &&
                set_connection(t, ca) && SET(URL, luaL_checkstring(L, URL)) &&
                SET(ACCEPT_ENCODING, lua_toboolean(L, DECODES) ? "" : NULL) &&
                set_method(t, luaL_checkstring(L, METHOD), body, n) && set_headers(t, L, HEADERS);
  if (is_set && lua_toboolean(L, DIRECT)) is_set = SET(PROXY, ""); /* overrides the environment */
  if (!is_set)
    return luaL_error(L, "libcurl lacks memory, or is older than the one that phub was built with");
  if (!t->allows_link_local && has_link_local_host(lua_tostring(L, URL))) {
    t->has_refused_address = true;
    t->is_done = true;
    return 1;
  }
  if (ph_list_empty(&c->queue)) (void)eventfd_write(c->queue_event, 1);
  ph_list_push(&c->queue, &t->queued);
  return 1;
}

/* ---- Responses */

static const char *code_of(CURLcode result) {
  switch (result) {
  case CURLE_OPERATION_TIMEDOUT:
    return "timeout";
  case CURLE_OUT_OF_MEMORY:
  case CURLE_WRITE_ERROR:
    return "no_memory";
  case CURLE_PEER_FAILED_VERIFICATION:
  case CURLE_SSL_CACERT_BADFILE:
    return "bad_certificate";
  case CURLE_URL_MALFORMAT:
    return "invalid_option";
  case CURLE_UNSUPPORTED_PROTOCOL:
  case CURLE_WEIRD_SERVER_REPLY:
  case CURLE_BAD_CONTENT_ENCODING:
    return "bad_response";
  default:
    return "noconnection";
  }
}

/* Before 8.6, libcurl reports a header above its limit of 100 KiB as a lack of memory. */
static bool is_too_large(const transfer *t) {
  return t->is_too_large || (int)t->result == RESULT_TOO_LARGE ||
         (t->result == CURLE_OUT_OF_MEMORY && t->is_sent);
}

static void set_string(lua_State *L, const char *field, const char *text) {
  lua_pushstring(L, text);
  lua_setfield(L, -2, field);
}

static void set_bytes(lua_State *L, const char *field, const ph_buf *b) {
  lua_pushlstring(L, (const char *)ph_buf_at(b), ph_buf_size(b));
  lua_setfield(L, -2, field);
}

/* The message is a constant, because libcurl's detailed messages may quote the URL. */
static void set_failure(lua_State *L, const transfer *t) {
  const char *code = code_of(t->result), *message = curl_easy_strerror(t->result);
  if (t->has_refused_address && !t->has_accepted_address) {
    code = "invalid_option";
    message = "the address is link-local, which needs the option link_local = true";
  } else if (is_too_large(t)) {
    code = "too_large";
    message = "the response is too large";
  } else if (t->result == CURLE_OK || t->result == CURLE_ABORTED_BY_CALLBACK) {
    message = "the connection has ended before the response was complete";
  }
  set_string(L, "code", code);
  set_string(L, "message", message);
}

/* result(transfer) -> { status, head, body, location } or { code, message, head }; nothing until it
 * has finished, and its stream has been read. libcurl reports success for a response that ends
 * inside its headers. */
static int transfer_result(lua_State *L) {
  const transfer *t = luaL_checkudata(L, 1, transfer_name);
  const char *location = NULL;
  if (!t->easy || !t->is_done || has_unread(t)) return 0;
  lua_createtable(L, 0, 4);
  set_bytes(L, "head", &t->head);
  if (t->result != CURLE_OK || !t->has_head || t->is_paused) {
    set_failure(L, t);
    return 1;
  }
  lua_pushinteger(L, status_of(t));
  lua_setfield(L, -2, "status");
  set_bytes(L, "body", &t->body);
  curl_easy_getinfo(t->easy, CURLINFO_REDIRECT_URL, &location);
  set_string(L, "location", location);
  return 1;
}

/* read(transfer) -> the part of a stream that has arrived since the last call; nothing if there is
 * none. When libcurl resumes, it calls on_body with the bytes that it has kept. */
static int transfer_read(lua_State *L) {
  transfer *t = luaL_checkudata(L, 1, transfer_name);
  if (!t->easy || !has_unread(t)) return 0;
  lua_pushlstring(L, (const char *)ph_buf_at(&t->body), ph_buf_size(&t->body));
  ph_buf_reset(&t->body);
  if (!t->is_paused || t->is_done) return 1;
  t->is_paused = false;
  t->result = curl_easy_pause(t->easy, CURLPAUSE_CONT);
  t->is_done = t->result != CURLE_OK;
  return 1;
}

/* has_news(transfer) -> true if `read` or `result` would return something */
static int transfer_has_news(lua_State *L) {
  const transfer *t = luaL_checkudata(L, 1, transfer_name);
  lua_pushboolean(L, t->easy && (t->is_done || has_unread(t)));
  return 1;
}

/* is_sent(transfer) -> false if the server cannot have received any of the request so far */
static int transfer_is_sent(lua_State *L) {
  const transfer *t = luaL_checkudata(L, 1, transfer_name);
  lua_pushboolean(L, t->is_sent);
  return 1;
}

/* traffic(transfer) -> a number of bytes that changes whenever the transfer makes progress */
static int transfer_traffic(lua_State *L) {
  const transfer *t = luaL_checkudata(L, 1, transfer_name);
  curl_off_t sent = 0, received = 0;
  if (!t->easy) return 0;
  curl_easy_getinfo(t->easy, CURLINFO_SIZE_UPLOAD_T, &sent);
  curl_easy_getinfo(t->easy, CURLINFO_SIZE_DOWNLOAD_T, &received);
  lua_pushinteger(L, sent + received + (lua_Integer)t->head_bytes);
  return 1;
}

static const luaL_Reg functions[] = {
    {"curl_open", client_open},         {"curl_advance", client_advance},
    {"curl_begin", transfer_begin},     {"curl_result", transfer_result},
    {"curl_is_sent", transfer_is_sent}, {"curl_traffic", transfer_traffic},
    {"curl_read", transfer_read},       {"curl_has_news", transfer_has_news},
    {"curl_wake", client_wake},         {NULL, NULL}};

void lph_open_curl(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lph_closable(L, client_name, client_close);
  lph_closable(L, transfer_name, transfer_close);
}
