package usage

// A migration replaces tables in main.cf and master.cf, so it must know where each table is written. That need not be the parameter
// through which Postfix reads the table:
//
//	mine = hash:$dir/aliases     This line defines the table, and has the word to edit.
//	alias_maps = $mine           This line inherits the table, and needs no edit.
//
// After expansion, both values are hash:/etc/aliases. This file indexes the tables in the expanded values, and answers two questions:
// which tables a parameter defines (tablesDefinedBy), and which parameters inherit a table (parametersUsing).

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/route/tableuse"
)

// A tableSet is a set of tables. Its key is type:name without "proxy:", such as "hash:/etc/aliases".
type tableSet map[string]dict.Name

// A tableIndex is a snapshot of the tables in a Postfix configuration. Build a new one after an edit of the configuration.
type tableIndex struct {
	settings  *observe.Settings               // the parameters of main.cf, and the -o options of master.cf
	tables    map[*observe.Parameter]tableSet // the tables in each expanded value
	referrers map[string][]*observe.Parameter // by name, the parameters that refer to it, even indirectly: "mine" has alias_maps
}

// An occurrence is a table that a parameter defines.
type occurrence struct {
	table dict.Name
	word  *maincf.TableWord // the word to edit; nil if no plain word names the table, as in ${stress?hash:/etc/postfix/strict}
}

func newTableIndex(settings *observe.Settings) tableIndex {
	parser := tableuse.NewParser(parameterSets(settings))
	tables := map[*observe.Parameter]tableSet{}
	for _, parameter := range settings.Parameters {
		tables[parameter] = migrationCandidates(parser.Tables(parameter.Name, parameter.Expanded))
	}
	return tableIndex{settings: settings, tables: tables, referrers: settings.Referrers()}
}

// parameterSets groups the expanded values by the service that they belong to. Those of main.cf are a group too.
func parameterSets(settings *observe.Settings) []tableuse.Parameters {
	byService := map[string]tableuse.Parameters{}
	for _, parameter := range settings.Parameters {
		if byService[parameter.Service] == nil {
			byService[parameter.Service] = tableuse.Parameters{}
		}
		byService[parameter.Service][parameter.Name] = parameter.Expanded
	}
	return slices.Collect(maps.Values(byService))
}

// migrationCandidates returns the tables that have entries of their own, and whose type a migration knows.
func migrationCandidates(tables []tableuse.Table) tableSet {
	candidates := tableSet{}
	for _, table := range tableuse.Flatten(tables) {
		name, err := dict.ParseName(table.Name())
		if err == nil && table.HasKnownType() && !table.IsCompound() {
			candidates[table.Name()] = name
		}
	}
	return candidates
}

// tablesDefinedBy returns the tables of a parameter, except those that it merely inherits. Those with a word to edit come first.
func (x tableIndex) tablesDefinedBy(parameter *observe.Parameter) []occurrence {
	tables := x.tables[parameter]
	remaining := maps.Clone(tables)

	var occurrences []occurrence
	for _, word := range x.settings.TableWords(parameter) {
		name, isUnconditional := x.settings.Expand(word.Text)
		table, isTable := tables[name]
		if isTable && isUnconditional {
			occurrences = append(occurrences, occurrence{table: table, word: word})
			delete(remaining, name)
		}
	}

	inherited := x.tablesInheritedBy(parameter)
	for _, name := range slices.Sorted(maps.Keys(remaining)) {
		if _, isInherited := inherited[name]; !isInherited {
			occurrences = append(occurrences, occurrence{table: remaining[name], word: nil})
		}
	}
	return occurrences
}

// tablesInheritedBy returns the tables of all other parameters to which a value refers, as alias_maps does to $mine.
func (x tableIndex) tablesInheritedBy(parameter *observe.Parameter) tableSet {
	inherited := tableSet{}
	for _, name := range maincf.References(parameter.Raw) {
		referenced := x.settings.ByName[name]
		if referenced != parameter {
			maps.Copy(inherited, x.tables[referenced])
		}
	}
	return inherited
}

// parametersUsing returns the parameter that defines a table, followed by the parameters that inherit the table from it.
func (x tableIndex) parametersUsing(table dict.Name, definition *observe.Parameter) []*observe.Parameter {
	users := []*observe.Parameter{definition}
	for _, referrer := range x.referrers[definition.Name] {
		if x.mayInherit(referrer, table, definition) {
			users = append(users, referrer)
		}
	}
	return users
}

// mayInherit reports whether a parameter that refers to the definition of a table gets that table.
func (x tableIndex) mayInherit(referrer *observe.Parameter, table dict.Name, definition *observe.Parameter) bool {
	// With "-o mine=hash:/etc/other" in master.cf, alias_maps has that table for one service. The index has expanded alias_maps without
	// the option, and so cannot tell.
	isServiceOption := definition.Service != ""
	if isServiceOption {
		return true
	}

	// A reference in a false condition, such as ${stress?$mine}, brings no table.
	_, hasTable := x.tables[referrer][table.String()]
	return hasTable
}
