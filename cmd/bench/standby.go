package main

// This scenario measures a relay whose agent is stopped, so that the front end answers from the standby copy.

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"postraft/cmd/internal/kit"
	"postraft/fsm/standby"
	"postraft/proxy/master"
)

type standbyRelay struct {
	*relay
	agent *agent
}

// standbyMail sends mail through one relay, in turn with and without its agent.
func standbyMail(b *bench) {
	if os.Geteuid() != 0 {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root and postfix")
		return
	}
	r := b.startStandbyRelay()
	withAgent := &contender{relay: r.relay}
	onStandby := &contender{relay: r.relay}
	for range b.rounds {
		if err := withAgent.warmUpAndMeasure(b); err != nil {
			b.Fatalf("with the agent: %v", err)
		}
		r.agent.End(syscall.SIGTERM)
		if err := onStandby.warmUpAndMeasure(b); err != nil {
			b.Fatalf("on standby: %v", err)
		}
		r.agent.Start()
		kit.Must(b, b.waitFor("the end of the standby", r.checkAgentServes))
	}
	b.row("on standby", "with the agent", "ratio")
	b.row(onStandby.rate(), withAgent.rate(), ratio(onStandby.rates, withAgent.rates))
}

// warmUpAndMeasure measures one round. The warm-up absorbs the change from one server to the other.
func (c *contender) warmUpAndMeasure(b *bench) error {
	if err := c.measure(b, true); err != nil {
		return err
	}
	return c.measure(b, false)
}

// startStandbyRelay starts a relay with the mailTables, and with one entry in the table "virtual". It returns once the standby copy is usable.
func (b *bench) startStandbyRelay() *standbyRelay {
	agents := b.startAgents(1)
	r := &standbyRelay{agent: agents[0]}
	r.importTables(b)
	dataDir := r.agent.Path("data")
	r.relay = b.startRelay(relayConfig{
		tablePrefix: "proxy:raft:",
		proxymap: fmt.Sprintf("postraft_proxymap -n proxymap -o proxy_read_maps=$approved --run-dir %s --standby --data-dir %s",
			r.agent.Path("run"), dataDir),
		moreSettings: "approved = $virtual_alias_maps $relay_recipient_maps $transport_maps proxy:raft:access proxy:raft:virtual\n",
	})

	// The agent learns of the Postfix instance when its front end starts.
	kit.Must(b, lookUpOnce(r.socket(), 0))
	err := b.waitFor("a standby copy for the relay", func() error {
		saved, err := standby.Load(dataDir)
		if err == nil && saved.Rules[r.Config()] == nil {
			return errors.New("the copy has no rule for its Postfix")
		}
		return err
	})
	kit.Must(b, err)
	return r
}

func (r *standbyRelay) importTables(b *bench) {
	for name, text := range mailTables() {
		kit.Must(b, os.WriteFile(b.path(name), []byte(text), 0o644))
		r.agent.postraft("table", "import", name, b.path(name))
	}
	r.agent.fillVirtual(1, 0)
}

// checkAgentServes returns an error until the agent answers Postfix. Only the agent says that the relay domain has no catch-all.
func (r *standbyRelay) checkAgentServes() error {
	if _, ok := master.ReadOutage(r.agent.Path("run")); ok {
		return errors.New("the standby is still recorded")
	}
	conn, err := dialProxymap(r.socket(), "raft:recipients")
	if err != nil {
		return err
	}
	defer conn.Close()
	return conn.ask([]string{"request", "lookup", "table", conn.table, "flags", "0", "key", "@example.net"}, kit.StatusNoKey, "")
}

func (r *standbyRelay) socket() string { return r.Path("q/private/proxymap") }
