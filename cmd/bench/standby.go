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
func standbyMail(b *bench) error {
	if os.Geteuid() != 0 {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root and postfix")
		return nil
	}
	r, err := b.startStandbyRelay(1)
	if err != nil {
		return err
	}
	withAgent := &contender{relay: r.relay}
	onStandby := &contender{relay: r.relay}
	for range b.rounds {
		if err := withAgent.warmUpAndMeasure(b); err != nil {
			return fmt.Errorf("with the agent: %w", err)
		}
		r.agent.End(syscall.SIGTERM)
		if err := onStandby.warmUpAndMeasure(b); err != nil {
			return fmt.Errorf("on standby: %w", err)
		}
		if _, err := r.restartAgent(b); err != nil {
			return err
		}
	}
	b.row("on standby", "with the agent", "ratio")
	b.row(fmt.Sprintf("%.0f/s", median(onStandby.rates)), fmt.Sprintf("%.0f/s", median(withAgent.rates)),
		ratio(onStandby.rates, withAgent.rates))
	b.summary.add("the agent", ratios(onStandby.rates, withAgent.rates))
	return nil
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
func standbyStart(b *bench) error {
	if os.Geteuid() != 0 {
		fmt.Fprintln(b.out, "LEFT OUT: this scenario needs root and postfix")
		return nil
	}
	r, err := b.startStandbyRelay(million)
	if err != nil {
		return err
	}
	var sinceStop, sinceStandby, restarts []time.Duration
	for range b.rounds {
		r.agent.End(syscall.SIGTERM)
		stopped := time.Now()
		if err := r.lookup(); err != nil {
			return fmt.Errorf("lookup on standby: %w", err)
		}
		outage, ok := master.ReadOutage(r.agent.Path("run"))
		if !ok {
			return errors.New("the front end has not recorded the standby")
		}
		sinceStop = append(sinceStop, time.Since(stopped))
		sinceStandby = append(sinceStandby, time.Since(outage.Since))

		took, err := r.restartAgent(b)
		if err != nil {
			return err
		}
		restarts = append(restarts, took)
	}
	b.row("standby", "restart of the agent", "ratio", "standby, with the wait")
	b.row(spread(sinceStandby), spread(restarts), ratio(sinceStandby, restarts), spread(sinceStop))
	b.summary.add("a restart", ratios(sinceStandby, restarts))
	return nil
}

// startStandbyRelay starts a relay with the mailTables, and with a table "virtual" of the given size. It returns once the standby
// copy is usable.
func (b *bench) startStandbyRelay(virtualEntries int) (*standbyRelay, error) {
	agents, err := b.startAgents(1)
	if err != nil {
		return nil, err
	}
	r := &standbyRelay{agent: agents[0]}
	if err := r.importTables(b, virtualEntries); err != nil {
		return nil, err
	}
	dataDir := r.agent.Path("data")
	r.relay = b.startRelay(relayConfig{
		tablePrefix: "proxy:raft:",
		proxymap: fmt.Sprintf("postraft_proxymap -n proxymap -o proxy_read_maps=$approved --run-dir %s --standby --data-dir %s",
			r.agent.Path("run"), dataDir),
		moreSettings: "approved = $virtual_alias_maps $relay_recipient_maps $transport_maps proxy:raft:access proxy:raft:virtual\n",
	})

	// The agent learns of the Postfix instance when its front end starts.
	if err := r.lookup(); err != nil {
		return nil, err
	}
	err = b.waitFor("a standby copy for the relay", func() error {
		saved, err := standby.Load(dataDir)
		if err == nil && saved.Rules[r.Config()] == nil {
			return errors.New("the copy has no rule for its Postfix")
		}
		return err
	})
	return r, err
}

func (r *standbyRelay) importTables(b *bench, virtualEntries int) error {
	for name, text := range mailTables() {
		if err := os.WriteFile(b.path(name), []byte(text), 0o644); err != nil {
			return err
		}
		if err := r.agent.postraft("table", "import", name, b.path(name)); err != nil {
			return err
		}
	}
	if err := writeSource(b.path("virtual"), virtualEntries, 0); err != nil {
		return err
	}
	return r.agent.importAll(b.path("virtual"))
}

// restartAgent starts the stopped agent, and returns when it has ended the standby. It reports the time until the agent's first
// answer on its own socket.
func (r *standbyRelay) restartAgent(b *bench) (time.Duration, error) {
	began := time.Now()
	r.agent.Start()
	if err := b.waitFor("a lookup at the agent", func() error { return lookupFirstEntry(r.agent.Socket("proxymap")) }); err != nil {
		return 0, err
	}
	took := time.Since(began)
	err := b.waitFor("the end of the standby", r.checkAgentServes)
	return took, err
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
