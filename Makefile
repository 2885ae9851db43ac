# phub: one shared object (build/<flavour>/phub/core.so) from core/ and lua/src/, and Lua files.
#
#   make                  the shared object
#   make demo [DIR=...]   the demo cluster
#   make env              PATH, LUA_PATH and LUA_CPATH for this tree
#   make install [PREFIX=...] [DESTDIR=...]
#   make deb              the Debian package, in build/
#   make doc              the manual as a searchable site, in build/doc
#   make test             the tests for each commit; spec/tests.mk has this target, test-all and the other checks
#   make deps             installs what all of these need, as root, apart from Node.js
#
# Each target names the packages that it lacks, and installs them with apt-get when root runs it (.ci/deps).
#
# Flavours: SAN=address (ASan and UBSan) or SAN=thread; each builds in a directory of its own under build/.
# CHECKED=1 asserts the core's invariants (core/base/invariant.h), as the sanitizers, the C tests and the simulator do.

# Debian 12 and 13 have no GCC 16, so .ci/deps installs clang-22 there. LuaRocks always passes a CC, which may be too old.
ifneq ($(filter default,$(origin CC))$(BY_LUAROCKS),)
override CC := $(shell .ci/find-cc $(if $(BY_LUAROCKS),'$(CC)') gcc gcc-16 cc clang || echo clang-22)
endif
export CC
SAN ?=
PREFIX ?= /usr/local
DESTDIR ?=
# With apt it is Debian's Lua, which .ci/deps installs.
ifndef LUA
LUA := $(or $(shell command -v apt-get >/dev/null || .ci/find-lua interpreter),/usr/bin/lua5.4)
endif
# of $(LUA); on a machine without it, that of Debian
LUA_VERSION := $(or $(shell $(LUA) -e 'io.write((_VERSION:match "%d.%d"))' 2>/dev/null),5.4)
ifndef PKG_CONFIG
PKG_CONFIG := $(shell for name in pkg-config pkgconf pkg-config; do command -v $$name >/dev/null && break; done; echo $$name)
endif

# INCLUDE_DIRS and LIBRARY_DIRS list the folders of libraries that are installed elsewhere. LuaRocks also passes its defaults.
without_system = $(sort $(filter-out /include /lib% /usr/include /usr/lib% /usr/local/include /usr/local/lib%,$(1)))
INCLUDES := $(addprefix -isystem ,$(call without_system,$(INCLUDE_DIRS)))
OWN_LIBRARY_DIRS := $(call without_system,$(LIBRARY_DIRS))
LIBRARY_FLAGS := $(foreach dir,$(OWN_LIBRARY_DIRS),-L$(dir) -Wl,-rpath,$(dir))
# The make of Debian 12 does not export variables to $(shell).
PC_PATH := PKG_CONFIG_PATH='$(subst : ,:,$(addsuffix /pkgconfig:,$(OWN_LIBRARY_DIRS)))$(PKG_CONFIG_PATH)'

# ---- flavour -------------------------------------------------------------------------------

COMPILER := $(if $(findstring clang,$(notdir $(firstword $(CC))) $(shell $(CC) --version 2>/dev/null)),clang,gcc)
CHECKED ?= $(if $(SAN)$(filter ctest sim sim-profiles,$(MAKECMDGOALS)),1)
SAN_NAME_ := $(if $(CHECKED),checked,release)
SAN_NAME_address := asan
SAN_NAME_thread := tsan
ifndef SAN_NAME_$(SAN)
$(error SAN is '$(SAN)': use SAN=address or SAN=thread)
endif
FLAVOUR := $(SAN_NAME_$(SAN))$(patsubst %,-lua%,$(filter-out 5.4,$(LUA_VERSION)))
B := build/$(FLAVOUR)

