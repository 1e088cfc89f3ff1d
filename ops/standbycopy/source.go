package standbycopy

// This file collects the content of the standby copy, which is the file from which Postfix is answered while the agent is down.

import (
	"context"

	"postraft/fsm/standby"
)

// agentSource implements Agent with the parts of a running agent.
type agentSource struct {
	config Config
}

// Current returns what the copy should contain now. It returns nil while the node would defer lookups.
func (s *agentSource) Current() *standby.Copy {
	confirmed := s.config.Node.LastContact() // This comes first, so that the tables are at least as new.
	state, err := s.config.Node.State()
	if err != nil {
		return nil
	}
	return &standby.Copy{
		Settings: standby.Settings{
			Aliases:        s.config.Proxy.Aliases(),
			MaxStaleness:   s.config.MaxStaleness,
			Fallbacks:      s.config.Fallbacks.Copies(),
			Originals:      s.config.Fallbacks.Originals(),
			DeletedDomains: s.config.Fallbacks.UpdateDeletedDomains(),
			NewDomains:     s.config.Staleness.UpdateNewDomains(state),
			Rules:          s.config.Staleness.Rules(),
		},
		State:     state,
		Confirmed: confirmed,
	}
}

// AwaitChange returns when the node has applied a log entry after index, or ctx has ended.
func (s *agentSource) AwaitChange(ctx context.Context, index uint64) {
	if err := s.config.Node.FSM().WaitIndex(ctx, index+1); err != nil {
		<-ctx.Done() // A node that cannot apply entries any more has no changes.
	}
}

func (s *agentSource) IsLookedUp(table string) bool {
	return s.config.Staleness.IsLookedUp(table)
}
