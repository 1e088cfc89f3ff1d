package main

import (
	"syscall"
)

// panelMessages returns the number of messages in one round through a relay with SQL tables.
func (o options) panelMessages() int {
	const slowdown = 3 // SQL tables make a message about that much slower.
	return max(o.messages/slowdown, 1)
}

// fallbackCopies compares a relay that answers from the fallback copies of its seven SQL tables with plain Postfix, whose server is up.
func fallbackCopies(b *bench) {
	if !b.canRunPanel() {
		return
	}
	b.messages = b.panelMessages()
	stock := b.startPanelRelay("stock", b.startPanel("up", b.mailboxes), nil)
	doomed := b.startPanel("down", b.mailboxes)
	down := b.startPanelRelay("down", doomed, b.startAgents(1)[0])
	doomed.server.Stop(syscall.SIGTERM)

	b.measureInTurn([]*contender{stock, down})
	b.row("stock proxy:mysql:", "copies, server down", "ratio")
	b.row(stock.rate(), down.rate(), ratio(down.rates, stock.rates))
}

// startPanelRelay starts a relay with the tables of a panel. Unless the agent is nil, it migrates the relay.
func (b *bench) startPanelRelay(name string, panel *panelDatabase, a *agent) *contender {
	panel.writeFiles(b)
	relay := b.startRelay(relayConfig{tablePrefix: noMailTables, proxymap: "proxymap", moreSettings: panel.settings()})
	if a != nil {
		a.adopt(relay)
	}
	return &contender{name: name, relay: relay, traffic: newTraffic(b.mailboxes)}
}
