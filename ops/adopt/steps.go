package adopt

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/cfedit"
	"postraft/ops/internal/relay/adopted"
)

// Steps are the changes that make Postfix use the raft tables, as shell commands, and the commands that undo them.
type Steps struct {
	FrontEnd   []string `json:"front_end"`   // add the front end to master.cf; empty if it is there
	Change     []string `json:"change"`      // put the raft tables into main.cf and master.cf
	PostraftCF []string `json:"postraft_cf"` // lines to add to postraft.cf
	Verify     string   `json:"verify"`      // command that compares the answers through proxymap(8) after the change
	Back       []string `json:"back"`        // undo FrontEnd and Change
	Notes      []string `json:"notes"`

	Warnings  []string `json:"warnings,omitempty"`   // what the operator should know before the change
	Template  []string `json:"template,omitempty"`   // see Plan.TemplateLines; only if a file is marked as managed
	ListFiles []string `json:"list_files,omitempty"` // describes the plain list files, which stay local
	FileEdits []string `json:"file_edits,omitempty"` // describes the edits of original files that Relay.Apply carries over
	Pending   bool     `json:"pending"`              // the configuration is not completely migrated; set only by Plan.Steps

	copyUpdates []copyUpdate
	fileEdits   []fileEdit
	change      change
	back        []edit
}

func newSteps() *Steps {
	return &Steps{FrontEnd: []string{}, Change: []string{}, PostraftCF: []string{}, Back: []string{}, Notes: []string{}}
}

// StepsConfig has what Plan.Steps needs beside the plan.
type StepsConfig struct {
	ConfigDir string      // configuration directory of Postfix; empty means postconf's default
	RunDir    string      // run directory of the agent; empty means the default
	Aliases   []api.Alias // present aliases of the agent

	// Approved returns which tables proxymap(8) would approve for reading and for writing, if main.cf had these
	// parameters (name=value).
	Approved func(ctx context.Context, overrides []string) (read, write func(table string) bool, err error)
}

// Reload returns the command that makes Postfix read its configuration again.
func (c StepsConfig) Reload() string { return c.command("postfix") + " reload" }

// command returns the beginning of a command of Postfix for the instance.
func (c StepsConfig) command(name string) string {
	if c.ConfigDir == "" {
		return name
	}
	return name + " -c " + Quote(c.ConfigDir)
}

// plainWord matches a word that the shell takes as it is.
var plainWord = regexp.MustCompile(`^[A-Za-z0-9/._=:@%+,-]+$`)

// Quote quotes a string as one word for the shell.
func Quote(s string) string {
	if plainWord.MatchString(s) {
		return s
	}
	return "'" + strings.ReplaceAll(s, "'", `'\''`) + "'"
}

// Steps returns the changes for these tables of the plan.
func (p *Plan) Steps(ctx context.Context, tables []*Table, c StepsConfig) (*Steps, error) {
	if len(tables) == 0 {
		s := newSteps()
		p.addRemarks(s, c)
		return s, nil
	}
	return p.steps(ctx, tables, c)
}

// steps is like Steps, but also connects a Postfix that has no table to migrate.
func (p *Plan) steps(ctx context.Context, tables []*Table, c StepsConfig) (*Steps, error) {
	s := newSteps()
	s.change.record = p.record.Clone()
	s.change.record.State = adopted.Migrated
	p.updateReplacements(s.change.record)
	e := &editor{plan: p, renames: renames{}, aliased: map[string]string{}, proxied: approvals{}}
	for _, t := range tables {
		for _, u := range t.Uses {
			if u.StaysBecause == "" && u.mention != nil {
				e.replaceUse(t, u)
			}
		}
	}
	if p.Options.Apply {
		e.renameRevised()
		e.approveRaftTables()
	}
	if err := e.addEdits(ctx, s, c); err != nil {
		return nil, err
	}
	e.addAliases(s, c.Aliases)
	p.addSources(s, tables)
	p.addMirrors(s, tables)
	if err := p.addFrontEnd(s, c); err != nil {
		return nil, err
	}

	s.FrontEnd = c.commands(s.change.connect)
	s.Change = c.commands(s.change.tables)
	s.Back = c.commands(s.back)
	if !p.Options.Apply {
		s.FrontEnd = afterFinalNewline(p.actual.file("master.cf"), p.actual.masterCF, s.FrontEnd)
		s.Change = afterFinalNewline(p.actual.file("main.cf"), p.actual.mainCF, s.Change)
	}
	e.recordReplacements(s)
	p.recordExplicitDefaults(s.change)
	s.Verify = e.checkCommand(c)
	p.addTemplate(s)
	p.addRemarks(s, c)
	return s, nil
}

