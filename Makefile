# The commands of daily work. `make help` lists them; docs/internals/contributing.md explains them.
#
# The build directory lies outside the clone, so dependencies are compiled once for the demo, the tests and later
# clones. Cargo is called with --workspace, because selecting a package changes features and recompiles dependencies.

SHELL := /bin/bash
.SHELLFLAGS := -eu -o pipefail -c
.DEFAULT_GOAL := help

export TESSERA_CACHE ?= $(HOME)/.cache/tessera
export CARGO_TARGET_DIR ?= $(TESSERA_CACHE)/target
# RocksDB is compiled separately, in minutes. Where that is not possible its crate compiles it, in half an hour.
# Only `release` and what depends on it use the optimised library.
rocksdb = $(shell TESSERA_CACHE="$(TESSERA_CACHE)" TESSERA_PROFILE=$(1) storage/rocksdb.sh path)
export TESSERA_PROFILE := dev
release test-git-install: TESSERA_PROFILE := release
ifneq ($(call rocksdb,dev),)
export ROCKSDB_LIB_DIR := $(call rocksdb,dev)
export ROCKSDB_STATIC := 1
release test-git-install: ROCKSDB_LIB_DIR = $(call rocksdb,release)
endif
export RUSTC_WRAPPER ?= $(CURDIR)/tests/rustc.sh
# Named without its folder, because cargo shares no artifact between wrappers with different paths.
ifneq ($(shell clippy-driver --version 2>/dev/null),)
export PATH := $(CURDIR)/tests/lint/bin:$(PATH)
export RUSTC_WORKSPACE_WRAPPER := rustc-with-clippy.sh
export TESSERA_CLIPPY_SETTINGS := $(shell cksum <clippy.toml)
endif
# A development build reads the messages and the console through this link, which tests/freshness.sh points at the
# clone. A program that leaves the clone embeds them.
export TESSERA_CHECKOUT := $(CARGO_TARGET_DIR)/checkout
install package test-git-install: TESSERA_CHECKOUT :=
# Where CI is set, cargo turns incremental compilation off, and then reuses none of our crates from other builds.
export TESSERA_CI ?= $(CI)
unexport CI
# The property tests get the same inputs here and in CI.
export PROPTEST_RNG_SEED ?= 1
# For every command that compiles.
CARGO_FRESH := tests/freshness.sh cargo

TESSERA := $(CARGO_TARGET_DIR)/debug/tessera
RELEASE := $(CARGO_TARGET_DIR)/release/tessera
SIMNET := $(CARGO_TARGET_DIR)/debug/tessera-simnet
# The OHIF viewer as bootstrap unpacks it; without it everything works but the viewer.
VIEWER ?= $(TESSERA_CACHE)/ohif/current/dist
MANUAL ?= $(CURDIR)/target/manual
# Where `make install` puts the program, the viewer and the manual, and which build it installs: release or dev.
PREFIX ?= $(if $(filter 0,$(shell id -u)),/usr/local,$(HOME)/.local)
PROFILE ?= release
PROGRAM ?= $(if $(filter dev,$(PROFILE)),$(TESSERA),$(RELEASE))
# Empty unless the caller names a program, which then is not built.
GIVEN := $(if $(filter file,$(origin PROGRAM)),,$(PROGRAM))
# The processor that `make package` compiles for: x86_64 or aarch64.
ARCH := x86_64
# Options for the demo, the benchmarks, fuzzing and the soak test: make demo ARGS=--once, make demo DATA=/path/to/dicom
ARGS ?=
DATA ?=
# The released commits, oldest first.
RELEASES ?= 8905e2b 35aa1ad fc1cb8f1 dcb9a69c

.PHONY: help build release install install-files manual demo check test test-browser test-network test-release soak \
	check-api compat-fixture bench bench-ingest bench-query bench-fetch bench-ledger bench-join bench-parts bench-failover \
	bench-followers bench-crosswalk bench-recognition bench-consultation bench-backup bench-slots bench-access bench-gateway \
	bench-wan bench-console bench-corrections bench-follow-ups bench-research bench-scale bench-off-site test-upgrade package test-package test-portable test-git-install fuzz \
	test-one test-long qualify cargo lint style clippy doc simnet-alone all-targets campaign long-campaign suite fmt deny bootstrap \
	compilers rocksdb static-checks screenshots bench-cloud bench-keys bench-standby bench-lease bench-film bench-algorithms bench-meeting bench-oversight rehearsal

