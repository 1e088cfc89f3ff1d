package adopt

import (
	"cmp"
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/api"
)

// Steps are the changes that make Postfix use the raft tables, as shell commands, and the commands that undo them.
type Steps struct {
	FrontEnd   []string `json:"front_end"`   // add the front end to master.cf; empty if it is there
	Change     []string `json:"change"`      // put the raft tables into main.cf and master.cf
	PostraftCF []string `json:"postraft_cf"` // lines to add to postraft.cf
	Verify     string   `json:"verify"`      // command that compares the answers through proxymap(8) after the change
	Back       []string `json:"back"`        // undo FrontEnd and Change
	Notes      []string `json:"notes"`

	change change
	back   []edit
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
		return newSteps(), nil
	}
	return p.steps(ctx, tables, c)
}

// steps is like Steps, but also connects a Postfix that has no table to migrate.
func (p *Plan) steps(ctx context.Context, tables []*Table, c StepsConfig) (*Steps, error) {
	s := newSteps()
	e := &editor{plan: p, edits: map[*Place][]maincf.Replacement{}, aliased: map[string]string{}, proxied: approvals{}}
	for _, t := range tables {
		for _, u := range t.Uses {
			if u.StaysBecause == "" && u.mention != nil {
				e.replaceUse(t, u)
			}
		}
	}
	if p.Options.Apply {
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
	if len(s.change.records) > 0 {
		s.Change = append(s.Change, "printf '%s\\n' "+quoteAll(s.change.records)+" >>"+Quote(p.Settings.adoptedFile()))
	}
	s.Change = append(s.Change, c.commands(s.change.tables)...)
	s.Back = c.commands(s.back)
	s.Verify = e.checkCommand(c)
	return s, nil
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
	plan    *Plan
	edits   map[*Place][]maincf.Replacement
	adopted []string          // lines for Settings.adoptedFile
	aliased map[string]string // raft tables by the maptype:mapname of their alias
	proxied approvals         // tables that proxymap(8) must approve
	pairs   []string          // what postraft adopt --verify compares
}

// usesAlias reports whether a table keeps its name in one place, and the agent answers for it.
func (p *Plan) usesAlias(t *Table, u *Use) bool {
	hidden := slices.ContainsFunc(t.Uses, func(u *Use) bool { return u.mention == nil })
	return p.Options.Alias && u.Proxied && !hidden && !u.isMirrored()
}

// replacement returns the name by which Postfix finds the raft table in one place.
func (p *Plan) replacement(t *Table, u *Use) string {
	switch {
	case u.isMirrored():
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
		e.proxied.add(u.approvalParam(), replacement)
	}
	if !t.Cache && !slices.Contains(e.pairs, pair) {
		e.pairs = append(e.pairs, pair)
	}

	if e.plan.usesAlias(t, u) {
		e.aliased[t.Name.String()] = t.Raft
		return
	}
	m := u.mention
	e.edits[u.Place] = append(e.edits[u.Place], maincf.Replacement{From: m.From, To: m.To, Text: replacement})
	replaced := record{place: u.Place.String(), table: u.Place.raw[m.From:m.To], raft: t.Raft}
	e.adopted = append(e.adopted, replaced.String())
}

// approveRaftTables makes sure that proxymap(8) approves the raft tables that the configuration already names.
func (e *editor) approveRaftTables() {
	for _, t := range e.plan.Tables {
		if t.Name.Type != dict.RaftType {
			continue
		}
		for _, u := range t.Uses {
			e.proxied.add(u.approvalParam(), raftPrefix+t.serves)
		}
	}
}

// addEdits adds the edits of parameters to s.
func (e *editor) addEdits(ctx context.Context, s *Steps, c StepsConfig) error {
	settings := e.plan.Settings
	s.change.records = e.adopted
	overrides := settings.withoutExtraApprovals() // changed parameters of main.cf, for Approved
	for _, place := range settings.places {
		edits := e.edits[place]
		if len(edits) == 0 {
			continue
		}
		slices.SortFunc(edits, func(a, b maincf.Replacement) int { return cmp.Compare(a.From, b.From) })
		value := maincf.Replace(place.raw, edits)
		s.change.tables = append(s.change.tables, setParameter(place, value))
		s.back = append(s.back, setParameter(place, place.raw))
		if place.Service == "" {
			overrides = append(overrides, place.Param+"="+value)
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

func aliasWord(alias api.Alias) rollout.Word {
	return rollout.Word{Setting: "alias", Text: alias.Name + "=" + alias.Table}
}

// addAliases adds the lines for postraft.cf, with the present aliases.
func (e *editor) addAliases(s *Steps, present []api.Alias) {
	if len(e.aliased) == 0 {
		return
	}
	for _, a := range present {
		e.aliased[a.Name] = cmp.Or(e.aliased[a.Name], a.Table)
	}
	s.PostraftCF = append(s.PostraftCF, "alias =")
	for _, name := range slices.Sorted(maps.Keys(e.aliased)) {
		s.PostraftCF = append(s.PostraftCF, "    "+name+"="+e.aliased[name])
		if alias := (api.Alias{Name: name, Table: e.aliased[name]}); !slices.Contains(present, alias) {
			s.change.addedWords = append(s.change.addedWords, aliasWord(alias))
		}
	}
}

// proxymapServices returns the names of the services of proxymap(8): the one that reads, and the one that also writes.
func (s *Settings) proxymapServices() []string {
	return []string{s.Value("proxymap_service_name"), s.Value("proxywrite_service_name")}
}

// stockService returns the line that Postfix's own master.cf has for a service of proxymap(8).
func (s *Settings) stockService(name string) []string {
	processes := "-"
	if name == s.Value("proxywrite_service_name") {
		processes = "1"
	}
	return []string{name, "unix", "-", "-", "n", "-", processes, "proxymap"}
}

// addFrontEnd adds the edits that replace proxymap(8) by the front end. proxymap(8) keeps running under another
// service name.
func (p *Plan) addFrontEnd(s *Steps, c StepsConfig) error {
	var runDir []string
	if c.RunDir != "" {
		runDir = []string{"--run-dir", c.RunDir}
	}
	if c.RunDir != "" && !plainWord.MatchString(c.RunDir) {
		return api.Errorf(api.Config, "master.cf cannot hold the directory %q", c.RunDir).
			Advise("choose a run_dir without white space and special characters")
	}
	for _, name := range p.Settings.proxymapServices() {
		old, there := p.Settings.service(name + "/unix")
		if !there {
			old.fields = p.Settings.stockService(name)
		}
		if old.isFrontEnd() {
			continue
		}
		s.back = append(s.back, setService(old.fields))
		local := name + "-local"
		if _, ok := p.Settings.service(local + "/unix"); !ok {
			s.change.connect = append(s.change.connect, setService(slices.Concat([]string{local}, old.fields[1:], []string{"-n", name})))
			s.back = append(s.back, removeService(local+"/unix"))
		}
		program := []string{p.Settings.frontEnd()}
		for _, option := range p.Settings.overrides(name) { // postconf(1) sees -o only before the other options
			if strings.ContainsAny(option, dict.Blanks) {
				option = "{" + option + "}"
			}
			program = append(program, "-o", option)
		}
		// Without an option that has an argument before it, postconf(1) would take the "o" in --passthrough for the option -o.
		s.change.connect = append(s.change.connect, setService(slices.Concat([]string{name}, old.fields[1:6], []string{"1"}, program, runDir,
			[]string{"-n", name, "--passthrough", local})))
	}
	return nil
}
