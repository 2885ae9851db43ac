/* A network in memory with simulated time: many nodes in one OS process, replayable by seed.
 *
 * Links are pairs of hosts. Bytes on one connection keep their order, a write may arrive in two
 * pieces; different connections are reordered freely by their delays. Faults: delay, cut (one way
 * or both, silently: nothing arrives while the connection stays open, as with a pulled cable; what
 * was sent into it arrives after the heal, as TCP sends it again, unless the connection has ended
 * meanwhile), break (reset: both ends get on_close), heal, a paused host (nothing is delivered to
 * it until resumed, its dialers wait). The clock starts at one second and moves only in
 * ph_memnet_advance; all callbacks come from there.
 *
 * A sender's kernel takes 256 KiB for a connection; what is written beyond that counts as queued
 * until the other host has received. No call below but `new`, `name`, `host`, `restart` and a
 * transport's `dial`, `write` and `announce` needs memory.
 *
 * What it leaves out: a flushing close that gives up after a second. */
#ifndef PH_NET_MEMNET_H
#define PH_NET_MEMNET_H

#include "net/transport.h"

typedef struct ph_memnet ph_memnet;

/* env supplies memory only; the seed drives all chance */
ph_memnet *ph_memnet_new(const ph_env *env, uint64_t seed);
void ph_memnet_free(ph_memnet *m);

/* An env whose now, wall and random come from the simulation (per host, deterministic), memory and
 * log from `base` (copied; one base a host: all envs of a host use the one given last). */
void ph_memnet_env(ph_memnet *m, int host, const ph_env *base, ph_env *out);

/* A name that leads to several hosts, as one in DNS may: "<name>:<any port>". A dial tries one of
 * them, drawn at random. hosts: at most 8; n 0: it leads nowhere any more. */
[[nodiscard]] int ph_memnet_name(ph_memnet *m, const char *name, const int *hosts, int n);

/* A host: its number is its address ("mem:<host>", with or without ":<any port>"). The transport is
 * owned by the memnet. Names announced by any host are found by all of them, the last announcer of
 * a name wins.
 *
 * A crashed host is a killed process: its listener and name are gone, its dials vanish, its peers
 * get on_close(PH_EIO) after what it had sent. One that was paused, and writes before it has read
 * that, gets PH_ECLOSED, as after a reset of TCP. The crashed host gets no callback any more. Its
 * transport and connections may still be used, so that what ran there can be freed after the crash:
 * `close` works, the rest fails with PH_ECLOSED. A restart gives the host a new transport. */
[[nodiscard]] int ph_memnet_host(ph_memnet *m, ph_transport **out); /* host number, or error */
void ph_memnet_crash(ph_memnet *m, int host);
[[nodiscard]] int ph_memnet_restart(ph_memnet *m, int host, ph_transport **out);

void ph_memnet_delay(ph_memnet *m, int a, int b, uint64_t min_us,
                     uint64_t max_us); /* default 50..200 */
/* Limits each direction of each link. Default 0: no limit */
void ph_memnet_throttle(ph_memnet *m, uint64_t ns_per_byte);
/* Likewise, the links of one host. The slowest limit applies. */
void ph_memnet_throttle_host(ph_memnet *m, int host_no, uint64_t ns_per_byte);
void ph_memnet_cut(ph_memnet *m, int from, int to); /* one way, silent */
void ph_memnet_heal(ph_memnet *m, int from, int to);
/* Both ways are cut, as by a firewall that rejects what `from` sends: to it `to` has ended, while
 * `to` hears nothing. */
void ph_memnet_reject(ph_memnet *m, int from, int to);
/* True if a connection of this host is open, although its other end is gone. */
bool ph_memnet_has_half_open(const ph_memnet *m, int host_no);
void ph_memnet_break(ph_memnet *m, int a, int b); /* resets the connections between a and b now */
void ph_memnet_pause(ph_memnet *m, int host, bool paused);
uint64_t ph_memnet_wall(const ph_memnet *m);                  /* of a host without skew, ms */
void ph_memnet_skew(ph_memnet *m, int host, int64_t wall_ms); /* added to its wall clock */

uint64_t ph_memnet_now(const ph_memnet *m);  /* ns */
uint64_t ph_memnet_next(const ph_memnet *m); /* time of the next delivery, PH_NEVER when none */
/* advances the clock to `t` and delivers what is due by then, in order of time */
void ph_memnet_advance(ph_memnet *m, uint64_t t);

#endif
