package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/ops/api"
	"postraft/cluster"
	"postraft/cluster/store"
	"postraft/cluster/trust"
	"postraft/dict"
)

// This file supports short-lived relays, such as containers.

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

// leaveCluster carries out leave_on_stop, and returns an error if the node may still be a member after leave_timeout. The last
// member stays, and keeps the tables for the next start.
func (g *agent) leaveCluster() error {
	status := g.node.Status()
	if status.Role == "" {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), g.settings.leaveTimeout)
	defer cancel()
	err := g.node.LeaveUntilRestart(ctx, api.ResetMarkPrefix+"leave_on_stop")
	if err == nil || errors.Is(err, cluster.ErrLastMember) {
		return nil
	}
	return api.Errorf(api.Retry, "%s could not leave the cluster within leave_timeout (%v) and may still be a member: %v",
		status.Name, g.settings.leaveTimeout, err).
		Advise("start it again with its data directory, or run on another node: postraft remove %s", status.Name)
}
