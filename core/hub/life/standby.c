#include "hub/life/standby.h"

#include <string.h>

#include "hub/host/hub.h"
#include "hub/registry/wire.h"

typedef struct question {
  uint64_t peer, type, number;
  size_t id_len;
  char id[PH_MAX_ID];
} question;

enum { ASKED_MOST = 64 * 1024 }; /* bytes; who is not answered asks again */

void ph_standby_init(ph_standby *s, const ph_env *env, ph_seal *seal) {
  s->seal = seal;
  ph_buf_init(&s->asked, env);
}

void ph_standby_deinit(ph_standby *s) {
  ph_buf_deinit(&s->asked);
}

/* [type, hub id, number]; false: it is something else, and nobody is to answer it here */
static bool read(const void *p, size_t n, question *q) {
  ph_reader r;
  uint32_t fields;
  const char *id;
  ph_reader_init(&r, p, n);
  if (ph_r_array(&r, &fields) || fields < 3 || ph_r_uint(&r, &q->type)) return false;
  if (q->type != PH_H_SEAL && q->type != PH_H_ACKREQ) return false;
  if (ph_r_str(&r, &id, &q->id_len, PH_MAX_ID) || ph_r_uint(&r, &q->number)) return false;
  memcpy(q->id, id, q->id_len);
  return true;
}

void ph_standby_hears(ph_standby *s, uint64_t peer, const void *p, size_t n) {
  question q;
  q.peer = peer;
  if (n > PH_MAX_ID + 32 || ph_buf_size(&s->asked) >= ASKED_MOST || !read(p, n, &q)) return;
  (void)ph_buf_append(&s->asked, &q, sizeof q); /* without memory it is asked again */
}

/* SEALED [seals, number of the question]; ACK [flush, true: its hub has yet to read it] */
static void answer(ph_buf *b, const question *q, uint64_t seals) {
  bool seal = q->type == PH_H_SEAL;
  ph_w_array(b, 4);
  ph_w_uint(b, seal ? PH_H_SEALED : PH_H_ACK);
  ph_w_str(b, q->id, q->id_len);
  ph_w_uint(b, seal ? seals : q->number);
  if (seal)
    ph_w_uint(b, q->number);
  else
    ph_w_bool(b, true);
}

void ph_standby_turn(ph_standby *s, uint64_t now,
                     void (*send)(void *ctx, uint64_t peer, const void *p, size_t n), void *ctx) {
  for (; ph_buf_size(&s->asked); ph_buf_consume(&s->asked, sizeof(question))) {
    question q;
    memcpy(&q, ph_buf_at(&s->asked), sizeof q);
    uint64_t seals = q.type == PH_H_SEAL ? ph_seal_set(s->seal, now) : ph_seal_is_set(s->seal);
    if (!seals) continue;
    ph_buf b;
    ph_buf_init(&b, s->asked.env);
    answer(&b, &q, seals);
    if (!b.oom) send(ctx, q.peer, ph_buf_at(&b), ph_buf_size(&b));
    ph_buf_deinit(&b);
  }
  ph_buf_deinit(&s->asked);
}
