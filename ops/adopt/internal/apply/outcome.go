package apply

import (
	"context"
	"errors"
	"slices"
	"time"

	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
)

// An Outcome is what a successful migration or revert reports to the operator, as text or as JSON.
type Outcome struct {
	Changed  bool     `json:"changed"`  // a configuration file was replaced, or an edit was carried over
	Verified bool     `json:"verified"` // Postfix is running, and has answered as expected
	Backups  []string `json:"backups"`  // files with the previous configuration

	// Dependencies say what keeps working on this relay if the quorum is lost, the agent is down, or a database is down. A revert has none.
	Dependencies []api.Dependency `json:"dependencies,omitempty"`

	// Notes require an action of the operator, for example "Postfix is not running; to verify its lookups, start it".
	Notes []string `json:"-"`

	// Remarks require no action. They describe minor limits that most sites have.
	Remarks []string `json:"-"`
}

// newOutcome returns the outcome after all stages have succeeded. The stages can verify lookups only if Postfix is running.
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
	isOfOtherInstance := func(d api.Dependency) bool { return d.Instance != r.Host.Settings.Dir() }
	var dependencies []api.Dependency

	// The error of Retry is ignored, because the last result is reported even after a timeout.
	rollout.Retry(ctx, rehearsalTimeout, func() error {
		status, err := r.config.Agent.Status(ctx)
		if err != nil {
			return nil // The migration has succeeded all the same.
		}
		dependencies = slices.DeleteFunc(status.Dependencies, isOfOtherInstance)
		if slices.ContainsFunc(dependencies, isRehearsalPending) {
			return errors.New("a rehearsal is pending")
		}
		return nil
	})
	return dependencies
}

func isRehearsalPending(d api.Dependency) bool {
	return d.Rehearsal != nil && d.Rehearsal.Pending
}
