package model

import (
	"iter"
	"strings"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/postfix/catalog"
)

// An origin says how an entry relates to the change under review.
type origin int

const (
	Added     origin = iota // in an audit, every entry counts as added
	Modified                // the key had another value before
	Unchanged               // only other entries that it depends on have changed
)

// An Entry is an entry of a table with fixed keys, or a rule.
type Entry struct {
	Table  string
	Key    string // the pattern of a rule
	Value  string
	Line   int // of a rule; 0 for a fixed key
	Origin origin

	IsCovered bool // the value is a permanent one that a temporary value hides
	IsNetwork bool // the rule has been put into a cidr table on its own
}

// EntryOf returns the entry that results from the change of a fixed key. The value of a deleted entry is empty.
func EntryOf(table string, change fsm.Change) Entry {
	e := Entry{Table: table, Key: string(change.Key), Value: string(change.New)}
	if change.Old != nil {
		e.Origin = Modified
	}
	return e
}

// IsRule reports whether the entry is a rule of a pattern table.
func (e Entry) IsRule() bool {
	return e.Line > 0
}

// DependsOnKey reports whether a part of a rule's result may be replaced by text that the pattern has matched.
func (e Entry) DependsOnKey(text string) bool {
	return e.IsRule() && strings.Contains(text, "$")
}

// IsAlias reports whether an entry redirects mail to addresses that can be traced.
func (e Entry) IsAlias(uses Uses) bool {
	hasFixedRecipients := !e.DependsOnKey(e.Value) && strings.Index(e.Value, "@") > 0
	switch {
	case uses.HasRole(catalog.LocalAliases):
		return !e.IsRule() && !dict.IsAliasMarker([]byte(e.Key))
	case uses.HasRole(catalog.BCC):
		return hasFixedRecipients
	case uses.IsOnlyCanonical():
		// A rule or a bare name, such as www-data, is mostly meant for senders, whose new address need not exist.
		return !e.IsRule() && strings.Contains(e.Key, "@")
	case !uses.HasRole(catalog.Aliases):
		return false
	case e.IsRule():
		return hasFixedRecipients
	case strings.Contains(e.Key, "@") || strings.Contains(e.Value, "@"):
		return true
	default:
		// A domain in virtual_alias_maps declares a virtual alias domain, and its value means nothing.
		return !strings.Contains(e.Key, ".") && e.Key != "localhost"
	}
}

// IsNewDomain reports whether an entry adds a domain to an address class. A table of aliases is by default a list of domains
// too, but most of its keys without "@" are local parts.
func (e Entry) IsNewDomain(uses Uses) bool {
	if e.Origin != Added || e.IsRule() || strings.Contains(e.Key, "@") {
		return false
	}
	return uses.HasRole(catalog.Domains) && !e.IsAlias(uses)
}

// EntriesOf yields the entries or the rules of a table.
func EntriesOf(name string, table *fsm.Table) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if dict.IsPattern(table.Type) {
			for rule := range pattern.RuleTexts(table.Type, pattern.Text(table.Listing().After(nil))) {
				if !yield(Entry{Table: name, Key: rule.Pattern, Value: rule.Result, Line: rule.Line}) {
					return
				}
			}
			return
		}
		for key, value := range table.After(nil) {
			if !yield(Entry{Table: name, Key: string(key), Value: string(value)}) {
				return
			}
		}
	}
}

// CoveredEntries yields the permanent values of a table with fixed keys that return when temporary ones expire.
func CoveredEntries(name string, table *fsm.Table) iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if table.TemporaryLen() == 0 || dict.IsPattern(table.Type) {
			return
		}
		for key, item := range table.AnnotatedItems() {
			isCovered := item.IsTemporary() && item.Permanent.Value != nil
			if isCovered && !yield(Entry{Table: name, Key: string(key), Value: string(item.Permanent.Value), IsCovered: true}) {
				return
			}
		}
	}
}