// recordReplacements adds the new replacements to the record, and to the commands that keep it in a migration by hand.
func (e *editor) recordReplacements(s *Steps) {
	if len(e.replaced) == 0 {
		return
	}
	var done, undone []string
	for _, x := range e.replaced {
		s.change.record.Replace(x)
		done = append(done, x.Line())
		undone = append(undone, x.UndoLine())
	}
	if len(e.plan.record.Active()) == 0 {
		undone = []string{string(adopted.Left)}
	}
	s.Change = slices.Insert(s.Change, 0, e.plan.Settings.appendToRecord(done...))
	s.Back = append(s.Back, e.plan.Settings.appendToRecord(undone...))
}

// recordExplicitDefaults records for each parameter that loses its default value whether main.cf has a line for it.
func (p *Plan) recordExplicitDefaults(c change) {
	var params []string
	if !p.actual.IsUnfinished() { // Otherwise their lines may be those of the unfinished run.
		params = slices.Collect(maps.Keys(extraApprovals))
	}
	for _, e := range c.tables {
		if extraApprovals[e.target] == "" {
			params = append(params, e.target)
		}
	}
	mainCF := cfedit.ParseMain(p.actual.mainCF)
	for _, param := range params {
		if place := p.actual.place(param); place.raw == place.standard {
			_, hasLine := mainCF.Value(param)
			c.record.ExplicitDefaults = withMember(c.record.ExplicitDefaults, param, hasLine)
		}
	}
}

// checkCommand returns the command that compares the old and the new tables after the change.
func (e *editor) checkCommand(c StepsConfig) string {
	if len(e.pairs) == 0 {
		return ""
	}
	command := "postraft adopt --verify"
	if c.RunDir != "" {
		command += " --run-dir " + Quote(c.RunDir)
	}
	if c.ConfigDir != "" {
		command += " --config-dir " + Quote(c.ConfigDir)
	}
	for _, pair := range e.pairs {
		command += " " + Quote(pair)
	}
	return command
}

// raftPrefix is what main.cf has before the name of a raft table.
const raftPrefix = "proxy:" + dict.RaftType + ":"

// An editor replaces tables by raft tables in the values of parameters.
type editor struct {
	plan     *Plan
	renames  renames
	replaced []adopted.Replacement
	aliased  map[string]string // raft tables by the maptype:mapname of their alias
	proxied  approvals         // tables that proxymap(8) must approve
	pairs    []string          // what postraft adopt --verify compares
}

// usesAlias reports whether a table keeps its name in one place, and the agent answers for it.
func (p *Plan) usesAlias(t *Table, u *Use) bool {
	hidden := slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.mention == nil })
	return p.Options.Alias && u.Proxied && !hidden && !u.isMirrored()
}

// replacement returns the name by which Postfix finds the raft table in one place.
func (p *Plan) replacement(t *Table, u *Use) string {
	switch {
	case u.namesMirror():
		return t.Mirror
	case p.usesAlias(t, u):
		return "proxy:" + t.Name.String()
	default:
		return raftPrefix + t.Raft
	}
}

// replaceUse replaces one use of a table by its raft table, or adds an alias for it.
func (e *editor) replaceUse(t *Table, u *Use) {
	replacement := e.plan.replacement(t, u)
	pair := t.Name.String() + arrow + replacement
	if replacement == raftPrefix+t.Raft {
		pair = t.Name.String() + "=" + t.Raft
	}
	if !t.Cache && !slices.Contains(e.pairs, pair) {
		e.pairs = append(e.pairs, pair)
	}

	if e.plan.usesAlias(t, u) {
		e.aliased[t.Name.String()] = t.Raft
		return
	}
	if u.namesMirror() {
		replacement = e.plan.mirrorIn(t, u)
	}
	e.rename(u, replacement)
	e.replaced = append(e.replaced, u.replacedBy(t.Raft))
}

