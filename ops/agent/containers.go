package agent

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict"
	"postraft/ops"
)

// This file supports short-lived relays, such as containers.

// leaveTimeout is the share of StopTimeout for leave_on_stop.
const leaveTimeout = 2500 * time.Millisecond

// minRemoveAfter is longer than gossip needs to miss a member.
const minRemoveAfter = 5 * time.Second

func parseRemoveAfter(text string) (time.Duration, error) {
	if text == "never" {
		return 0, nil
	}
	d, err := dict.ParseDuration(text)
	if err != nil || d != 0 && d < minRemoveAfter {
		return 0, fmt.Errorf("want never, or a duration from %v on, such as 10m, 1d", minRemoveAfter)
	}
	return d, nil
}

func checkZone(name string) error { return checkNodeName(cmp.Or(name, "none")) }

// keepName gives a node without the setting name the name in its data directory. A container that is made anew on an old volume
// has another host name.
func (s *Settings) keepName() {
	id, _ := store.Dir(s.Node.DataDir).Read(store.IDFile) // the start reports an error
	if id != "" && s.origin["name"] == "" && !s.reset && trust.NameOf(id) != s.Node.Name {
		s.Flags.Lookup("name").Value.Set(trust.NameOf(id))
		s.origin["name"] = "data directory"
	}
}

// leaveCluster carries out leave_on_stop. The last member stays, and keeps the tables for the next start.
func (g *agent) leaveCluster() {
	if s := g.node.Status(); s.Role == "" || len(s.Alive)+len(s.Failed) == 1 {
		return
	}
	leave := func(ctx context.Context) error { return g.node.LeaveUntilRestart(ctx, ops.AskedWith+"leave_on_stop") }
	if err := withTimeout(leaveTimeout, leave); err != nil {
		g.log.Warn("this node may still be a member; if it will not come back, run: postraft remove "+g.node.Name(), "err", err)
	}
}
