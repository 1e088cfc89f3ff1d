# Packages, the checks before a release, and installation. The Makefile includes this file.

.PHONY: static deb rpm packages image testdata install
.PHONY: release-check vuln packages-check vm site kubernetes postfix-versions newest-servers rolling-upgrade full-size

##@ Packages and installation

NFPM = github.com/goreleaser/nfpm/v2/cmd/nfpm@v2.49.1
SOURCE_DATE_EPOCH ?= $(shell git log -1 --format=%ct 2>/dev/null || date -r CHANGELOG.md +%s)

# A release is built with this version of Go, which the go command downloads. All other targets use the installed one.
TOOLCHAIN ?= go1.27.5
packages packages-check image vuln: export GOTOOLCHAIN = $(TOOLCHAIN)

# Released programs need no C library, and the same commit gives the same bytes wherever it is built.
BUILD_STATIC = CGO_ENABLED=0 $(GO) build -trimpath $(BUILDFLAGS)
PACKAGES     = SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) sh .ci/packages '$(GO)' '$(NFPM)' '$(VERSION)'

static: bin/NOTICES ## build the programs as they are packaged: statically linked and reproducible
	$(BUILD_STATIC) -o $(BIN)/ $(PROGRAMS)
	@ln -f $(BIN)/postraft-proxymap $(BIN)/postraft_proxymap

deb rpm: static ## build that package for the architecture of this machine, in bin/packages
	@$(PACKAGES) $@/$$($(GO) env GOARCH)

packages: static ## build .deb and .rpm packages for amd64 and arm64, and an archive for FreeBSD, in bin/packages
	@$(PACKAGES) deb/amd64 rpm/amd64 deb/arm64 rpm/arm64 freebsd/amd64

image: bin/NOTICES ## build a container image for amd64 and arm64, in bin/postraft-image.tar
	GOOS=linux GOARCH=amd64 $(BUILD_STATIC) -o bin/amd64/postraft ./cmd/postraft
	GOOS=linux GOARCH=arm64 $(BUILD_STATIC) -o bin/arm64/postraft ./cmd/postraft
	@SOURCE_DATE_EPOCH=$(SOURCE_DATE_EPOCH) sh .ci/image bin/postraft-image.tar '$(VERSION)' '$(COMMIT)' bin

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
FOR_PREFIX = sed -E 's,/usr(/local)?/share/(doc/)?postraft,$(PREFIX)/share/\2postraft,g; s,/usr/sbin/postraft,$(PREFIX)/sbin/postraft,g'
# Postfix starts services from its daemon directory only (master(5)).
DAEMONDIR ?= $(shell postconf -h daemon_directory 2>/dev/null || echo /usr/lib/postfix/sbin)

# Where there is no go, as behind sudo on many systems, what "make static" has made is installed.
install: $(if $(shell command -v $(GO) 2>/dev/null),static) ## install into DESTDIR and PREFIX (default /usr/local)
	@test -x $(BIN)/postraft && test -x $(BIN)/postraft_proxymap || { echo 'bin/postraft is missing and there is no $(GO) here: run "make static" first, as a user who has it' >&2; exit 1; }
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
	install -d $(SHAREDIR)/sources
	install -m 644 ops/dist/sources/*.cf $(SHAREDIR)/sources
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

##@ Releasing (most need root on Debian)

testdata: servers build ## record the data and the interfaces of VERSION for the upgrade tests; needs root
	TESTDATA=$(VERSION) $(GO) test -count=1 -run '^TestUpgrade(_Surface|_GoAPI)?$$' ./cmd/e2e/upgrade
	TESTDATA=$(VERSION) $(TESTRUN) -forbid-skips -- -count=1 -run '^TestRecordedSite$$' ./cmd/e2e/sources

release-check: ## run the checks below and several above, before a release (about an hour)
	@bash .ci/release-check

GOVULNCHECK = golang.org/x/vuln/cmd/govulncheck@v1.11.0
vuln: ## list the known vulnerabilities that the programs can reach; VULNDB is the URL of a copy of the database
	CGO_ENABLED=0 $(GO) run $(GOVULNCHECK) $(if $(VULNDB),-db $(VULNDB)) $(PROGRAMS)

packages-check: servers packages ## inspect, rebuild and install the packages
	@sh .ci/packages-check

VM_FROM   ?= $(LAST_RELEASE)
VM_SUITES ?= bookworm trixie
vm: static $(VM_SUITES:%=bin/vm/%/root.img) ## upgrade, reboot and remove the .deb on Debian 12 and 13, in virtual machines with systemd
	@sh .ci/vm/run '$(VERSION)' '$(VM_FROM)' $(VM_SUITES)

bin/vm/%/root.img: .ci/vm/image
	@sh .ci/vm/image $* $(@D)

SITE_SUITE ?= bookworm
site: static bin/site/$(SITE_SUITE)/root ## migrate three containers with systemd and Postfix, and revert that, while mail flows
	@MAKEFLAGS= sh .ci/site/run '$(VERSION)' bin/site/$(SITE_SUITE)

bin/site/%/root:
	@sh .ci/site/root $* $(@D)

KUBERNETES ?= /opt/kubernetes/bin
kubernetes: ## run the commands of the manual on a Kubernetes with one node, from the directory KUBERNETES
	@sh .ci/kubernetes/programs '$(KUBERNETES)'
	@$(MAKE) --no-print-directory servers image bin/site/$(SITE_SUITE)/root
	@sh .ci/kubernetes/run '$(KUBERNETES)' bin/postraft-image.tar bin/site/$(SITE_SUITE)/root bin/kubernetes

POSTFIX_SUITES ?= trixie testing
postfix-versions: static ## run the tests of Postfix, routing and databases with the Postfix of Debian 13 and of Debian testing
	@TEST_BUILT_PROGRAMS='$(abspath $(BIN))' sh .ci/postfix-versions '$(GO)' $(POSTFIX_SUITES)

NEWEST_SERVERS ?= /opt/newest-servers/bin
newest-servers: servers ## run the tests of SQL tables with MySQL 9 and the newest PostgreSQL, from the directory NEWEST_SERVERS
	@sh .ci/newest-servers '$(GO)' '$(NEWEST_SERVERS)'

rolling-upgrade: servers static ## upgrade three nodes from the last release, with an outage of their database at each step
	@sh .ci/last-release $(LAST_RELEASE)
	@LONG=1 TEST_LAST_RELEASE='$(CURDIR)/bin/release' $(TESTRUN) -forbid-skips -- -count=1 -run '^TestRollingUpgrade$$' ./cmd/e2e/sources

full-size: servers static ## run the tests that have large tables or additional cases with FULL=1
	@LONG=1 FULL=1 $(TESTRUN) -rerun .ci/full-size-tests -forbid-skips -- -count=1 -p 1 -parallel 1 -timeout 1h
