package ldap

// An entry of the directory contributes items to Postfix's answer: literal values, such as addresses, and references to other entries, such
// as the members of a group. An expansion replaces each reference with the values of its entries, depth first. If the groups "sales" and
// "support" both contain ann, a group that contains these two has ann's address twice, as it has in Postfix.

import (
	"errors"
	"slices"

	"postraft/dict"
)

// maxRepeats limits how often one expansion returns to entries that it has seen. Groups that share subgroups can otherwise take
// exponential time.
const maxRepeats = 100_000

// Reasons why a group cannot be expanded as Postfix does it.
var (
	errCycle      = errors.New("groups contain each other in a cycle")
	errRepetitive = errors.New("nested groups contain the same members too many times")
)

// A repeatRule says what an expansion does with an entry that it has visited before.
type repeatRule int

const (
	keepRepeats repeatRule = iota // its values are added again, as in Postfix
	skipRepeats                   // it is left out, so the expansion cannot fail
)

// An expansion collects the values of one entry, whose references the groupExpander must have resolved.
type expansion struct {
	groups *groupExpander
	rule   repeatRule

	values  [][]byte
	size    int             // of the values in bytes, with the commas between them
	path    []string        // the references that lead to the current entry
	visited map[string]bool // by DN
	repeats int             // visits of entries that had been visited before
}

func newExpansion(groups *groupExpander, rule repeatRule) *expansion {
	return &expansion{groups: groups, rule: rule, visited: map[string]bool{}}
}

func (e *expansion) visit(result *entryResult) error {
	if e.visited[result.dn] {
		if e.rule == skipRepeats {
			return nil
		}
		e.repeats++
		if e.repeats > maxRepeats || e.size > dict.MaxValueLen {
			return errRepetitive
		}
	}
	e.visited[result.dn] = true

	for _, item := range result.items {
		if isReference(item) {
			if err := e.follow(item.text); err != nil {
				return err
			}
			continue
		}
		e.values = append(e.values, []byte(item.text))
		e.size += len(item.text) + len(",")
	}
	return nil
}

// follow adds the values of the entries to which a reference refers.
func (e *expansion) follow(reference string) error {
	if e.rule == keepRepeats && slices.Contains(e.path, reference) {
		return errCycle
	}
	e.path = append(e.path, reference)
	if len(e.path) >= e.groups.recursionLimit {
		e.groups.hasDeviated.Store(true)
		e.groups.client.notes.Notice("recursion_limit = %d has no effect: a group that is nested deeper keeps all its members, "+
			"where Postfix defers its mail", e.groups.recursionLimit)
	}
	for _, member := range e.groups.resolved[reference] {
		if err := e.visit(member); err != nil {
			return err
		}
	}
	e.path = e.path[:len(e.path)-1]
	return nil
}

func isReference(item resultItem) bool {
	return item.kind == referenceItem
}

// literalValues returns the values of an entry without references. Most entries are like that, and need no expansion.
func literalValues(result *entryResult) [][]byte {
	var values [][]byte
	for _, item := range result.items {
		values = append(values, []byte(item.text))
	}
	return values
}
