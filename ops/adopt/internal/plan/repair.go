package plan

import (
	"context"
	"fmt"
	"slices"

	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
)

// This file plans the repair of a migration that a template or a package upgrade has partly undone. It works from the record. Two
// things can need repair:
//
//   - main.cf or master.cf names an original table again, such as hash:/etc/postfix/virtual where the migration had put
//     proxy:raft:virtual. That is called a drift.
//   - The agent has lost a setting that the migration gave it: a source, an alias or a mirror. Such settings belong in
//     postraft-adopt.cf (Agent.SettingsFile), apart from the operator's postraft.cf (Agent.ConfigFile).
//
// Invariant: a raft table that is put back is not imported again, because its original lacks all changes since the migration.

// checkRepairable refuses a repair of a relay that was migrated back. Repairs run unattended, from the hooks of panels, and one would
// make Postfix depend on the agent again. If a template has brought back a part of the migration, Postfix needs the rest too.
func (p *Plan) checkRepairable() error {
	if !p.Options.Repair || p.Observed.Record.State != migration.Reverted {
		return nil
	}
	hasFrontEnd := slices.ContainsFunc(p.Observed.Settings.ProxymapServices(), func(name string) bool {
		service, _ := p.Observed.Settings.Service(name + "/unix")
		return service.IsFrontEnd()
	})
	if hasFrontEnd || slices.ContainsFunc(p.Tables, func(t *Table) bool { return t.MigratedTo != "" }) {
		return nil
	}
	return api.Errorf(api.Refused, "the Postfix in %s was migrated back, and no longer uses postraft", p.Settings.Dir()).
		Advise("nothing was changed; to migrate it again, run: postraft adopt --apply --config-dir %s",
			tablefile.ShellQuote(p.Settings.Dir()))
}

// noteRepairs adds a note to each raft table that is put back. Without it the operator would not see the repair, because the plan lists
// such a table as already migrated.
func (p *Plan) noteRepairs() {
	for _, drift := range p.Drifts {
		if i := slices.IndexFunc(p.Tables, func(t *Table) bool { return t.MigratedTo == drift.RaftTable }); i >= 0 {
			p.Tables[i].AddNote(fmt.Sprintf("is put back into %s, which names %s again", drift.Use.Parameter, drift.Table.Name))
		}
	}
}

// AddLostSettings adds to wanted the settings of earlier migrations that postraft-adopt.cf lacks. A mirror that the agent has lost is not
// among them, because Plan.Wanted sets it up like a new one.
func (p *Plan) AddLostSettings(ctx context.Context, agent *client.Client, wanted *Wanted) error {
	host := p.Observed
	// A preview also runs without the agent, or without the right to read its files. What is lost is then unknown.
	areSettingsKnown := host.Agent.Err == nil && len(host.Unreadable) == 0
	if !areSettingsKnown {
		return nil
	}

	settings, err := p.lostSources(ctx, agent)
	if err != nil {
		return err
	}
	for _, alias := range p.RecordedAliases() {
		settings = append(settings, AliasSetting(alias))
	}
	settings = append(settings, p.mirrorsInConfigFile()...)

	for _, setting := range settings {
		isWritable := host.Agent.WhyReadOnly(setting.Name) == ""
		if isWritable && !p.IsInSettingsFile(setting) {
			wanted.addSetting(setting)
		}
	}
	return nil
}

// mirrorsInConfigFile returns the settings for mirrors of the migration that stand in postraft.cf, where a template could remove them.
func (p *Plan) mirrorsInConfigFile() []observe.AgentSetting {
	var settings []observe.AgentSetting
	for _, mirror := range p.Observed.Agent.Status.Mirrors {
		if !p.Record.HasMirror(mirror.Target, mirror.Table) {
			continue // The operator has set it up.
		}
		for _, setting := range baseline.PossibleMirrorSettings(mirror.Table, mirror.Target) {
			if p.Observed.FileHas(p.Observed.Agent.ConfigFile, setting) {
				settings = append(settings, setting)
			}
		}
	}
	return settings
}

// lostSources returns the settings for SQL and LDAP sources that postraft-adopt.cf lacks, although the cluster still lists the same
// query. A source that was ended or replaced on purpose must not return, because its next sync would delete entries.
func (p *Plan) lostSources(ctx context.Context, agent *client.Client) ([]observe.AgentSetting, error) {
	unconfigured := slices.DeleteFunc(p.ActiveCFCopies(), func(file CFCopy) bool { return p.IsInSettingsFile(file.setting()) })
	if len(unconfigured) == 0 {
		return nil, nil
	}
	clusterSources, err := agent.SourceStates(ctx)
	if err != nil {
		return nil, err
	}
	var settings []observe.AgentSetting
	for _, file := range unconfigured {
		if slices.ContainsFunc(clusterSources, file.selectsSameEntriesAs) {
			settings = append(settings, file.setting())
		}
	}
	return settings, nil
}
