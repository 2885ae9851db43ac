/* libcurl's parsers for the texts of HTTP: hosts of URLs, percent-encoding and dates. They use no
 * network, so simulated nodes have them too. */
#ifndef LPH_HTTP_TEXT_H
#define LPH_HTTP_TEXT_H

#include "lphub.h"

extern const luaL_Reg lph_http_text_functions[];

#endif
