.DEFAULT_GOAL := help
.PHONY: help build release run check test test-long test-apptier test-root test-platform platform-tools race race-long fuzz bench pgo sim docs soak chaos outages applications events sentinel clients programs seeds model proof peers differential writerules settings migration matrix

help: ## Show this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  make %-14s %s\n", $$1, $$2}'

# The profile is not named default.pgo, because go would then compile every package twice for ./...
PROFILE = cmd/cached/cpu.pgo

build: ## Build a static binary with profile-guided optimization, bin/cached
	CGO_ENABLED=0 go build -trimpath -pgo=$(PROFILE) -o bin/cached ./cmd/cached

release: ## Build archives, Debian packages, SBOMs and checksums in dist/
	deploy/release.sh

run: ## Run a node on 127.0.0.1:6379
	go run ./cmd/cached

# Runs some tests, prints the outcome, and fails when there were none.
SOME = go run ./tests/internal/run

check: ## Run the linters, the fast tests that the change affects, and the race detector on changed packages (BASE=origin/main)
	packages=$$(.ci/affected) && go test $$packages
	packages=$$(.ci/affected --direct) && .ci/race -short -timeout=30m $$packages
	.ci/lint

test: ## Run the fast tests and lint checks
	go test ./...

test-long: ## Run the long tests, with a sample of the generated cases (NIGHTLY=1 runs all)
	$(SOME) long -timeout 30m

test-apptier: ## Run the tests of the example application, including the long ones
	TESTS=long $(SOME) -timeout 30m ./cmd/apptier/...

test-root: ## Run the network partition tests (requires root)
	$(SOME) root -timeout 30m

test-platform: $(if $(BINARY),,build) ## Test the package, Compose, a memory limit and the chart under real supervisors (requires root; RUN=pattern, BINARY=path)
	TESTS=platform BINARY="$(abspath $(or $(BINARY),bin/cached))" $(SOME) -count 1 -timeout 90m -run '$(or $(RUN),.)' -v ./tests/platform

race: ## Run the tests with the race detector
	go test -race -timeout 20m ./...

# Packages run one at a time, because clusters that lack CPU time hold elections. The timeout applies to each package.
race-long: ## Run the fast and long tests with the race detector, except measurements (PACKAGES=./...)
	TESTS=long .ci/race -count=1 -p=1 -timeout=120m $(or $(PACKAGES),./...)

