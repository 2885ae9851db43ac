/* record DIR: the fuzzers' corpora out of real traffic (traffic.h). What n1 writes to n0 becomes
 * the input of the five fuzzers. Besides, one small made-up input for every message of the
 * protocol. */
#include <assert.h>
#include <sys/stat.h>

#include "message.h"
#include "town.h"
#include "traffic.h"
#include "wire/frame.h"
#include "wire/proto.h"
#include "wire/reader.h"

enum { LARGE = 1500, FILE_BYTES = 1500, PER_TYPE = 6, MESSAGES = 64 };
enum { STEP_CONTROL = 0, STEP_DATA = 1, STEP_OWN = 4, STEP_TIME = 8, STEP_MESSAGE = 11 };

static te mem;
static const char *dir;
static int seen[256];
static ph_buf stream, steps;
static uint64_t last_at;
static int files;

/* ---- files ---- */

static void save(const char *kind, const void *p, size_t n) {
  char path[512];
  snprintf(path, sizeof path, "%s/%s", dir, kind);
  (void)mkdir(path, 0755);
  snprintf(path, sizeof path, "%s/%s/%04d", dir, kind, files++);
  FILE *f = fopen(path, "wb");
  if (!f || fwrite(p, 1, n, f) != n || fclose(f)) {
    perror(path);
    exit(1);
  }
}

static void put(ph_buf *b, const void *p, size_t n) {
  int err = ph_buf_append(b, p, n);
  assert(err == 0);
}

static void put_byte(ph_buf *b, int x) {
  uint8_t byte = (uint8_t)x;
  put(b, &byte, 1);
}

static void put_sized(ph_buf *b, const void *p, size_t n) {
  put_byte(b, (int)(n >> 8));
  put_byte(b, (int)(n & 0xff));
  put(b, p, n);
}

static void cut_files(bool all) {
  if (ph_buf_size(&steps) > 1 && (all || ph_buf_size(&steps) > FILE_BYTES)) {
    save("node", ph_buf_at(&steps), ph_buf_size(&steps));
    ph_buf_reset(&steps);
    put_byte(&steps, files);
  }
  if (ph_buf_size(&stream) > 21 && (all || ph_buf_size(&stream) > FILE_BYTES)) {
    save("frame", ph_buf_at(&stream), ph_buf_size(&stream));
    ph_buf_reset(&stream);
  }
  if (ph_buf_size(&stream) == 0) /* no limit that matters, no stop; sizes of the pieces */
    put(&stream,
        "\xff\xff\xff\xff\0\x03\x01\x07\x3f\x01\x01\x3f\x3f\x10\x11\x12\x13\x14\x15\x3f\x3f", 21);
}

/* ---- what was heard ---- */

static void pause_before(uint64_t now) {
  uint64_t ms = (now - last_at) / PH_MS(1);
  last_at = now;
  if (ms == 0) return;
  put_byte(&steps, STEP_TIME);
  put_byte(&steps, ms < 3 ? 1 : ms < 10 ? 3 : ms < 50 ? 4 : ms < 300 ? 5 : ms < 800 ? 6 : 7);
}

/* for fuzz_tls.c: a dial, this frame, and 10 ms */
static void inside_tls(const uint8_t *p, size_t n) {
  ph_buf b, frame;
  ph_buf_init(&b, &mem.env);
  ph_buf_init(&frame, &mem.env);
  int err = ph_frame_write(&frame, PH_FRAME_CONTROL, p, n);
  assert(err == 0);
  put(&b, "\1\x8\3\xf\2\x9\0", 7);
  put_sized(&b, ph_buf_at(&frame), ph_buf_size(&frame));
  put(&b, "\xf\2", 2);
  save("tls", ph_buf_at(&b), ph_buf_size(&b));
  ph_buf_deinit(&frame);
  ph_buf_deinit(&b);
}

/* ... and handshakes of TLS that are changed on the way, or where somebody else answers */
static void changed_tls(void) {
  char in[] = "\1\xb?\0?\x8\0\xf\2\xb?\1\x63\xe\1\xf\2";
  for (int i = 0; i < 16; i++) {
    in[2] = (char)i;
    in[4] = (char)(i * 40);
    in[10] = (char)(i + 1);
    save("tls", in, sizeof in - 1);
  }
}

static void on_message(int kind, uint64_t type, const uint8_t *p, size_t n) {
  int times = seen[type & 255]++;
  if (times < PER_TYPE) save("value", p, n);
  if (type <= PH_M_REJECT) {
    ph_buf b;
    ph_buf_init(&b, &mem.env);
    put(&b, "\0\1\1\0", 4); /* a connection, and this frame on it */
    put_sized(&b, p, n);
    put(&b, "\6\3", 2);
    save("handshake", ph_buf_at(&b), ph_buf_size(&b));
    ph_buf_deinit(&b);
    inside_tls(p, n);
    return;
  }
  if ((n > LARGE && times > 1) || (times > 200)) return;
  pause_before(tr_now());
  put_byte(&steps, kind == PH_FRAME_CONTROL ? STEP_CONTROL : STEP_DATA);
  put_sized(&steps, p, n);
  cut_files(false);
}

static void on_bytes(const uint8_t *p, size_t n) {
  if (n < LARGE) put(&stream, p, n);
  cut_files(false);
}

static void every_message(void) {
  for (int type = 0; type < MESSAGES; type++)
    for (int k = 0; k < 4; k++) {
      uint8_t b[64] = {(uint8_t)k};
      size_t n = 1;
      for (int again = 0; again < 2; again++) {
        b[n++] = STEP_MESSAGE;
        b[n++] = (uint8_t)type;
        for (int i = 0; i < 22; i++) b[n++] = (uint8_t)(te_below(&mem, k < 2 ? 0xf0 : 256));
      }
      b[n++] = STEP_OWN;
      b[n++] = (uint8_t)te_below(&mem, 9);
      b[n++] = (uint8_t)te_below(&mem, 16);
      b[n++] = STEP_TIME;
      b[n++] = (uint8_t)te_below(&mem, 10);
      save("node", b, n);
    }
}

int main(int argc, char **argv) {
  if (argc != 2) {
    fprintf(stderr, "usage: record DIR\n");
    return 2;
  }
  dir = argv[1];
  te_init(&mem, 3);
  ph_buf_init(&stream, &mem.env);
  ph_buf_init(&steps, &mem.env);
  put_byte(&steps, 0);
  cut_files(true);
  tr_run(&(tr_ear){on_message, on_bytes});
  cut_files(true);
  every_message();
  changed_tls();
  ph_buf_deinit(&stream);
  ph_buf_deinit(&steps);
  int types = 0;
  for (int i = 0; i < 256; i++) types += seen[i] > 0;
  printf("%d inputs out of %d kinds of message\n", files, types);
  assert(mem.live == 0);
  return 0;
}
