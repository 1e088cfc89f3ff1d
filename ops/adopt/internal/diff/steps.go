package diff

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/exporter"
	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/relays/mta"
	"postraft/proxy/postcmd"
)

// This file presents a Change to the operator as Steps, which are shell commands with notes and warnings:
//
//	FrontEnd   postconf -Me "proxymap/unix=proxymap unix - - n - 1 postraft_proxymap ..."
//	Change     postconf -e "virtual_alias_maps = proxy:raft:virtual"
//	Back       postconf -e "virtual_alias_maps = hash:/etc/postfix/virtual"
//
// Three functions return steps:
//
//	ByHand     a migration whose commands the operator runs
//	ForApply   a migration that package apply carries out; only these steps have FileEdits
//	ForRevert  a revert; its commands are in Steps.Change, and Steps.Back is empty

// notMigratedLine is the line of the record which says that the relay no longer uses postraft.
const notMigratedLine = string(migration.Reverted)

// Steps are the commands, notes and warnings for one migration or its revert. The JSON names are part of the output of adopt --json.
type Steps struct {
	FrontEnd   []string `json:"front_end"`   // commands that add the front end to master.cf; none if it is there
	Change     []string `json:"change"`      // commands that replace the tables in main.cf and master.cf
	PostraftCF []string `json:"postraft_cf"` // lines to add to postraft.cf
	Verify     string   `json:"verify"`      // the command that compares the answers through proxymap(8) afterwards
	Back       []string `json:"back"`        // commands that undo FrontEnd and Change
	Notes      []string `json:"notes"`
	Advice     []string `json:"-"` // those of the Notes on which the operator should act

	Reasons   []string `json:"reasons,omitempty"`    // see plan.Wanted
	Warnings  []string `json:"warnings,omitempty"`   // what the operator should know before the change
	Template  []string `json:"template,omitempty"`   // the new lines for the templates of a tool that manages the files
	ListFiles []string `json:"list_files,omitempty"` // describes the plain list files, which stay local
	FileEdits []string `json:"file_edits,omitempty"` // describes the edits of original files that are carried over
	Pending   bool     `json:"pending"`              // the configuration is not completely migrated; set only for a preview

	// Package apply works from these instead of the commands.
	Edits         *Change                 `json:"-"` // nil if there is no table to migrate by hand
	OriginalEdits *importer.OriginalEdits `json:"-"` // nil unless the steps are from ForApply
	HandBacks     []*importer.HandBack    `json:"-"` // the writes to watched files
}

// newSteps returns steps without commands. Their lists are not nil, so that JSON shows them as [].
func newSteps() *Steps {
	return &Steps{
		FrontEnd:   []string{},
		Change:     []string{},
		PostraftCF: []string{},
		Back:       []string{},
		Notes:      []string{},
	}
}

// IsEmpty reports whether the steps change neither the configuration nor a table that is already migrated.
func (s *Steps) IsEmpty() bool {
	return !s.ChangesConfiguration() && len(s.FileEdits) == 0
}

// ChangesConfiguration reports whether the steps change the configuration of Postfix or of the agent.
func (s *Steps) ChangesConfiguration() bool {
	if s.Edits != nil && len(s.Edits.AddedSettings)+len(s.Edits.RemovedSettings) > 0 {
		return true
	}
	return len(s.FrontEnd)+len(s.Change) > 0
}

// LimitMergesTo lets the steps merge only the held versions that are in the steps which the operator has confirmed.
func (s *Steps) LimitMergesTo(confirmed *Steps) {
	if s.OriginalEdits != nil && confirmed.OriginalEdits != nil {
		s.OriginalEdits.LimitMergesTo(confirmed.OriginalEdits)
	}
}