# By default, Go minimizes each input that adds coverage for up to a minute, which can use all of FUZZTIME.
fuzz: ## Fuzz each parser (FUZZTIME=30s)
	@targets=$$(grep -rlE '^func Fuzz' --include=*_test.go . | xargs -r -n1 dirname | sort -u); \
	test -n "$$targets" || { echo 'no fuzz targets found'; exit 1; }; \
	for target in $$targets; do \
	  for f in $$(grep -hoE '^func Fuzz[A-Za-z0-9_]+' $$target/*_test.go | awk '{print $$2}'); do \
	    echo "== $$target $$f"; go test $$target -run '^$$' -fuzz "^$$f$$" -fuzztime $${FUZZTIME:-30s} -fuzzminimizetime 100x || failed="$$failed $$target:$$f"; done; done; \
	test -z "$$failed" || { echo "failed fuzz targets:$$failed"; exit 1; }

# What Debian calls the servers that ours is compared with, those that run beside it, promtool, a browser and Spin, and the applications that run on it.
PEERS = redis-server redis-tools prometheus chromium postgresql haproxy nginx gdnsd systemd nftables e2fsprogs btrfs-progs spin gcc libc6-dev
# Programs that Debian lacks or has only in older versions. Each is installed from conda-forge in its own directory.
NEWER = redis-server valkey-server kubernetes-helm
APPLICATIONS = python3-celery python3-redis python3-rq python3-django-redis python3-channels-redis ruby-sidekiq rspamd php-cli php-redis php-symfony-cache php-predis
APPLICATIONS += ruby-railties ruby-activejob ruby-redis-actionpack ruby-webrick php-laravel-framework
# redis-rb 5 is unpacked from Debian 13 into its own directory, because Sidekiq 6 needs version 4.
APPLICATIONS += mmdebstrap debian-archive-keyring
PEERS_DIR = $${XDG_CACHE_HOME:-$$HOME/.cache}/cached-peers

peers: ## Install the servers and applications used by tests and benchmarks (Debian)
	@policy=/usr/sbin/policy-rc.d; test -e $$policy || { trap "rm -f $$policy" EXIT; printf '#!/bin/sh\nexit 101\n' >$$policy && chmod 755 $$policy; }; : Debian starts none of them; \
	for group in "$(PEERS)" "$(APPLICATIONS)"; do dpkg -s $$group >/dev/null 2>&1 || \
	  { apt-get update -qq && apt-get install -y -qq --no-install-recommends $$group >/dev/null; } || failed="$$failed $$group"; done; \
	command -v micromamba >/dev/null && for program in $(NEWER); do \
	  micromamba create -y -q -p "$(PEERS_DIR)/$$program" -c conda-forge $$program >/dev/null || failed="$$failed newer $$program"; done; \
	( mkdir -p "$(PEERS_DIR)/npm" && cp tests/applications/testdata/package*.json "$(PEERS_DIR)/npm" && cd "$(PEERS_DIR)/npm" && \
	  npm ci --ignore-scripts --no-audit --no-fund >/dev/null && cp package-lock.json node_modules/.installed-lock ) || failed="$$failed npm packages"; \
	gems="$(PEERS_DIR)/redis-rb"; test -d "$$gems/usr/share/doc/ruby-redis" || \
	  { rm -rf "$$gems" && mmdebstrap --quiet --variant=extract --include=ruby-redis trixie "$$gems"; } || failed="$$failed redis-rb 5"; \
	test -z "$$failed" || { echo "installation failed; tests that need these packages will be skipped:$$failed"; exit 1; }

platform-tools: ## Install the programs that test-platform needs (Debian, micromamba)
	apt-get update -qq && apt-get install -y -qq --no-install-recommends mmdebstrap debian-archive-keyring qemu-system-x86 e2fsprogs >/dev/null
	micromamba create -y -q -p "$(PEERS_DIR)/kubernetes" -c conda-forge etcd kubernetes-server=1.34 kubernetes-helm >/dev/null

bench: ## Benchmark against other servers and update docs/reference/performance.md (requires root)
	go run ./tests/bench

pgo: ## Regenerate the CPU profile for profile-guided optimization (requires root; BINARY=path skips the build)
	go run ./tests/bench -pgo $(PROFILE) $(if $(BINARY),-cached $(BINARY))

sim: ## Update the hit ratios in docs/reference/hit-ratios.md from the traces in $CACHED_TRACES
	go run ./eviction/sim/hitratios

docs: ## Update the generated documentation
	go generate ./...

# Packages run one at a time, because server/store measures lock hold times. The timeout applies to each package.
soak: ## Run the soak tests: memory, hit ratios, malformed input, lock hold times, wakeups and new random seeds
	$(SOME) soak -p 1 -timeout 80m

chaos: ## Inject faults into real clusters under load (CHAOS=200 runs, CHAOS_MINUTES=120 limit)
	CHAOS=$${CHAOS:-200} CHAOS_MINUTES=$${CHAOS_MINUTES:-120} $(SOME) -timeout 150m -run 'TestChaos|TestFailover' -v ./tests/chaos

DURATION ?= 15m
GENERATED = TESTS=long DURATION=$(DURATION) $(SOME) -timeout 0 -v ./tests/$@

differential: ## Compare generated commands with Redis 8 (DURATION=15m)
	$(GENERATED)

writerules: ## Check that every write path obeys ACLs, quotas and the other rules (DURATION=15m)
	$(GENERATED)

settings: ## Change every setting on a standalone node and in a cluster (DURATION=15m)
	$(GENERATED)

migration: ## Migrate generated commands from Redis 8, with failovers and interruptions (DURATION=15m)
	TESTS=long DURATION=$(DURATION) $(SOME) -timeout 0 -v -run TestGeneratedMigrations ./tests/migration

matrix: ## Compare the memory that large requests take with the record (MATRIX=record raises the record instead)
	go test -count=1 -timeout 40m -v -run TestMemoryMatrix ./tests/limits -matrix $${MATRIX:-check}

outages: ## Measure write downtime per machine fault (requires root; OUTAGES=2 runs, OUTAGES_FAULTS="hungDisk slowNode")
	OUTAGES=$${OUTAGES:-2} $(SOME) -timeout 150m -run TestOutages -v ./tests/chaos

applications: ## Test the examples, clients and frameworks in docs/develop
	$(SOME) applications -timeout 20m

events: ## Run clients in four languages through every fault, and print the outcomes (requires root; BINARY=path, RUN=pattern)
	TESTS=applications NIGHTLY=1 $(if $(BINARY),CACHED_BIN="$(abspath $(BINARY))") $(SOME) -timeout 40m -run 'TestEvents/$(RUN)' -v ./tests/applications

sentinel: ## Test Sentinel clients under each fault, and compare with Redis 8 (requires root; SENTINEL_RUNS=3)
	TESTS=applications SENTINEL_RUNS=$${SENTINEL_RUNS:-3} $(SOME) -timeout 60m -run TestSentinelFaults -v ./tests/applications

clients: ## Run the go-redis test suite against a node and a cluster (requires root)
	$(SOME) clients -timeout 20m

programs: ## Compare results of random Lua programs with gopher-lua and Redis (PROGRAMS=50000, first SEED=1)
	CACHED_SEED=$${SEED:-1} CACHED_PROGRAMS=$${PROGRAMS:-50000} go test -count=1 -timeout 150m -run TestProgramsDoAs -v ./server/script

seeds: ## Run deterministic cluster simulations (SEEDS=20000 runs, first SEED=1)
	SEED=$${SEED:-1} SEEDS=$${SEEDS:-20000} $(SOME) -timeout 150m -run TestSimulationIsDeterministic -v ./tests/chaos

model: ## Check the Spin models of the commit path and the leases
	TESTS=long $(SOME) -v ./tests/model

proof: ## Test read-through races (PROOF=60s each) and stampedes (20 runs) while killing nodes
	TESTS=long PROOF=$${PROOF:-60s} $(SOME) -timeout 60m -v ./tests/readthrough
