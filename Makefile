# postraft: build, check, measure, install. `make help` lists the targets.

VERSION   ?= $(shell sh .ci/version)
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || date -r CHANGELOG.md +%s)
COMMIT    ?= $(shell git describe --always --exclude '*' --abbrev=12 --dirty 2>/dev/null || echo unknown)
BIN       ?= bin
PREFIX    ?= /usr/local
DESTDIR   ?=
SBINDIR    = $(DESTDIR)$(PREFIX)/sbin
MANDIR     = $(DESTDIR)$(PREFIX)/share/man
UNITDIR    = $(DESTDIR)/lib/systemd/system
ZSHDIR    ?= $(PREFIX)/share/zsh/site-functions
USERSDIR   = $(DESTDIR)/usr/lib/sysusers.d
DOCDIR     = $(DESTDIR)$(PREFIX)/share/doc/postraft
SHAREDIR   = $(DESTDIR)$(PREFIX)/share/postraft
# The manual and the alert rules name the files of this installation, whichever prefix they were written for.
FOR_PREFIX = sed -E 's,/usr(/local)?/share/(doc/)?postraft,$(PREFIX)/share/\2postraft,g'
# Postfix starts services from its daemon directory only (master(5)).
DAEMONDIR ?= $(shell postconf -h daemon_directory 2>/dev/null || echo /usr/lib/postfix/sbin)

GO          ?= go
STATICCHECK  = honnef.co/go/tools/cmd/staticcheck@v0.8.2
NFPM         = github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.48.0
GOVULNCHECK  = golang.org/x/vuln/cmd/govulncheck@v1.11.0
# What is released is built with this version of Go, which the go command downloads. All other targets use the installed one.
TOOLCHAIN   ?= go1.26.12
# The URL of a copy of the Go vulnerability database, for "make vuln" without access to the public one.
VULNDB      ?=
# Without debugging information and with fewer garbage collections, the compiler takes a quarter less time. It yields to the
# tests that are already running, which have deadlines.
TOOL         = nice env GOGC=800 GOMEMLIMIT=1GiB
COMPILER     = -toolexec '$(TOOL)'
SHARED_FLAGS = -trimpath -gcflags=all=-dwarf=false $(TEST_GCFLAGS)
# Without inlining, it takes another quarter less, and the tests hardly notice. The standard library, in which they spend most of their
# time, keeps it. The variable is exported for the tests that run make. Their programs are kept apart, so that nobody installs them.
test test-long stress quick vet cross staticcheck: export TEST_GCFLAGS = '-gcflags=all=-dwarf=false -l' -gcflags=std=-dwarf=false
test test-long stress: BIN = bin/_programs
# The same commit gives the same bytes, wherever it is built.
BUILDFLAGS   = $(COMPILER) $(SHARED_FLAGS) -buildvcs=false -ldflags '-s -w -X main.version=$(VERSION) -X main.commit=$(COMMIT)'
# With the settings of the build, the other tools find most packages compiled already.
AS_BUILT     = CGO_ENABLED=0 GOFLAGS="$$($(GO) env GOFLAGS) $(SHARED_FLAGS)"
# The race detector needs cgo. The tags keep Go's own lookup of hosts and users, which the programs are built with.
# Pointers are not checked, because package unsafe serves only for raw system calls and the clock of the chaos tests.
# The arithmetic of TLS shares no memory. With the detector, handshakes would outlast the short timeouts of the test clusters.
RACE         = -race -tags netgo,osusergo '-gcflags=all=-d=checkptr=0 -dwarf=false' \
               $(foreach math,edwards25519/... mlkem,'-gcflags=crypto/internal/fips140/$(math)=-d=checkptr=0 -dwarf=false -race=false')
# This is "go test" with the slow packages first, and with a summary of the tests that were left out.
TEST         = $(GO) run $(COMPILER) ./cmd/internal/testrun -go '$(GO)' -packages "$(PKGS)" $(if $(ONLY),-only $(ONLY))
# Many tests wait for timeouts and other programs, so more of them run at a time than there are processors.
TESTFLAGS    = -vet=off -count=1 -shuffle=on -p 3 -parallel 4 -timeout 20m
# Nothing is linked twice: the tests use the programs that make has built, and their own programs are kept for the next run.
WITH_BUILT   = $(AS_BUILT) TEST_BUILT_PROGRAMS="$$(cd '$(BIN)' && pwd)"
LINK_CACHE   = -toolexec '$(TOOL) sh "$(CURDIR)/.ci/link-cache" "$(CURDIR)/bin/_tests"'
PKGS        ?= ./...
ONLY        ?=
ROUNDS      ?= 10
BUSY        ?= 2
FUZZTIME    ?= 60s
DURATION    ?= 1h
SEED        ?=
SCENARIOS   ?= 2000
BENCH       ?=
LAST_RELEASE = ca046358

