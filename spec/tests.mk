# The tests and the other checks. The Makefile includes this file; doc/dev/testing.md describes them.
#
#   make test [RUN=files]   the quick suite: C tests and specs of each feature, without a browser or other servers
#   make test-all           also the other tests     make lint     formatting, luacheck, types, layer rules
#   make durations          stores the durations of the last runs, which order the files and select the quick ones
#   make test ONLY=actor    the files whose paths contain one of these words
#   make ctest specs        the two halves of test   make format   clang-format, in place
#   make cppcheck           static analysis of the C sources
#   make check              test under ASan and UBSan, TSan, valgrind (check-asan, check-tsan, check-valgrind)
#   make sim [PROFILE=name] SEEDS=n [SEED=s] [NODES=k] [FAULTS=f] [TRACE=1]   random histories of clusters
#   make sim-profiles [SEEDS=n] [SEED=s]   every profile, with n percent of its share of seeds
#   make sim-scale [SCALE=10:10000 100:10000]   how costs grow with nodes and children; doc/dev/scale.md
#   make year [PHUB_SPEC_SEEDS=n] [PHUB_SPEC_SEED=s] [EVENTS=a,b] [TRACE=1] [SHRINK=seconds]   lives of an application
#   make year-breakages [BREAKAGE=name] [ALL=1]   bugs that those lives have to find
#   make plain [PHUB_SPEC_SEEDS=n] [PHUB_SPEC_SEED=s] [SKIP=a,b] [TRACE=1]   random programs over processes and hubs
#   make moves [PHUB_SPEC_SEEDS=n] [PHUB_SPEC_SEED=s] [SKIP=a,b] [TRACE=1]   graceful moves, as children see them
#   make pairs [SEED=s] [SAMPLE=n]   pairs of events in the life of a child that moves
#   make fuzz SECONDS=n     libFuzzer on what comes from peers (fuzz-smoke, fuzz-corpus)
#   make shapes mixed previous-manual   compatibility with the previous release
#   make bench [N=1000] [AGAINST=revision]   measurements; doc/dev/bench.md
#   make instructions       instruction counts against a stored baseline, which instructions-baseline writes
#   make instructions-http  the same for a real node: the median of five runs
#
# VALGRIND=1 runs the tests of a flavour without SAN under memcheck.

VALGRIND ?=
.PHONY: test test-all durations ctest specs check check-asan check-tsan check-valgrind bench lint lint-types lint-layers cppcheck format objects

DEPS += $(call needed_by,deps test test-all test-programs ctest specs check% bench instructions% year% plain moves,run cmocka test) \
  $(call needed_by,otp,run otp) \
  $(call needed_by,objects fuzz% sim% shapes pairs,cmocka) $(call needed_by,deps mixed% bench instructions-%,run test test-all) \
  $(call needed_by,bench,bench) $(call needed_by,fuzz%,fuzz) $(call needed_by,lint% cppcheck,run lint) \
  $(call needed_by,format,lint) $(call needed_by,check check-valgrind instructions%,valgrind) $(if $(VALGRIND),valgrind)

# ---- sources -------------------------------------------------------------------------------

# Top to bottom: each folder may use those before it, and its tests link with no other.
LAYERS := base wire net cluster proc topic hub storage
CORE_TEST := $(filter-out $(CORE_SRC),$(CORE_ALL))
BIND_TEST := $(filter-out $(BIND_SRC),$(BIND_ALL))
SPECS := $(sort $(shell find spec -name '*_spec.lua'))
ALL_OBJ += $(call obj,$(CORE_TEST) $(BIND_TEST))

# In test/, test_* and bench_* are programs, anything else is help shared by the tests of its folder
# and below.
named = $(foreach f,$(2),$(if $(filter $(1),$(notdir $(f))),$(f)))
is_help = $(filter-out $(call named,test_% bench_%,$(1)),$(1))
TEST_SRC := $(call named,test_%,$(CORE_TEST) $(BIND_TEST))
BENCH_SRC := $(call named,bench_%,$(CORE_TEST) $(BIND_TEST))
TEST ?= $(TEST_SRC)
LAYER ?=
TESTS := $(if $(LAYER),$(filter core/$(LAYER)/%,$(TEST)),$(TEST))

layer_of = $(word 2,$(subst /, ,$(1)))
layer_obj = $(call obj,$(filter core/$(1)/%,$(CORE_SRC)))
help_obj = $(call obj,$(call is_help,$(filter core/$(1)/%,$(CORE_TEST))))
TOP_OBJ := $(call obj,$(filter-out $(LAYERS:%=core/%/%),$(CORE_SRC)))

