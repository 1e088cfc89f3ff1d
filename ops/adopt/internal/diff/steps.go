package diff

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/ops/adopt/internal/importer"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/internal/relay/adopted"
)

// Steps presents a change to the operator: as the shell commands of a migration by hand, with notes and warnings. Package apply
// carries out the same change by editing the files.
type Steps struct {
	FrontEnd   []string `json:"front_end"`   // add the front end to master.cf; empty if it is there
	Change     []string `json:"change"`      // put the raft tables into main.cf and master.cf
	PostraftCF []string `json:"postraft_cf"` // lines to add to postraft.cf
	Verify     string   `json:"verify"`      // command that compares the answers through proxymap(8) after the change
	Back       []string `json:"back"`        // undo FrontEnd and Change
	Notes      []string `json:"notes"`

	Warnings  []string `json:"warnings,omitempty"`   // what the operator should know before the change
	Template  []string `json:"template,omitempty"`   // see TemplateLines; only if a file is marked as managed
	ListFiles []string `json:"list_files,omitempty"` // describes the plain list files, which stay local
	FileEdits []string `json:"file_edits,omitempty"` // describes the edits of original files that are carried over
	Pending   bool     `json:"pending"`              // the configuration is not completely migrated; set only for a preview

	change    *Change                 // nil if there is no table to migrate by hand
	carryOver *importer.OriginalEdits // nil unless the steps are from ForApply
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

// ChangeOf returns the change behind some steps. It is no method, because Steps is also a type of the public package.
func ChangeOf(s *Steps) *Change {
	return s.change
}

// CarryOverOf returns the edits of original files that belong to some steps, or nil.
func CarryOverOf(s *Steps) *importer.OriginalEdits {
	return s.carryOver
}

// IsEmpty reports whether the steps change neither the configuration nor a table that is already migrated.
func (s *Steps) IsEmpty() bool {
	if s.change != nil && len(s.change.AddedSettings)+len(s.change.RemovedSettings) > 0 {
		return false
	}
	return len(s.FrontEnd)+len(s.Change)+len(s.FileEdits) == 0
}

// ByHand returns the steps with which an operator migrates the given tables of a plan.
func ByHand(ctx context.Context, p *plan.Plan, tables []*plan.Table, config StepsConfig) (*Steps, error) {
	steps := newSteps()
	if len(tables) > 0 {
		var err error
		steps, err = migrationSteps(ctx, p, p.Wanted(tables), config)
		if err != nil {
			return nil, err
		}
	}
	observed := p.Observed.Settings
	steps.FrontEnd = afterFinalNewline(observed.Path("master.cf"), observed.MasterCF, steps.FrontEnd)
	steps.Change = afterFinalNewline(observed.Path("main.cf"), observed.MainCF, steps.Change)
	steps.ListFiles = listFiles(p.Baseline)
	if !p.Options.Apply && observed.MasterCF != nil {
		steps.addPending(p, config.Aliases)
	}
	return steps, nil
}

// ForApply returns the steps that package apply carries out. They also connect a Postfix that has no table to migrate.
func ForApply(ctx context.Context, p *plan.Plan, agent *client.Client, config StepsConfig) (*Steps, error) {
	if p.IsWayBack() {
		return Back(p, config), nil
	}
	wanted := p.Wanted(p.Verified())
	if err := p.AddLostSettings(ctx, agent, wanted); err != nil {
		return nil, err
	}
	steps, err := migrationSteps(ctx, p, wanted, config)
	if err != nil {
		return nil, err
	}
	steps.ListFiles = listFiles(p.Baseline)
	if warning := p.Observed.AccessWarning(ctx); warning != "" {
		steps.Warnings = append(steps.Warnings, warning)
	}
	if unreadable := p.Observed.Unreadable; len(unreadable) > 0 {
		steps.Warnings = append(steps.Warnings, fmt.Sprintf("the agent's settings were not checked, which needs root: %v", unreadable[0]))
	}

	steps.carryOver, err = importer.FindOriginalEdits(ctx, p, wanted.Record, agent)
	if err != nil {
		return nil, err
	}
	steps.FileEdits = steps.carryOver.Descriptions
	for _, t := range p.Tables {
		if t.Fallback != nil && t.Fallback.IsFileOutdated() {
			steps.FileEdits = append(steps.FileEdits, t.Name.Map+" to its fallback copy")
		}
	}
	steps.Warnings = append(steps.Warnings, steps.carryOver.Warnings...)
	return steps, nil
}

// migrationSteps returns the steps to a configuration with raft tables.
func migrationSteps(ctx context.Context, p *plan.Plan, wanted *plan.Wanted, config StepsConfig) (*Steps, error) {
	observed := p.Observed.Settings
	c := between(observed, wanted)
	if err := c.addApprovals(ctx, observed, wanted.Proxied, config); err != nil {
		return nil, err
	}
	if err := c.addFrontEnd(observed, wanted.FrontEnd, config.RunDir); err != nil {
		return nil, err
	}
	steps := describe(p, wanted, c, config)
	steps.Back = config.commands(c.undo)
	steps.Verify = config.verifyCommand(wanted.Pairs)
	if len(wanted.Replacements) == 0 {
		return steps, nil
	}

	// A migration by hand keeps the record too, so that the way back knows the original tables.
	var done, undone []string
	for _, replacement := range wanted.Replacements {
		done = append(done, replacement.Line())
		undone = append(undone, replacement.UndoLine())
	}
	if len(p.Record.ActiveReplacements()) == 0 {
		undone = []string{string(adopted.Left)}
	}
	steps.Change = slices.Insert(steps.Change, 0, appendCommand(p.Observed.RecordPath(), done...))
	steps.Back = append(steps.Back, appendCommand(p.Observed.RecordPath(), undone...))
	return steps, nil
}

// Back returns the steps that make Postfix use its original tables again, without postraft.
func Back(p *plan.Plan, config StepsConfig) *Steps {
	wanted := p.WantedBack()
	c := between(p.Observed.Settings, wanted)
	c.removeFrontEnd(p.Observed.Settings)
	steps := describe(p, wanted, c, config)
	if p.Record.State == adopted.Migrated || len(p.Record.ActiveReplacements()) > 0 {
		steps.Change = slices.Insert(steps.Change, 0, appendCommand(p.Observed.RecordPath(), string(adopted.Left)))
	}
	return steps
}

// describe returns the parts of the steps that are the same in both directions.
func describe(p *plan.Plan, wanted *plan.Wanted, c *Change, config StepsConfig) *Steps {
	c.recordExplicitDefaults(p.Observed.Settings)
	steps := newSteps()
	steps.change = c
	steps.FrontEnd = config.commands(c.Connect)
	steps.Change = config.commands(slices.Concat(c.Tables, c.Disconnect))
	steps.PostraftCF = settingLines(c.AddedSettings, config.Aliases)
	steps.Notes = append(steps.Notes, wanted.Notes...)
	steps.Warnings = wanted.Warnings
	if warnings := managedWarnings(p.Observed.Settings, c); len(warnings) > 0 {
		steps.Warnings = append(steps.Warnings, warnings...)
		steps.Template = TemplateLines(p, steps)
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
