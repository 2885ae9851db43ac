-- Shell commands that create the folder `bin`, as the PATH of a system without apt.
-- Its only compiler is that of the tests, which need not be in /usr/bin.
return [[
  mkdir bin
  ln -s /usr/bin/* bin
  rm -f bin/apt* bin/dpkg* bin/gcc* bin/cc bin/clang*
  printf '#!/bin/sh\nPATH="%s" exec %s "$@"\n' "$PATH" "${CC:-gcc}" >bin/gcc
  chmod +x bin/gcc
]]
