/* Creates what Lua cannot, for the commands that write source files. The umask alone limits the
 * permissions, whereas the directories of storages and backups are private. */
#ifndef LPH_NEW_FILES_H
#define LPH_NEW_FILES_H

#include "lphub.h"

extern const luaL_Reg lph_new_file_functions[];

#endif