.DEFAULT_GOAL := build
.PHONY: help build docs deb rpm packages packages-check image vuln cross run quick test test-long test-race test-user test-bare stress race long \
  race-objects release-check vet lint staticcheck vm site site-test postfix-versions newest-servers rolling-upgrade kubernetes \
  testdata exports postfix bench chaos explore growth fuzz install clean

help:
	@echo 'build    build bin/postraft and bin/postraft_proxymap (the default)'
	@echo 'docs     regenerate the reference of commands and settings in ops/docs, and the man pages'
	@echo 'deb, rpm build that package for the architecture of this machine, in bin/packages'
	@echo 'packages build .deb and .rpm packages for amd64 and arm64, and an archive for FreeBSD, in bin/packages'
	@echo 'packages-check  inspect, rebuild and install those packages'
	@echo 'image    build a container image for amd64 and arm64, in bin/postraft-image.tar'
	@echo 'vuln     list the known vulnerabilities that the programs in the packages and the image can reach'
	@echo 'run      build, then run a three-node demo with a sample site and the console, until Ctrl-C'
	@echo 'quick    run the unit tests in under a minute, without the race detector and without servers; PKGS selects packages'
	@echo 'test     run all but the long tests, with a real Postfix (five to ten minutes); PKGS=./fsm/... selects packages'
	@echo 'test-long  run the long tests'
	@echo 'test-race  run all but the long and the end-to-end tests with the race detector'
	@echo 'test-user  as root, run make test as the user nobody'
	@echo 'test-bare  the same, as on a host without Postfix and the other servers'
	@echo 'stress   repeat the tests that use processes or the real clock, ROUNDS (10) times beside BUSY (2) busy loops; RUN selects tests'
	@echo 'site-test  send mail through a site under random faults for DURATION (default 1h); SEED repeats a run'
	@echo 'exports  update the list of exported Go names that the next release will promise'
	@echo 'testdata record the data and the interfaces of VERSION for the upgrade tests'
	@echo 'lint     run gofmt, go vet and staticcheck, and check that the programs compile for other systems'
	@echo 'race     run all tests with the race detector'
	@echo 'long     run all tests at full size, one package at a time'
	@echo 'postfix-versions  run the Postfix and routing tests with the Postfix of Debian 13 and of Debian testing'
	@echo 'newest-servers  run the tests of SQL tables with MySQL 9 and the newest PostgreSQL, from the directory NEWEST_SERVERS'
	@echo 'rolling-upgrade  upgrade three nodes from the last release, with an outage of their database at each step'
	@echo 'vm       upgrade, reboot and remove the .deb on Debian 12 and 13, in virtual machines with systemd'
	@echo 'site     take three containers with systemd and Postfix to a migrated site and back, while mail flows'
	@echo 'kubernetes  run the commands of the manual on a Kubernetes with one node, from the directory KUBERNETES, while mail flows'
	@echo 'bench    compare postraft with the stock proxymap, etcd and postmap (an hour). To run a subset:'
	@echo '         make bench BENCH="--only lookups --rounds 3"; BENCH=--help lists the options'
	@echo 'chaos    run five agents under random fault injection for DURATION (default 1h); SEED repeats a run'
	@echo 'explore  run SCENARIOS (default 2000) random membership changes and failures on a simulated network, starting at SEED'
	@echo 'growth   measure bootstrap, import, failover and restart with 25, 50 and 100 agents that are 20 ms apart'
	@echo 'fuzz     run each fuzz target for FUZZTIME (default 60s)'
	@echo 'release-check  run all checks before a release, one at a time (two to three hours)'
	@echo 'install  install into DESTDIR and PREFIX (default /usr/local)'
	@echo 'clean    remove bin, including the packages and the cached test programs and systems'

build: bin/NOTICES
	CGO_ENABLED=0 $(GO) build $(BUILDFLAGS) -o $(BIN)/ ./cmd/postraft ./cmd/postraft-proxymap
	ln -f $(BIN)/postraft-proxymap $(BIN)/postraft_proxymap

