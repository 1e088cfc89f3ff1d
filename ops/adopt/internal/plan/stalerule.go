package plan

// The agent derives from main.cf and master.cf how it defers unknown recipients during an outage (package stalerule). This file derives
// the same rule for a configuration that is only planned, so that a migration can close the gaps of the rule before they exist.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
	"postraft/ops/staleness/stalerule"
)

// deriveStaleRule returns the rule for a wanted configuration, with its gaps. It takes all local lists of domains as empty, because they
// do not affect which table gets the last lookup.
func (p *Plan) deriveStaleRule(wanted *Wanted) *stalerule.Plan {
	config := loadConfig(p.Settings, wanted.Values)
	mirrors := maps.Clone(wanted.Record.Mirrors)
	for _, mirror := range p.Mirrors {
		mirrors[mirror.Target] = mirror.Table
	}
	return stalerule.Derive(stalerule.Instance{
		Setup:         mta.Setup{Config: config, Aliases: wanted.Record.Aliases, Mirrors: mirrors},
		PatternTables: p.patternTables(),
		ReadFile:      func(string) ([]byte, error) { return nil, nil },
		ReadSource:    func(string) (string, []byte, error) { return "", nil, nil },
	})
}

// patternTables returns the raft tables of the types cidr, regexp and pcre, including those that the plan creates.
func (p *Plan) patternTables() []string {
	var names []string
	for _, info := range p.Observed.Agent.Status.Tables {
		if dict.IsPattern(info.Type) {
			names = append(names, info.Name)
		}
	}
	for _, t := range p.Shared() {
		if dict.IsPattern(t.Name.Type) {
			names = append(names, t.RaftTable)
		}
	}
	return names
}

// loadConfig returns the configuration that has the services of settings, and the unexpanded values of Wanted.Values.
func loadConfig(settings *observe.Settings, values map[string]string) *conf.Config {
	expandAll := func(options []string) map[string]string { return expandValues(settings, values, options) }
	return conf.Load(conf.Source{
		Dir:        settings.Dir(),
		Parameters: expandValues(settings, values, nil),
		MasterCF:   masterCF(settings, values),
		Expand:     expandAll,
	})
}

// masterCF returns the text of master.cf with the options -o that values has. It omits Postfix's own proxymap(8), because the migration
// puts postraft's front end in its place.
func masterCF(settings *observe.Settings, values map[string]string) string {
	names := slices.Sorted(maps.Keys(values))
	var text strings.Builder
	for _, service := range settings.Services {
		if service.Command() == "" || service.Command() == "proxymap" {
			continue
		}
		text.WriteString(strings.Join(service.Fields[:observe.CommandColumn+1], " "))
		for _, name := range names {
			if param, isOption := strings.CutPrefix(name, service.Name+"/"); isOption {
				fmt.Fprintf(&text, " -o { %s = %s }", param, values[name])
			}
		}
		text.WriteString("\n")
	}
	return text.String()
}

// expandValues returns the expanded parameters of main.cf, as a service with some options (name=value) sees them.
func expandValues(settings *observe.Settings, values map[string]string, options []string) map[string]string {
	raw := maps.Clone(values)
	maps.DeleteFunc(raw, func(name, _ string) bool { return strings.Contains(name, "/") })
	for _, option := range options {
		name, value, _ := strings.Cut(option, "=")
		raw[name] = value
	}
	rawValue := func(name string) (string, bool) { return cmp.Or(raw[name], settings.Unused[name]), true }
	expanded := map[string]string{}
	for name, value := range raw {
		expansion, _ := maincf.ExpandValue(value, rawValue) // After an error, the text up to that point is all that is known.
		expanded[name] = expansion.Text
	}
	return expanded
}
