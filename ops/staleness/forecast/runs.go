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

// findRuns divides some raft tables into the longest possible runs. uses has the uses of each raft table.
func findRuns(setup mta.Setup, tables []string, uses map[string][]catalog.Use) []run {
	tableCounts := map[string]int{}
	pairCounts := map[pair]int{}
	for value := range valuesOf(setup.Config, uses) {
		for _, word := range maincf.TableWords(value) {
			tableCounts[setup.RaftTableBehind("proxy:"+word.Text)]++
		}
		for _, adjacent := range pairsIn(setup, dict.Words(value)) {
			pairCounts[adjacent]++
		}
	}

	successor := map[string]string{}
	hasPredecessor := map[string]bool{}
	for adjacent, count := range pairCounts {
		areInseparable := tableCounts[adjacent.first] == count && tableCounts[adjacent.second] == count
		if areInseparable && slices.EqualFunc(uses[adjacent.first], uses[adjacent.second], isSameKindOfUse) {
			successor[adjacent.first] = adjacent.second
			hasPredecessor[adjacent.second] = true
		}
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

// withoutRepeatedInventions keeps one invented domain for each run, because it does not matter which table of a run lists that domain.
func withoutRepeatedInventions(domains []domain, runs []run) []domain {
	firstOfRun := map[string]string{}
	for _, members := range runs {
		for _, table := range members {
			firstOfRun[table] = members[0]
		}
	}

	var kept []domain
	hasInvention := map[string]bool{} // by the first table of a run
	for _, sample := range domains {
		if list := sample.inventedFor; list != nil && firstOfRun[list.RaftTable] != "" {
			first := firstOfRun[list.RaftTable]
			if hasInvention[first] {
				continue
			}
			hasInvention[first] = true
		}
		kept = append(kept, sample)
	}
	return kept
}
