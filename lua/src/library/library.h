/* What Lua's own libraries lack: digests, encodings, and facts about files and the OS process. */
#ifndef LPH_LIBRARY_H
#define LPH_LIBRARY_H

#include "context/context.h"

/* charset.c, crypto.c */
extern const luaL_Reg lph_charset_functions[], lph_crypto_functions[];

/* encodings.c, system.c */
extern const luaL_Reg lph_encoding_functions[], lph_system_functions[];

#endif
