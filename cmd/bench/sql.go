package main

// The scenario sql shows whether sharing answers pays for the hop through the agent. Two relays have the same seven tables on one server:
// plain Postfix, and one that postraft has migrated. They are compared with that server nearby, then far away, and then under little load.

import (
	"errors"
	"fmt"
	"os"
	"time"
)

// slowMessagesPerRound is the number of messages that are sent a second apart, for each of the rounds.
const slowMessagesPerRound = 3

// sqlSite compares a relay whose tables stay on their server with plain Postfix.
func sqlSite(b *bench) error {
	return b.compareSQLSite(func(*panelDatabase) error { return nil })
}

// compareSQLSite compares a migrated relay with plain Postfix. customize may change the rows and the queries of the panel first.
func (b *bench) compareSQLSite(customize func(*panelDatabase) error) error {
	if os.Geteuid() != 0 || !hasMariaDB() {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root, mariadb-server and postfix-mysql")
		return nil
	}
	b.messages = b.panelMessages()
	panel, err := b.startPanel("db", b.mailboxes)
	if err != nil {
		return err
	}
	if err := customize(panel); err != nil {
		return err
	}
	link, err := b.startFarLink("far", panel.socket)
	if err != nil {
		return err
	}

	// The files name a symbolic link, so that the server can be moved without a change of the tables.
	movable := *panel
	movable.socket = b.path("current.sock")
	if err := os.Symlink(panel.socket, movable.socket); err != nil {
		return err
	}
	agents, err := b.startAgents(1)
	if err != nil {
		return err
	}
	plain, err := b.startPanelRelay("plain", &movable, nil)
	if err != nil {
		return err
	}
	ours, err := b.startPanelRelay("ours", &movable, agents[0])
	if err != nil {
		return err
	}
	databaseCPU := func() time.Duration { return cpuTime(panel.server.Cmd.Process.Pid) }
	plain.tableCPU = databaseCPU
	ours.tableCPU = func() time.Duration { return databaseCPU() + cpuTime(agents[0].Cmd.Process.Pid) }

	b.row("server", "plain Postfix", "postraft", "ratio", "ratio of all CPU time")
	if err := b.compareWithPlain("local", plain, ours); err != nil {
		return err
	}
	if err := b.compareWithoutServer(agents[0], plain, ours); err != nil {
		return err
	}
	if err := b.moveServer(movable.socket, link.socket, plain, ours); err != nil {
		return err
	}
	if err := b.compareWithPlain(fmt.Sprint(roundTrip, " away"), plain, ours); err != nil {
		return err
	}
	return b.compareQueries(link, plain, ours)
}

// compareWithoutServer is compareWithPlain while the relay's sources answer by themselves. It does nothing if there are none.
func (b *bench) compareWithoutServer(a *agent, plain, ours *contender) error {
	status, err := a.api.Status(b.ctx)
	if err != nil || len(status.Sources) == len(status.Fallbacks) {
		return err
	}
	configure := func(settings string) error {
		if err := os.WriteFile(a.Path("postraft.cf"), []byte(settings), 0o644); err != nil {
			return err
		}
		return a.api.Reload(b.ctx)
	}
	if err := configure("no_confirmation = *\n"); err != nil {
		return err
	}
	if err := b.compareWithPlain("local, no_confirmation", plain, ours); err != nil {
		return err
	}
	return configure("")
}

// compareWithPlain measures both relays, and prints a row.
func (b *bench) compareWithPlain(name string, plain, ours *contender) error {
	for _, c := range []*contender{plain, ours} {
		c.rates = nil
		c.totalCPU = nil
	}
	if err := b.measureInTurn([]*contender{plain, ours}); err != nil {
		return err
	}
	b.row(name, fmt.Sprintf("%.0f/s", median(plain.rates)), fmt.Sprintf("%.0f/s", median(ours.rates)), ratio(ours.rates, plain.rates),
		ratio(ours.totalCPU, plain.totalCPU))
	b.summary.add("plain Postfix, server "+name, ratios(ours.rates, plain.rates))
	return nil
}

// moveServer points a symbolic link to another socket, and makes the relays connect again.
func (b *bench) moveServer(symlink, socket string, contenders ...*contender) error {
	if err := errors.Join(os.Remove(symlink), os.Symlink(socket, symlink)); err != nil {
		return err
	}
	for _, c := range contenders {
		if err := b.command("postfix", "-c", c.relay.Config(), "reload"); err != nil {
			return err
		}
	}
	return nil
}

// compareQueries prints Postfix's queries for each message, when messages are too far apart to share answers with each other.
func (b *bench) compareQueries(link *farLink, plain, ours *contender) error {
	messages := b.rounds * slowMessagesPerRound
	queries := map[*contender]float64{}
	for range messages {
		for _, c := range []*contender{plain, ours} {
			before := link.postfixQueries.Load()
			if err := c.send(b, 1); err != nil {
				return err
			}
			if err := c.relay.awaitDeliveries(b, 1); err != nil {
				return err
			}
			queries[c] += float64(link.postfixQueries.Load()-before) / float64(messages)
		}
		b.sleep(time.Second)
	}
	b.row("queries a message, at 1/s", fmt.Sprintf("%.1f", queries[plain]), fmt.Sprintf("%.1f", queries[ours]),
		fmt.Sprintf("%.2f", queries[ours]/queries[plain]))
	return nil
}