SAN_FLAGS_ := -O2
SAN_FLAGS_address := -O1 -fno-omit-frame-pointer -fsanitize=address,undefined -fno-sanitize-recover=all
SAN_FLAGS_thread := -O1 -fno-omit-frame-pointer -fsanitize=thread
SAN_LINK_ := -O2
SAN_LINK_address := -fsanitize=address,undefined
SAN_LINK_thread := -fsanitize=thread
SHARED_SAN_gcc :=
SHARED_SAN_clang := $(if $(SAN),-shared-libsan)

# ---- sources -------------------------------------------------------------------------------

find_c = $(sort $(shell find $(1) -name '*.c' 2>/dev/null))

CORE_ALL := $(call find_c,core)
CORE_SRC := $(foreach f,$(CORE_ALL),$(if $(findstring /test/,$(f)),,$(f)))
BIND_ALL := $(call find_c,lua/src)
# The module also builds without the application layer.
HAS_APP := $(wildcard lua/src/app)
BIND_SRC := $(filter-out lua/src/test/% lua/src/app/test/%,$(BIND_ALL))
LUA_FILES := $(sort $(shell find lua/phub -name '*.lua' 2>/dev/null))
PAGE_FILES := $(wildcard lua/phub/command/console/page/* lua/phub/app/command/console/page/*)
TEMPLATE_FILES := $(wildcard lua/phub/app/command/new/*.in)
CLIENT_FILES := $(addprefix lua/phub/app/gateway/client/,client.js client.d.ts package.json)

obj = $(patsubst %.c,$(B)/obj/%.o,$(1))
BIND_OBJ := $(call obj,$(BIND_SRC))
CORE_OBJ := $(call obj,$(CORE_SRC))
ALL_OBJ := $(CORE_OBJ) $(BIND_OBJ)

# ---- flags ---------------------------------------------------------------------------------

# Asked of pkg-config only when a recipe needs it: `make clean` works on a bare machine.
MSGPACK_PC = $(shell $(PC_PATH) $(PKG_CONFIG) --exists msgpack && echo msgpack || echo msgpack-c)
CORE_PC = libuv $(MSGPACK_PC) libssl libcrypto libxxhash sqlite3 libpq
once = $(eval $(1) := $(2))$($(1))
CORE_CFLAGS = $(call once,CORE_CFLAGS,$(shell $(PC_PATH) $(PKG_CONFIG) --cflags $(CORE_PC)))
CORE_LIBS = $(call once,CORE_LIBS,$(shell $(PC_PATH) $(PKG_CONFIG) --libs $(CORE_PC)) -lmicrohttpd)
GLIB_CFLAGS = $(call once,GLIB_CFLAGS,$(shell $(PC_PATH) $(PKG_CONFIG) --cflags glib-2.0))
GLIB_LIBS = $(call once,GLIB_LIBS,$(shell $(PC_PATH) $(PKG_CONFIG) --libs glib-2.0))
# mimalloc has a malloc, too: after libc's, so that only Lua's memory comes from it (lua/src/values/memory.c).
BIND_LIBS = -lcurl -ljansson -lyajl -lwslay -ledit $(GLIB_LIBS) -lc -lmimalloc
# Empty for a Lua that was installed from its sources, whose headers the compiler finds by itself.
LUA_PC = $(call once,LUA_PC,$(shell PKG_CONFIG='$(PKG_CONFIG)' .ci/find-lua module $(LUA_VERSION)))
ifdef LUA_INCDIR
LUA_CFLAGS := -I$(LUA_INCDIR)
else
LUA_CFLAGS = $(call once,LUA_CFLAGS,$(if $(LUA_PC),$(shell $(PC_PATH) $(PKG_CONFIG) --cflags $(LUA_PC))))
endif

# The reports of sanitizers need lines and no variables, which compiles faster.
CFLAGS ?= $(if $(SAN),-g1,-g)
# Warnings are errors with the compiler that CI uses; another one may warn of more, and builds all the same.
COMPILER_VERSION := $(COMPILER)$(shell $(CC) -dumpversion 2>/dev/null | cut -d. -f1)
WERROR ?= $(if $(filter gcc16,$(COMPILER_VERSION)),-Werror)
# gcc warns of what it does not know once sanitizers have changed the code.
WARN := -Wall -Wextra -Wshadow -Wstrict-prototypes -Wmissing-prototypes \
  $(if $(SAN),$(if $(filter gcc,$(COMPILER)),-Wno-format-truncation -Wno-maybe-uninitialized)) $(WERROR)
BASE_CFLAGS := -std=c23 -D_GNU_SOURCE -fPIC -fno-plt -fvisibility=hidden -pthread $(WARN) \
  $(SAN_FLAGS_$(SAN)) $(if $(CHECKED),-DPH_CHECKED=1) -Icore$(if $(INCLUDES), $(INCLUDES))
LINK := $(SAN_LINK_$(SAN)) -pthread $(LDFLAGS)
# The module is optimised as a whole, which saves 5 % of a call's instructions; LTO= turns that off. The
# module then has objects of its own, so that each of the tests still links in a moment.
LTO ?= $(if $(SAN),,-flto=auto)
MODULE_OBJ := $(patsubst $(B)/obj/%,$(B)/$(if $(LTO),lto,obj)/%,$(CORE_OBJ) $(BIND_OBJ))
ALL_OBJ += $(MODULE_OBJ)

# ---- targets -------------------------------------------------------------------------------

.DEFAULT_GOAL := all
.DELETE_ON_ERROR:
.SECONDARY:
MAKEFLAGS += --no-builtin-rules
SHELL := /bin/bash
# V=1 shows whole commands.
say = @$(if $(V),,echo '  $(1)  $(2)';)$(if $(V),set -x;)

.PHONY: all parallel demo install deb env clean deps FORCE

# The first line of lua/bin/phub names lua5.4, so another interpreter needs a copy of the command.
TREE_BIN := $(if $(filter lua5.4,$(notdir $(LUA))),lua/bin,$(B)/bin)
write_command = install -d '$(1)' && sed "1s|.*|\#!$$(command -v '$(LUA)' || echo '$(LUA)')|" lua/bin/phub \
  > '$(1)/phub' && chmod 755 '$(1)/phub'

all: $(B)/phub/core.so $(TREE_BIN)/phub

# On all cores, unless make was given -j.
parallel: deps
	@$(MAKE) --no-print-directory $(if $(filter -j%,$(MAKEFLAGS)),,-j$(shell nproc)) all

$(B)/bin/phub: FORCE
	@$(call write_command,$(@D))

# ---- what must be installed: one look a run, before anything is compiled --------------------

GOALS := $(or $(MAKECMDGOALS),all)
needed_by = $(if $(filter $(1),$(GOALS)),$(2))
DEPS := $(if $(filter-out clean env format,$(GOALS)),build) $(call needed_by,demo install deb,run) \
  $(call needed_by,deb,deb) $(call needed_by,doc,run doc) $(if $(and $(SAN),$(filter clang,$(COMPILER))),fuzz)
deps:
	@PHUB_DEPS='$(PHUB_DEPS)' CC='$(CC)' LUA='$(LUA)' LUA_VERSION='$(LUA_VERSION)' LUA_INCDIR='$(LUA_INCDIR)' \
	  CFLAGS='$(CFLAGS) $(INCLUDES)' $(PC_PATH) PKG_CONFIG='$(PKG_CONFIG)' PYTHON='$(PYTHON)' .ci/deps $(sort $(DEPS))

# ---- compiling -----------------------------------------------------------------------------

# A change of compiler or flags rebuilds.
BUILT_WITH = $(CC) $(CFLAGS) $(BASE_CFLAGS) $(LINK) $(LTO)
$(B)/flags: FORCE | deps
	@mkdir -p $(@D)
	@echo '$(BUILT_WITH)' | cmp -s - $@ || echo '$(BUILT_WITH)' > $@

$(B)/obj/core/%.o: core/%.c $(B)/flags
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(BASE_CFLAGS) $(CORE_CFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

$(B)/obj/lua/src/%.o: lua/src/%.c $(B)/flags
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(BASE_CFLAGS) -Ilua/src $(CORE_CFLAGS) $(LUA_CFLAGS) $(OWN_CFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

$(B)/lto/%.o: %.c $(B)/flags
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(BASE_CFLAGS) -Ilua/src $(CORE_CFLAGS) $(LUA_CFLAGS) $(OWN_CFLAGS) $(CFLAGS) $(LTO) -MMD -MP -c -o $@ $<

# The program that lua/src/io/program.c runs for each program of phub.os_process is a part of core.so.
KEEPER_SRC := $(call find_c,lua/keeper)
$(B)/keeper: $(KEEPER_SRC) lua/keeper/keeper.h $(B)/flags
	@mkdir -p $(@D)
	$(call say,CC,$@)$(CC) -std=c23 -D_GNU_SOURCE -O2 -s -pthread $(WARN) -o $@ $(KEEPER_SRC)
PROGRAM_OBJ := $(foreach d,obj lto,$(B)/$(d)/lua/src/io/program.o)
$(PROGRAM_OBJ): $(B)/keeper
$(PROGRAM_OBJ): BASE_CFLAGS += --embed-dir=$(B)

# The time of lua/src changes when its folder app is deleted or restored.
ENTRY_OBJ := $(foreach d,obj lto,$(B)/$(d)/lua/src/core.o)
$(ENTRY_OBJ): lua/src
$(ENTRY_OBJ): OWN_CFLAGS = $(if $(HAS_APP),-DLPH_HAS_APP)

GLIB_OBJ := $(foreach d,obj lto,$(addprefix $(B)/$(d)/lua/src/,io/new_files.o io/zones.o modules/json_read.o \
  storage/backup.o strategy/votes.o))
$(GLIB_OBJ): OWN_CFLAGS = $(GLIB_CFLAGS)

$(B)/phub/core.so: $(MODULE_OBJ)
	@mkdir -p $(@D)
	@test -n '$(BIND_OBJ)' || { echo 'make: no C file in lua/src: nothing to link' >&2; exit 1; }
	$(call say,LD,$@)$(CC) -shared -Wl,-z,nodelete $(SHARED_SAN_$(COMPILER)) $(LINK) $(LTO) -o $@.new $^ \
	  -Wl,--as-needed $(LIBRARY_FLAGS) $(CORE_LIBS) $(BIND_LIBS)
	@mv $@.new $@  # at once: programs that run now keep the old one

# ---- running -------------------------------------------------------------------------------

TREE_LUA = $(CURDIR)/lua/?.lua;$(CURDIR)/lua/?/init.lua
TREE_C = $(CURDIR)/$(B)/?.so
IN_TREE = LUA_PATH='$(TREE_LUA);;' LUA_CPATH='$(TREE_C);;'
# Lua prefers a variable such as LUA_PATH_5_4 to LUA_PATH.
VERSION_SUFFIX := _$(subst .,_,$(LUA_VERSION))
unexport LUA_PATH$(VERSION_SUFFIX) LUA_CPATH$(VERSION_SUFFIX)
versioned = $(if $(filter environment%,$(origin $(1)$(VERSION_SUFFIX))),$(1)$(VERSION_SUFFIX))

# DIR: the folder whose files are counted.
# PHUB_LOG keeps the driver's warning about the killed node out of the table on the screen.
demo: all
	@$(IN_TREE) PHUB_LOG=error LUA='$(LUA)' $(LUA) examples/demo/demo.lua $(if $(DIR),'$(subst ','\'',$(DIR))')

# ---- installing ----------------------------------------------------------------------------

LUADIR ?= $(PREFIX)/share/lua/$(LUA_VERSION)
LIBDIR ?= $(PREFIX)/lib/lua/$(LUA_VERSION)
BINDIR ?= $(PREFIX)/bin

# Some distributions' Lua does not search /usr/local.
advise_path = test -n '$(DESTDIR)' || [[ $$($(LUA) -E -e 'print(package.$(1))') == *'$(3)'* ]] || \
  echo "for Lua to find phub there: export $(or $(call versioned,$(2)),$(2))='$(3)$(4);;'"

# The folders of phub in this release, and where earlier ones had those of `app`.
LUA_FOLDERS := $(sort $(notdir $(patsubst %/,%,$(filter %/,$(wildcard lua/phub/*/ lua/phub/app/*/)))))

# A file X.lua of an earlier release would hide X/init.lua. Its other files in LUA_FOLDERS go too.
install: all
	@for f in $(patsubst lua/phub/%/init.lua,phub/%.lua,$(filter lua/phub/%/init.lua,$(LUA_FILES))); do \
	  rm -f '$(DESTDIR)$(LUADIR)'/"$$f" || exit 1; done
	@for f in $(LUA_FILES:lua/%=%) $(CLIENT_FILES:lua/%=%) $(PAGE_FILES:lua/%=%) $(TEMPLATE_FILES:lua/%=%); do \
	  install -D -m 644 "lua/$$f" '$(DESTDIR)$(LUADIR)'/"$$f" || exit 1; done
	@for d in $(LUA_FOLDERS); do test ! -d '$(DESTDIR)$(LUADIR)'/phub/$$d || { \
	  (cd '$(DESTDIR)$(LUADIR)' && find phub/$$d -type f) | while IFS= read -r f; do \
	    test -e "lua/$$f" || rm '$(DESTDIR)$(LUADIR)'/"$$f" || exit 1; done && \
	  find '$(DESTDIR)$(LUADIR)'/phub/$$d -type d -empty -delete; } || exit 1; done
	@install -D -m 755 $(B)/phub/core.so '$(DESTDIR)$(LIBDIR)/phub/core.so'
	@$(call write_command,$(DESTDIR)$(BINDIR))
# LuaRocks moves the files afterwards, and says where they are.
ifndef BY_LUAROCKS
	@echo 'installed in $(DESTDIR)$(LUADIR)/phub, $(DESTDIR)$(LIBDIR)/phub and $(DESTDIR)$(BINDIR)'
	@$(call advise_path,path,LUA_PATH,$(LUADIR)/?.lua,;$(LUADIR)/?/init.lua)
	@$(call advise_path,cpath,LUA_CPATH,$(LIBDIR)/?.so)
endif

deb: deps
	@rockspec/debian/build

# Debian's MkDocs belongs to Debian's Python, which may not be the first in PATH. Browsers search only through a server.
PYTHON ?= /usr/bin/python3
doc: all
	@rm -rf build/doc-source && mkdir -p build/doc-source/commands
	@$(IN_TREE) $(LUA) doc/site/commands.lua build/doc-source/commands
	$(call say,DOC,build/doc)$(PYTHON) -B -X utf8 doc/site/build.py build/doc-source build/doc
	@echo 'open build/doc/index.html, or to search it: python3 -m http.server --bind 127.0.0.1 --directory build/doc'

# For eval in a shell: what is set already stays, the defaults too (a path that ends with ;;).
path_with = $(subst ','\'',$(if $(findstring $(1),$(2)),$(2),$(1);$(patsubst %;;,%;,$(2:=;));))
export_path = $(foreach name,$(1) $(call versioned,$(1)),echo 'export $(name)='\''$(call path_with,$(2),$($(name)))'\';)
env:
	@$(call export_path,LUA_PATH,$(TREE_LUA))
	@$(call export_path,LUA_CPATH,$(TREE_C))
	@echo 'export PATH='\''$(subst ','\'',$(if $(findstring $(CURDIR)/$(TREE_BIN):,$(PATH)),,$(CURDIR)/$(TREE_BIN):)$(PATH))'\'

clean:
	rm -rf build

include spec/tests.mk

-include $(ALL_OBJ:.o=.d)
