package mta

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix/catalog"
	"postraft/ops/route/conf"
	"postraft/ops/route/restriction"
)

// This file finds the uses of tables in a configuration. It searches the values of all parameters, not only of those in the catalog,
// so that an unlisted use is noticed.

// A setting is the expanded value of a parameter, in main.cf or for one service in master.cf.
type setting struct {
	parameter string
	value     string
}

// Uses returns each use of a table in main.cf and in the options of master.cf, without duplicates.
func (s Setup) Uses() []catalog.Use {
	settings := s.settings()
	var uses []catalog.Use
	for _, setting := range settings {
		for _, use := range setting.uses() {
			if !slices.Contains(uses, use) && !s.isVariable(setting, settings) {
				uses = append(uses, use)
			}
		}
	}
	return uses
}

// RaftTableUses returns the uses of each raft table, including those through a mirror.
func (s Setup) RaftTableUses() map[string][]catalog.Use {
	uses := map[string][]catalog.Use{}
	for _, use := range s.Uses() {
		if table := s.raftTableOf(use.Table); table != "" {
			uses[table] = append(uses[table], use)
		}
	}
	return uses
}

// UsesAmongEmptyTables returns the uses of an empty raft table in those parameters in which no lookup can find anything, because their
// other tables are empty raft tables too, or only share a pipemap with it. Any other kind of table may have entries.
func (s Setup) UsesAmongEmptyTables(name string, isEmpty func(raftTable string) bool) []catalog.Use {
	isKnownEmpty := func(raftTable string) bool { return raftTable == name || isEmpty(raftTable) }
	mayHaveEntries := func(word *maincf.TableWord) bool {
		return word.Compound == nil && !s.findsNothing(tableOf(word), isKnownEmpty)
	}
	var found []catalog.Use
	for _, setting := range s.settings() {
		uses := setting.uses()
		position := slices.IndexFunc(uses, func(use catalog.Use) bool { return s.raftTableOf(use.Table) == name })
		if position >= 0 && !slices.ContainsFunc(maincf.TableWords(setting.value), mayHaveEntries) {
			found = append(found, uses[position])
		}
	}
	return found
}

// findsNothing reports whether each lookup in a table of main.cf is known to miss. A unionmap needs a result from any of its members, and
// a pipemap from all of them.
func (s Setup) findsNothing(table string, isEmpty func(raftTable string) bool) bool {
	bare := conf.TrimDebug(dict.TrimProxy(conf.TrimDebug(table)))
	members := conf.Members(bare)
	misses := func(member string) bool { return s.findsNothing(member, isEmpty) }
	switch {
	case len(members) == 0:
		name := s.RaftTableBehind(table)
		return name != "" && isEmpty(name)
	case strings.HasPrefix(bare, "pipemap:"):
		return slices.ContainsFunc(members, misses)
	default:
		return !slices.ContainsFunc(members, func(member string) bool { return !misses(member) })
	}
}

// FirstParameters returns the first parameter that needs each raft table. A daemon creates its cache itself.
func (s Setup) FirstParameters() map[string]string {
	first := map[string]string{}
	for table, uses := range s.RaftTableUses() {
		var parameters []string
		for _, use := range uses {
			if !use.Write {
				parameters = append(parameters, use.Parameter)
			}
		}
		if len(parameters) > 0 {
			first[table] = slices.Min(parameters)
		}
	}
	return first
}

// RaftTablesOf returns the raft tables that a parameter names, in order.
func (s Setup) RaftTablesOf(parameter string) []string {
	return s.RaftTablesIn(s.Config.Value(parameter))
}

