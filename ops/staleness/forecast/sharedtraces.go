package forecast

// A forecast asks two questions about each table: what becomes of a message if the table has an entry for its recipient, and what if the
// table is stale. One trace looks into all tables, so a trace for each table would take quadratic time. This file answers both questions
// with a few traces.
//
// Invariant: a table gets the result of another table's trace only if its own trace would take the same course.

import "slices"

// fatesWithEntry returns the fate of the message if one table has an entry for the recipient, for each table in which such an entry
// could avert the current fate.
//
// The trace for the last table of a run passes through all the others. If it finds nothing in any of them, it does not matter which one has
// the entry. A table in which it does find something, such as "example.com REJECT", divides the run, and the earlier part is traced again.
func (p probe) fatesWithEntry(current fate) map[string]fate {
	byTable := map[string]fate{}
	for _, members := range p.runs {
		if !p.canAddRecipient(members[0], current) {
			continue
		}
		var latest outcome
		for i, table := range slices.Backward(members) {
			isLast := i == len(members)-1
			if isLast || latest.matched[table] || latest.matched[members[i+1]] {
				latest = p.trace(scenario{knownIn: map[string]bool{table: true}})
			}
			byTable[table] = latest.fate
		}
	}
	return byTable
}

// sharedStaleTraces remembers the traces of one message in which one table was stale.
type sharedStaleTraces struct {
	probe  probe
	traces []staleTrace
}

// A staleTrace is the fate of a message while one table is stale.
type staleTrace struct {
	table string
	fate  fate

	// tested has each set of tables about which the trace has asked whether it contains the stale one. Nothing else in a trace depends on
	// which table is stale.
	tested []map[string]bool
}

// fateWhileStale returns the fate of the message while a table is stale.
func (s *sharedStaleTraces) fateWhileStale(table string) fate {
	for _, earlier := range s.traces {
		if earlier.holdsFor(table) {
			return earlier.fate
		}
	}

	result := s.probe.trace(scenario{stale: table})
	tested := []map[string]bool{s.probe.lagTables}
	for _, tables := range result.deferredBy {
		tested = append(tested, setOf(tables))
	}
	s.traces = append(s.traces, staleTrace{table: table, fate: result.fate, tested: tested})
	return result.fate
}

// holdsFor reports whether the trace would have been the same with another stale table.
func (t staleTrace) holdsFor(other string) bool {
	for _, tables := range t.tested {
		if tables[other] != tables[t.table] {
			return false
		}
	}
	return true
}