// ByHand returns the steps with which an operator migrates the given tables of a plan.
func ByHand(ctx context.Context, p *plan.Plan, tables []*plan.Table, config StepsConfig) (*Steps, error) {
	steps := newSteps()
	wanted := p.WantedForManualEdits(tables)
	if len(wanted.Replacements) > 0 || len(wanted.NewSettings) > 0 || wanted.AddsDeferLookup || wanted.AddsRestartStamp {
		var err error
		steps, err = migrationSteps(ctx, p, wanted, config)
		if err != nil {
			return nil, err
		}
	}
	observed := p.Observed.Settings
	steps.FrontEnd = afterFinalNewline(observed.Path("master.cf"), observed.MasterCF, steps.FrontEnd)
	steps.Change = afterFinalNewline(observed.Path("main.cf"), observed.MainCF, steps.Change)
	steps.ListFiles = listFiles(p.Settings)
	if observed.MasterCF != nil {
		steps.addPending(p, config.Aliases)
	}
	return steps, nil
}

// ForApply returns the steps of a migration that package apply carries out. Unlike those of ByHand, they add the front end even if there is
// no table to migrate, and they repair what has been undone of an earlier migration.
func ForApply(ctx context.Context, p *plan.Plan, agent *client.Client, config StepsConfig) (*Steps, error) {
	if err := p.KeepWatchedInUse(); err != nil {
		return nil, err
	}
	p.AddLastTables(p.Applicable())
	wanted := p.Wanted(p.Applicable())
	if err := p.AddLostSettings(ctx, agent, wanted); err != nil {
		return nil, err
	}
	if err := p.AddWatches(ctx, postcmd.Commands(p.Settings.Dir()), wanted); err != nil {
		return nil, err
	}
	steps, err := migrationSteps(ctx, p, wanted, config)
	if err != nil {
		return nil, err
	}
	steps.ListFiles = listFiles(p.Settings)
	steps.addAccessWarnings(ctx, p.Observed)
	steps.addOtherReaders(ctx, p, wanted)

	originalEdits, err := importer.FindOriginalEdits(ctx, p, wanted.Record, agent)
	if err != nil {
		return nil, err
	}
	findKept := func(ctx context.Context, raftTable string, permanent *packed.Table) ([]load.KeptEntry, error) {
		return exporter.FindKeptEntries(ctx, p, agent, raftTable, permanent)
	}
	handBacks, otherWatches, err := originalEdits.FindHandBacks(ctx, p, wanted.Watches, findKept)
	if err != nil {
		return nil, err
	}
	if err := originalEdits.AddWatchedFiles(ctx, p, otherWatches); err != nil {
		return nil, err
	}
	steps.HandBacks = handBacks
	steps.OriginalEdits = originalEdits
	steps.FileEdits = originalEdits.Descriptions
	steps.Warnings = append(steps.Warnings, originalEdits.Warnings...)
	return steps, nil
}

// addAccessWarnings warns if the agent may not read Postfix's configuration, or if this process may not read the agent's.
func (s *Steps) addAccessWarnings(ctx context.Context, host *observe.Host) {
	if warning := host.AccessWarning(ctx); warning != "" {
		s.Warnings = append(s.Warnings, warning)
	}
	if len(host.Unreadable) > 0 {
		s.Warnings = append(s.Warnings, fmt.Sprintf("the agent's settings were not checked, which needs root: %v", host.Unreadable[0]))
	}
}

// addOtherReaders warns of the other Postfix instances on this host that keep reading a migrated file. A watched file stays current.
func (s *Steps) addOtherReaders(ctx context.Context, p *plan.Plan, wanted *plan.Wanted) {
	var host mta.Host
	host.Configure(mta.Settings{ConfigDir: p.Settings.Dir()})
	for _, reader := range migration.FindOtherReaders(ctx, &host, p.UnwatchedOriginals(wanted), p.Settings.Dir()) {
		s.Warnings = append(s.Warnings, fmt.Sprintf("%s: %s; %s", reader.Summary(), reader.Details(), reader.Advice(p.Observed.Agent.RunDir)))
	}
}

