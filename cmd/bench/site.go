package main

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
)

// The message of the scenario site.
const (
	messageHeaders = 30
	messageBytes   = 20_000
)

// A pairing compares a migrated relay with one that has the same entries and rules.
type pairing struct {
	name         string
	ours, theirs *contender
}

// site measures relays with content checks, before and after "postraft adopt --apply".
func site(b *bench) {
	if os.Geteuid() != 0 || !hasTableType("lmdb") || !hasTableType("pcre") {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, postfix, postfix-lmdb and postfix-pcre")
		return
	}
	contenders, pairings := b.startSites()
	// These messages take up to ten times as long as those of the scenario mail.
	b.messages = max(b.messages/3, 1)
	b.measureInTurn(contenders)

	b.row("rules, compared with", "after adopt", "the other", "ratio", "agent's CPU a message", "ratio of all CPU time")
	for _, p := range pairings {
		b.row(p.name, p.ours.rate(), p.theirs.rate(),
			ratio(p.ours.rates, p.theirs.rates), round3(median(p.ours.cpu)), ratio(p.ours.totalCPU, p.theirs.totalCPU))
	}
	fmt.Fprintln(b.out, "few: 20 header rules and 20 body rules; many: 2000 header rules and 20000 client networks")
}

func (b *bench) startSites() ([]*contender, []pairing) {
	b.writeMailTables()
	for name, text := range siteFiles() {
		kit.Must(b, os.WriteFile(b.path(name), []byte(text), 0o644))
	}
	few := fmt.Sprintf("header_checks = pcre:%s\nbody_checks = pcre:%s\n", b.path("few_headers"), b.path("few_lines"))
	many := fmt.Sprintf("header_checks = pcre:%s\nsmtpd_client_restrictions = check_client_access cidr:%s\n",
		b.path("many_headers"), b.path("networks"))

	fewRules := b.startBeforeAndAfter("few", few)
	manyRules := b.startBeforeAndAfter("many", many)
	contenders := []*contender{manyRules.theirs, manyRules.ours, fewRules.theirs, fewRules.ours}
	pairings := []pairing{fewRules, manyRules}
	if b.hasLastRelease() {
		earlier := b.startAdoptedSite("last", b.releaseBin, few)
		contenders = append(contenders, earlier)
		pairings = append(pairings, pairing{name: "few, the last release", ours: fewRules.ours, theirs: earlier})
	}
	if !hasMariaDB() {
		fmt.Fprintln(b.out, "LEFT OUT: MariaDB, which needs mariadb-server and postfix-mysql")
		return contenders, pairings
	}

	sql := b.startSite("sql", b.startMariaDB(), few)
	withSQL := pairing{name: "few, proxy:mysql:", ours: fewRules.ours, theirs: sql}
	return append(contenders, sql), append(pairings, withSQL)
}

// startBeforeAndAfter starts two equal relays with local files, and migrates one of them.
func (b *bench) startBeforeAndAfter(name, checks string) pairing {
	before := b.startSite(name+"-local", "lmdb:"+b.dir+"/", checks)
	after := b.startAdoptedSite(name+"-adopted", b.bin, checks)
	return pairing{name: name + ", local files", ours: after, theirs: before}
}

// startAdoptedSite starts a relay with local files, and migrates it with the programs in the directory bin. Each relay has an agent of its
// own, so that none pays for the tables of another.
func (b *bench) startAdoptedSite(name, bin, checks string) *contender {
	version := b.withPrograms(name, bin)
	agents := version.startAgents(1)
	site := version.startSite(name, "lmdb:"+b.dir+"/", checks)
	site.messageFile = b.path("message")
	site.tableCPU = func() time.Duration { return cpuTime(agents[0].Cmd.Process.Pid) }
	agents[0].adopt(site.relay)
	return site
}

func (b *bench) startSite(name, tablePrefix, checks string) *contender {
	relay := b.startRelay(relayConfig{tablePrefix: tablePrefix, proxymap: "proxymap", moreSettings: checks})
	return &contender{name: name, relay: relay, messageFile: b.path("message")}
}

// siteFiles returns the rules and the message, by file name. They are the same in each run, and no rule matches.
func siteFiles() map[string]string {
	random := rand.New(rand.NewPCG(1, 2))
	word := func() string {
		letters := make([]byte, 4+random.IntN(5))
		for i := range letters {
			letters[i] = byte('a' + random.IntN(26))
		}
		return string(letters)
	}
	headerNames := []string{"Subject", "From", "Received", "X-Mailer", "List-Id", "Reply-To"}
	headerRule := func(i int) string {
		return fmt.Sprintf("/^%s:.*%s %s/ REJECT", headerNames[i%len(headerNames)], word(), word())
	}
	header := func(i int) string {
		name := fmt.Sprintf("X-Header-%d", i)
		if i < len(headerNames) {
			name = headerNames[i]
		}
		return fmt.Sprintf("%s: %s %s %s %s <%s@example.org>", name, word(), word(), word(), word(), word())
	}
	const lineBytes = 74
	bodyLine := func(int) string {
		line := word()
		for len(line) < lineBytes {
			line += " " + word()
		}
		return line[:lineBytes-1]
	}
	return map[string]string{
		"few_headers":  lines(20, headerRule),
		"few_lines":    lines(20, func(int) string { return fmt.Sprintf("/%s %s/ REJECT", word(), word()) }),
		"many_headers": lines(2000, headerRule),
		"networks":     lines(20_000, func(i int) string { return fmt.Sprintf("10.%d.%d.0/24 REJECT", i/256, i%256) }),
		"message":      lines(messageHeaders, header) + "\n" + lines(messageBytes/lineBytes, bodyLine),
	}
}

func lines(count int, line func(i int) string) string {
	var text strings.Builder
	for i := range count {
		text.WriteString(line(i) + "\n")
	}
	return text.String()
}