# ---- linking -------------------------------------------------------------------------------

CMOCKA_LIBS = $(call once,CMOCKA_LIBS,$(shell $(PKG_CONFIG) --libs cmocka))
LUA_LIBS = $(call once,LUA_LIBS,$(if $(LUA_PC),$(shell $(PKG_CONFIG) --libs $(LUA_PC)),-llua))

# The recipe of every test program. $(1): more flags and libraries.
define link
@mkdir -p $(@D)
$(call say,LD,$@)$(CC) $(LINK) -o $@ $(filter %.o,$^) -Wl,--start-group $(filter %.a,$^) -Wl,--end-group \
  $(CORE_LIBS) $(1) $(CMOCKA_LIBS) -lm
endef

$(B)/obj/spec/core/%.o: spec/core/%.c $(B)/flags
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) $(BASE_CFLAGS) $(CORE_CFLAGS) $(CFLAGS) -MMD -MP -c -o $@ $<

# A test's own code takes longer to optimise than to run.
$(call obj,$(TEST_SRC)): private BASE_CFLAGS += -O0

# One archive a layer, made afresh so that a deleted file leaves it.
define layer_rules
$(B)/lib/$(1).a: $(call layer_obj,$(1)) $(call help_obj,$(1))
	@mkdir -p $$(@D); rm -f $$@
	@$(AR) qcs $$@ $$^
endef
$(foreach l,$(LAYERS),$(eval $(call layer_rules,$(l))))
# core/phub.c, with help of core/test/
$(B)/lib/top.a: $(TOP_OBJ) $(call obj,$(call is_help,$(filter core/test/%,$(CORE_TEST))))
	@mkdir -p $(@D); rm -f $@
	@$(AR) qcs $@ $^
$(B)/lib/lua.a: $(BIND_OBJ) $(call obj,$(call is_help,$(BIND_TEST)))
	@mkdir -p $(@D); rm -f $@
	@$(AR) qcs $@ $^

# The archives a test of layer $(1) may use, lowest first.
upto = $(if $(filter $(1),$(LAYERS)),$(call upto_,$(1),$(LAYERS)),$(LAYERS))
upto_ = $(firstword $(2)) $(if $(filter $(1),$(firstword $(2))),,$(call upto_,$(1),$(wordlist 2,99,$(2))))
reverse = $(if $(1),$(call reverse,$(wordlist 2,99,$(1))) $(firstword $(1)))
archives = $(patsubst %,$(B)/lib/%.a,$(call reverse,$(call upto,$(1))))

test_bin = $(patsubst %.c,$(B)/test/%,$(1))
above = $(if $(filter lua/%,$(1)),$(B)/lib/lua.a) $(if $(filter lua/% core/test/%,$(1)),$(B)/lib/top.a)
define test_rule
$(call test_bin,$(1)): $(call obj,$(1)) $(call above,$(1)) $(call archives,$(call layer_of,$(1)))
	$$(call link,$(if $(filter lua/%,$(1)),$$(BIND_LIBS) $$(LUA_LIBS)))
endef
$(foreach t,$(TEST_SRC) $(BENCH_SRC),$(eval $(call test_rule,$(t))))

# .ci/longjmp.c says why TSan needs this library.
SHIM := $(if $(filter thread,$(SAN)),$(B)/longjmp.so)
$(B)/longjmp.so: .ci/longjmp.c $(B)/flags
	@$(CC) -O2 -U_FORTIFY_SOURCE -fPIC -shared -o $@ $<

# ---- running -------------------------------------------------------------------------------

RUN_TESTS = $(IN_TREE) PRELOAD='$(addprefix $(CURDIR)/,$(SHIM))' VALGRIND='$(VALGRIND)' CC='$(CC)' SAN='$(SAN)' \
  LUA='$(LUA)' $(LUA) .ci/test.lua $(B)/log

# These keep saved states in memory on purpose, also on nodes of a release that lacks `storage = false`.
bench instructions instructions-http instructions-baseline: export PHUB_IN_MEMORY = 1
run-upgrade/%: export PHUB_IN_MEMORY = 1
# Likewise, their gateways may lack a secret.
bench instructions instructions-http instructions-baseline: export PHUB_GATEWAY_TRUST_LOCAL = 1
run-upgrade/%: export PHUB_GATEWAY_TRUST_LOCAL = 1