help: ## List the commands
	@awk -F ':.*## ' '/^[a-z-]+:.*## / { printf "  make %-16s %s\n", $$1, $$2 }' $(firstword $(MAKEFILE_LIST))

build: ## Build the tessera program for development
	@tests/bootstrap.sh build
	$(CARGO_FRESH) build --locked --workspace --bins
	@echo "The program is $(TESSERA)"

release: ## Build the optimised tessera program
	@tests/bootstrap.sh build
	$(CARGO_FRESH) build --locked --release --workspace --bin tessera
	@echo "The program is $(RELEASE)"

install: $(if $(filter dev,$(PROFILE)),build,release) ## Install the program, the viewer and the manual (PREFIX=DIR, PROFILE=dev)
	@tests/bootstrap.sh install
	-@$(MAKE) --no-print-directory manual
	@$(MAKE) --no-print-directory install-files

# The program looks for the viewer and the manual in ../share/tessera, relative to the program.
install-files:
	install -D "$(PROGRAM)" "$(PREFIX)/bin/tessera"
	packaging/connector.sh "$(PREFIX)"
	@if [ -d "$(VIEWER)" ]; then mkdir -p "$(PREFIX)/share/tessera" && rm -rf "$(PREFIX)/share/tessera/viewer" && \
		cp -R "$(VIEWER)/." "$(PREFIX)/share/tessera/viewer"; fi
	@if [ -d "$(MANUAL)" ]; then mkdir -p "$(PREFIX)/share/tessera" && rm -rf "$(PREFIX)/share/tessera/manual" && \
		cp -R "$(MANUAL)/." "$(PREFIX)/share/tessera/manual"; fi
	@case ":$$PATH:" in *":$(PREFIX)/bin:"*) ;; *) echo "Add $(PREFIX)/bin to your PATH." ;; esac

manual: ## Build the manual in target/manual, and check its links
	@tests/bootstrap.sh manual
	packaging/manual/build.sh "$(MANUAL)"

package: ## Build a tarball, a .deb and an .rpm for glibc 2.17 in target/package (ARCH=aarch64, PROFILE=dev, PROGRAM=FILE)
	@tests/bootstrap.sh package
	$(if $(filter file,$(origin PROGRAM)),packaging/portable.sh "$(ARCH)" "$(PROFILE)",PROGRAM="$(PROGRAM)" packaging/build.sh)

