package main

// This scenario measures fallback copies, the tables that answer while an SQL server is down. It prints how the cost of filling
// them grows with the site, how much load their upkeep puts on the server, and how much mail a relay handles with them.

import (
	"fmt"
	"syscall"
	"time"

	"postraft/cmd/internal/kit"
)

// upkeepWindow is how long the syncs of the finished copies are watched.
const upkeepWindow = time.Minute

// panelMessages returns the number of messages in one round through a relay with SQL tables.
func (o options) panelMessages() int {
	const slowdown = 3 // SQL tables make a message about that much slower.
	return max(o.messages/slowdown, 1)
}

// fallbackCopies measures a relay whose seven SQL tables have fallback copies.
func fallbackCopies(b *bench) {
	if !b.canRunPanel() {
		return
	}
	b.messages = b.panelMessages()
	panel := b.startPanel("up", b.mailboxes)
	b.measureGrowthOfCopies(panel)
	agents := b.startAgents(1)
	up := b.startPanelRelay("up", panel, agents[0])
	b.measureUpkeep(agents[0])
	b.measureMailWithCopies(panel, agents[0], up)
}

// measureMailWithCopies compares a relay whose server is up, one whose server is down, and one without copies, with the stock proxymap(8).
func (b *bench) measureMailWithCopies(panel *panelDatabase, a *agent, up *contender) {
	stock := b.startPanelRelay("stock", panel, nil)
	// With --repair, adopt connects the relay to the agent, but makes no copies. Copies belong to files, so the relay needs its own.
	noCopies := b.startPanelRelay("nocopies", panel.withOtherFiles("nocopies"), a, "--repair")
	doomed := b.startPanel("down", b.mailboxes)
	down := b.startPanelRelay("down", doomed, a)
	doomed.server.End(syscall.SIGTERM)

	b.measureInTurn([]*contender{stock, noCopies, up, down})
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
}

// startPanelRelay starts a relay with the tables of a panel. Unless the agent is nil, it migrates the relay.
func (b *bench) startPanelRelay(name string, panel *panelDatabase, a *agent, adoptArgs ...string) *contender {
	panel.writeFiles(b)
	relay := b.startRelay(relayConfig{tablePrefix: noMailTables, proxymap: "proxymap", moreSettings: panel.settings()})
	if a != nil {
		a.adopt(relay, adoptArgs...)
	}
	return &contender{name: name, relay: relay, traffic: newTraffic(b.mailboxes)}
}

// measureUpkeep prints the time that all syncs of the copies take, as a fraction of the elapsed time.
func (b *bench) measureUpkeep(a *agent) {
	busy := func() (total time.Duration) {
		states, err := a.api.SourceStates(b.ctx)
		kit.Must(b, err)
		for _, state := range states {
			total += time.Duration(state.BusySeconds * float64(time.Second))
		}
		return total
	}
	before := busy()
	b.sleep(upkeepWindow)
	after := busy()
	fmt.Fprintf(b.out, "The reader of all copies takes %.3f of one connection's time.\n", float64(after-before)/float64(upkeepWindow))
}

// measureGrowthOfCopies compares the cost of filling the copies of a panel with that for a tenth of its mailboxes and domains.
func (b *bench) measureGrowthOfCopies(large *panelDatabase) {
	small := b.startPanel("small", b.mailboxes/10)
	defer small.server.End(syscall.SIGTERM)
	smallCost := b.countFillStatements("small-reader", small)
	largeCost := b.countFillStatements("large-reader", large)
	b.row("mailboxes", "queries for the copies")
	b.row(b.mailboxes/10, smallCost)
	b.row(b.mailboxes, largeCost)
	b.row("ratio", fmt.Sprintf("%.1f", float64(largeCost)/float64(smallCost)))
}

// countFillStatements returns how many statements a new agent needs to fill the copies of a panel.
func (b *bench) countFillStatements(name string, panel *panelDatabase) int {
	own := b.withPrograms(name, b.bin)
	agents := own.startAgents(1)
	defer stopAll(agents)
	return panel.countQueriesDuring(b, func() { own.fillCopies(panel, agents) })
}
