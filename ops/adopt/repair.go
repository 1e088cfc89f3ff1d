package adopt

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/source"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/relay/adopted"
	"postraft/ops/sourcesync"
)

// A template or a package upgrade can undo a part of a migration. A repeated migration then restores two things from its record:
//
//   - the raft tables in main.cf and master.cf (reversionsToRepair);
//   - the agent's sources, aliases and mirrors (restoreAgentSettings).
//
// Invariant: a raft table that is put back is not imported again, because its original lacks all changes since the migration.

// completeRecord adds the paths of the agent to a record. One of version 1.2 also lacks its state, which the agent may have observed.
func (r *Relay) completeRecord(record *adopted.Record) {
	record.Agent = r.agent.AgentPaths
	if record.State == adopted.Unstated && slices.Contains(adopted.Store(r.agent.DataDir).Instances(), r.Settings.dir()) {
		record.State = adopted.Migrated
	}
}

func (r *Relay) hasTable(name string) bool {
	return slices.ContainsFunc(r.Status.Tables, func(info fsm.TableInfo) bool { return info.Name == name })
}

// reversionsToRepair returns the reversions whose raft tables are put back as they are. The others are planned like new tables.
func (r *Relay) reversionsToRepair(plan *Plan) []reversion {
	live := plan.live(r.Status.Aliases)
	if !live.IsMigrated(plan.record) || plan.Options.Replace {
		return nil
	}
	referrers := plan.Settings.referrers()
	return slices.DeleteFunc(plan.findReversions(live), func(reverted reversion) bool {
		return !r.hasTable(reverted.raft) || reverted.isOverruledBy(plan.Options, referrers)
	})
}

// isOverruledBy reports whether the operator wants another raft table for the original (--name), or none (--except).
func (r reversion) isOverruledBy(options Options, referrers map[string][]*Place) bool {
	if name, isNamed := options.Names[r.table.Name.String()]; isNamed && name != r.raft {
		return true
	}
	return slices.ContainsFunc(options.Except, func(word string) bool {
		return word == r.raft || r.table.matches(word, referrers)
	})
}

// noteRepairs says which tables are put back. The plan lists them as if they were still in place.
func (p *Plan) noteRepairs() {
	for _, r := range p.repaired {
		if i := slices.IndexFunc(p.Tables, func(t *Table) bool { return t.serves == r.raft }); i >= 0 {
			p.Tables[i].addNote(fmt.Sprintf("is put back into %s, which names %s again", r.use.Place, r.table.Name))
		}
	}
}

// updateReplacements makes a record agree with the tables that a plan leaves as they are. The agent then accepts an excepted
// original, and warns if a place loses a raft table that it already had.
func (p *Plan) updateReplacements(record *adopted.Record) {
	for _, t := range p.Tables {
		for _, u := range t.Uses {
			place := u.Place.String()
			if slices.Contains(record.Excepted, t.Name.String()) {
				record.Undo(place, p.recordedName(t))
			}
			isOwnMirror := t.Mirror == t.Name.String() || record.HasMirror(t.Name.String(), t.serves)
			if t.Name.Type == dict.RaftType || isOwnMirror {
				record.Expect(place, t.serves)
			}
		}
	}
}

// recordedMirrorDir returns the directory of the mirrors of earlier runs, or "".
func (p *Plan) recordedMirrorDir() string {
	targets := slices.Sorted(maps.Keys(p.record.Mirrors))
	if len(targets) == 0 {
		return ""
	}
	_, path, _ := strings.Cut(targets[0], ":")
	return filepath.Dir(path)
}

// recordedAliases returns the aliases that earlier runs have given the agent.
func (p *Plan) recordedAliases() []api.Alias {
	var aliases []api.Alias
	for _, name := range slices.Sorted(maps.Keys(p.record.Aliases)) {
		aliases = append(aliases, api.Alias{Name: name, Table: p.record.Aliases[name]})
	}
	return aliases
}

// A sourceCopy is the copy that the agent has of Postfix's file for an SQL or LDAP table. It contains the server's password.
type sourceCopy struct {
	raft string
	name dict.Name // the type and the path of the copy
}