# What the licences of the linked modules ask for. It fails at a licence that does not suit.
bin/NOTICES: go.mod .ci/licenses
	@mkdir -p bin && sh .ci/licenses '$(GO)' >$@.new && mv $@.new $@

# See cmd/internal/gendocs, whose tests fail if this would change anything.
docs:
	$(GO) run ./cmd/internal/gendocs

packages packages-check image vuln: export GOTOOLCHAIN = $(TOOLCHAIN)
PACKAGES = SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) sh .ci/packages '$(GO)' '$(NFPM)' '$(VERSION)'

deb rpm: build
	@$(PACKAGES) $@/$$($(GO) env GOARCH)

packages: build
	@$(PACKAGES) deb/amd64 rpm/amd64 deb/arm64 rpm/arm64 freebsd/amd64

# What "make test" has no time for: lintian, rpm, a second build that must be equal, and the test of the installation with these packages.
packages-check: postfix packages
	@sh .ci/packages-check

image: bin/NOTICES
	set -e; for arch in amd64 arm64; do \
	  CGO_ENABLED=0 GOOS=linux GOARCH=$$arch $(GO) build $(BUILDFLAGS) -o bin/$$arch/postraft ./cmd/postraft; done
	@SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) sh .ci/image bin/postraft-image.tar '$(VERSION)' '$(COMMIT)' bin

# The database changes daily, so this is not part of "make test". Run it before a release.
vuln:
	CGO_ENABLED=0 $(GO) run $(GOVULNCHECK) $(if $(VULNDB),-db $(VULNDB)) ./cmd/postraft ./cmd/postraft-proxymap

# Whether the programs compile for other systems; the tests run on Linux.
cross:
	@$(AS_BUILT) GOGC=400 $(GO) run .ci/typecheck/main.go '$(GO)' linux/arm64 freebsd/amd64 darwin/arm64

run: build
	@exec bin/postraft dev --demo

# The compiler works while Debian's packages are installed.
test:
	@$(MAKE) --no-print-directory -j2 postfix build BIN='$(BIN)'
	@$(WITH_BUILT) $(TEST) -ahead -- $(LINK_CACHE) $(TESTFLAGS) -p 4

test-long: postfix build
	@$(WITH_BUILT) $(TEST) -long -- $(LINK_CACHE) $(TESTFLAGS)

# The end-to-end tests start hundreds of programs, and would take several times as long. "make race" includes them.
test-race: postfix
	@$(AS_BUILT) CGO_ENABLED=1 $(TEST) -packages "$$($(GO) list $(PKGS) | grep -Ev '/cmd/(e2e|chaos)')" -- $(COMPILER) $(RACE) $(TESTFLAGS)

# This fills the build cache for test-race; see .ci/run.
race-objects:
	@$(AS_BUILT) CGO_ENABLED=1 $(GO) build $(COMPILER) $(RACE) ./cmd/internal/cli

test-user: postfix
	@sh .ci/user '$(GO)' make test GO='$(GO)' PKGS='$(PKGS)' ONLY=$(ONLY)

test-bare:
	@sh .ci/without-servers sh .ci/user '$(GO)' make test GO='$(GO)' PKGS='$(PKGS)' ONLY=$(ONLY)

stress: postfix build
	@$(WITH_BUILT) $(TEST) -only clock -rounds $(ROUNDS) -busy $(BUSY) -- $(LINK_CACHE) $(TESTFLAGS) $(if $(RUN),-run '$(RUN)')

site-test: postfix
	@LONG=1 SITE_DURATION=$(DURATION) SITE_SEED=$(SEED) $(AS_BUILT) $(GO) test -v -count=1 -timeout 0 ./cmd/e2e/site

# With -short, the tests that need several nodes on the real clock are skipped. Most of the others wait rather than compute.
quick:
	@$(AS_BUILT) $(GO) test $(LINK_CACHE) -short -vet=off -p 4 -parallel 8 -timeout 2m \
	  $$($(GO) list $(PKGS) | grep -Ev '/cmd/(e2e|chaos|bench|postraft)')

long: postfix build
	@LONG=1 FULL=1 $(AS_BUILT) $(TEST) -- -count=1 -shuffle=on -p 1 -timeout 0

GO_DIRS = cmd cluster fsm proxy dict ops

