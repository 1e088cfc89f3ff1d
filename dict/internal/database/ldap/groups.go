package ldap

// With special_result_attribute = member, the values of a group are references to other entries: a DN, or an LDAP URL with a search. Postfix
// replaces each reference with the values of those entries, which may be groups again. This file does the same.

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/dict"
)

const (
	defaultRecursionLimit = 1000 // as in ldap_table(5)

	// maxRepeats limits how often one expansion returns to entries that it has seen. Groups that share subgroups can otherwise
	// take exponential time.
	maxRepeats = 100_000
)

// Reasons why a group cannot be expanded as Postfix does it.
var (
	errCycle      = errors.New("groups contain each other in a cycle")
	errRepetitive = errors.New("nested groups contain the same members too many times")
)

// A groupExpander resolves the references in special_result_attribute. It reads each DN or URL once.
type groupExpander struct {
	client         *client
	attributes     resultAttributes
	recursionLimit int
	resolved       map[string][]*entryResult // by reference

	hasDeviated atomic.Bool // some values are not those that Postfix would get
}

func newGroupExpander(client *client, attributes resultAttributes) *groupExpander {
	limit, err := strconv.Atoi(client.file.Get("recursion_limit"))
	if err != nil {
		limit = defaultRecursionLimit
	}
	return &groupExpander{
		client:         client,
		attributes:     attributes,
		recursionLimit: limit,
		resolved:       map[string][]*entryResult{},
	}
}

// remember saves a search for the entry of a result, in case it is the member of a group.
func (g *groupExpander) remember(result *entryResult) {
	g.resolved[result.dn] = []*entryResult{result}
}

// values returns the values of a result, with all references expanded.
//
// Postfix expands depth first and keeps duplicates, and so does this method. In a cycle, Postfix reaches recursion_limit and
// defers the mail. A table cannot hold a failure, so such a group gets the values of each member once, with a notice.
func (g *groupExpander) values(result *entryResult) ([][]byte, error) {
	if err := g.resolveAll(result); err != nil {
		return nil, err
	}
	exact := &expansion{groups: g}
	err := exact.visit(result)
	if err == nil {
		return exact.values, nil
	}

	g.hasDeviated.Store(true)
	g.client.notes.Notice("%v: such a group lists each member once, whereas Postfix may defer its mail; postraft source check names the group", err)
	g.client.notes.Remark("%v: %s", err, result.dn)
	distinct := &expansion{groups: g, skipsRepeats: true}
	if err := distinct.visit(result); err != nil {
		return nil, err
	}
	return distinct.values, nil
}

// resolveAll reads all entries that can be reached from a result, one level of nesting at a time.
func (g *groupExpander) resolveAll(result *entryResult) error {
	for level := []*entryResult{result}; len(level) > 0; {
		var references []string
		var next []*entryResult
		for _, result := range level {
			if result.isResolved {
				continue
			}
			result.isResolved = true
			for _, item := range result.items {
				if item.kind != referenceItem {
					continue
				}
				known, ok := g.resolved[item.text]
				if !ok {
					g.resolved[item.text] = nil
					references = append(references, item.text)
				}
				next = append(next, known...)
			}
		}

		found := make([][]*entryResult, len(references))
		err := searchConcurrently(len(references), func(i int) error {
			var err error
			found[i], err = g.resolve(references[i])
			return err
		})
		if err != nil {
			return err
		}
		for i, reference := range references {
			g.resolved[reference] = found[i]
			next = append(next, found[i]...)
		}
		level = next
	}
	return nil
}

// resolve returns the results of the entries to which a DN or an LDAP URL refers. It is safe for concurrent use.
func (g *groupExpander) resolve(reference string) ([]*entryResult, error) {
	query := entrySearch(reference, g.attributes.all()...)
	if isURL(reference) {
		var err error
		query, err = parseURL(reference, g.attributes.all())
		if err != nil {
			g.skip(reference, err)
			return nil, nil
		}
		if len(query.attributes) == 0 {
			return nil, nil
		}
	}

	entries, err := g.client.findAll(query)
	switch {
	case goldap.IsErrorWithCode(err, goldap.LDAPResultNoSuchObject):
		return nil, nil // Postfix skips a member that has been deleted.
	case goldap.IsErrorAnyOf(err, goldap.LDAPResultInvalidDNSyntax, goldap.LDAPResultReferral, goldap.ErrorFilterCompile):
		g.skip(reference, err)
		return nil, nil
	case errors.Is(err, errIncomplete):
		// Without the group, its mail would bounce. With an error, no other entry would be synchronized.
		g.hasDeviated.Store(true)
		g.client.notes.Notice("a group lacks members, because the server does not return them all, whereas Postfix defers its mail: "+
			"%s; postraft source check names the group's URL", limitAdvice)
		g.client.notes.Remark("the server returns only %d of the members in %q", len(entries), reference)
	case err != nil:
		return nil, fmt.Errorf("read the members of a group: %w", err)
	}

	results := make([]*entryResult, len(entries))
	for i, entry := range entries {
		results[i] = g.attributes.resultOf(entry)
	}
	return results, nil
}

// skip reports a reference that can never be resolved. It must not keep the rest of the table from being synchronized.
func (g *groupExpander) skip(reference string, reason error) {
	g.hasDeviated.Store(true)
	g.client.notes.Notice("a group has a member that is invalid or on another server: it is skipped, " +
		"whereas Postfix may defer the group's mail; postraft source check names the member")
	g.client.notes.Remark("the member %q is skipped: %v", reference, reason)
}

// An expansion collects the values of one result, whose references must be resolved.
type expansion struct {
	groups       *groupExpander
	skipsRepeats bool // visit each entry only once

	values  [][]byte
	size    int      // of the values in bytes
	path    []string // the references that lead to the current entry
	visited map[string]bool
	repeats int
}

// visit adds the values of a result. It can only fail if skipsRepeats is false.
func (e *expansion) visit(result *entryResult) error {
	if e.visited[result.dn] {
		if e.skipsRepeats {
			return nil
		}
		e.repeats++
		if e.repeats > maxRepeats || e.size > dict.MaxValueLen {
			return errRepetitive
		}
	}
	// Most entries are not groups, and need no map.
	if len(e.path) > 0 {
		e.visited[result.dn] = true
	}

	for _, item := range result.items {
		if item.kind != referenceItem {
			e.values = append(e.values, []byte(item.text))
			e.size += len(item.text) + len(",")
			continue
		}
		if e.visited == nil {
			e.visited = map[string]bool{result.dn: true}
		}
		if err := e.follow(item.text); err != nil {
			return err
		}
	}
	return nil
}

func (e *expansion) follow(reference string) error {
	if !e.skipsRepeats && slices.Contains(e.path, reference) {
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