# The files that run by default. .ci/select lists the parts.
PART := $(if $(VALGRIND),valgrind,$(or $(SAN),$(call needed_by,test-all,usual),quick))
SELECTED := $(shell .ci/select $(PART) $(TEST_SRC) $(SPECS))
$(if $(filter 2,$(.SHELLSTATUS)),$(error PART is '$(PART)', but .ci/select has no such part))

# ONLY: an area, such as actor, storage or core/net
ifneq ($(and $(ONLY),$(filter test test-all specs,$(MAKECMDGOALS))),)
with_words = $(strip $(foreach f,$(2),$(if $(strip $(foreach w,$(1),$(findstring $(w),$(f)))),$(f))))
$(foreach word,$(ONLY),$(if $(call with_words,$(word),$(SELECTED)),,$(error ONLY has '$(word)', but the path of no test \
  $(if $(call with_words,$(word),$(TEST_SRC) $(SPECS)),of this run has that; use RUN='$(call with_words,$(word),$(TEST_SRC) $(SPECS))',has that))))
SELECTED := $(call with_words,$(ONLY),$(SELECTED))
endif

# RUN: some C tests and specs only
RUN ?= $(SELECTED)
NOT_TESTS := $(filter-out $(wildcard $(filter %.c %.lua,$(RUN))),$(RUN))
$(if $(NOT_TESTS),$(error RUN names C tests and specs, but these are no such files: $(NOT_TESTS)))
NOT_STANDALONE = $(filter-out $(shell .ci/select standalone $(RUN) $(SPEC)),$(RUN) $(SPEC))
DEPS += $(if $(filter test test-all specs,$(GOALS)),$(if $(NOT_STANDALONE),test-all))

# With LTO, no other program can use the module's objects. The C tests and the linter then share those of the simulator.
SHARED_B := $(if $(LTO),$(B:build/release%=build/checked%),$(B))
MAKE_SHARED = $(MAKE) --no-print-directory $(if $(filter-out $(B),$(SHARED_B)),CHECKED=1)
RUN_PROGRAMS = $(patsubst %.c,$(SHARED_B)/test/%,$(filter %.c,$(RUN)))
.PHONY: test-programs c-programs
test-programs: all $(SHIM)
	+@$(MAKE_SHARED) c-programs RUN='$(RUN)'
c-programs: $(RUN_PROGRAMS)
	@:

FOOTER_quick := make test-all adds the tests with a browser, PostgreSQL or other servers, and the costly ones.
FOOTER_usual := .ci/run adds the linters, the sanitizers and the simulators, and make test PART=slow has the slowest files.
# Builds on all cores, unless make was given -j.
test-all: test
test: deps
	@$(MAKE) --no-print-directory $(if $(filter -j%,$(MAKEFLAGS)),,-j$(shell nproc)) test-programs RUN='$(RUN)'
	@$(if $(filter full,$(PART)),PHUB_SPEC_FULL=1) SPEC_FOOTER='$(if $(filter file,$(origin RUN)),$(FOOTER_$(PART)))' \
	  $(RUN_TESTS) $(RUN_PROGRAMS) $(filter %.lua,$(RUN))

durations:
	@cp $(B)/log/durations.txt spec/durations.txt

check: check-asan check-tsan check-valgrind
check-asan:
	@$(MAKE) --no-print-directory SAN=address test
check-tsan:
	@$(MAKE) --no-print-directory SAN=thread test
check-valgrind:
	@$(MAKE) --no-print-directory VALGRIND=1 test

# C tests: all, or LAYER=base, or TEST=core/base/test/test_buf.c
ctest: $(SHIM) $(call test_bin,$(TESTS))
	@$(RUN_TESTS) $(call test_bin,$(TESTS))

# Specs: all, or SPEC=spec/hub/hub_spec.lua
SPEC ?= $(filter %.lua,$(SELECTED))
specs: all $(SHIM)
	@$(RUN_TESTS) $(SPEC)