// rename gives one use of a table another name, and has that approved if it is a raft table.
func (e *editor) rename(u *Use, name string) {
	e.renames.add(u.Place, u.mention, name)
	if strings.HasPrefix(name, raftPrefix) {
		e.proxied.add(u.approvalParam(), name)
	}
}

// approveRaftTables makes sure that proxymap(8) approves the raft tables that the configuration already names.
func (e *editor) approveRaftTables() {
	for _, t := range e.plan.Tables {
		if t.Name.Type != dict.RaftType {
			continue
		}
		for _, u := range t.Uses {
			if u.revised == "" {
				e.proxied.add(u.approvalParam(), raftPrefix+t.serves)
			}
		}
	}
}

// addEdits adds the edits of parameters to s.
func (e *editor) addEdits(ctx context.Context, s *Steps, c StepsConfig) error {
	values := e.renames.values()
	if e.plan.Options.Apply {
		s.change.record.Assignments = e.assign(values, e.mirrorSettings(values))
	}
	s.change.tables = e.plan.editsFor(values)
	for _, done := range s.change.tables {
		if place := e.plan.actual.params[done.target]; place != nil {
			s.back = append(s.back, setParameter(place, place.raw))
		} else {
			s.back = append(s.back, removeOverride(newPlace(done.target, "")))
		}
	}
	return e.addApprovals(ctx, s, c)
}

// assign adds settings to the raw values of places, and returns the records of those that change anything.
func (e *editor) assign(values map[*Place]string, settings []setting) []adopted.Assignment {
	var assignments []adopted.Assignment
	for _, s := range settings {
		a := adopted.Assignment{
			Place:  s.place.String(),
			Value:  s.value,
			Before: cmp.Or(values[s.place], s.place.raw),
			IsNew:  e.plan.Settings.params[s.place.String()] == nil,
		}
		if withCommas(a.Value) != withCommas(a.Before) {
			values[s.place] = s.value
			assignments = append(assignments, a)
		}
	}
	return assignments
}

// addApprovals adds the edits that approve the tables which proxymap(8) would deny after the other edits of s.
func (e *editor) addApprovals(ctx context.Context, s *Steps, c StepsConfig) error {
	settings := e.plan.Settings
	overrides := settings.withoutExtraApprovals()
	for _, done := range s.change.tables {
		if settings.place(done.target).Service == "" {
			overrides = append(overrides, done.target+"="+done.value)
		}
	}
	for i, param := range []string{"proxy_read_maps", "proxy_write_maps"} {
		service := settings.proxymapServices()[i]
		approved, writable, err := c.Approved(ctx, slices.Concat(overrides, settings.overrides(service)))
		if err != nil {
			return err
		}
		if param == "proxy_write_maps" {
			approved = writable
		}
		missing := slices.DeleteFunc(e.proxied[param], func(table string) bool { return approved(dict.TrimProxy(table)) })
		slices.Sort(missing)
		if place := cmp.Or(settings.params[service+"/unix/"+param], settings.params[param]); len(missing) > 0 && place != nil {
			value := strings.TrimSpace(place.raw + " " + strings.Join(missing, " "))
			s.change.tables = slices.Insert(s.change.tables, 0, setParameter(place, value)) // before the tables are used
			s.back = append(s.back, setParameter(place, place.raw))
		}
	}
	return nil
}

func aliasSetting(alias api.Alias) agentSetting {
	return agentSetting{name: "alias", value: alias.Name + "=" + alias.Table}
}

// addAliases adds the lines for postraft.cf, with the present aliases.
func (e *editor) addAliases(s *Steps, present []api.Alias) {
	if len(e.aliased) == 0 {
		return
	}
	maps.Copy(s.change.record.Aliases, e.aliased)
	for _, a := range present {
		e.aliased[a.Name] = cmp.Or(e.aliased[a.Name], a.Table)
	}
	s.PostraftCF = append(s.PostraftCF, "alias =")
	for _, name := range slices.Sorted(maps.Keys(e.aliased)) {
		s.PostraftCF = append(s.PostraftCF, "    "+name+"="+e.aliased[name])
		if alias := (api.Alias{Name: name, Table: e.aliased[name]}); !slices.Contains(present, alias) {
			s.change.addedSettings = append(s.change.addedSettings, aliasSetting(alias))
		}
	}
}