// RaftTablesIn returns the raft tables that the value of a parameter names, in order.
func (s Setup) RaftTablesIn(value string) []string {
	var names []string
	for _, word := range maincf.TableWords(value) {
		if name := s.raftTableOf(tableOf(word)); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// raftTableOf is like RaftTableBehind, but ignores raft:NAME without "proxy:", which Postfix cannot open, and the defer lookup.
func (s Setup) raftTableOf(table string) string {
	if dict.IsDeferLookup(table) {
		return ""
	}
	if dict.TrimProxy(table) == table {
		return s.Mirrors[table]
	}
	return s.RaftTableBehind(table)
}

// isVariable reports whether a setting only supplies text to another, as my_aliases does in "virtual_alias_maps = $my_aliases".
// The values are already expanded, so a variable is recognized by its text occurring in a parameter that Postfix reads.
func (s Setup) isVariable(candidate setting, all []setting) bool {
	if s.isReadByPostfix(candidate.parameter) {
		return false
	}
	tables := candidate.tables()
	return slices.ContainsFunc(all, func(other setting) bool {
		// The last condition tells proxy:raft:virtual from the start of proxy:raft:virtual2.
		return strings.Contains(other.value, candidate.value) && s.isReadByPostfix(other.parameter) &&
			slices.Contains(other.tables(), tables[len(tables)-1])
	})
}

// isReadByPostfix reports whether Postfix is known to open the tables in a parameter.
func (s Setup) isReadByPostfix(parameter string) bool {
	_, isList := restrictionListOf(parameter)
	isClass := slices.Contains(dict.Words(s.Config.Value("smtpd_restriction_classes")), parameter)
	return isList || isClass || catalog.Lists(parameter)
}

// settings returns the settings that may use tables: first those of main.cf, and then those of each service.
func (s Setup) settings() []setting {
	settings := settingsOf(s.Config.Parameters())
	for _, service := range s.Config.Services() {
		settings = append(settings, settingsOf(service.Overrides())...)
	}
	return settings
}

// settingsOf returns the parameters that may use tables, sorted by name.
func settingsOf(parameters map[string]string) []setting {
	var settings []setting
	for _, parameter := range slices.Sorted(maps.Keys(parameters)) {
		if !catalog.OnlyApproves(parameter) && strings.Contains(parameters[parameter], ":") {
			settings = append(settings, setting{parameter: parameter, value: parameters[parameter]})
		}
	}
	return settings
}

func (s setting) tables() []string {
	var tables []string
	for _, use := range s.uses() {
		tables = append(tables, use.Table)
	}
	return tables
}

func (s setting) uses() []catalog.Use {
	var uses []catalog.Use
	for _, word := range maincf.TableWords(s.value) {
		if dict.IsDeferLookup(word.Text) {
			continue // It is named like a raft table, but is none.
		}
		outermost := word
		if word.Compound != nil {
			outermost = word.Compound
		}
		uses = append(uses, catalog.Use{
			Parameter:   s.parameter,
			Table:       tableOf(word),
			Write:       catalog.Named(s.parameter).IsCache(),
			Restriction: s.restrictionAt(outermost.To),
			InPipeline:  word != outermost && strings.Contains(outermost.Text, "pipemap:"),
		})
	}
	return uses
}

// restrictionAt returns the restriction whose table ends at an offset in the value, or "" if that table is not an access table.
func (s setting) restrictionAt(end int) string {
	list, _ := restrictionListOf(s.parameter)
	parsed := list.Parse(s.value[:end])
	if len(parsed) == 0 || !parsed[len(parsed)-1].TakesTable() {
		return ""
	}
	return parsed[len(parsed)-1].Name
}

// restrictionListOf returns the list of smtpd(8) in a parameter. In the zero List, a bare table implies no restriction.
func restrictionListOf(parameter string) (list restriction.List, isList bool) {
	for _, list := range restriction.Lists() {
		if list.Parameter == parameter {
			return list, true
		}
	}
	return restriction.List{}, false
}

// tableOf returns the table of a word, with "proxy:" if proxymap(8) opens it.
func tableOf(word *maincf.TableWord) string {
	if word.Proxied {
		return "proxy:" + word.Text
	}
	return word.Text
}