# N: the largest number of children; ONLY: some of the sections, by name (spec/bench/main.lua)
N ?= 100000
ONLY ?=
# AGAINST: a revision whose nodes run each section too. It is built from the history, with the flags of this tree.
AGAINST ?=
AGAINST_COMMIT = $(or $(shell git rev-parse -q --verify '$(AGAINST)^{commit}'),$(error AGAINST: no revision '$(AGAINST)'))
AGAINST_TREE := $(if $(AGAINST),build/against/$(AGAINST_COMMIT))
bench: all $(call test_bin,$(BENCH_SRC)) $(AGAINST_TREE:=/Makefile)
	@$(if $(AGAINST),$(MAKE) --no-print-directory -C $(AGAINST_TREE) AGAINST= B=build/release LTO='$(LTO)' all)
	@$(IN_TREE) LUA='$(LUA)' N='$(N)' ONLY='$(ONLY)' BENCH_BIN='$(B)/test' AGAINST='$(AGAINST)' \
	  AGAINST_TREE='$(abspath $(AGAINST_TREE))' $(LUA) spec/bench/main.lua
build/against/%/Makefile:
	@rm -rf $(@D).new; mkdir -p $(@D).new
	@git archive $* | tar -x -C $(@D).new
	@mv $(@D).new $(@D)

# Counts are comparable only if all of this is the same. ONLY: some of the operations (spec/instructions/operations.lua).
COUNTED_BUILD = $(strip $(shell uname -m) $(COMPILER_VERSION) $(FLAVOUR) $(LTO) $(filter-out -g%,$(CFLAGS)) \
  $(wordlist 1,2,$(shell $(LUA) -v)))
.PHONY: instructions instructions-http instructions-baseline
$(B)/instructions/interpreter: spec/instructions/interpreter.c | all
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) -O2 $(LUA_CFLAGS) -Wl,-E -o $@ $< $(LUA_LIBS)
$(B)/instructions/strcmp.so: spec/instructions/strcmp.c | all
	@mkdir -p $(@D)
	$(call say,CC,$<)$(CC) -O2 -fPIC -shared -o $@ $<

instructions-http: ONLY = http
instructions instructions-http instructions-baseline: all $(B)/instructions/interpreter $(B)/instructions/strcmp.so
	@$(IN_TREE) LUA='$(LUA)' $(LUA) spec/instructions/main.lua $(if $(filter %-baseline,$@),record,check) \
	  '$(COUNTED_BUILD)' $(B)/instructions $(ONLY)

# ---- checking ------------------------------------------------------------------------------

