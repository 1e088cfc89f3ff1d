package main

// The scenario sql shows whether sharing answers pays for the hop through the agent. Two relays have the same seven tables on one server:
// plain Postfix, and one that postraft has migrated. They are compared with that server nearby, then far away, and then under little load.

import (
	"errors"
	"fmt"
	"os"
	"time"

	"postraft/cmd/internal/kit"
)

// slowMessagesPerRound is the number of messages that are sent a second apart, for each of the rounds.
const slowMessagesPerRound = 3

// sqlSite compares a relay whose tables stay on their server with plain Postfix.
func sqlSite(b *bench) {
	b.compareSQLSite(func(*panelDatabase) {})
}

// compareSQLSite compares a migrated relay with plain Postfix. customize may change the rows and the queries of the panel first.
func (b *bench) compareSQLSite(customize func(*panelDatabase)) {
	if !b.canRunPanel() {
		return
	}
	b.messages = b.panelMessages()
	panel := b.startPanel("db", b.mailboxes)
	customize(panel)
	link := b.startFarLink("far", panel.socket)

	// The files name a symbolic link, so that the server can be moved without a change of the tables.
	movable := *panel
	movable.socket = b.path("current.sock")
	kit.Must(b, os.Symlink(panel.socket, movable.socket))
	agents := b.startAgents(1)
	plain := b.startPanelRelay("plain", &movable, nil)
	ours := b.startPanelRelay("ours", &movable, agents[0])
	databaseCPU := func() time.Duration { return cpuTime(panel.server.PID()) }
	plain.tableCPU = databaseCPU
	ours.tableCPU = func() time.Duration { return databaseCPU() + cpuTime(agents[0].Cmd.Process.Pid) }

	b.row("server", "plain Postfix", "postraft", "ratio", "ratio of all CPU time")
	b.compareWithPlain("local", plain, ours)
	b.compareWithoutServer(agents[0], plain, ours)
	b.moveServer(movable.socket, link.socket, plain, ours)
	b.compareWithPlain(fmt.Sprint(roundTrip, " away"), plain, ours)
	b.compareQueries(link, plain, ours)
}

// compareWithoutServer is compareWithPlain while the relay's sources answer by themselves. It does nothing if there are none.
func (b *bench) compareWithoutServer(a *agent, plain, ours *contender) {
	status, err := a.api.Status(b.ctx)
	kit.Must(b, err)
	if len(status.Sources) == len(status.Fallbacks) {
		return
	}
	configure := func(settings string) {
		kit.Must(b, os.WriteFile(a.Path("postraft.cf"), []byte(settings), 0o644))
		kit.Must(b, a.api.Reload(b.ctx))
	}
	configure("no_confirmation = *\n")
	b.compareWithPlain("local, no_confirmation", plain, ours)
	configure("")
}

func (b *bench) compareWithPlain(name string, plain, ours *contender) {
	for _, c := range []*contender{plain, ours} {
		c.rates = nil
		c.totalCPU = nil
	}
	b.measureInTurn([]*contender{plain, ours})
	b.row(name, plain.rate(), ours.rate(), ratio(ours.rates, plain.rates),
		ratio(ours.totalCPU, plain.totalCPU))
}

// moveServer points a symbolic link to another socket, and makes the relays connect again.
func (b *bench) moveServer(symlink, socket string, contenders ...*contender) {
	kit.Must(b, errors.Join(os.Remove(symlink), os.Symlink(socket, symlink)))
	for _, c := range contenders {
		c.relay.Reload()
	}
}

// compareQueries prints Postfix's queries for each message, when messages are too far apart to share answers with each other.
func (b *bench) compareQueries(link *farLink, plain, ours *contender) {
	messages := b.rounds * slowMessagesPerRound
	queries := map[*contender]float64{}
	for range messages {
		for _, c := range []*contender{plain, ours} {
			before := link.postfixQueries.Load()
			kit.Must(b, c.send(b, 1))
			kit.Must(b, c.relay.awaitDeliveries(b, 1))
			queries[c] += float64(link.postfixQueries.Load()-before) / float64(messages)
		}
		b.sleep(time.Second)
	}
	b.row("queries a message, at 1/s", fmt.Sprintf("%.1f", queries[plain]), fmt.Sprintf("%.1f", queries[ours]),
		fmt.Sprintf("%.2f", queries[ours]/queries[plain]))
}