vet:
	@test -z "$$(gofmt -l $(GO_DIRS))" || { echo 'gofmt would change:'; gofmt -l $(GO_DIRS); exit 1; }
	$(AS_BUILT) $(GO) vet $(COMPILER) ./...
	$(GO) mod verify >/dev/null
	$(GO) mod tidy -diff

staticcheck:
	@$(AS_BUILT) GOGC=400 GOMEMLIMIT=3GiB sh .ci/staticcheck '$(GO)' '$(STATICCHECK)'

lint: vet cross staticcheck

race: postfix build
	@LONG=1 $(AS_BUILT) CGO_ENABLED=1 $(TEST) -- $(COMPILER) $(RACE) $(TESTFLAGS) -timeout 1h

# Upgrades the .deb of the commit VM_FROM in virtual machines with real systemd. It needs root and Debian; see .ci/vm/run.
VM_FROM   ?= $(LAST_RELEASE)
VM_SUITES ?= bookworm trixie
vm: build $(VM_SUITES:%=bin/vm/%/root.img)
	@sh .ci/vm/run '$(VERSION)' '$(VM_FROM)' $(VM_SUITES)

bin/vm/%/root.img: .ci/vm/image
	@sh .ci/vm/image $* $(@D)

# Sets up, migrates and migrates back three relays, in containers with real systemd. It needs root and Debian; see .ci/site/run.
SITE_SUITE ?= bookworm
site: build bin/site/$(SITE_SUITE)/root
	@MAKEFLAGS= sh .ci/site/run '$(VERSION)' bin/site/$(SITE_SUITE)

bin/site/%/root:
	@sh .ci/site/root $* $(@D)

# Runs the manual's commands with the image and the manifest, on a Kubernetes from the directory KUBERNETES. It needs root and Debian.
KUBERNETES ?= /opt/kubernetes/bin
kubernetes:
	@sh .ci/kubernetes/programs '$(KUBERNETES)'
	@$(MAKE) --no-print-directory postfix image bin/site/$(SITE_SUITE)/root
	@sh .ci/kubernetes/run '$(KUBERNETES)' bin/postraft-image.tar bin/site/$(SITE_SUITE)/root bin/kubernetes

# Runs the tests that use Postfix in root directories of other Debian releases. It needs root and Debian.
POSTFIX_SUITES ?= trixie testing
postfix-versions: build
	@$(AS_BUILT) sh .ci/postfix-versions '$(GO)' $(POSTFIX_SUITES)

# Runs the tests of SQL tables with MySQL and PostgreSQL from the directory NEWEST_SERVERS, instead of Debian's MariaDB and PostgreSQL.
NEWEST_SERVERS ?= /opt/newest-servers/bin
newest-servers: postfix build
	@$(WITH_BUILT) sh .ci/newest-servers '$(GO)' '$(NEWEST_SERVERS)'

rolling-upgrade: postfix build
	@sh .ci/last-release $(LAST_RELEASE)
	@$(WITH_BUILT) LONG=1 TEST_LAST_RELEASE='$(CURDIR)/bin/release' $(GO) test -count=1 -run '^TestRollingUpgrade$$' ./cmd/e2e/sources

release-check:
	@bash .ci/release-check

# What this version leaves for later ones to read: see cmd/e2e/upgrade. Run it once more before a release.
testdata:
	TESTDATA=$(VERSION) $(GO) test -count=1 -run '^TestUpgrade(_Surface|_Exports)?$$' ./cmd/e2e/upgrade

exports:
	@UPDATE_EXPORTS=1 $(AS_BUILT) $(GO) test -count=1 -run '^TestUpgrade_Exports$$' ./cmd/e2e/upgrade

# The end-to-end tests need a Postfix to talk to.
postfix:
	@sh .ci/postfix

bench: build
	@sh .ci/bench
	@sh .ci/last-release $(LAST_RELEASE) || echo "the scenarios that compare with the last release are left out"
	@CGO_ENABLED=0 $(GO) build -trimpath -o bin/postraft-bench ./cmd/bench
	@bin/postraft-bench $(BENCH)

# See cmd/chaos/doc.go for the other settings.
chaos:
	CHAOS_DURATION=$(DURATION) CHAOS_SEED=$(SEED) $(GO) test -v -count=1 -timeout 0 -run '^TestCluster_KeepsItsPromises$$' ./cmd/chaos

# See cluster/simulation/doc.go.
explore:
	EXPLORE_SCENARIOS=$(SCENARIOS) EXPLORE_SEED=$(SEED) $(GO) test -count=1 -timeout 0 -run '^TestExplore$$' ./cluster/simulation

