package apply

// This file has what a migration or a revert reports to the operator.

import (
	"context"
	"errors"
	"slices"
	"time"

	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
)

// An Outcome is the result of a migration or a revert.
type Outcome struct {
	Changed  bool     `json:"changed"`  // a configuration file was replaced, or an edit was carried over
	Verified bool     `json:"verified"` // Postfix is running, and has answered as expected
	Backups  []string `json:"backups"`  // files with the previous configuration

	// Dependencies say what keeps working without the quorum, the agent and each database. A revert has none.
	Dependencies []api.Dependency `json:"dependencies,omitempty"`

	Notes   []string `json:"-"` // the operator should act on these
	Remarks []string `json:"-"` // these describe limits that most sites have

	// GapCommands make a relay with watched files defer unknown recipients during an outage. They are left to the operator.
	GapCommands []string `json:"gap_commands,omitempty"`
}

// newOutcome returns the outcome of stages that have succeeded. They verify the lookups only if Postfix is running.
func (r *Relay) newOutcome(isPostfixRunning bool) *Outcome {
	return &Outcome{
		Changed:  r.disk.IsChanged(),
		Verified: isPostfixRunning,
		Backups:  append([]string{}, r.disk.Backups()...), // JSON shows this as [] instead of null.
	}
}

func (o *Outcome) addNotes(notes ...string) {
	o.Notes = append(o.Notes, notes...)
}

func (o *Outcome) noteIfUnverified() {
	if !o.Verified {
		o.addNotes("Postfix is not running; to verify its lookups, start it and run this command again")
	}
}

// rehearsalTimeout limits the wait for the agent's rehearsal, which is a simulated outage of each database.
const rehearsalTimeout = time.Minute

// awaitDependencies returns what keeps working on the relay, once the agent has rehearsed the outage of each database. After the timeout,
// the result says that a rehearsal is pending.
func (r *Relay) awaitDependencies(ctx context.Context) []api.Dependency {
	var dependencies []api.Dependency
	rollout.Retry(ctx, rehearsalTimeout, func() error {
		status, err := r.config.Agent.Status(ctx)
		if err != nil {
			return nil // The migration has succeeded all the same.
		}
		dependencies = slices.DeleteFunc(status.Dependencies, func(d api.Dependency) bool { return d.Instance != r.Host.Settings.Dir() })
		if slices.ContainsFunc(dependencies, func(d api.Dependency) bool { return d.Rehearsal != nil && d.Rehearsal.Pending }) {
			return errors.New("a rehearsal is pending")
		}
		return nil
	})
	return dependencies
}
