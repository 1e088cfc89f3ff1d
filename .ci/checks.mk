# The remaining stages of CI and the release check, the random tests that run for as long as you like, and the benchmarks.
# The Makefile includes this file.

ROUNDS    ?= 10
BUSY      ?= 2
DURATION  ?= 1h
SEED      ?=
SCENARIOS ?= 2000
FUZZTIME  ?= 60s
BENCH     ?=

.PHONY: test-rest test-long test-user test-bare packages-without-race race long stress chaos site-test explore fuzz bench growth

##@ Other ways to run the tests

# The chaos tests are few but long, so they start first. Two packages at a time keep the processors busy, and more would starve the agents.
test-rest: bin/skipped-tests servers build ## run the tests that the last "make test" has skipped, and fail if one is skipped again
	@LONG=1 $(TESTRUN) -rerun bin/skipped-tests -forbid-skips -- $(TESTFLAGS) -p 2 -timeout 1h ./cmd/chaos

bin/skipped-tests:
	@echo '$@ is missing; run "make test" first' >&2; exit 1

test-long: test-all

TEST_AS_NOBODY = sh .ci/user '$(GO)' make test GO='$(GO)' PKGS='$(PKGS)' RUN='$(value RUN)'

test-user: postfix ## as root, run "make test" as the user nobody
	@$(TEST_AS_NOBODY)

test-bare: ## the same, as on a host without Postfix and the other servers
	@sh .ci/without-servers $(TEST_AS_NOBODY)

# This prints the packages that test-race leaves out; see .ci/run.
packages-without-race:
	@echo $(filter-out $(RACE_PKGS),$(shell $(GO) list $(PKGS)))

race: servers build ## run all tests with the race detector, also the long and end-to-end ones that test-race leaves out
	@LONG=1 CGO_ENABLED=1 $(TESTRUN) -- -race $(TESTFLAGS) -p 3 -timeout 2h $(PKGS)

long: servers build ## run all tests at full size, one package at a time (several hours)
	@LONG=1 FULL=1 $(TESTRUN) -- $(TESTFLAGS) -p 1 -parallel 2 -timeout 0 $(PKGS)

stress: postfix build ## repeat "make test" ROUNDS (10) times beside BUSY (2) busy loops
	@$(TESTRUN) -rounds $(ROUNDS) -busy $(BUSY) -- $(TESTFLAGS) $(PKGS)

##@ Random faults and inputs

# See cmd/chaos/doc.go for the other settings.
chaos: ## run five agents under random faults for DURATION (1h); SEED repeats a run
	CHAOS_DURATION=$(DURATION) CHAOS_SEED=$(SEED) $(GO) test -v -count=1 -timeout 0 -run '^TestCluster_KeepsItsPromises$$' ./cmd/chaos

site-test: servers ## send mail through a site under random faults for DURATION (1h); SEED repeats a run
	LONG=1 SITE_DURATION=$(DURATION) SITE_SEED=$(SEED) $(GO) test -v -count=1 -timeout 0 ./cmd/e2e/site

explore: ## run SCENARIOS (2000) random membership changes and failures on a simulated network, starting at SEED
	LONG=1 EXPLORE_SCENARIOS=$(SCENARIOS) EXPLORE_SEED=$(SEED) $(GO) test -count=1 -timeout 0 -run '^TestExplore$$' ./cluster/simulation

fuzz: ## run each fuzz target for FUZZTIME (60s)
	@set -e; for pkg in $$($(GO) list $(PKGS)); do \
	  for target in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
	    echo "fuzz $$pkg $$target"; \
	    $(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) $$pkg; \
	  done; \
	done

##@ Benchmarks

bench: static ## compare postraft with the stock proxymap, etcd and postmap (about an hour); BENCH=--help lists the options
	@sh .ci/bench
	@sh .ci/etcd '$(GO)' $(ETCD) bin/peers/etcd
	@sh .ci/last-release $(LAST_RELEASE) || echo "the scenarios that compare with the last release are left out"
	@$(BUILD_STATIC) -o bin/postraft-bench ./cmd/bench
	@PATH="$(abspath bin/peers):$$PATH" bin/postraft-bench $(BENCH)

growth: ## measure bootstrap, import, failover and restart with 25, 50 and 100 agents that are 20 ms apart
	$(GO) test -v -timeout 0 -run '^$$' -bench Growth -benchtime 1x ./cmd/chaos
