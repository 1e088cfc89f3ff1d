package main

// The scenario release shows what a healthy site would notice of an upgrade. Three relays have the same configuration, and each has a
// database of its own: one with plain Postfix, one that the last release has migrated, and one that this version has migrated. The
// scenario fails if they treat any message differently (verdicts.go). Their costs are only printed.

import (
	"fmt"
	"os"
	"time"

	"postraft/cmd/internal/kit"
)

// idleFactor is how many times longer than the option --time the idle relays are watched.
const idleFactor = 40

// A healthySite is a relay whose tables are in an SQL database that stays up.
type healthySite struct {
	*contender
	panel  *panelDatabase
	agents []*agent // empty for plain Postfix
}

// A siteUsage is what the agent and the database of a site have consumed.
type siteUsage struct {
	agentCPU    time.Duration
	bytesToDisk float64 // by the agent, in whole pages
	databaseCPU time.Duration
	queries     int
}

// release compares a healthy site with the last release, and with plain Postfix.
func release(b *bench) {
	if !b.canRunSQLSite() || !b.hasLastRelease() {
		return
	}
	b.messages = b.panelMessages()
	plain := b.startHealthySite("plain")
	last := b.startMigratedSite("last", b.releaseBin)
	current := b.startMigratedSite("current", b.bin)
	b.settle(last, current)
	b.compareCosts(plain, last, current)
	b.compareVerdicts(plain.contender, last.contender, current.contender)
}

// canRunSQLSite reports whether this machine has all that a healthySite needs, and says so if it does not.
func (b *bench) canRunSQLSite() bool {
	if os.Geteuid() != 0 || !hasMariaDB() || !hasTableType("lmdb") || !hasTableType("pcre") {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, mariadb-server, postfix-mysql, postfix-lmdb and postfix-pcre")
		return false
	}
	return true
}

// compareCosts prints what the sites consume while they are idle, and while they receive mail.
func (b *bench) compareCosts(plain, last, current *healthySite) {
	sites := []*healthySite{plain, last, current}
	idleTime := idleFactor * b.time
	b.printSiteUsage("idle, each second", sites, idleTime.Seconds(), func() { b.sleep(idleTime) })
	b.printSiteUsage("each message", sites, float64(b.rounds*b.messages+warmUpMessages), func() {
		b.measureInTurn([]*contender{plain.contender, last.contender, current.contender})
	})

	b.row("mail", "messages", "ratio of this version", "agent's memory")
	for _, s := range sites {
		b.row(s.name, s.rate(), ratio(current.rates, s.rates),
			fmt.Sprintf("%.0f MB", largestMemory(s.agents, "VmRSS:")))
	}
}

// startMigratedSite starts a site, and migrates it with the programs in the directory bin.
func (b *bench) startMigratedSite(name, bin string) *healthySite {
	ofVersion := b.withPrograms(name, bin)
	site := ofVersion.startHealthySite(name)
	site.agents = ofVersion.startAgents(1)
	site.agents[0].adopt(site.relay)
	return site
}

// startHealthySite starts a relay that has each kind of table that a migration treats differently: complex SQL queries, a simple one,
// an indexed file, and header checks.
func (b *bench) startHealthySite(name string) *healthySite {
	panel := b.startPanel(name, b.mailboxes)
	b.execSQL(panel.socket, verdictRows)
	panel.writeFiles(b)
	b.writeMailTables()
	files := map[string]string{
		"moved.cf": fmt.Sprintf(mysqlTableFile, panel.socket, "moved"),
		"headers":  siteFiles()["few_headers"] + "/^Subject: " + forbiddenSubject + "/ REJECT\n",
	}
	for file, text := range files {
		kit.Must(b, os.WriteFile(b.path(file), []byte(text), 0o644))
	}

	settings := overridden(panel.settings(), fmt.Sprintf(`relocated_maps = proxy:mysql:%[1]s/moved.cf
smtpd_sender_restrictions = check_sender_access lmdb:%[1]s/access
header_checks = pcre:%[1]s/headers
recipient_delimiter = +
proxy_read_maps = $virtual_mailbox_domains $virtual_mailbox_maps $virtual_alias_maps $transport_maps $relocated_maps
`, b.dir))
	relay := b.startRelay(relayConfig{tablePrefix: noMailTables, proxymap: "proxymap", moreSettings: settings})
	sender := &contender{name: name, relay: relay, traffic: newTraffic(b.mailboxes)}
	return &healthySite{contender: sender, panel: panel}
}

// printSiteUsage prints what each site consumes during some work, divided by count.
func (b *bench) printSiteUsage(subject string, sites []*healthySite, count float64, work func()) {
	before := b.usageOfSites(sites)
	work()
	after := b.usageOfSites(sites)

	each := func(total time.Duration) time.Duration {
		return round3(time.Duration(float64(total) / count))
	}
	b.row(subject, "agent's CPU time", "agent's bytes to disk", "database's CPU time", "queries")
	for i, s := range sites {
		b.row(s.name,
			each(after[i].agentCPU-before[i].agentCPU),
			fmt.Sprintf("%.0f", (after[i].bytesToDisk-before[i].bytesToDisk)/count),
			each(after[i].databaseCPU-before[i].databaseCPU),
			fmt.Sprintf("%.1f", float64(after[i].queries-before[i].queries)/count))
	}
}

func (b *bench) usageOfSites(sites []*healthySite) []siteUsage {
	var all []siteUsage
	for _, s := range sites {
		usage := siteUsage{queries: s.panel.countQueries(b), databaseCPU: cpuTime(s.panel.server.PID())}
		for _, a := range s.agents {
			usage.agentCPU += cpuTime(a.Cmd.Process.Pid)
			usage.bytesToDisk += a.readCounter("io", "\nwrite_bytes:")
		}
		all = append(all, usage)
	}
	return all
}
