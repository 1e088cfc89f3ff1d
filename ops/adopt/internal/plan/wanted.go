package plan

import (
	"slices"

	"postraft/dict"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// Wanted is the configuration that a relay should have once a plan is carried out. It describes only the result. Package diff
// compares it with the observed configuration, so a first migration, a repair and a revert differ only in what they want.
type Wanted struct {
	// Values has the unexpanded value of every parameter, by the name of the parameter. An override that it lacks is to be removed.
	Values map[string]string

	// Proxied has the tables that proxymap(8) must approve afterwards.
	Proxied observe.Approvals

	// FrontEnd is nil if the proxymap services should run Postfix's own proxymap(8).
	FrontEnd *FrontEnd

	NewSettings      []observe.AgentSetting // the agent needs these, and lacks them
	ObsoleteSettings []observe.AgentSetting // the agent may have these, and should not

	Watches []api.AdoptedFile // the published files that this run names, or whose setting it adds

	Record       *migration.Record
	Replacements []migration.Replacement // those that Record gains
	Pairs        []string                // the arguments with which "adopt --verify" checks the result

	AddsDeferLookup bool // a list of restrictions gains the defer lookup

	RestartStamp     dict.Name // zero if the relay needs none
	AddsRestartStamp bool      // main.cf or master.cf changes for it

	ObsoleteRestartStamps []string // their paths, without the suffix of their type

	Reasons  []string // explain the changes of main.cf that replace no table, and what becomes of later edits
	Notes    []string
	Advice   []string // those of the Notes on which the operator should act
	Warnings []string
}

func (w *Wanted) addAdvice(notes ...string) {
	w.Notes = append(w.Notes, notes...)
	w.Advice = append(w.Advice, notes...)
}

// FrontEnd describes the program that connects Postfix's proxymap services to the agent.
type FrontEnd struct {
	DataDir string // has the tables from which it answers while the agent is down; empty means the directory of the packaged agent

	// ConfirmedDataDir is empty while the agent is down. DataDir may then be outdated, so an existing standby keeps its directory.
	ConfirmedDataDir string
}

// A builder collects the Wanted of a migration to raft tables. Its steps add to wanted and to renames, and do not read each other's
// results, except for addDeferLookups, addRestartStamp and addOverrides.
type builder struct {
	plan     *Plan
	wanted   *Wanted
	renames  baseline.Renames
	replaced []*Use // the uses that get a raft table in this run
}

// newBuilder returns a builder that wants only the front end so far. It works on a clone of the record.
func (p *Plan) newBuilder(record *migration.Record) *builder {
	return &builder{
		plan:    p,
		renames: baseline.Renames{},
		wanted: &Wanted{
			Proxied:  observe.Approvals{},
			FrontEnd: p.wantedFrontEnd(),
			Record:   record.Clone(),
		},
	}
}

// Wanted returns the configuration in which raft tables replace the given tables. These are usually the Verified ones.
//
// Each kind of treatment that a table can get contributes one step below. A step may rename uses of tables, ask for approvals, add
// settings for the agent, and note what it did in the record.
func (p *Plan) Wanted(tables []*Table) *Wanted {
	b := p.newBuilder(p.Record)
	b.wanted.Record.State = migration.Migrated
	b.wanted.Reasons = slices.Concat(p.Reasons, p.lastTableReasons())
	b.recordUnchangedTables()

	b.addReplacements(tables)
	b.addSources(tables)
	b.approveOriginals(tables)
	b.addMirrors(tables)
	b.addUpgrades()
	b.retireSettingsOfRestored()
	b.addFallbacks()

	// These steps work on the values with the new names, so they come last.
	values := b.addDeferLookups(p.Settings, b.renames.EditedValues())
	values = b.addRestartStamp(p.Settings, values)
	b.addOverrides(values)
	b.wanted.Values = allValuesAfterEdits(p.Settings, values)
	b.dropUnneededRestartStamp()
	for _, replacement := range b.wanted.Replacements {
		b.wanted.Record.AddReplacement(replacement)
	}
	return b.wanted
}

// wantedFrontEnd returns the options with which the front end finds the standby copy of the agent.
func (p *Plan) wantedFrontEnd() *FrontEnd {
	agent := p.Observed.Agent
	wanted := &FrontEnd{ConfirmedDataDir: agent.ConfirmedDataDir()}
	if agent.DataDir != observe.PackagedDataDir {
		wanted.DataDir = agent.DataDir
	}
	return wanted
}

// recordUnchangedTables makes the record agree with the tables that keep their names. The agent warns when a parameter lacks a raft table
// that the record lists as active there. So a table that the operator keeps local with --except is marked as undone, and a raft table
// or mirror that is already in place is marked as active.
func (b *builder) recordUnchangedTables() {
	record := b.wanted.Record
	for _, t := range b.plan.Tables {
		name := t.Name.String()
		isManagedMirror := t.Mirror == name || record.HasMirror(name, t.MigratedTo)
		for _, u := range t.Uses {
			if slices.Contains(record.Excepted, name) {
				record.MarkUndone(u.Parameter.String(), b.plan.recordedName(t))
			}
			if t.Name.Type == dict.RaftType || isManagedMirror {
				record.MarkActive(u.Parameter.String(), t.MigratedTo)
			}
		}
	}
}

// rename gives one use of a table another name. A proxied table also needs an approval under that name.
func (b *builder) rename(u *Use, name string) {
	b.renames.Add(u.Parameter, u.Word, name)
	if name != dict.TrimProxy(name) {
		b.wanted.Proxied.Add(u.ApprovalParam(), name)
	}
}

// addSetting asks for a setting of the agent, once.
func (w *Wanted) addSetting(setting observe.AgentSetting) {
	if !slices.Contains(w.NewSettings, setting) {
		w.NewSettings = append(w.NewSettings, setting)
	}
}

// allValuesAfterEdits returns the unexpanded values of all parameters, of which the given ones take precedence.
func allValuesAfterEdits(settings *observe.Settings, values map[*observe.Parameter]string) map[string]string {
	all := map[string]string{}
	for _, parameter := range settings.Parameters {
		all[parameter.String()] = parameter.Raw
	}
	for parameter, value := range values {
		all[parameter.String()] = value
	}
	return all
}
