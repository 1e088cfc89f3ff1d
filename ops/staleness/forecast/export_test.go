package forecast

import (
	"slices"

	"postraft/ops/relays/mta"
	"postraft/ops/staleness/stalerule"
)

// MakeTableByTable is Make without its shortcuts: every table gets traces of its own.
func MakeTableByTable(setup mta.Setup, plan *stalerule.Plan, tables Tables) Forecast {
	f := newForecaster(setup, plan, tables)
	for _, class := range plan.Classes {
		for _, p := range f.probes(sampleDomains(class, tables)) {
			current := p.trace(scenario{}).fate
			if !current.isLost() {
				continue
			}
			for _, group := range p.groupsTableByTable(current) {
				f.examineGroup(class, p, group, current)
			}
		}
	}
	return f.forecast()
}

// groupsTableByTable returns each table that saves the message alone, and then a minimal group of the others.
func (p probe) groupsTableByTable(current fate) [][]string {
	var groups [][]string
	var insufficient []string
	for _, table := range p.plan.RecipientTables {
		switch {
		case !p.canAddRecipient(table, current):
		case p.isSavedBy([]string{table}, current):
			groups = append(groups, []string{table})
		default:
			insufficient = append(insufficient, table)
		}
	}
	if len(insufficient) < 2 || !p.isSavedBy(insufficient, current) {
		return groups
	}
	needed := insufficient
	for _, table := range insufficient {
		fewer := slices.DeleteFunc(slices.Clone(needed), func(other string) bool { return other == table })
		if p.isSavedBy(fewer, current) {
			needed = fewer
		}
	}
	return append(groups, needed)
}
