package main

import (
	"fmt"
	"syscall"
)

// panelMessages returns the number of messages in one round through a relay with SQL tables.
func (o options) panelMessages() int {
	const slowdown = 3 // SQL tables make a message about that much slower.
	return max(o.messages/slowdown, 1)
}

// fallbackCopies measures relays whose seven SQL tables have fallback copies. It compares one whose server is up, one whose server is down,
// and one without copies, with the stock proxymap(8).
func fallbackCopies(b *bench) {
	if !b.canRunPanel() {
		return
	}
	b.messages = b.panelMessages()
	panel := b.startPanel("up", b.mailboxes)
	a := b.startAgents(1)[0]
	up := b.startPanelRelay("up", panel, a)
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
