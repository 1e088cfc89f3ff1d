# "make help" lists the main targets. Those in this file compile the product with the go command's default settings, so they share one
# build cache with a plain "go build" or "go test".

GO          ?= go
BIN         ?= bin
VERSION     ?= $(shell sh .ci/version)
COMMIT      ?= $(shell git describe --always --exclude '*' --abbrev=12 --dirty 2>/dev/null || echo unknown)
LAST_RELEASE = 8801172f
STATICCHECK  = honnef.co/go/tools/cmd/staticcheck@v0.8.2
ETCD         = go.etcd.io/etcd/server/v3@v3.7.5
DEADCODE     = golang.org/x/tools/cmd/deadcode@v0.54.0

PROGRAMS   = ./cmd/postraft ./cmd/postraft-proxymap
BUILDFLAGS = -buildvcs=false -ldflags '-s -w -X main.version=$(VERSION) -X main.commit=$(COMMIT)'

# PKGS and RUN select tests, as in: make test PKGS=./fsm/... RUN=Snapshot
# The packages that take longest come first, because at the end they would leave the processors idle.
PKGS ?= ./proxy ./ops/source/sourcesync ./ops/tables ./...
RUN  ?=
# These large packages only drive other programs. Without inlining and debugging data, they compile a fifth faster.
TEST_DRIVERS = postraft/cmd/e2e/... postraft/cmd/chaos github.com/chromedp/... mvdan.cc/sh/...
TEST_GCFLAGS = $(foreach pattern,$(TEST_DRIVERS),'-gcflags=$(pattern)=-l -dwarf=false')
# Many tests wait for other programs, so more of them run at a time than there are processors.
TESTFLAGS = $(TEST_GCFLAGS) -vet=off -count=1 -shuffle=on -p 4 -parallel 4 -timeout 45m $(if $(RUN),-run '$(value RUN)')
# This is "go test" with totals. Its end-to-end tests run the programs in BIN.
TESTRUN = TEST_BUILT_PROGRAMS='$(abspath $(BIN))' $(GO) run ./cmd/internal/testrun -go '$(GO)'
# The packages without end-to-end tests.
UNIT_PKGS = $(shell $(GO) list $(PKGS) | grep -Ev '/cmd/(e2e|chaos)')
# Those of them that run anything concurrently.
RACE_PKGS = $(shell sh .ci/concurrent '$(GO)' $(UNIT_PKGS))

.PHONY: build run quick test test-all test-race postfix servers lint vet cross staticcheck deadcode docs clean help

##@ To begin with

build: bin/NOTICES ## build bin/postraft and bin/postraft_proxymap (the default)
	@echo 'Building postraft. The first build takes a minute or two.'
	@$(GO) build $(BUILDFLAGS) -o $(BIN)/ $(PROGRAMS)
	@ln -f $(BIN)/postraft-proxymap $(BIN)/postraft_proxymap

# The licences of the linked modules require this file.
bin/NOTICES: go.mod .ci/licenses
	@mkdir -p bin
	@sh .ci/licenses '$(GO)' >$@.new
	@mv $@.new $@

run: build ## run a three-node demo with a sample site and the console, until Ctrl-C
	@exec $(BIN)/postraft dev --demo

test: postfix build ## run the tests that need only Go and Postfix, except the long ones; as root, install Postfix
	@$(TESTRUN) -record bin/skipped-tests -- $(TESTFLAGS) $(PKGS)

test-all: servers build ## run all tests; as root, install the database servers and other programs that they need
	@LONG=1 $(TESTRUN) -record bin/skipped-tests $(if $(filter true,$(CI)),-forbid-skips) -- $(TESTFLAGS) -p 3 $(PKGS)

postfix servers:
	@sh .ci/test-programs $@

##@ While you change the code

quick: ## run the unit tests, except the slow ones
	@$(GO) test -short -vet=off -run '$(value RUN)' $(UNIT_PKGS)

test-race: postfix build ## run the unit tests of the concurrent packages with the race detector
	@CGO_ENABLED=1 $(TESTRUN) -record bin/skipped-race-tests -- -race $(TESTFLAGS) -p 3 $(RACE_PKGS)

lint: vet cross staticcheck deadcode ## run gofmt, go vet, staticcheck and deadcode, and check that the programs compile for other systems

# These two need the tests compiled. With the same flags, they find them in the build cache.
vet staticcheck: export GOFLAGS := $(shell $(GO) env GOFLAGS) $(TEST_GCFLAGS)

vet:
	@! gofmt -l .ci cluster cmd dict fsm ops proxy | sed 's/$$/ needs gofmt/' | grep .
	$(GO) vet $(PKGS)
	$(GO) mod verify
	$(GO) mod tidy -diff

cross:
	@$(GO) run .ci/typecheck/main.go '$(GO)' linux/arm64 freebsd/amd64 darwin/arm64

staticcheck:
	$(GO) run $(STATICCHECK) $(PKGS)

deadcode:
	@sh .ci/deadcode '$(GO)' $(DEADCODE)

docs: ## regenerate the reference of commands and settings, and the man pages
	$(GO) run ./cmd/internal/gendocs

clean: ## remove bin, including the packages and the test systems
	rm -rf bin

help:
	@awk -F ':.*## ' '/^##@ / { printf "%s%s:\n", gap, substr($$0, 5); gap = "\n" } \
	  /^[a-z].*## / { printf "  %-17s %s\n", $$1, $$2 }' $(MAKEFILE_LIST)

include .ci/checks.mk .ci/release.mk
