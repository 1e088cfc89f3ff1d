package effects

// This file audits the standing causes, which are those that the tables already have.
//
// An audit has no earlier version of the tables to compare with. So it builds a baseline by removing the causes from a copy, and then
// proceeds as if they had just been added.

import (
	"slices"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
)

// AuditStanding reports the harm done by the entries that NoteStandingCause has recorded, and by the rules of the given tables.
func (c *Checker) AuditStanding(tables []string) {
	c.compareStanding(c.causes, c.tablesWithout(c.causes))
	for _, table := range tables {
		c.auditRules(table)
	}
}

func (c *Checker) auditRules(table string) {
	rules := c.standingRules(table)
	if len(rules) == 0 {
		return
	}
	removed := slices.Clone(rules)
	if c.Uses[table].HasRole(catalog.Aliases) {
		// Suppose that the rule /@example\.com$/ and the entry @example.com both divert the mail of a mailbox. Removing just one of them
		// restores nothing, so neither would look harmful. The baseline therefore also lacks the entries, except those of domains
		// for which a loss has been reported already.
		for _, entry := range c.causes {
			if !c.LostDomains[entry.domain] {
				removed = append(removed, entry)
			}
		}
	}
	c.compareStanding(rules, c.tablesWithout(removed))
}

// standingRules returns the rules of a table that are causes: those that redirect or refuse recipients, and those that may refuse every
// client or sender.
func (c *Checker) standingRules(name string) []cause {
	table := c.After(name)
	uses := c.Uses[name]
	if table == nil || !dict.IsPattern(table.Type) {
		return nil
	}
	var causes []cause
	switch {
	case uses.ActsOnRecipients():
		for e := range model.EntriesOf(name, table) {
			if !uses.HasRole(catalog.Access) || model.IsRefusal(e.Value) {
				causes = append(causes, c.newCause(e))
			}
		}
	case uses.HasRole(catalog.Access):
		for e := range model.EntriesOf(name, table) {
			if !model.IsRefusal(e.Value) {
				break // The table is an allowlist, which is meant to refuse all others.
			}
			if c.mayMatchEverybody(e) {
				causes = append(causes, cause{Entry: e, senders: model.Strangers()})
			}
		}
	}
	return causes
}

// compareStanding reports what some standing causes do to a sample of the addresses in their domains.
func (c *Checker) compareStanding(causes []cause, baseline model.Tables) {
	groups := c.sampleGroups(causes, baseline, nil)
	c.compare(groups, comparison{baseline: baseline, isIntended: c.mayBeDesign})
}

// tablesWithout returns the tables as they would be without some causes. A pattern table loses all its rules.
func (c *Checker) tablesWithout(causes []cause) model.Tables {
	replaced := map[string]*fsm.Table{}
	editors := map[string]*fsm.ItemEditor{}
	for _, cause := range causes {
		if cause.IsRule() {
			replaced[cause.Table] = model.EmptyTable()
			continue
		}
		if editors[cause.Table] == nil {
			editors[cause.Table] = c.After(cause.Table).EditItems()
		}
		editors[cause.Table].Set([]byte(cause.Key), dict.Item{})
	}
	for name, editor := range editors {
		replaced[name] = editor.Table()
	}
	return model.Overlay(c.After, replaced)
}
