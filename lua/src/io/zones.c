#include "io/zones.h"

#include <glib.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "io/io.h"
#include "preempt/pieces.h"
#include "values/values.h"

static const char zone_name[] = "phub.zone";

/* The directory of zones also holds tables and notes. */
static bool is_zone_file(const char *path) {
  char magic[4];
  FILE *file = fopen(path, "re");
  if (!file) return false;
  bool is_zone = fread(magic, sizeof magic, 1, file) == 1 && !memcmp(magic, "TZif", sizeof magic);
  (void)fclose(file);
  return is_zone;
}

enum { NAME_BYTES = 128, MAX_LINKS = 4 };

static bool join_path(char path[PATH_MAX], const char *directory, const char *name) {
  return snprintf(path, PATH_MAX, "%s/%s", directory, name) < PATH_MAX;
}

/* Replaces an old name by its successor. Debian 13 has no files for old names, but tzdata.zi lists
 * each as "L TARGET NAME". */
static bool follow_link(const char *directory, char name[NAME_BYTES]) {
  char path[PATH_MAX], line[3 * NAME_BYTES], target[NAME_BYTES], link[NAME_BYTES];
  FILE *file = join_path(path, directory, "tzdata.zi") ? fopen(path, "re") : NULL;
  if (!file) return false;
  bool is_found = false;
  while (!is_found && fgets(line, sizeof line, file)) {
    bool is_link = line[0] == 'L' && sscanf(line, "%*s %127s %127s", target, link) == 2;
    is_found = is_link && strcmp(link, name) == 0;
  }
  (void)fclose(file);
  if (is_found) snprintf(name, NAME_BYTES, "%s", target);
  return is_found;
}

static GTimeZone *find_zone(const char *directory, const char *wanted) {
  char path[PATH_MAX], name[NAME_BYTES];
  snprintf(name, sizeof name, "%s", wanted);
  for (int links = 0; links <= MAX_LINKS; links++) {
    /* cppcheck-suppress returnDanglingLifetime ; GLib copies the path */
    if (join_path(path, directory, name) && is_zone_file(path))
      return g_time_zone_new_identifier(path);
    if (!follow_link(directory, name)) break;
  }
  return NULL;
}

static int zone_close(lua_State *L) {
  GTimeZone **zone = lua_touserdata(L, 1);
  if (*zone) g_time_zone_unref(*zone);
  *zone = NULL;
  return 0;
}

/* open(name) -> zone; or nil and a message. The caller has checked that the name is a relative path
 * without dots. GLib gets the whole path, since it would take some names for POSIX rules. */
static int zone_open(lua_State *L) {
  const char *name = luaL_checkstring(L, 1), *directory = getenv("TZDIR");
  if (!directory || directory[0] != '/') directory = "/usr/share/zoneinfo";
  GTimeZone **zone = lua_newuserdatauv(L, sizeof(GTimeZone *), 0);
  *zone = NULL;
  luaL_setmetatable(L, zone_name);
  ph_stdio_hold();
  *zone = find_zone(directory, name);
  ph_stdio_release();
  if (*zone) return 1;
  lua_pushnil(L);
  lua_pushfstring(L, "%s (Debian package tzdata) has no zone", directory);
  return 2;
}

/* offset(zone, seconds since 1970) -> the seconds by which local time is ahead of UTC then */
static int zone_offset(lua_State *L) {
  GTimeZone *zone = *(GTimeZone **)luaL_checkudata(L, 1, zone_name);
  luaL_argcheck(L, zone != NULL, 1, "the zone is closed");
  int interval = g_time_zone_find_interval(zone, G_TIME_TYPE_UNIVERSAL, luaL_checkinteger(L, 2));
  lua_pushinteger(L, g_time_zone_get_offset(zone, interval));
  return 1;
}

static const luaL_Reg functions[] = {
    {"zone_open", zone_open}, {"zone_offset", zone_offset}, {NULL, NULL}};

void lph_open_zones(lph_ctx *ctx, lua_State *L) {
  lph_setfuncs(ctx, L, functions);
  lph_closable(L, zone_name, zone_close);
}
