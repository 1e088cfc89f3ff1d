package adopt

import (
	"context"

	"postraft/ops/adopt/internal/apply"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// A Relay is one Postfix instance together with the agent on its host. OpenRelay locks and reads the configuration, NewMigration or NewRevert
// decides what becomes of each table, and Close releases the lock.
//
// Only Migration.Apply and Revert.Apply write to the configuration, and never to a file that has changed since OpenRelay.
type Relay struct {
	Settings *Settings  // as OpenRelay has read them
	Status   api.Status // of the agent; zero if it is down

	config RelayConfig
	host   *observe.Host
	locked *apply.Relay // nil after InspectRelay
}

// OpenRelay reads the configurations, and keeps other migrations from changing them until Close. It needs root.
func OpenRelay(ctx context.Context, config RelayConfig) (*Relay, error) {
	locked, err := apply.Open(ctx, config)
	if err != nil {
		return nil, err
	}
	relay := newRelay(config, locked.Host)
	relay.locked = locked
	return relay, nil
}

// InspectRelay is like OpenRelay for a preview. It needs no root and takes no lock, and its plans refuse to Apply.
func InspectRelay(ctx context.Context, config RelayConfig) (*Relay, error) {
	host, err := apply.Observe(ctx, config)
	if err != nil {
		return nil, err
	}
	return newRelay(config, host), nil
}

func newRelay(config RelayConfig, host *observe.Host) *Relay {
	config.Steps.Aliases = host.Agent.Status.Aliases
	return &Relay{
		Settings: host.Settings,
		Status:   host.Agent.Status,
		config:   config,
		host:     host,
	}
}

// ReadInstance reads only the settings of the Postfix instance in a directory, or of the default instance if configDir is empty.
func ReadInstance(ctx context.Context, configDir string) (*Settings, error) {
	settings, err := observe.ReadInstance(ctx, configDir)
	if err != nil {
		return nil, apply.ExplainUnreadable(err)
	}
	return settings, nil
}

// Close lets other migrations run.
func (r *Relay) Close() {
	if r.locked != nil {
		r.locked.Close()
	}
}

// AgentError returns why the agent was not reached, or nil.
func (r *Relay) AgentError() error {
	return r.host.Agent.Err
}

// IsMigrated reports whether an earlier run has completed the migration of this relay, and none has reverted it since.
func (r *Relay) IsMigrated() bool {
	return r.host.Record.State == migration.Migrated
}

// Diff returns the changes that some steps make to main.cf and master.cf.
func (r *Relay) Diff(steps *Steps) []diff.File {
	return diff.Files(r.host.Settings, steps)
}

// FrontEndNotes says what is wrong with the name or the installation of the front end, once the steps of a plan are carried out.
func FrontEndNotes(planned *Settings, steps *Steps) []string {
	return diff.FrontEndNotes(planned, steps)
}

// checkLocked returns an error unless the relay is from OpenRelay.
func (r *Relay) checkLocked() error {
	if r.locked == nil {
		return api.Errorf(api.Usage, "a relay from InspectRelay cannot be changed")
	}
	return nil
}

// afterPreflight returns the steps, or the obstacle at which Apply would fail. A preview gets the steps with a note about the obstacle.
func (r *Relay) afterPreflight(steps *Steps, obstacle error) (*Steps, error) {
	if obstacle == nil {
		return steps, nil
	}
	if r.locked != nil {
		return nil, obstacle
	}
	note := "--apply would stop: " + api.Classify(obstacle).Text
	steps.Notes = append(steps.Notes, note)
	steps.Advice = append(steps.Advice, note)
	return steps, nil
}
