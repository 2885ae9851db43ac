/* One buffer for the whole OS process, through which all its Lua states tell `phub serve --reload`
 * which files they use. phub/internal/file_notes.lua defines the contents. */
#ifndef LPH_FILE_NOTES_H
#define LPH_FILE_NOTES_H

#include "lphub.h"

extern const luaL_Reg lph_file_note_functions[];

#endif
