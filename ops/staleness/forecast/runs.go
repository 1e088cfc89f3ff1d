package forecast

// A site may have one table for each customer:
//
//	virtual_alias_maps = proxy:raft:acme proxy:raft:globex proxy:raft:initech hash:/etc/postfix/lists
//
// It makes no difference to Postfix which of the first three has a new alias. This file finds such runs of tables in the configuration, so
// that a forecast need not trace a message for each of them.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// A run is a sequence of raft tables with the same uses. Wherever the configuration has one of them, it has them all, in this order and
// with nothing in between.
type run []string

// A pair is two raft tables, of which the second directly follows the first in a list.
type pair struct {
	first  string
	second string
}

// findRuns divides some raft tables into the longest possible runs. uses says, by raft table, where the configuration has it.
func findRuns(setup mta.Setup, tables []string, uses map[string][]catalog.Use) []run {
	counts := countOccurrences(setup, valuesOf(setup.Config, uses))
	successor := map[string]string{}
	for adjacent := range counts.ofPair {
		if counts.areAlwaysAdjacent(adjacent) && slices.EqualFunc(uses[adjacent.first], uses[adjacent.second], isSameKindOfUse) {
			successor[adjacent.first] = adjacent.second
		}
	}
	return chainRuns(tables, successor)
}

// occurrenceCounts says how often the configuration has each raft table, and each pair.
type occurrenceCounts struct {
	ofTable map[string]int
	ofPair  map[pair]int
}

// countOccurrences counts the raft tables and the pairs in a set of parameter values.
func countOccurrences(setup mta.Setup, values map[string]bool) occurrenceCounts {
	counts := occurrenceCounts{ofTable: map[string]int{}, ofPair: map[pair]int{}}
	for value := range values {
		for _, word := range maincf.TableWords(value) {
			// TableWords strips "proxy:", but RaftTableBehind needs that prefix to recognize a raft table under another name.
			raftTable := setup.RaftTableBehind("proxy:" + word.Text)
			counts.ofTable[raftTable]++
		}
		for _, adjacent := range pairsIn(setup, dict.Words(value)) {
			counts.ofPair[adjacent]++
		}
	}
	return counts
}

// areAlwaysAdjacent reports whether two tables occur only as this pair. If acme, globex and "acme globex" each occur three times, neither
// table can stand anywhere else.
func (c occurrenceCounts) areAlwaysAdjacent(tables pair) bool {
	together := c.ofPair[tables]
	return c.ofTable[tables.first] == together && c.ofTable[tables.second] == together
}

// chainRuns starts a run at each of the tables that follows no other, and extends it from successor to successor.
func chainRuns(tables []string, successor map[string]string) []run {
	hasPredecessor := map[string]bool{}
	for _, table := range successor {
		hasPredecessor[table] = true
	}

	var runs []run
	for _, first := range tables {
		if hasPredecessor[first] {
			continue
		}
		var members run
		for table := first; table != ""; table = successor[table] {
			members = append(members, table)
		}
		runs = append(runs, members)
	}
	return runs
}

// valuesOf returns the set of values that the parameters with raft tables have, in main.cf or for any service.
func valuesOf(config *conf.Config, uses map[string][]catalog.Use) map[string]bool {
	parameters := map[string]bool{}
	for _, ofTable := range uses {
		for _, use := range ofTable {
			parameters[use.Parameter] = true
		}
	}
	values := map[string]bool{}
	for parameter := range parameters {
		values[config.Value(parameter)] = true
		for _, service := range config.Services() {
			values[service.Value(parameter)] = true
		}
	}
	return values
}

// pairsIn returns the adjacent raft tables in a list, and in the unionmaps of that list.
func pairsIn(setup mta.Setup, words []string) []pair {
	var pairs []pair
	previous := ""
	for _, word := range words {
		if word == recipientAccess {
			continue // The tables in "check_recipient_access A, check_recipient_access B" are adjacent.
		}
		if strings.HasPrefix(word, "unionmap:") {
			pairs = append(pairs, pairsIn(setup, dict.CompoundMembers(word))...)
		}
		table := setup.RaftTableBehind(word)
		if previous != "" && table != "" {
			pairs = append(pairs, pair{first: previous, second: table})
		}
		previous = table
	}
	return pairs
}

// isSameKindOfUse reports whether two uses differ only in their tables.
func isSameKindOfUse(a, b catalog.Use) bool {
	a.Table = b.Table
	return a == b
}

// oneInventedDomainPerRun drops redundant samples. A forecast traces mail to a few sample domains. If it does not know the real domains in
// a table, it makes one up, and pretends that the table lists it. All tables of a run would give the same trace, so one is enough.
func oneInventedDomainPerRun(samples []domain, runs []run) []domain {
	runOfTable := map[string]int{} // an index into runs
	for i, members := range runs {
		for _, table := range members {
			runOfTable[table] = i
		}
	}

	var kept []domain
	hasSample := make([]bool, len(runs))
	for _, sample := range samples {
		if sample.inventedFor == nil {
			kept = append(kept, sample) // It is a real domain.
			continue
		}
		i, isInRun := runOfTable[sample.inventedFor.RaftTable]
		if !isInRun {
			kept = append(kept, sample)
		} else if !hasSample[i] {
			kept = append(kept, sample)
			hasSample[i] = true
		}
	}
	return kept
}