test-package: package ## Run the packages outside the checkout, offline and as an ordinary user, up to the first image
	@tests/bootstrap.sh browser
	packaging/check.sh package target/package/*_$$(dpkg --print-architecture).deb
	packaging/check.sh package target/package/*.$$(uname -m).rpm
	packaging/check.sh package target/package/*-$$(uname -m).tar.gz

test-portable: ## Run the demo on glibc 2.17, for x86-64 and emulated ARM64, and open each one's nodes in the other
	@$(MAKE) --no-print-directory package ARCH=x86_64
	@$(MAKE) --no-print-directory package ARCH=aarch64
	packaging/check-portable.sh run target/package/*-{x86_64,aarch64}.tar.gz

test-git-install: ## Install the committed program with cargo, run the demo without npm, then add the console and the viewer
	@tests/bootstrap.sh browser
	packaging/check.sh git

# Optimising the site crate takes minutes, which the tests repay and one demo does not.
demo: ## Run three hospitals and a regulator on this machine (ARGS=--once, DATA=DIR)
	@tests/bootstrap.sh demo
	-@$(MAKE) --no-print-directory manual
	$(if $(wildcard $(TESSERA)),,TESSERA_SINGLE_BUILD=1) $(CARGO_FRESH) build --locked --workspace --bin tessera \
		--config profile.dev.package.tessera-site.opt-level=0
	@if [ -d "$(VIEWER)" ]; then export TESSERA_VIEWER_DIR="$(VIEWER)"; fi; \
	TESSERA_MANUAL_DIR="$(MANUAL)" exec $(TESSERA) demo $(if $(DATA),--data "$(DATA)") $(ARGS)

screenshots: ## Take the pictures in docs/images from the demo
	@tests/bootstrap.sh browser
	$(CARGO_FRESH) build --locked --workspace --bins
	rm -rf target/screenshots
	TESSERA_SHOTS=target/screenshots TESSERA_VIEWER_DIR="$(VIEWER)" node tests/js/screenshots.mjs "$(TESSERA)"
	cp target/screenshots/*.png docs/images/

check: ## Before each commit: formatting, linters and the quick tests
	@tests/bootstrap.sh lint
	@$(MAKE) --no-print-directory style clippy
	@tests/suite.py quick

# Cheap checks come first.
test: ## The gate: linters, the cheap tests, and one real path for each job and recovery
	@tests/stages.sh compilers static-checks+rocksdb clippy suite+campaign

test-one: ## Build and run only the tests whose name contains a text (TEST=tests::supervisor)
	@tests/one.py

test-long: ## All other tests, in the parts that tests/long.toml lists (PART="2 5")
	@tests/bootstrap.sh test
	@$(MAKE) --no-print-directory manual all-targets
	@tests/suite.py long $(PART:%=--part=%) $(ARGS)

qualify: ## Everything that CI leaves out, in resumable stages (ARGS=--table, ARGS="--repeat fuzz seeds")
	@RELEASES="$(RELEASES)" tests/qualify.py $(ARGS)

cargo: ## Run cargo with this file's settings (ARGS="nextest run --workspace crosswalk")
	$(CARGO_FRESH) $(ARGS)

compilers rocksdb:
	@tests/bootstrap.sh $@

# They need no compiler, so RocksDB can compile meanwhile.
static-checks:
	@tests/bootstrap.sh test-tools
	@$(MAKE) --no-print-directory style manual

all-targets:
	$(CARGO_FRESH) build --locked --workspace --all-targets

suite:
	@tests/suite.py gate

campaign:
	@$(call campaign,$(SIMNET) --seeds 1 --twice)

long-campaign:
	@$(call campaign,$(SIMNET) --seed 2 --seeds 19 --twice)

# Runs a campaign of the simulator, and prints its summary or, if it fails, its whole output.
campaign = log="$(TESSERA_CACHE)/campaign.txt"; echo "$(1) > $$log"; \
	if $(1) > "$$log" 2>&1; then tail -n 2 "$$log"; else cat "$$log"; exit 1; fi

test-browser: ## Only the browser tests (Chromium and Playwright)
test-network: ## Only the network fault tests (network namespaces)
test-browser test-network:
	@tests/bootstrap.sh $(@:test-%=%)
	$(CARGO_FRESH) build --locked --workspace --bins
	@tests/suite.py $(@:test-%=%)

test-release: $(if $(GIVEN),,release) ## Check the release build: compatibility, the demo, and that it ignores test switches
	@tests/bootstrap.sh test
	TESSERA_BIN="$(or $(GIVEN),$(RELEASE))" TESSERA_BIN_IS_RELEASE=1 $(CARGO_FRESH) test --locked --workspace --test system -- \
		test_switches:: compatibility:: manual::
	"$(or $(GIVEN),$(RELEASE))" demo --once

test-upgrade: ## Build each release, upgrade a running federation of it node by node, and activate the newer protocols
	@tests/bootstrap.sh test
	@# First, because building a release removes the working tree's program.
	for commit in $(RELEASES); do tests/build-released.sh $$commit; done
	$(CARGO_FRESH) build --locked --workspace --all-targets
	for commit in $(RELEASES); do \
		TESSERA_BIN=$$(tests/build-released.sh $$commit) $(CARGO_TARGET_DIR)/debug/examples/upgrade "$(or $(GIVEN),$(TESSERA))"; \
	done

check-api: ## Compare the library crates' public items with those of the latest release
	@tests/bootstrap.sh api
	tests/freshness.sh tests/api/check.py $(lastword $(RELEASES))

compat-fixture: ## Build a release and rewrite its stored federation for the compatibility test (COMMIT=dcb9a69c)
	@test -n "$(filter $(RELEASES),$(COMMIT))" || { echo "Set COMMIT to one of: $(RELEASES)"; exit 1; }
	@tests/bootstrap.sh test
	released=$$(tests/build-released.sh $(COMMIT)); \
	TESSERA_BIN=$$released TESSERA_COMPAT=$${TESSERA_COMPAT:-write} \
		$(CARGO_FRESH) test --locked --workspace --test system a_federation_of_release_$(COMMIT)

# The 200 seeds must replay exactly and, together, reach every fault and recovery path that the simulator counts.
soak: ## Simulate federations under faults for 8 hours (ARGS="--campaign 30m --core 7 --sites 50")
	@tests/bootstrap.sh compilers
	$(CARGO_FRESH) build --locked --profile soak -p tessera-simnet
	$(CARGO_TARGET_DIR)/soak/tessera-simnet --busy-day 1
	$(CARGO_TARGET_DIR)/soak/tessera-simnet --backfill 100
	$(CARGO_TARGET_DIR)/soak/tessera-simnet --faults false-time --seeds 64
	$(CARGO_TARGET_DIR)/soak/tessera-simnet --faults site-move --seeds 64
	@$(call campaign,$(CARGO_TARGET_DIR)/soak/tessera-simnet --seeds 200 --twice)
	MIMALLOC_ALLOW_LARGE_OS_PAGES=1 $(CARGO_TARGET_DIR)/soak/tessera-simnet $(if $(filter --campaign% --seeds%,$(ARGS)),,--campaign 8h) $(ARGS)

# Each console holds a connection, so the usual limit of 1,024 open files is too low.
rehearsal: $(if $(GIVEN),,$(if $(filter dev,$(PROFILE)),build,release)) ## A county's day on real nodes, compared with the truth (ARGS="--size small --seed 2", PROFILE=dev)
	@tests/bootstrap.sh test
	$(CARGO_FRESH) build --locked --workspace --example rehearsal
	ulimit -Sn hard; TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/rehearsal $(ARGS)

fuzz: ## Fuzz the parsers for ten minutes each (ARGS="--seconds 30 dicom hl7")
	@tests/bootstrap.sh fuzz
	fuzz/run.sh $(ARGS)

# Each benchmark prints its method and hardware; docs/reference/benchmarks.md records the results.
bench-ingest: ## DICOM ingest rate, compared with DCMTK's storescp
bench-query: ## History lookup among a million records
bench-fetch: ## Transfer rate between two nodes on loopback
bench-ledger: ## Commit and certification rates, compared with etcd
bench-join: ## Time for a new node to catch up with a million records
bench-parts: ## Cost per entry of signatures, rules, digest and Merkle log
bench-failover: ## Write outage after the leader is killed
bench-followers: ## Load on the core and propagation delay with 1,000 followers
bench-crosswalk: ## Time and memory of loading a crosswalk of a million rows
bench-backup: ## Full and incremental backups, compared with cp
bench-recognition: ## Order check among a million records, quality check of a 500-slice CT, statistics of a million decisions
bench-consultation: ## Request to worklist, routing among 5,000 experts, worklist pages and memory with 100,000 cases
bench-oversight: ## The regulator's overview and monthly report with 1,000 sites and ten years
bench-corrections: ## Cost of a working copy's check, and time until a correction closes it
bench-follow-ups: ## The due list with 100,000 open follow-ups
bench-ingest bench-query bench-fetch bench-ledger bench-join bench-parts bench-failover bench-followers bench-crosswalk \
	bench-recognition bench-consultation bench-backup bench-corrections bench-follow-ups bench-oversight: release
	@tests/bootstrap.sh $(if $(filter bench-ledger bench-followers,$@),$@,bench)
	$(RELEASE) bench $(@:bench-%=%) $(ARGS)

bench-research: release ## De-identification, compared with gdcmanon; counts of 20 hospitals
	@tests/bootstrap.sh $@
	$(RELEASE) bench research

bench-scale: $(if $(filter dev,$(PROFILE)),build,release) ## Routine operations on an aged node of 5 GB and at a tenth (ARGS="--aged 400"; without images: ARGS="--studies 450000")
	$(PROGRAM) bench scale $(or $(ARGS),--aged 40000)

bench-off-site: release ## The continuous copy's lag, a promotion and restores, with 4 GB of images
	tests/bench-off-site.sh $(RELEASE) --megabytes 4000

bench-access: release ## Policy decision, a history of 200 studies at 20 sites, and time until a policy is in force
	@tests/bootstrap.sh test
	$(CARGO_FRESH) build --locked --workspace --all-targets
	$(RELEASE) bench decision
	TESSERA_BIN="$(RELEASE)" $(CARGO_TARGET_DIR)/debug/examples/bench_access

bench-gateway: release ## C-STORE, C-MOVE, queries and DICOMweb, compared with Orthanc (ARGS="--only store,query --rounds 3")
	@tests/bootstrap.sh bench-gateway
	$(RELEASE) bench gateway --orthanc "$(TESSERA_CACHE)/orthanc-current" $(ARGS)

bench-algorithms: $(if $(filter dev,$(PROFILE)),build,release) ## The time from a complete study until an algorithm has it
	@tests/bootstrap.sh test
	$(CARGO_FRESH) build --locked --workspace --all-targets
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_algorithms

bench-slots: $(if $(filter dev,$(PROFILE)),build,release) ## Another site's free slots on a nearly full day
	$(CARGO_FRESH) build --locked --workspace --example bench_slots
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_slots

bench-cloud: $(if $(filter dev,$(PROFILE)),build,release) ## Rate and memory of listing a DICOMweb archive of 300,000 studies (ARGS=1000000)
	$(CARGO_FRESH) build --locked --workspace --all-targets
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_cloud $(ARGS)

bench-keys: $(if $(filter dev,$(PROFILE)),build,release) ## A first lookup with whole and with shared index keys, at 40 ms round trip
	@tests/bootstrap.sh network
	$(CARGO_FRESH) build --locked --workspace --all-targets
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_keys

bench-standby: $(if $(filter dev,$(PROFILE)),build,release) ## What an idle primary and its standby write in a day
	$(CARGO_FRESH) build --locked --workspace --all-targets
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_standby

bench-lease: $(if $(filter dev,$(PROFILE)),build,release) ## What the renewal of a lease adds to opening a working copy, at 100 ms round trip
	@tests/bootstrap.sh network
	$(CARGO_FRESH) build --locked --workspace --all-targets
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_lease

bench-meeting: $(if $(filter dev,$(PROFILE)),build,release) ## Time until followers show the presenter's slice, at 100 ms round trip
	@tests/bootstrap.sh network
	@tests/bootstrap.sh browser
	$(CARGO_FRESH) build --locked --workspace --all-targets
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_meeting

bench-wan: $(if $(filter dev,$(PROFILE)),build,release) ## Transfers at 10 and 200 Mbit/s with 40 ms round trip, compared with Orthanc (ARGS="--only slow --megabytes 30")
	@tests/bootstrap.sh network
	@tests/bootstrap.sh browser
	$(CARGO_FRESH) build --locked --workspace --example bench_wan
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_wan $(ARGS)

bench-console: $(if $(filter dev,$(PROFILE)),build,release) ## A doctor's and a reader's waits in a browser, and the accuracy of examination names (PROFILE=dev)
	@tests/bootstrap.sh browser
	$(CARGO_FRESH) build --locked --workspace --example bench_console --example bench_reading --example names
	$(CARGO_TARGET_DIR)/debug/examples/names policy/clinical/tests/names/unseen.tsv
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_console
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_reading $(ARGS)

bench-film: $(if $(filter dev,$(PROFILE)),build,release) ## A patient's waits for a cloud film at 2 Mbit/s with 100 ms round trip
	@tests/bootstrap.sh browser
	$(CARGO_FRESH) build --locked --workspace --example bench_film
	TESSERA_BIN="$(PROGRAM)" $(CARGO_TARGET_DIR)/debug/examples/bench_film

bench: bench-slots bench-cloud bench-keys bench-standby bench-lease bench-research bench-algorithms bench-meeting bench-film bench-console bench-corrections bench-follow-ups bench-access bench-gateway bench-wan bench-ingest bench-query bench-fetch bench-ledger bench-join bench-parts bench-failover bench-followers bench-crosswalk bench-recognition bench-consultation bench-backup bench-oversight ## All benchmarks

lint: ## Formatting, linters, house rules and documentation
	@tests/bootstrap.sh lint
	@$(MAKE) --no-print-directory style manual clippy doc simnet-alone
	$(CARGO_FRESH) test --locked --quiet --workspace --test tidy

style:
	cargo fmt --all --check
	tests/lint/run.sh
	@# The house rules call `cargo tree --offline`.
	@cargo fetch --locked --quiet --target "$$(rustc -vV | sed -n 's/^host: //p')"

# It also builds everything that the tests run.
clippy:
	tests/lint/clippy.sh $(CARGO_FRESH) build --locked --workspace --all-targets --features tessera-fuzz/libfuzzer-sys

doc:
	RUSTDOCFLAGS="-D warnings -A rustdoc::private_intra_doc_links" $(CARGO_FRESH) doc --locked --workspace --no-deps --document-private-items --quiet

# The simulator must build without the network and disk features.
simnet-alone:
	$(CARGO_FRESH) check --locked -p tessera-simnet

fmt: ## Format the code
	cargo fmt --all

deny: ## Licences, sources and advisories of the dependencies (needs cargo-deny and, for advisories, a network)
	@if cargo deny --version >/dev/null 2>&1; then cargo deny check; \
	else echo "cargo-deny is missing; install it with: cargo install --locked cargo-deny"; exit 1; fi

bootstrap: ## Install what the tests need and report what is missing
	@tests/bootstrap.sh test
