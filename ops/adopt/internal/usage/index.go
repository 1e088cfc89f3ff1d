package usage

// Package tableuse finds the tables in expanded values, but a migration must edit the files as they are written. This file traces each
// table back to the word that names it. Here, both expanded values have hash:/etc/aliases, and only the first line names it:
//
//	mine = hash:$dir/aliases
//	alias_maps = $mine

import (
	"maps"
	"slices"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/route/tableuse"
)

// A tableSet has tables by their type:name, without "proxy:".
type tableSet map[string]dict.Name

// A tableIndex has the tables in the expanded value of each parameter. It is outdated once the settings change.
type tableIndex struct {
	settings  *observe.Settings
	tables    map[*observe.Parameter]tableSet
	referrers map[string][]*observe.Parameter // see Settings.Referrers
}

// An occurrence is a table in the value of a parameter.
type occurrence struct {
	table dict.Name
	word  *maincf.TableWord // nil if the value has the table only after expansion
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

// occurrencesIn returns the tables that a parameter names itself, and does not merely get from another parameter.
func (x tableIndex) occurrencesIn(parameter *observe.Parameter) []occurrence {
	var occurrences []occurrence
	withoutWord := maps.Clone(x.tables[parameter])
	for _, word := range x.settings.TableWords(parameter) {
		name, isUnconditional := x.settings.Expand(word.Text)
		if table, isCandidate := x.tables[parameter][name]; isCandidate && isUnconditional {
			occurrences = append(occurrences, occurrence{table: table, word: word})
			delete(withoutWord, name)
		}
	}

	// The other tables come from a reference such as $mine, or from a condition such as ${stress?hash:/etc/postfix/strict}.
	for _, reference := range maincf.References(parameter.Raw) {
		if source := x.settings.ByName[reference]; source != parameter {
			for name := range x.tables[source] {
				delete(withoutWord, name)
			}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(withoutWord)) {
		occurrences = append(occurrences, occurrence{table: withoutWord[name]})
	}
	return occurrences
}

// readersOf returns the parameter that names a table, followed by the parameters that get the table by referring to it.
func (x tableIndex) readersOf(table dict.Name, origin *observe.Parameter) []*observe.Parameter {
	readers := []*observe.Parameter{origin}
	for _, referrer := range x.referrers[origin.Name] {
		// A condition may leave the reference out, as with $mydestination in the default of relay_domains. The index cannot tell that for an
		// option in master.cf, because a referrer in main.cf is expanded without the option.
		_, hasTable := x.tables[referrer][table.String()]
		if hasTable || origin.Service != "" {
			readers = append(readers, referrer)
		}
	}
	return readers
}
