package main

// The scenario idle shows what the reader of a database costs while nothing happens, and what that cost buys: the time until a new row
// has reached the relay. It runs the site of the scenario release twice, migrated by the last release and by this version.

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"time"

	"postraft/cmd/internal/kit"
)

const (
	// settleFactor is how many times --time is waited for the work that follows a migration, such as the writing of the standby copy.
	// The default must outlast the 15 seconds within which the agent first rehearses an outage.
	settleFactor = 14

	// changesPerRound is how many arrivals are timed for each of --rounds. The time depends mostly on when the next sync is due.
	changesPerRound = 4

	// maxChangeDelay is the usual interval of syncs. Each change waits for a random part of it, so that none is in step with them.
	maxChangeDelay = 2 * time.Second

	// loginsTable is the source that has all mailboxes.
	loginsTable = "logins"
	loginsQuery = "SELECT address FROM mailbox WHERE address = '%s'"
)

// idleSite compares the reader of this version with that of the last release.
func idleSite(b *bench) {
	if !b.canRunSQLSite() || !b.hasLastRelease() {
		return
	}
	last := b.startMigratedSite("last", b.releaseBin)
	current := b.startMigratedSite("current", b.bin)
	sites := []*healthySite{last, current}
	b.settle(last, current)

	b.row("", "the last release", "this version", "ratio")
	b.compareIdleLoad(last, current)
	for _, s := range sites {
		s.addSourceOfMailboxes()
	}
	b.compareArrivals("new mailbox in a source", last, current, (*healthySite).timeNewMailbox)
	b.compareArrivals("new domain in a copy", last, current, (*healthySite).timeNewDomain)
}

// settle waits for the work that follows a migration. That would otherwise count as idle load of the site that was migrated last.
func (b *bench) settle(sites ...*healthySite) {
	for _, s := range sites {
		b.awaitCopies(s.agents)
	}
	b.sleep(settleFactor * b.time)
}

// compareIdleLoad prints what the sites consume in each second without mail and without changes.
func (b *bench) compareIdleLoad(last, current *healthySite) {
	sites := []*healthySite{last, current}
	before := b.usageOfSites(sites)
	idleTime := idleFactor * b.time
	b.sleep(idleTime)
	after := b.usageOfSites(sites)

	printRate := func(name string, total func(siteUsage) float64) {
		ofLast := (total(after[0]) - total(before[0])) / idleTime.Seconds()
		ofCurrent := (total(after[1]) - total(before[1])) / idleTime.Seconds()
		b.printBesideLastRelease(name, "%.1f", ofLast, ofCurrent)
	}
	printRate("statements a second", func(u siteUsage) float64 { return float64(u.queries) })
	printRate("database's CPU, ms/s", func(u siteUsage) float64 { return 1000 * u.databaseCPU.Seconds() })
	printRate("agent's CPU, ms/s", func(u siteUsage) float64 { return 1000 * u.agent.cpu.Seconds() })
}

// printBesideLastRelease prints one figure of both versions, and their ratio.
func (b *bench) printBesideLastRelease(name, format string, last, current float64) {
	b.row(name, fmt.Sprintf(format, last), fmt.Sprintf(format, current), fmt.Sprintf("%.2f", current/last))
	b.summary.add("the last release, "+name, []float64{current / last})
}

// A timedChange adds the row with some number to the database of a site, and returns how long it took to reach the agent.
type timedChange func(s *healthySite, number int) (time.Duration, error)

// compareArrivals makes the same changes on both sites at the same time, and prints how long they take to arrive.
func (b *bench) compareArrivals(name string, last, current *healthySite, change timedChange) {
	count := changesPerRound * b.rounds
	ofLast := make([]time.Duration, count)
	ofCurrent := make([]time.Duration, count)
	for i := range count {
		var lastErr, currentErr error
		var changes sync.WaitGroup
		changes.Go(func() {
			b.sleep(rand.N(maxChangeDelay))
			ofLast[i], lastErr = change(last, i)
		})
		changes.Go(func() {
			b.sleep(rand.N(maxChangeDelay))
			ofCurrent[i], currentErr = change(current, i)
		})
		changes.Wait()
		kit.Must(b, errors.Join(lastErr, currentErr))
	}
	ofMedians := float64(median(ofCurrent)) / float64(median(ofLast))
	b.row(name, spread(ofLast), spread(ofCurrent), fmt.Sprintf("%.2f", ofMedians))
	b.summary.add("the last release, "+name, []float64{ofMedians})
}

// addSourceOfMailboxes gives the relay another table, whose query is simple enough for a source, and migrates it.
func (s *healthySite) addSourceOfMailboxes() {
	a := s.agents[0]
	file := a.bench.path(loginsTable + ".cf")
	kit.Must(a.bench, os.WriteFile(file, s.panel.fileWith(loginsQuery), 0o644))
	kit.Must(a.bench, a.bench.command("postconf", "-c", s.relay.Config(), "-e", "smtpd_sender_login_maps = mysql:"+file))
	a.adopt(s.relay)
}

func (s *healthySite) timeNewMailbox(number int) (time.Duration, error) {
	address := fmt.Sprintf("new%d@d1.example", number)
	if _, err := querySQL(s.panel.socket, "INSERT INTO mail.mailbox (address) VALUES ('"+address+"')"); err != nil {
		return 0, err
	}
	return s.agents[0].timeArrival(loginsTable, address, address)
}

func (s *healthySite) timeNewDomain(number int) (time.Duration, error) {
	a := s.agents[0]
	table, err := a.copyOf(s.panel.table("domains"))
	if err != nil {
		return 0, err
	}
	domain := fmt.Sprintf("new%d.example", number)
	if _, err := querySQL(s.panel.socket, "INSERT INTO mail.domain (name) VALUES ('"+domain+"')"); err != nil {
		return 0, err
	}
	return a.timeArrival(table, domain, "OK 1") // A copy stores the status with the value.
}

// copyOf returns the raft table that has the fallback copy of a Postfix table.
func (a *agent) copyOf(postfixTable string) (string, error) {
	status, err := a.api.Status(a.bench.ctx)
	if err != nil {
		return "", err
	}
	for _, state := range status.Fallbacks {
		if state.Table == postfixTable {
			return state.Copy, nil
		}
	}
	return "", fmt.Errorf("%s has no fallback copy", postfixTable)
}

// timeArrival returns how long it takes until the entry of a key contains a value.
func (a *agent) timeArrival(table, key, value string) (time.Duration, error) {
	start := time.Now()
	err := a.bench.poll(key+" in table "+table, 20*time.Millisecond, commandTimeout, func() error {
		values, err := a.api.Lookup(a.bench.ctx, table, [][]byte{[]byte(key)})
		if err != nil {
			return err
		}
		if !strings.Contains(string(values[0].Value), value) {
			return fmt.Errorf("the entry is %q", values[0].Value)
		}
		return nil
	})
	return time.Since(start), err
}
