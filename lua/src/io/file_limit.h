/* The soft limit on open files. A server raises it for itself. The programs that it starts get the
 * original limit, because they may use select(2), or close every descriptor up to the limit. */
#ifndef LPH_FILE_LIMIT_H
#define LPH_FILE_LIMIT_H

#include <lua.h>

void lph_file_limit_raise(void);   /* to the hard limit, if the system permits that */
int lph_file_limit_original(void); /* 0: the limit was not raised */
void lph_file_limit_restore(void); /* after a fork, or before an exec */
/* Makes os.execute and io.popen of this state restore the limit for their commands. [-0, +0] */
void lph_file_limit_wrap_commands(lua_State *L);

#endif
