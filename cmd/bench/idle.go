package main

// The agent polls an SQL database for changes. The scenario idle measures what that costs, and how quickly it notices a change:
//
//  1. It prints the queries and the processor time of a relay that gets no mail.
//  2. It inserts mailboxes, and times their arrival in a source, which is a raft table that the agent fills with one query for all rows.
//  3. It inserts domains, and times their arrival in a fallback copy, which the agent fills by running Postfix's own query for each key.

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
)

const (
	// settleFactor is the pause after a migration, as a multiple of the option --time. The default of 1.5 seconds gives 21, which
	// outlasts a self-test that the agent begins within 15 seconds.
	settleFactor = 14

	// changesPerRound is how many rows each round inserts. Several are needed, because each waits a different time for the next poll.
	changesPerRound = 4

	// pollInterval is the usual time between two polls. A random part of it passes before each insert, which could otherwise always come
	// just after a poll.
	pollInterval = 2 * time.Second

	// loginsTable is the raft table that loginsQuery fills with all mailboxes.
	loginsTable = "logins"
	loginsQuery = "SELECT address FROM mailbox WHERE address = '%s'"
)

// idleSite prints what a site consumes without mail and without changes, and then how long changes take to arrive.
func idleSite(b *bench) {
	if !b.canRunSQLSite() {
		return
	}
	site := b.startMigratedSite("current", b.bin)
	b.settle(site)
	idleTime := idleFactor * b.time
	b.printSiteUsage("idle, each second", []*healthySite{site}, idleTime.Seconds(), func() { b.sleep(idleTime) })

	site.addSourceOfMailboxes()
	b.printArrivals("new mailbox in a source", site.timeNewMailbox)
	b.printArrivals("new domain in a copy", site.timeNewDomain)
}

// settle waits until the agents have finished the work that follows a migration, so that it does not count as idle load.
func (b *bench) settle(sites ...*healthySite) {
	for _, s := range sites {
		b.awaitCopies(s.agents)
	}
	b.sleep(settleFactor * b.time)
}

// printArrivals prints how long new rows take to reach the agent. timeInsert inserts one row, whose key it makes unique with the number,
// and returns how long that row has taken.
func (b *bench) printArrivals(name string, timeInsert func(number int) time.Duration) {
	var times []time.Duration
	for number := range changesPerRound * b.rounds {
		b.sleep(rand.N(pollInterval))
		times = append(times, timeInsert(number))
	}
	b.row(name, spread(times))
}

// addSourceOfMailboxes adds an SQL table to main.cf, and migrates it. Its query is simple, so the migration makes it a source.
func (s *healthySite) addSourceOfMailboxes() {
	a := s.agents[0]
	file := a.bench.path(loginsTable + ".cf")
	kit.Must(a.bench, os.WriteFile(file, s.panel.fileWith(loginsQuery), 0o644))
	kit.Must(a.bench, a.bench.command("postconf", "-c", s.relay.Config(), "-e", "smtpd_sender_login_maps = mysql:"+file))
	a.adopt(s.relay)
}

func (s *healthySite) timeNewMailbox(number int) time.Duration {
	a := s.agents[0]
	address := fmt.Sprintf("new%d@d1.example", number)
	a.bench.execSQL(s.panel.socket, "INSERT INTO mail.mailbox (address) VALUES ('"+address+"')")
	return a.timeArrival(loginsTable, address, address)
}

func (s *healthySite) timeNewDomain(number int) time.Duration {
	a := s.agents[0]
	table := a.copyOf(s.panel.table("domains"))
	domain := fmt.Sprintf("new%d.example", number)
	a.bench.execSQL(s.panel.socket, "INSERT INTO mail.domain (name) VALUES ('"+domain+"')")
	return a.timeArrival(table, domain, "OK 1") // A fallback copy stores the status OK with the value 1.
}

// copyOf returns the raft table that has the fallback copy of a Postfix table.
func (a *agent) copyOf(postfixTable string) string {
	status, err := a.api.Status(a.bench.ctx)
	kit.Must(a.bench, err)
	for _, state := range status.Fallbacks {
		if state.Table == postfixTable {
			return state.Copy
		}
	}
	a.bench.Fatalf("%s has no fallback copy", postfixTable)
	return ""
}

// timeArrival returns how long it takes until the entry of a key contains a value.
func (a *agent) timeArrival(table, key, value string) time.Duration {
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
	kit.Must(a.bench, err)
	return time.Since(start)
}
