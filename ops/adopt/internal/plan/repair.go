package plan

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/relay/adopted"
)

// A template or a package upgrade can undo a part of a migration. A repeated migration then restores two things from its record:
//
//   - the raft tables in main.cf and master.cf (reversionsToRepair);
//   - the agent's sources, aliases and mirrors (AddLostSettings).
//
// Invariant: a raft table that is put back is not imported again, because its original lacks all changes since the migration.

// reversionsToRepair returns the reversions whose raft tables are put back as they are. The others are planned like new tables.
func (p *Plan) reversionsToRepair() []Reversion {
	live := p.Live(p.Observed.Agent.Status.Aliases)
	if !live.IsMigrated(p.Record) || p.Options.Replace {
		return nil
	}
	referrers := p.Baseline.Referrers()
	return slices.DeleteFunc(p.findReversions(live), func(reverted Reversion) bool {
		isDropped := p.Observed.Agent.Err == nil && !p.Observed.Agent.HasTable(reverted.raft)
		return isDropped || reverted.isOverruledBy(p.Options, referrers)
	})
}

// isOverruledBy reports whether the operator wants another raft table for the original (--name), or none (--except).
func (r Reversion) isOverruledBy(options Options, referrers map[string][]*observe.Place) bool {
	if name, isNamed := options.Names[r.Table.Name.String()]; isNamed && name != r.raft {
		return true
	}
	return slices.ContainsFunc(options.Except, func(word string) bool {
		return word == r.raft || r.Table.matches(word, referrers)
	})
}

// noteRepairs says which tables are put back. The plan lists them as if they were still in place.
func (p *Plan) noteRepairs() {
	for _, r := range p.Reversions {
		if i := slices.IndexFunc(p.Tables, func(t *Table) bool { return t.MigratedTo == r.raft }); i >= 0 {
			p.Tables[i].AddNote(fmt.Sprintf("is put back into %s, which names %s again", r.Use.Place, r.Table.Name))
		}
	}
}

// recordedAliases returns the aliases that earlier runs have given the agent.
func (p *Plan) recordedAliases() []api.Alias {
	var aliases []api.Alias
	for _, name := range slices.Sorted(maps.Keys(p.Record.Aliases)) {
		aliases = append(aliases, api.Alias{Name: name, Table: p.Record.Aliases[name]})
	}
	return aliases
}

// AddLostSettings adds the settings of earlier migrations that postraft-adopt.cf lacks. A mirror that the agent has lost is not among
// them, because Wanted sets it up like a new one.
func (p *Plan) AddLostSettings(ctx context.Context, agent *client.Client, wanted *Wanted) error {
	if p.Observed.Agent.Err != nil || len(p.Observed.Unreadable) > 0 {
		return nil // This is a preview, which cannot tell.
	}
	settings, err := p.lostSources(ctx, agent)
	if err != nil {
		return err
	}
	for _, alias := range p.recordedAliases() {
		settings = append(settings, AliasSetting(alias))
	}
	settings = append(settings, p.mirrorsInConfigFile()...)

	host := p.Observed
	for _, setting := range settings {
		isWritable := host.Agent.WhyReadOnly(setting.Name) == ""
		if isWritable && !host.FileHas(host.Agent.SettingsFile(), setting) {
			wanted.addSetting(setting)
		}
	}
	return nil
}

// mirrorsInConfigFile returns the mirrors that version 1.2 has written into postraft.cf, where a template could remove them.
func (p *Plan) mirrorsInConfigFile() []observe.AgentSetting {
	var settings []observe.AgentSetting
	for _, m := range p.Observed.Agent.Status.Mirrors {
		for _, s := range mirrorSpellings(m.Table, m.Target) {
			if p.Record.HasMirror(m.Target, m.Table) && p.Observed.FileHas(p.Observed.Agent.ConfigFile, s) {
				settings = append(settings, s)
			}
		}
	}
	return settings
}

// lostSources returns the sources of earlier runs that the agent's file lacks, although the cluster still lists them. One that was ended
// or replaced on purpose must not return, because its next sync would delete entries.
func (p *Plan) lostSources(ctx context.Context, agent *client.Client) ([]observe.AgentSetting, error) {
	copies := slices.DeleteFunc(p.ActiveSourceFiles(), func(c SourceFile) bool {
		return p.Observed.FileHas(p.Observed.Agent.SettingsFile(), c.setting())
	})
	if len(copies) == 0 {
		return nil, nil
	}
	states, err := agent.SourceStates(ctx)
	if err != nil {
		return nil, err
	}
	var settings []observe.AgentSetting
	for _, c := range copies {
		if slices.ContainsFunc(states, c.defines) {
			settings = append(settings, c.setting())
		}
	}
	return settings, nil
}

// DifferencesFromRecord returns what has been undone of an earlier migration, if there was one.
func (p *Plan) DifferencesFromRecord(aliases []api.Alias) []adopted.Difference {
	live := p.Live(aliases)
	if p.Options.Mirrors == nil {
		// The agent was not asked, so its settings are assumed to be as recorded.
		live.Mirrors = p.Record.Mirrors
		live.Aliases = p.Record.Aliases
	}
	if !live.IsMigrated(p.Record) {
		return nil
	}
	return adopted.Compare(p.Record, live)
}
