.DEFAULT_GOAL := help
.PHONY: help build release run test test-long test-apptier test-root race fuzz bench pgo sim docs soak chaos outages applications clients programs seeds proof peers

help: ## Show this list
	@grep -hE '^[a-z-]+:.*##' $(MAKEFILE_LIST) | awk -F':.*## ' '{printf "  make %-12s %s\n", $$1, $$2}'

build: ## Build bin/cached, static
	CGO_ENABLED=0 go build -trimpath -o bin/cached ./cmd/cached

release: ## Write archives, Debian packages, module lists and sums to dist/
	deploy/release.sh

run: ## Run a node on 127.0.0.1:6379
	go run ./cmd/cached

# Runs some tests, prints the outcome, and fails when there were none.
SOME = go run ./tests/run

test: ## Run the tests, lint included (what README says)
	go test ./...

test-long: ## Run the tests that take long, and all rounds of the others
	$(SOME) long -timeout 30m

test-apptier: ## Run the tests of the example application, which ./... leaves out
	$(SOME) $$(find cmd/apptier -name '*_test.go' -exec dirname {} ';' | sort -u | sed 's|^|./|')

test-root: ## Run the tests that need root: clusters whose network is cut
	$(SOME) root -timeout 30m

race: ## The same under the race detector
	go test -race -timeout 20m ./...

fuzz: ## Fuzz each parser for 30 s
	@targets=$$(grep -rlE '^func Fuzz' --include=*_test.go . | xargs -r -n1 dirname | sort -u); \
	test -n "$$targets" || { echo 'no parser is fuzzed'; exit 1; }; \
	for target in $$targets; do \
	  for f in $$(grep -hoE '^func Fuzz[A-Za-z0-9_]+' $$target/*_test.go | awk '{print $$2}'); do \
	    echo "== $$target $$f"; go test $$target -run '^$$' -fuzz "^$$f$$" -fuzztime 30s || exit 1; done; done

# What Debian calls the servers that ours is compared with, those that run beside it, promtool and a browser, and the applications that run on it.
PEERS = redis-server redis-tools memcached prometheus chromium postgresql haproxy nginx
# Newer ones than Debian's, from conda-forge, each in a folder of its own.
NEWER = redis-server valkey-server
APPLICATIONS = python3-celery python3-redis python3-rq python3-django-redis python3-channels-redis ruby-sidekiq rspamd

peers: ## Install the servers and applications that tests and benchmarks run (Debian)
	@policy=/usr/sbin/policy-rc.d; test -e $$policy || { trap "rm -f $$policy" EXIT; printf '#!/bin/sh\nexit 101\n' >$$policy && chmod 755 $$policy; }; : Debian starts none of them; \
	for group in "$(PEERS)" "$(APPLICATIONS)"; do dpkg -s $$group >/dev/null 2>&1 || \
	  { apt-get update -qq && apt-get install -y -qq --no-install-recommends $$group >/dev/null; } || failed="$$failed $$group"; done; \
	command -v micromamba >/dev/null && for program in $(NEWER); do \
	  micromamba create -y -q -p "$${XDG_CACHE_HOME:-$$HOME/.cache}/cached-peers/$$program" -c conda-forge $$program >/dev/null || failed="$$failed newer $$program"; done; \
	test -z "$$failed" || { echo "not installed, tests that need them will skip:$$failed"; exit 1; }

bench: ## Measure against Redis and memcached, interleaved, as root; writes docs/benchmarks.md
	go run ./tests/bench

pgo: ## Profile the server under the loads of the benchmark, for the compiler
	go run ./tests/bench -pgo cmd/cached/default.pgo

sim: ## Rewrite the hit ratios in docs/eviction.md from the traces in $CACHED_TRACES
	go run ./eviction/sim/hitratios

docs: ## Regenerate derived documents
	go generate ./...

soak: ## Long memory and hostile-input runs, times under locks, random tests with new seeds
	TESTS=soak $(SOME) -timeout 60m ./server/store ./tests/...

chaos: ## Kill, stop, cut and roll real clusters under load: CHAOS=200 runs, for CHAOS_MINUTES=120 at most
	CHAOS=$${CHAOS:-200} CHAOS_MINUTES=$${CHAOS_MINUTES:-120} $(SOME) -timeout 150m -run 'TestChaos|TestFailover' -v ./tests/chaos

outages: ## Measure how long writes stop while a node or a link fails: OUTAGES=20 times each of OUTAGES_FAULTS="kill stop isolate direction link"
	OUTAGES=$${OUTAGES:-20} $(SOME) -timeout 150m -run TestOutages -v ./tests/chaos

applications: ## Run Celery, Sidekiq, RQ, rspamd, Django and channels on a cluster while its leader is killed; go-redis's own tests
	$(SOME) applications -timeout 20m

clients: ## Run go-redis's own tests, on one server and on a cluster, as root
	$(SOME) clients -timeout 20m

programs: ## Compare PROGRAMS=50000 random Lua programs with gopher-lua and Redis, from SEED=1 on
	CACHED_SEED=$${SEED:-1} CACHED_PROGRAMS=$${PROGRAMS:-50000} go test -count=1 -timeout 150m -run TestProgramsDoAs -v ./server/script

seeds: ## Simulate clusters, SEEDS=20000 of them from SEED=1 on: what fails comes again by its seed
	SEED=$${SEED:-1} SEEDS=$${SEEDS:-20000} $(SOME) -timeout 150m -run TestSimulationIsDeterministic -v ./tests/chaos

proof: ## Read-through under kills: the race for PROOF=60s in each of its forms, the stampedes 20 times
	TESTS=long PROOF=$${PROOF:-60s} $(SOME) -timeout 60m -v ./tests/readthrough
