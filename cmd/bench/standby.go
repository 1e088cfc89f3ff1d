package main

// These scenarios measure a relay whose agent is stopped, so that the front end answers from the standby copy.

import (
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/fsm/standby"
	"postraft/proxy/master"
)

// A standbyRelay is a relay with --standby, and its agent.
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
	r := b.startStandbyRelay(1)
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
		r.restartAgent(b)
	}
	b.row("on standby", "with the agent", "ratio")
	b.row(fmt.Sprintf("%.0f/s", median(onStandby.rates)), fmt.Sprintf("%.0f/s", median(withAgent.rates)),
		ratio(onStandby.rates, withAgent.rates))
	b.summary.add("the agent", ratios(onStandby.rates, withAgent.rates))
}

// warmUpAndMeasure measures one round. The warm-up absorbs the change from one server to the other.
func (c *contender) warmUpAndMeasure(b *bench) error {
	if err := c.measure(b, true); err != nil {
		return err
	}
	return c.measure(b, false)
}

// standbyStart compares the first answer on standby with the first answer of a restarted agent. The standby begins when the front
// end has stopped waiting for the agent.
func standbyStart(b *bench) {
	if os.Geteuid() != 0 {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root and postfix")
		return
	}
	r := b.startStandbyRelay(million)
	var sinceStop, sinceStandby, restarts []time.Duration
	for range b.rounds {
		r.agent.End(syscall.SIGTERM)
		stopped := time.Now()
		if err := r.lookup(); err != nil {
			b.Fatalf("lookup on standby: %v", err)
		}
		outage, ok := master.ReadOutage(r.agent.Path("run"))
		if !ok {
			b.Fatal("the front end has not recorded the standby")
		}
		sinceStop = append(sinceStop, time.Since(stopped))
		sinceStandby = append(sinceStandby, time.Since(outage.Since))

		took := r.restartAgent(b)
		restarts = append(restarts, took)
	}
	b.row("standby", "restart of the agent", "ratio", "standby, with the wait")
	b.row(spread(sinceStandby), spread(restarts), ratio(sinceStandby, restarts), spread(sinceStop))
	b.summary.add("a restart", ratios(sinceStandby, restarts))
}

// startStandbyRelay starts a relay with the mailTables, and with a table "virtual" of the given size. It returns once the standby
// copy is usable.
func (b *bench) startStandbyRelay(virtualEntries int) *standbyRelay {
	agents := b.startAgents(1)
	r := &standbyRelay{agent: agents[0]}
	r.importTables(b, virtualEntries)
	dataDir := r.agent.Path("data")
	r.relay = b.startRelay(relayConfig{
		tablePrefix: "proxy:raft:",
		proxymap: fmt.Sprintf("postraft_proxymap -n proxymap -o proxy_read_maps=$approved --run-dir %s --standby --data-dir %s",
			r.agent.Path("run"), dataDir),
		moreSettings: "approved = $virtual_alias_maps $relay_recipient_maps $transport_maps proxy:raft:access proxy:raft:virtual\n",
	})

	// The agent learns of the Postfix instance when its front end starts.
	kit.Must(b, r.lookup())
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

func (r *standbyRelay) importTables(b *bench, virtualEntries int) {
	for name, text := range mailTables() {
		kit.Must(b, os.WriteFile(b.path(name), []byte(text), 0o644))
		r.agent.postraft("table", "import", name, b.path(name))
	}
	r.agent.fillVirtual(virtualEntries, 0)
}

// restartAgent starts the stopped agent, and returns when it has ended the standby. It reports the time until the agent's first
// answer on its own socket.
func (r *standbyRelay) restartAgent(b *bench) time.Duration {
	began := time.Now()
	r.agent.Start()
	kit.Must(b, b.waitFor("a lookup at the agent", func() error { return lookupFirstEntry(r.agent.Socket("proxymap")) }))
	took := time.Since(began)
	kit.Must(b, b.waitFor("the end of the standby", r.checkAgentServes))
	return took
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

// lookup makes one lookup as a Postfix daemon would.
func (r *standbyRelay) lookup() error { return lookupFirstEntry(r.socket()) }

func lookupFirstEntry(socket string) error {
	conn, err := dialProxymap(socket, "raft:virtual")
	if err != nil {
		return err
	}
	defer conn.Close()
	return lookupClient{conn}.request(0)
}