growth:
	$(GO) test -v -timeout 0 -run '^$$' -bench Growth -benchtime 1x ./cmd/chaos

fuzz:
	@set -e; for pkg in $$($(GO) list ./...); do \
	  for target in $$($(GO) test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
	    echo "fuzz $$pkg $$target"; \
	    $(GO) test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) $$pkg; \
	  done; \
	done

# Where there is no go, as behind sudo on many systems, what "make build" has made is installed.
install: $(if $(shell command -v $(GO) 2>/dev/null),build)
	@test -x $(BIN)/postraft && test -x $(BIN)/postraft_proxymap || { echo 'bin/postraft is missing and there is no $(GO) here: run "make build" first, as a user who has it' >&2; exit 1; }
	install -d $(SBINDIR) $(MANDIR)/man1 $(MANDIR)/man5 $(MANDIR)/man7 $(MANDIR)/man8 $(UNITDIR) $(USERSDIR) $(DOCDIR) $(SHAREDIR)/grafana $(SHAREDIR)/nginx $(SHAREDIR)/prometheus
	install -m 755 $(BIN)/postraft $(BIN)/postraft_proxymap $(SBINDIR)
	ln -sfn postraft_proxymap $(SBINDIR)/postraft-proxymap
	set -e; for page in ops/dist/man/*; do to=$(MANDIR)/man$${page##*.}/$${page##*/}; \
	  $(FOR_PREFIX) $$page > $$to; chmod 644 $$to; done
	set -e; for unit in postraft.service postraft-reload.service postraft-reload.path; do \
	  sed 's|/usr/local/|$(PREFIX)/|' ops/dist/$$unit > $(UNITDIR)/$$unit; chmod 644 $(UNITDIR)/$$unit; done
	install -D -m 755 ops/dist/reload-postfix $(DESTDIR)$(PREFIX)/lib/postraft/reload-postfix
	install -d $(UNITDIR)/postfix@.service.d
	install -m 644 ops/dist/postfix-instance.conf $(UNITDIR)/postfix@.service.d/postraft.conf
	install -m 644 ops/dist/postraft.sysusers.conf $(USERSDIR)/postraft.conf
	install -m 644 ops/dist/containers/*.yaml $(SHAREDIR)
	install -m 644 ops/dist/grafana/postraft.json $(SHAREDIR)/grafana
	install -m 644 ops/dist/nginx/*.conf $(SHAREDIR)/nginx
	install -D -m 644 ops/dist/ansible/playbook.yml $(SHAREDIR)/ansible/playbook.yml
	install -D -m 644 ops/dist/fail2ban/postraft.conf $(SHAREDIR)/fail2ban/postraft.conf
	$(FOR_PREFIX) ops/dist/prometheus/postraft.rules.yml > $(SHAREDIR)/prometheus/postraft.rules.yml
	install -m 644 README.md CHANGELOG.md LICENSE bin/NOTICES ops/dist/postraft.cf.example ops/dist/postfix/*.example $(DOCDIR)
	install -d $(DOCDIR)/ops/docs/images
	set -e; for page in ops/docs/*.md; do $(FOR_PREFIX) $$page > $(DOCDIR)/$$page; chmod 644 $(DOCDIR)/$$page; done
	install -m 644 ops/docs/images/* $(DOCDIR)/ops/docs/images
	install -d $(DESTDIR)$(PREFIX)/share/bash-completion/completions $(DESTDIR)$(ZSHDIR) $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d
	bin/postraft completion bash > $(DESTDIR)$(PREFIX)/share/bash-completion/completions/postraft
	bin/postraft completion zsh > $(DESTDIR)$(ZSHDIR)/_postraft
	bin/postraft completion fish > $(DESTDIR)$(PREFIX)/share/fish/vendor_completions.d/postraft.fish
	install -d $(DESTDIR)$(DAEMONDIR)
	echo '.so man8/postraft-proxymap.8' > $(MANDIR)/man8/postraft_proxymap.8
	@# Postfix warns of symbolic links here. The rename is atomic, because master(8) may start the front end at any time.
	set -e; for name in postraft_proxymap postraft-proxymap; do to=$(DESTDIR)$(DAEMONDIR)/$$name; \
	  install -m 755 $(BIN)/postraft_proxymap $$to.new; mv -f $$to.new $$to; done

clean:
	rm -rf bin