func (c sourceCopy) setting() agentSetting {
	return agentSetting{name: "source", value: c.raft + "=" + c.name.String()}
}

// sourceCopies returns the existing copies for the original tables of some replacements and aliases.
func (p *Plan) sourceCopies(replacements []adopted.Replacement, aliases []api.Alias) []sourceCopy {
	originals := slices.Clone(aliases)
	for _, x := range replacements {
		originals = append(originals, api.Alias{Name: p.originalOf(x), Table: x.Raft})
	}
	var copies []sourceCopy
	for _, original := range originals {
		name, err := dict.ParseName(original.Name + source.CopySuffix)
		if err != nil || !isServerTable(name) {
			continue
		}
		found := sourceCopy{raft: original.Table, name: name}
		if _, err := os.Stat(name.Map); err == nil && !slices.Contains(copies, found) {
			copies = append(copies, found)
		}
	}
	return copies
}

// mirrorSpellings returns both forms that the setting of a mirror can have. Neither the record nor the status says which it has.
func mirrorSpellings(raft, target string) []agentSetting {
	return []agentSetting{
		{name: "mirror", value: raft + "=" + target},
		{name: "mirror", value: dict.TypeAliases + ":" + raft + "=" + target},
	}
}

// restoreAgentSettings adds the settings of earlier runs that postraft-adopt.cf lacks. A mirror that the agent has lost is not among them,
// because the plan sets it up like a new one.
func (r *Relay) restoreAgentSettings(ctx context.Context, plan *Plan, steps *Steps) error {
	wanted, err := r.lostSources(ctx, plan)
	if err != nil {
		return err
	}
	for _, alias := range plan.recordedAliases() {
		wanted = append(wanted, aliasSetting(alias))
	}
	wanted = append(wanted, r.mirrorsInConfigFile(plan.record)...)

	for _, s := range wanted {
		isPresent := r.fileHas(r.agent.settingsFile(), s) || slices.Contains(steps.change.addedSettings, s)
		isWritable := r.agent.whyReadOnly(s.name) == ""
		if !isPresent && isWritable {
			steps.change.addedSettings = append(steps.change.addedSettings, s)
			steps.PostraftCF = append(steps.PostraftCF, s.name+" =", "    "+s.value)
		}
	}
	return nil
}

// mirrorsInConfigFile returns the mirrors that version 1.2 has written into postraft.cf, where a template could remove them.
func (r *Relay) mirrorsInConfigFile(record *adopted.Record) []agentSetting {
	var settings []agentSetting
	for _, m := range r.Status.Mirrors {
		for _, s := range mirrorSpellings(m.Table, m.Target) {
			if record.HasMirror(m.Target, m.Table) && r.fileHas(r.agent.ConfigFile, s) {
				settings = append(settings, s)
			}
		}
	}
	return settings
}

func (r *Relay) fileHas(path string, s agentSetting) bool {
	return slices.Contains(cfedit.ParseMain(r.disk.Original(path)).Members(s.name), s.value)
}

// lostSources returns the sources of earlier runs that the agent's file lacks, although the cluster still lists them. One that was ended
// or replaced on purpose must not return, because its next sync would delete entries.
func (r *Relay) lostSources(ctx context.Context, plan *Plan) ([]agentSetting, error) {
	copies := slices.DeleteFunc(plan.sourceCopies(plan.record.Active(), plan.recordedAliases()), func(c sourceCopy) bool {
		return r.fileHas(r.agent.settingsFile(), c.setting())
	})
	if len(copies) == 0 {
		return nil, nil
	}
	states, err := r.config.Agent.SourceStates(ctx)
	if err != nil {
		return nil, err
	}
	var settings []agentSetting
	for _, c := range copies {
		if slices.ContainsFunc(states, c.defines) {
			settings = append(settings, c.setting())
		}
	}
	return settings, nil
}

// defines reports whether the copy selects the same entries as a source of the cluster. An unreadable copy does not.
func (c sourceCopy) defines(state api.SourceState) bool {
	from, err := source.Parse(c.name.String())
	if err != nil || state.Table != c.raft {
		return false
	}
	differs, err := sourcesync.Table{Table: c.raft, Source: from}.Differs(state)
	return err == nil && !differs
}
