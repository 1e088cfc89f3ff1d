package ldap

// The answer for a group consists of the addresses of its members, so a fallback copy must watch their entries too. They are often outside
// the search base:
//
//	cn=team,ou=groups,o=site   member: uid=ann,ou=people,o=site
//
// Reading each member alone would take thousands of searches in every round. So this file lists the search base, and then the subtrees that
// the groups refer to, here ou=people,o=site. Groups in those may lead to further subtrees.
//
// A member that cannot be listed, or that a URL selects, reaches the copy only with the periodic renewal of its answers.

import (
	"cmp"
	"errors"
	"maps"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"
)

const (
	// maxSubtrees limits the searches for one level of nesting. Beyond it, the subtrees are replaced with their parents.
	maxSubtrees = 4

	// maxSubtreeLevels limits how often the groups in one subtree are followed to others.
	maxSubtreeLevels = 4
)

// A memberLister holds the state of readMembers. All its DNs are results of normalDN.
type memberLister struct {
	*client
	query  search
	layout entryLayout
	add    rowFunc

	subtrees []string        // those that have been listed
	parents  map[string]bool // the parents of the members that the groups refer to
}

// readMembers lists the entries that can add a value to a group.
func (c *client) readMembers(query search, layout entryLayout, add rowFunc) error {
	query.scope = goldap.ScopeWholeSubtree
	query.filter = anyPresentFilter(resultAttributesOf(c.file).all())
	l := &memberLister{client: c, query: query, layout: layout, add: add, parents: map[string]bool{}}
	if err := l.listSubtree(query.base); err != nil {
		return err
	}
	for range maxSubtreeLevels {
		for _, base := range l.missingSubtrees() {
			if err := l.listSubtree(base); err != nil {
				return err
			}
		}
	}
	return nil
}

// listSubtree adds the entries below a DN, apart from those that an earlier subtree has had.
func (l *memberLister) listSubtree(base string) error {
	if l.isListed(normalDN(base)) {
		return nil
	}
	references := resultAttributesOf(l.file).special
	query := l.query
	query.base = base
	err := l.scan(query, nil, func(entry *goldap.Entry) error {
		if len(l.subtrees) > 0 && l.isListed(normalDN(entry.DN)) {
			return nil
		}
		for _, attribute := range references {
			l.noteMembers(entry.GetEqualFoldAttributeValues(attribute))
		}
		return l.add(l.layout.cellsOf(entry))
	})
	l.subtrees = append(l.subtrees, normalDN(base))
	if errors.Is(err, errIncomplete) || isServerLimit(err) || isDenied(err) {
		return nil
	}
	return err
}

func (l *memberLister) noteMembers(references []string) {
	for _, reference := range references {
		if parent := parentOf(normalDN(reference)); parent != "" && !isURL(reference) {
			l.parents[parent] = true
		}
	}
}

// missingSubtrees returns a few DNs below which all members are that have not been listed, with the highest first.
func (l *memberLister) missingSubtrees() []string {
	bases := slices.DeleteFunc(slices.Collect(maps.Keys(l.parents)), l.isListed)
	highestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(strings.Count(a, ","), strings.Count(b, ",")), cmp.Compare(a, b))
	}
	for {
		slices.SortFunc(bases, highestFirst)
		bases = slices.Compact(bases)
		if len(bases) <= maxSubtrees {
			return bases
		}
		deepest := strings.Count(bases[len(bases)-1], ",")
		if deepest == 0 {
			return bases[:maxSubtrees]
		}
		for i, base := range bases {
			if strings.Count(base, ",") == deepest {
				bases[i] = parentOf(base)
			}
		}
	}
}

// isListed reports whether a DN is in one of the subtrees that have been listed.
func (l *memberLister) isListed(dn string) bool {
	return slices.ContainsFunc(l.subtrees, func(base string) bool { return base == "" || dn == base || strings.HasSuffix(dn, ","+base) })
}

// normalDN returns a DN in lower case, without optional spaces, and with commas only between its components. It is empty if the text is
// no DN.
func normalDN(text string) string {
	dn, err := goldap.ParseDN(text)
	if err != nil {
		return ""
	}
	var components []string
	for _, component := range dn.RDNs {
		components = append(components, strings.ReplaceAll(component.String(), ",", "2c")) // The backslash before it remains.
	}
	return strings.ToLower(strings.Join(components, ","))
}

// parentOf returns a normal DN without its first component.
func parentOf(dn string) string {
	_, parent, _ := strings.Cut(dn, ",")
	return parent
}
