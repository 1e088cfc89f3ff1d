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
	"postraft/ops/internal/adopted"
	"postraft/ops/internal/cfedit"
	"postraft/ops/sourcesync"
)

// This file decides what a repeated migration restores from its record: the raft tables in main.cf and master.cf, and the settings
// of the agent.

// completeRecord adds to a record what only the agent knows.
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
		name, isNamed := plan.Options.Names[reverted.table.Name.String()]
		isExcepted := slices.ContainsFunc(plan.Options.Except, func(word string) bool {
			return word == reverted.raft || reverted.table.matches(word, referrers)
		})
		return isExcepted || isNamed && name != reverted.raft || !r.hasTable(reverted.raft)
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

// updateReplacements makes a record agree with the tables that a plan leaves as they are.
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

// restoreAgentSettings adds the settings of earlier runs that the migration's own file lacks. That includes those which version 1.2
// wrote into postraft.cf, so that a template may then replace that file. A mirror that the agent has lost is already part of the plan.
func (r *Relay) restoreAgentSettings(ctx context.Context, plan *Plan, steps *Steps) error {
	wanted, err := r.currentSources(ctx, plan)
	if err != nil {
		return err
	}
	for _, alias := range plan.recordedAliases() {
		wanted = append(wanted, aliasSetting(alias))
	}
	for _, m := range r.Status.Mirrors {
		for _, s := range mirrorSpellings(m.Table, m.Target) {
			if plan.record.HasMirror(m.Target, m.Table) && r.fileHas(r.agent.ConfigFile, s) {
				wanted = append(wanted, s)
			}
		}
	}

	for _, s := range wanted {
		if r.fileHas(r.agent.settingsFile(), s) || slices.Contains(steps.change.addedSettings, s) || r.agent.whyReadOnly(s.name) != "" {
			continue
		}
		steps.change.addedSettings = append(steps.change.addedSettings, s)
		steps.PostraftCF = append(steps.PostraftCF, s.name+" =", "    "+s.value)
	}
	return nil
}

func (r *Relay) fileHas(path string, s agentSetting) bool {
	return slices.Contains(cfedit.ParseMain(r.disk.Original(path)).Members(s.name), s.value)
}

// currentSources returns the sources of earlier runs that the cluster still has, or misses. One that was ended or replaced on purpose
// must not return, because its next sync would delete entries.
func (r *Relay) currentSources(ctx context.Context, plan *Plan) ([]agentSetting, error) {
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
