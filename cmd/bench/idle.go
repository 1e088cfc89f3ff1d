package main

// The scenario idle measures both sides of polling a database. It migrates a relay with SQL tables, and prints the queries and the processor
// time that its agent causes without any mail. It then inserts rows, and prints how long each takes to reach the agent's tables: a mailbox
// for a table that is read whole (a source), and a domain for one that is read key by key (a fallback copy).

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
)

const (
	// settleFactor times --time is the pause after a migration. With the default, it outlasts the agent's first rehearsal of an outage,
	// which begins within 15 seconds.
	settleFactor = 14

	// changesPerRound is how many rows are inserted for each of --rounds. Their times vary widely, with the wait for the next sync.
	changesPerRound = 4

	// maxChangeDelay is the usual interval of syncs. Each change waits for a random part of it, so that none is in step with them.
	maxChangeDelay = 2 * time.Second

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

// settle waits for the work that follows a migration. That would otherwise count as idle load of the site that was migrated last.
func (b *bench) settle(sites ...*healthySite) {
	for _, s := range sites {
		b.awaitCopies(s.agents)
	}
	b.sleep(settleFactor * b.time)
}

// printArrivals prints how long changes take to reach the agent. timeChange adds the row with some number to the database, and returns
// that time.
func (b *bench) printArrivals(name string, timeChange func(number int) time.Duration) {
	var times []time.Duration
	for number := range changesPerRound * b.rounds {
		b.sleep(rand.N(maxChangeDelay))
		times = append(times, timeChange(number))
	}
	b.row(name, spread(times))
}

// addSourceOfMailboxes gives the relay another table, whose query is simple enough for a source, and migrates it.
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
	return a.timeArrival(table, domain, "OK 1") // A copy stores the status with the value.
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
