package main

// The scenario domains shows what the restart stamp costs. Its relays have one table for aliases and for domains, as Postfix has by
// default. A changed alias must then restart nothing, and a new domain each second must not stop the mail.

import (
	"context"
	"fmt"
	"os"
	"sync"
	"time"
)

// A churn is what an operator does to the table of aliases during the measurement.
type churn struct {
	name      string
	keyFormat string // of the key that is added each second; empty for none
	value     string
}

var churns = []churn{
	{name: "nothing"},
	{name: "an alias", keyFormat: "new%d@example.com", value: "somebody@example.org"},
	{name: "a domain", keyFormat: "new%d.example", value: "domain"},
}

func changingDomains(b *bench) {
	if os.Geteuid() != 0 || !hasTableType("lmdb") || !b.hasLastRelease() {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, postfix, postfix-lmdb and the last release")
		return
	}
	b.writeMailTables()
	var contenders []*contender
	var pairings []pairing
	for i, changes := range churns {
		ours := b.startChangingSite(fmt.Sprint("ours", i), b.bin, changes)
		earlier := b.startChangingSite(fmt.Sprint("last", i), b.releaseBin, changes)
		contenders = append(contenders, ours, earlier)
		pairings = append(pairings, pairing{name: changes.name, ours: ours, theirs: earlier})
	}
	b.measureInTurn(contenders)

	b.row("added each second", "this version", "the last release", "ratio")
	for _, p := range pairings {
		b.row(p.name, p.ours.rate(), p.theirs.rate(), ratio(p.ours.rates, p.theirs.rates))
	}
}

// startChangingSite migrates a new relay with the programs in the directory bin, and changes its aliases until the scenario ends.
func (b *bench) startChangingSite(name, bin string, changes churn) *contender {
	version := b.withPrograms(name, bin)
	agent := version.startAgents(1)[0]
	settings := "virtual_mailbox_domains = $virtual_alias_maps\n"
	relay := version.startRelay(relayConfig{tablePrefix: "lmdb:" + b.dir + "/", proxymap: "proxymap", moreSettings: settings})
	agent.adopt(relay)

	if changes.keyFormat != "" {
		ctx, stop := context.WithCancel(b.ctx)
		var changing sync.WaitGroup
		var err error
		changing.Go(func() { err = changes.run(ctx, agent) })
		b.Cleanup(func() {
			stop()
			changing.Wait()
			if err != nil {
				b.Error(err)
			}
		})
	}
	return &contender{name: name, relay: relay}
}

// run adds a key each second, until ctx ends.
func (c churn) run(ctx context.Context, agent *agent) error {
	for i := 0; ; i++ {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
		err := agent.api.Put(ctx, "aliases", fmt.Appendf(nil, c.keyFormat, i), []byte(c.value), false)
		if err != nil && ctx.Err() == nil {
			return fmt.Errorf("add %s: %w", c.name, err)
		}
	}
}