HEADERS := $(sort $(shell find core lua/src -name '*.h' 2>/dev/null))
C_FILES := $(CORE_ALL) $(BIND_ALL) $(HEADERS) $(KEEPER_SRC) lua/keeper/keeper.h
LUA_CHECKED := $(sort $(wildcard lua/bin/phub lua spec examples doc/site/*.lua .ci/*.lua .luacheckrc))

# The checks that need no build come first.
lint: deps
	@echo '  clang-format'; clang-format --dry-run -Werror $(C_FILES)
	@echo '  luacheck'; luacheck --quiet --no-color $(LUA_CHECKED)
	@$(LUA) .ci/lua_layers.lua
	@$(LUA) .ci/replay_rules.lua
	@$(MAKE) --no-print-directory lint-types lint-layers
lint-types:
	@echo '  lua-language-server'; LUA='$(LUA)' .ci/luals
lint-layers: all
	+@$(MAKE_SHARED) product-objects
	@echo '  layers'; $(LUA) .ci/layers.lua $(SHARED_B)/obj $(B)/phub/core.so -- $(C_FILES)
.PHONY: product-objects
product-objects: $(CORE_OBJ) $(BIND_OBJ)
	@:

cppcheck: deps
	@mkdir -p $(B)/cppcheck; cppcheck --quiet --error-exitcode=1 --std=c11 \
	  --cppcheck-build-dir=$(B)/cppcheck \
	  --enable=warning,performance,portability --inline-suppr --suppress=missingIncludeSystem \
	  --suppress=legacyUninitvar \
	  -D_GNU_SOURCE -DLUA_VERSION_NUM=504 -Icore -Ilua/src -j 2 $(CORE_SRC) $(BIND_SRC)

format: deps
	@clang-format -i $(C_FILES)

# ---- fuzzing -------------------------------------------------------------------------------

# Five libFuzzer programs (spec/core/fuzz), under ASan and UBSan, each for SECONDS, from a corpus that
# is recorded from the traffic of a cluster in memory. What one finds is in build/fuzz/found, and what
# it learns in build/fuzz/learnt; FUZZ=node: one of them only. fuzz-smoke: in CI.
FUZZ ?= frame value handshake tls node
SECONDS ?= 60
FUZZ_FLAVOUR := B=build/fuzz CC=clang-22 SAN=address CFLAGS='-g1 -fsanitize=fuzzer-no-link'
FUZZ_SRC := $(call find_c,spec/core/fuzz)
FUZZ_HELP := $(filter-out spec/core/fuzz/fuzz_% %/record.c %/shapes.c,$(FUZZ_SRC))
C_FILES += $(FUZZ_SRC) $(wildcard spec/core/fuzz/*.h)
ALL_OBJ += $(call obj,$(FUZZ_SRC))
.PHONY: fuzz fuzz-smoke fuzz-corpus fuzz-programs

FUZZ_PARTS := $(call obj,$(FUZZ_HELP)) $(call archives,hub)
$(B)/fuzz_%: $(B)/obj/spec/core/fuzz/fuzz_%.o $(FUZZ_PARTS)
	$(call link,-fsanitize=fuzzer)
$(B)/record $(B)/shapes: $(B)/%: $(B)/obj/spec/core/fuzz/%.o $(FUZZ_PARTS)
	$(link)

fuzz-programs: $(B)/record $(foreach f,$(FUZZ),$(B)/fuzz_$(f))
fuzz-corpus:
	@$(MAKE) --no-print-directory $(FUZZ_FLAVOUR) fuzz-programs
	@rm -rf build/fuzz/corpus; mkdir -p build/fuzz/corpus
	@build/fuzz/record build/fuzz/corpus
fuzz: fuzz-corpus
	@spec/core/fuzz/run.sh $(SECONDS) $(FUZZ)
fuzz-smoke:
	@$(MAKE) --no-print-directory fuzz SECONDS=10

# ---- the previous release ------------------------------------------------------------------

# Do all messages keep the shapes that they have in the last release?
.PHONY: shapes
shapes: $(B)/shapes
	@$(B)/shapes

# Nodes of the last release, built from the history, and of this tree replace one another under load.
RELEASED := $(shell sed -n 's/.define PH_RELEASED "\(.*\)"/\1/p' core/wire/proto.h)
# Each script of a folder `upgrade` gets that tree as its argument. ONLY: some of the scripts, by name. JOBS of them run
# at a time, each with its own folder of node names.
UPGRADE_SCRIPTS := $(wildcard spec/upgrade/*.lua spec/app/upgrade/*.lua)
UPGRADES := $(sort $(basename $(notdir $(UPGRADE_SCRIPTS))))
.PHONY: mixed previous previous-manual $(UPGRADES:%=run-upgrade/%)
previous: build/released/$(RELEASED)/build/release/phub/core.so
mixed: all previous
	$(foreach name,$(filter-out $(UPGRADES),$(ONLY)),$(error ONLY has '$(name)', but the scripts are: $(UPGRADES)))
	@$(MAKE) --no-print-directory --keep-going --output-sync $(if $(filter -j%,$(MAKEFLAGS)),,-j$(or $(JOBS),3)) \
	  $(addprefix run-upgrade/,$(or $(ONLY),$(UPGRADES)))
$(UPGRADES:%=run-upgrade/%): run-upgrade/%:
	@export XDG_RUNTIME_DIR="$$(mktemp -d)"; trap 'rm -rf "$$XDG_RUNTIME_DIR"' EXIT; \
	  $(IN_TREE) $(LUA) $(filter %/$*.lua,$(UPGRADE_SCRIPTS)) build/released/$(RELEASED) </dev/null
# The manual and the examples of that release, on this tree. FILES: only these of its specs.
previous-manual: all previous
	+@$(IN_TREE) $(LUA) .ci/previous_manual.lua build/released/$(RELEASED) $(FILES) </dev/null
build/released/%/build/release/phub/core.so:
	@mkdir -p build/released/$*
	@git archive $* | tar -x -C build/released/$*
	@$(MAKE) --no-print-directory -C build/released/$* B=build/release LTO= CFLAGS=-Og WERROR= all

# ---- simulating ----------------------------------------------------------------------------

# Histories of seeds SEED, SEED + 1, ... (default: drawn), SEEDS of them, of NODES nodes and FAULTS faults
# each (0: as the profile says). PROFILE: what may happen (spec/core/sim/profiles.c). TRACE=1: of one
# seed all that happens. WORKERS=1: one process instead of two.
SEEDS ?= 100
SEED ?= $(call once,SEED,$(shell od -An -N4 -tu4 /dev/urandom | tr -d ' '))
NODES ?= 0
FAULTS ?= 0
PROFILE ?= default
TRACE ?=
$(if $(filter command line,$(origin WEATHER)),$(error WEATHER has no effect. Choose the faults with PROFILE=name))
SIM_SRC := $(filter-out %/scale.c,$(call find_c,spec/core/sim))
C_FILES += $(SIM_SRC) $(wildcard spec/core/sim/*.h)
ALL_OBJ += $(call obj,$(SIM_SRC))
.PHONY: sim

$(B)/sim: $(call obj,$(SIM_SRC)) $(call archives,hub)
	$(link)

sim: $(B)/sim
	@echo "seeds from $(SEED)"
	@TRACE='$(TRACE)' $(B)/sim $(PROFILE) $(SEED) $(SEEDS) $(NODES) $(FAULTS)

.PHONY: sim-profiles
sim-profiles: $(B)/sim
	@echo "seeds from $(SEED)"
	@$(B)/sim profiles $(SEED) $(SEEDS)

# All pairs of events for the configuration that SEED selects, and SAMPLE pairs for each configuration.
SAMPLE ?= 600
.PHONY: pairs
pairs: $(call test_bin,core/hub/children/test/test_pairs.c)
	@echo "seed $(SEED)"
	@ALL_PAIRS=$(SEED) $<
	@PHUB_SPEC_SEED=$(SEED) SAMPLE=$(SAMPLE) $<

# Random scenarios of processes, servers and supervisors, on phub and on Erlang/OTP (spec/otp/comparison).
.PHONY: otp
otp: all
	@echo "seeds from $(SEED)"
	@$(IN_TREE) $(LUA) spec/otp/comparison/run.lua $(SEED) $(SEEDS)

# Generated lives of an application, on simulated nodes (spec/app/year).
.PHONY: year year-breakages
year: all
	@$(IN_TREE) $(foreach v,SEED SEEDS,$(if $(filter command line,$(origin $(v))),PHUB_SPEC_$(v)='$($(v))')) \
	  $(LUA) spec/app/year/main.lua
year-breakages: all
	@$(IN_TREE) $(LUA) spec/app/year/breakages/main.lua

# Generated programs over the API of processes and hubs, and graceful moves, on simulated nodes
# (spec/plain, spec/moves).
ASAN_LIBRARY = $(if $(filter clang,$(COMPILER)),libclang_rt.asan-$(shell uname -m).so,libasan.so)
UNDER_ASAN = PHUB_MALLOC=libc ASAN_OPTIONS=detect_leaks=0 UBSAN_OPTIONS=halt_on_error=1:print_stacktrace=1 \
  LD_PRELOAD=$(shell $(CC) -print-file-name=$(ASAN_LIBRARY))
.PHONY: plain moves
plain moves: all
	@$(IN_TREE) $(foreach v,SEED SEEDS,$(if $(filter command line,$(origin $(v))),PHUB_SPEC_$(v)='$($(v))')) \
	  $(if $(filter address,$(SAN)),$(UNDER_ASAN)) $(LUA) spec/$@/main.lua

# What a cluster costs, and how that grows: a row for each NODES:CHILDREN of SCALE (doc/dev/scale.md)
SCALE ?= 10:10000 100:10000 300:10000 1000:10000 10:1000000
SCALE_OBJ := $(call obj,spec/core/sim/scale.c)
C_FILES += spec/core/sim/scale.c
ALL_OBJ += $(SCALE_OBJ)
.PHONY: sim-scale
$(B)/scale: $(SCALE_OBJ) $(call archives,hub)
	$(link)
sim-scale: $(B)/scale
	@$(B)/scale $(SCALE)

# Each deliberate breakage of the core (core/base/broken.h) is found, by histories or by the C test that
# spec/core/sim/broken.c names. BREAKAGE: one of them only.
BREAKAGE ?=
BREAKAGE_TESTS = $(shell grep -o 'core/[a-z0-9/]*/test_[a-z0-9_]*' spec/core/sim/broken.c)
.PHONY: sim-breakages
sim-breakages:
	@$(MAKE) --no-print-directory B=build/broken CFLAGS='-g -DPH_BREAKABLE' build/broken/sim \
	  $(addprefix build/broken/test/,$(BREAKAGE_TESTS))
	@build/broken/sim breakages $(BREAKAGE)

# ---- building ahead ------------------------------------------------------------------------

# Compiles everything, tests, fuzzers and simulator too, and links nothing. (Here, since make reads
# what a target needs at once, and ALL_OBJ is complete only now.)
objects: $(filter $(B)/obj/%,$(ALL_OBJ))
