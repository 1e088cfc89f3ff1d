package main

// The scenario release shows what a healthy site would notice of an upgrade. Three relays have the same configuration, and each has a
// database of its own: one with plain Postfix, one that the last release has migrated, and one that this version has migrated. The
// scenario fails if they treat any message differently (verdicts.go). Their costs are only printed.

import (
	"fmt"
	"os"
	"time"
)

// idleFactor is how many times longer than the option --time the idle relays are watched.
const idleFactor = 40

// A healthySite is a relay with its database and its agent.
type healthySite struct {
	*contender
	panel  *panelDatabase
	agents []*agent // empty for plain Postfix
}

// A siteUsage is what the agent and the database of a site have consumed.
type siteUsage struct {
	agent       usage
	databaseCPU time.Duration
	queries     int
}

// release compares a healthy site with the last release, and with plain Postfix.
func release(b *bench) error {
	if !b.canRunSQLSite() || !b.hasLastRelease() {
		return nil
	}
	b.messages = b.panelMessages()
	plain, err := b.startHealthySite("plain")
	if err != nil {
		return err
	}
	last, err := b.startMigratedSite("last", b.releaseBin)
	if err != nil {
		return err
	}
	current, err := b.startMigratedSite("current", b.bin)
	if err != nil {
		return err
	}
	if err := b.compareCosts(plain, last, current); err != nil {
		return err
	}
	return b.compareVerdicts(plain.contender, last.contender, current.contender)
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
func (b *bench) compareCosts(plain, last, current *healthySite) error {
	sites := []*healthySite{plain, last, current}
	idleTime := idleFactor * b.time
	err := b.printSiteUsage("idle, each second", sites, idleTime.Seconds(), func() error {
		b.sleep(idleTime)
		return nil
	})
	if err != nil {
		return err
	}
	err = b.printSiteUsage("each message", sites, float64(b.rounds*b.messages+warmUpMessages), func() error {
		return b.measureInTurn([]*contender{plain.contender, last.contender, current.contender})
	})
	if err != nil {
		return err
	}

	b.row("mail", "messages", "ratio of this version", "agent's memory")
	for _, s := range sites {
		b.row(s.name, fmt.Sprintf("%.0f/s", median(s.rates)), ratio(current.rates, s.rates), fmt.Sprintf("%d MB", s.residentKB()/1000))
	}
	b.summary.add("plain Postfix", ratios(current.rates, plain.rates))
	b.summary.add("the last release", ratios(current.rates, last.rates))
	return nil
}

// startMigratedSite starts a site, and migrates it with the programs in the directory bin.
func (b *bench) startMigratedSite(name, bin string) (*healthySite, error) {
	ofVersion, err := b.withPrograms(name, bin)
	if err != nil {
		return nil, err
	}
	site, err := ofVersion.startHealthySite(name)
	if err != nil {
		return nil, err
	}
	site.agents, err = ofVersion.startAgents(1)
	if err != nil {
		return nil, err
	}
	return site, site.agents[0].postraft("adopt", "--apply", "--yes", "--config-dir", site.relay.Config())
}

// startHealthySite starts a relay that has each kind of table that a migration treats differently: complex SQL queries, a simple one,
// an indexed file, and header checks.
func (b *bench) startHealthySite(name string) (*healthySite, error) {
	panel, err := b.startPanel(name, b.mailboxes)
	if err != nil {
		return nil, err
	}
	if _, err := querySQL(panel.socket, verdictRows); err != nil {
		return nil, err
	}
	if err := panel.writeFiles(); err != nil {
		return nil, err
	}
	if err := b.writeMailTables(); err != nil {
		return nil, err
	}
	files := map[string]string{
		"moved.cf": fmt.Sprintf(mysqlTableFile, panel.socket, "moved"),
		"headers":  siteFiles()["few_headers"] + "/^Subject: " + forbiddenSubject + "/ REJECT\n",
	}
	for file, text := range files {
		if err := os.WriteFile(b.path(file), []byte(text), 0o644); err != nil {
			return nil, err
		}
	}

	settings := overridden(panel.settings(), fmt.Sprintf(`relocated_maps = proxy:mysql:%[1]s/moved.cf
smtpd_sender_restrictions = check_sender_access lmdb:%[1]s/access
header_checks = pcre:%[1]s/headers
recipient_delimiter = +
proxy_read_maps = $virtual_mailbox_domains $virtual_mailbox_maps $virtual_alias_maps $transport_maps $relocated_maps
`, b.dir))
	relay := b.startRelay(relayConfig{tablePrefix: noMailTables, proxymap: "proxymap", moreSettings: settings})
	sender := &contender{name: name, relay: relay, traffic: newTraffic(b.mailboxes)}
	return &healthySite{contender: sender, panel: panel}, nil
}

// printSiteUsage prints what each site consumes during some work, divided by count.
func (b *bench) printSiteUsage(subject string, sites []*healthySite, count float64, work func() error) error {
	before, err := usageOfSites(sites)
	if err != nil {
		return err
	}
	if err := work(); err != nil {
		return err
	}
	after, err := usageOfSites(sites)
	if err != nil {
		return err
	}

	each := func(total time.Duration) time.Duration {
		return round3(time.Duration(float64(total) / count))
	}
	b.row(subject, "agent's CPU time", "agent's bytes to disk", "database's CPU time", "queries")
	for i, s := range sites {
		ofAgent := after[i].agent.since(before[i].agent)
		b.row(s.name,
			each(ofAgent.cpu),
			fmt.Sprintf("%.0f", ofAgent.bytesToDisk/count),
			each(after[i].databaseCPU-before[i].databaseCPU),
			fmt.Sprintf("%.1f", float64(after[i].queries-before[i].queries)/count))
	}
	return nil
}

func usageOfSites(sites []*healthySite) ([]siteUsage, error) {
	var all []siteUsage
	for _, s := range sites {
		queries, err := s.panel.countQueries()
		if err != nil {
			return nil, err
		}
		all = append(all, siteUsage{agent: usageOf(s.agents), databaseCPU: cpuTime(s.panel.server.Cmd.Process.Pid), queries: queries})
	}
	return all, nil
}

// residentKB returns the memory of the site's agent, in kilobytes.
func (s *healthySite) residentKB() int {
	total := 0
	for _, a := range s.agents {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", a.Cmd.Process.Pid)) // Without it, the figure is zero.
		total += kilobytes(status, "VmRSS:")
	}
	return total
}
