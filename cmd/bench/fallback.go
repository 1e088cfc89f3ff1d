package main

// This scenario measures fallback copies, the tables that answer while an SQL server is down. It prints how the cost of filling
// them grows with the site, how much load their upkeep puts on the server, and how much mail a relay handles with them.

import (
	"fmt"
	"os"
	"syscall"
	"time"
)

// upkeepWindow is how long the syncs of the finished copies are watched.
const upkeepWindow = time.Minute

// panelMessages returns the number of messages in one round through a relay with SQL tables.
func (o options) panelMessages() int {
	const slowdown = 3 // SQL tables make a message about that much slower.
	return max(o.messages/slowdown, 1)
}

// fallbackCopies measures a relay whose seven SQL tables have fallback copies.
func fallbackCopies(b *bench) error {
	if os.Geteuid() != 0 || !hasMariaDB() {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, mariadb-server and postfix-mysql")
		return nil
	}
	b.messages = b.panelMessages()
	panel, err := b.startPanel("up", b.mailboxes)
	if err != nil {
		return err
	}
	if err := b.measureGrowthOfCopies(panel); err != nil {
		return err
	}
	agents, err := b.startAgents(1)
	if err != nil {
		return err
	}
	up, err := b.startPanelRelay("up", panel, agents[0])
	if err != nil {
		return err
	}
	if err := b.measureUpkeep(agents[0]); err != nil {
		return err
	}
	return b.measureMailWithCopies(panel, agents[0], up)
}

// measureMailWithCopies compares a relay whose server is up, one whose server is down, and one without copies, with the stock proxymap(8).
func (b *bench) measureMailWithCopies(panel *panelDatabase, a *agent, up *contender) error {
	stock, err := b.startPanelRelay("stock", panel, nil)
	if err != nil {
		return err
	}
	// With --repair, adopt connects the relay to the agent, but makes no copies. Copies belong to files, so the relay needs its own.
	noCopies, err := b.startPanelRelay("nocopies", panel.withOtherFiles("nocopies"), a, "--repair")
	if err != nil {
		return err
	}
	doomed, err := b.startPanel("down", b.mailboxes)
	if err != nil {
		return err
	}
	down, err := b.startPanelRelay("down", doomed, a)
	if err != nil {
		return err
	}
	doomed.server.End(syscall.SIGTERM)

	if err := b.measureInTurn([]*contender{stock, noCopies, up, down}); err != nil {
		return err
	}
	b.row("relay", "messages", "ratio to proxy:mysql:")
	b.row("stock proxy:mysql:", fmt.Sprintf("%.0f/s", median(stock.rates)))
	rows := []pairing{
		{name: "no copies", ours: noCopies},
		{name: "copies, server up", ours: up},
		{name: "copies, server down", ours: down},
	}
	for _, row := range rows {
		b.row(row.name, fmt.Sprintf("%.0f/s", median(row.ours.rates)), ratio(row.ours.rates, stock.rates))
		b.summary.add("proxy:mysql:, "+row.name, ratios(row.ours.rates, stock.rates))
	}
	return nil
}

// startPanelRelay starts a relay with the tables of a panel. Unless the agent is nil, it migrates the relay.
func (b *bench) startPanelRelay(name string, panel *panelDatabase, a *agent, adoptArgs ...string) (*contender, error) {
	if err := panel.writeFiles(); err != nil {
		return nil, err
	}
	relay := b.startRelay(relayConfig{tablePrefix: noMailTables, proxymap: "proxymap", moreSettings: panel.settings()})
	var err error
	if a != nil {
		err = a.postraft(append([]string{"adopt", "--apply", "--yes", "--config-dir", relay.Config()}, adoptArgs...)...)
	}
	return &contender{name: name, relay: relay, traffic: newTraffic(b.mailboxes)}, err
}

// measureUpkeep prints the time that all syncs of the copies take, as a fraction of the elapsed time.
func (b *bench) measureUpkeep(a *agent) error {
	busy := func() (total time.Duration, err error) {
		states, err := a.api.SourceStates(b.ctx)
		for _, state := range states {
			total += time.Duration(state.BusySeconds * float64(time.Second))
		}
		return total, err
	}
	before, err := busy()
	if err != nil {
		return err
	}
	b.sleep(upkeepWindow)
	after, err := busy()
	if err != nil {
		return err
	}
	fmt.Fprintf(b.out, "The reader of all copies takes %.3f of one connection's time.\n", float64(after-before)/float64(upkeepWindow))
	return nil
}

// measureGrowthOfCopies compares the cost of filling the copies of a panel with that for a tenth of its mailboxes and domains.
func (b *bench) measureGrowthOfCopies(large *panelDatabase) error {
	small, err := b.startPanel("small", b.mailboxes/10)
	if err != nil {
		return err
	}
	defer small.server.End(syscall.SIGTERM)
	smallCost, err := b.countFillStatements("small-reader", small)
	if err != nil {
		return err
	}
	largeCost, err := b.countFillStatements("large-reader", large)
	if err != nil {
		return err
	}
	b.row("mailboxes", "queries for the copies")
	b.row(b.mailboxes/10, smallCost)
	b.row(b.mailboxes, largeCost)
	b.row("ratio", fmt.Sprintf("%.1f", float64(largeCost)/float64(smallCost)))
	return nil
}

// countFillStatements returns how many statements a new agent needs to fill the copies of a panel.
func (b *bench) countFillStatements(name string, panel *panelDatabase) (int, error) {
	own, err := b.withPrograms(name, b.bin)
	if err != nil {
		return 0, err
	}
	agents, err := own.startAgents(1)
	if err != nil {
		return 0, err
	}
	defer stopAll(agents)
	return panel.countQueriesDuring(func() error { return own.fillCopies(panel, agents) })
}