// migrationSteps returns the steps to a configuration with raft tables.
func migrationSteps(ctx context.Context, p *plan.Plan, wanted *plan.Wanted, config StepsConfig) (*Steps, error) {
	observed := p.Observed.Settings
	c := newChange(observed, wanted)
	if err := c.addApprovals(ctx, observed, wanted.Proxied, config); err != nil {
		return nil, err
	}
	if err := c.addFrontEnd(observed, wanted.FrontEnd, config.RunDir); err != nil {
		return nil, err
	}
	c.recordExplicitDefaults(observed)

	steps := stepsOf(&p.Baseline, wanted, c, config)
	steps.Back = config.commands(c.undo)
	steps.Verify = config.verifyCommand(wanted.Pairs)
	if len(wanted.Replacements) > 0 {
		steps.addRecordCommands(p, wanted)
	}
	return steps, nil
}

// addRecordCommands adds the commands that append to the record, from which a later --leave learns the original tables. The record is
// written before the first table is replaced, and after the last one is restored.
func (s *Steps) addRecordCommands(p *plan.Plan, wanted *plan.Wanted) {
	var done, undone []string
	for _, replacement := range wanted.Replacements {
		done = append(done, replacement.Line())
		undone = append(undone, replacement.UndoLine())
	}
	isFirstMigration := len(p.Observed.Record.ActiveReplacements()) == 0
	if isFirstMigration {
		undone = []string{notMigratedLine}
	}
	s.Change = slices.Insert(s.Change, 0, appendCommand(p.Observed.RecordPath(), done...))
	s.Back = append(s.Back, appendCommand(p.Observed.RecordPath(), undone...))
}

// ForRevert returns the steps that make Postfix use its original tables again, without postraft.
func ForRevert(revert *plan.Revert, config StepsConfig) *Steps {
	wanted := revert.Wanted()
	c := newChange(revert.Observed.Settings, wanted)
	isRecordedAsMigrated := revert.Record.State == migration.Migrated || len(revert.Record.ActiveReplacements()) > 0
	c.removeFrontEnd(revert.Observed.Settings, isRecordedAsMigrated || revert.Observed.Settings.IsUnfinished())
	c.recordExplicitDefaults(revert.Observed.Settings)

	steps := stepsOf(&revert.Baseline, wanted, c, config)
	if isRecordedAsMigrated {
		steps.Change = slices.Insert(steps.Change, 0, appendCommand(revert.Observed.RecordPath(), notMigratedLine))
	}
	return steps
}

// stepsOf turns a change into commands, and adds the notes and warnings that both a migration and its revert have.
func stepsOf(base *baseline.Baseline, wanted *plan.Wanted, c *Change, config StepsConfig) *Steps {
	steps := newSteps()
	steps.Edits = c
	steps.FrontEnd = config.commands(c.Connect)
	steps.Change = config.commands(slices.Concat(c.Tables, c.Disconnect))
	steps.PostraftCF = settingLines(c.AddedSettings, config.Aliases)
	steps.Notes = append(steps.Notes, wanted.Notes...)
	steps.Reasons = wanted.Reasons
	steps.Advice = wanted.Advice
	steps.Warnings = wanted.Warnings
	if warnings := managedWarnings(base.Observed.Settings, c); len(warnings) > 0 {
		steps.Warnings = append(steps.Warnings, warnings...)
		steps.Template = TemplateLines(base, steps)
	}
	return steps
}

// settingLines returns new settings as lines of postraft.cf. Only the last line with a name counts there, so a list of aliases
// repeats those that the agent already has.
func settingLines(settings []observe.AgentSetting, present []api.Alias) []string {
	var names []string
	values := map[string][]string{}
	for _, setting := range settings {
		if values[setting.Name] == nil {
			names = append(names, setting.Name)
		}
		values[setting.Name] = append(values[setting.Name], setting.Value)
	}
	for _, alias := range present {
		isReplaced := func(value string) bool { return strings.HasPrefix(value, alias.Name+"=") }
		if !slices.ContainsFunc(values["alias"], isReplaced) {
			values["alias"] = append(values["alias"], plan.AliasSetting(alias).Value)
		}
	}
	slices.Sort(values["alias"])

	lines := []string{}
	for _, name := range names {
		lines = append(lines, name+" =")
		for _, value := range values[name] {
			lines = append(lines, "    "+value)
		}
	}
	return lines
}
