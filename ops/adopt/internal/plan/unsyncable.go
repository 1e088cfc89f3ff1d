package plan

// A raft table that replaces an SQL or LDAP table needs a source, which is a setting of the agent:
//
//	source = virtual=mysql:/etc/postfix/virtual.cf.postraft
//
// --apply cannot add that setting if the agent has no configuration file, or if its command line overrides the file. Such a table is
// called unsyncable here. The operator can still migrate it by hand, so a preview keeps it in the plan, while --apply excludes it.

import (
	"slices"

	"postraft/ops/adopt/internal/load"
)

// whyUnsyncable returns why --apply cannot give the agent the source for an SQL or LDAP table. It is empty for all other tables.
func (p *Plan) whyUnsyncable(t *Table) string {
	why := p.Observed.Agent.WhyReadOnly("source")
	if why == "" || !load.IsServerTable(t.Name) {
		return ""
	}
	return "the agent needs a source for it, but " + why
}

// noteUnsyncable tells the operator which tables can be migrated only by hand.
func (p *Plan) noteUnsyncable() {
	for _, t := range p.Shared() {
		if why := p.whyUnsyncable(t); why != "" {
			t.AddAdvice("--apply leaves it as it is, so it can be migrated only by hand: " + why)
		}
	}
}

// ExcludeUnsyncable excludes the tables that can be migrated only by hand.
func (p *Plan) ExcludeUnsyncable() {
	for _, t := range p.Shared() {
		if why := p.whyUnsyncable(t); why != "" {
			t.exclude(why, helpPassthrough)
		}
	}
}

// Applicable returns the Verified tables that --apply can migrate.
func (p *Plan) Applicable() []*Table {
	return slices.DeleteFunc(p.Verified(), func(t *Table) bool { return p.whyUnsyncable(t) != "" })
}
