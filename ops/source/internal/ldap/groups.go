package ldap

// With special_result_attribute = member, the values of a group are references to other entries: a DN, or an LDAP URL with a search. Postfix
// replaces each reference with the values of those entries, which may be groups again. This file reads the entries that
// the references name, and expansion.go puts their values in order.

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync/atomic"

	goldap "github.com/go-ldap/ldap/v3"
)

// defaultRecursionLimit is the default of recursion_limit in ldap_table(5).
const defaultRecursionLimit = 1000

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

// remember stores the result of an entry, so that no search for it is needed if it turns out to be the member of a group.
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
	if !slices.ContainsFunc(result.items, isReference) {
		return literalValues(result), nil
	}
	exact := newExpansion(g, keepRepeats)
	err := exact.visit(result)
	if err == nil {
		return exact.values, nil
	}

	g.hasDeviated.Store(true)
	g.client.notes.Notice("%v: such a group lists each member once, whereas Postfix may defer its mail; postraft source check names the group", err)
	g.client.notes.Remark("%v: %s", err, result.dn)
	distinct := newExpansion(g, skipRepeats)
	if err := distinct.visit(result); err != nil {
		return nil, err
	}
	return distinct.values, nil
}

// resolveAll reads all entries that can be reached from a result, one level of nesting at a time.
func (g *groupExpander) resolveAll(result *entryResult) error {
	level := []*entryResult{result}
	for len(level) > 0 {
		references := takeReferences(level)
		if err := g.resolveUnknown(references); err != nil {
			return err
		}
		level = nil
		for _, reference := range references {
			level = append(level, g.resolved[reference]...)
		}
	}
	return nil
}

// takeReferences returns the distinct references of some results. It marks each result, and skips those that it has marked before, so that
// a cycle of groups ends.
func takeReferences(results []*entryResult) []string {
	var references []string
	for _, result := range results {
		if result.isFollowed {
			continue
		}
		result.isFollowed = true
		for _, item := range result.items {
			if isReference(item) {
				references = append(references, item.text)
			}
		}
	}
	slices.Sort(references)
	return slices.Compact(references)
}

// resolveUnknown adds to g.resolved those of some references that it lacks.
func (g *groupExpander) resolveUnknown(references []string) error {
	var unknown []string
	for _, reference := range references {
		if _, isKnown := g.resolved[reference]; !isKnown {
			unknown = append(unknown, reference)
		}
	}

	found, err := searchEach(unknown, g.resolve)
	if err != nil {
		return err
	}
	for i, reference := range unknown {
		g.resolved[reference] = found[i]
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
	return g.attributes.resultsOf(entries), nil
}

// skip reports a reference that can never be resolved. It must not keep the rest of the table from being synchronized.
func (g *groupExpander) skip(reference string, reason error) {
	g.hasDeviated.Store(true)
	g.client.notes.Notice("a group has a member that is invalid or on another server: it is skipped, " +
		"whereas Postfix may defer the group's mail; postraft source check names the member")
	g.client.notes.Remark("the member %q is skipped: %v", reference, reason)
}
