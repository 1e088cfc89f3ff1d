package ldap

import (
	"bytes"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/tablecf"
)

// resultAttributes are the four settings of ldap_table(5) that select the values of an entry.
type resultAttributes struct {
	terminal []string // if an entry has one of these, all its other attributes are ignored
	leaf     []string // ignored in an entry that has a special attribute
	ordinary []string
	special  []string // their values are DNs or LDAP URLs of further entries
}

func resultAttributesOf(file *tablecf.File) resultAttributes {
	attributes := resultAttributes{
		terminal: file.Words("terminal_result_attribute"),
		leaf:     file.Words("leaf_result_attribute"),
		ordinary: file.Words("result_attribute"),
		special:  file.Words("special_result_attribute"),
	}
	if !file.Has("result_attribute") {
		attributes.ordinary = []string{"maildrop"}
	}
	return attributes
}

// all returns the attributes in the order in which Postfix requests them. Some servers return them in that order.
func (r resultAttributes) all() []string {
	return slices.Concat(r.terminal, r.leaf, r.ordinary, r.special)
}

// An entryResult is what one entry contributes to the answer to a lookup.
type entryResult struct {
	dn    string
	items []resultItem // in the order of the server

	isFollowed bool // a groupExpander has read the entries to which the items refer
}

// A resultItem is either a value, or a reference to the entries whose results take its place.
type resultItem struct {
	text string
	kind itemKind
}

type itemKind int

const (
	valueItem itemKind = iota
	referenceItem
)

// resultOf selects the items of an entry as dict_ldap_get_values does in Postfix. Like Postfix, it compares attribute names
// literally, so a synonym selects nothing. An attribute that is in several settings counts for the first one.
func (r resultAttributes) resultOf(entry *goldap.Entry) *entryResult {
	isTerminal := hasAnyAttribute(entry, r.terminal)
	isLeaf := !hasAnyAttribute(entry, r.special)

	result := &entryResult{dn: entry.DN}
	for _, attribute := range entry.Attributes {
		isIn := func(names []string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return hasAttributeName(attribute.Name, name) })
		}
		switch {
		case isIn(r.terminal):
			if isTerminal || isLeaf {
				result.add(attribute, valueItem)
			}
		case isTerminal:
			// A terminal attribute hides all others.
		case isIn(r.leaf):
			if isLeaf {
				result.add(attribute, valueItem)
			}
		case isIn(r.ordinary):
			result.add(attribute, valueItem)
		case isIn(r.special):
			result.add(attribute, referenceItem)
		}
	}
	return result
}

func (r resultAttributes) resultsOf(entries []*goldap.Entry) []*entryResult {
	results := make([]*entryResult, len(entries))
	for i, entry := range entries {
		results[i] = r.resultOf(entry)
	}
	return results
}

func (r *entryResult) add(attribute *goldap.EntryAttribute, kind itemKind) {
	for _, value := range attribute.ByteValues {
		value, _, _ = bytes.Cut(value, []byte{0}) // Postfix treats the value as a C string.
		r.items = append(r.items, resultItem{text: string(value), kind: kind})
	}
}

// hasAnyAttribute reports whether an entry has a value for one of the given attribute descriptions, without further options.
func hasAnyAttribute(entry *goldap.Entry, names []string) bool {
	for _, attribute := range entry.Attributes {
		isNamed := slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, attribute.Name) })
		if isNamed && len(attribute.ByteValues) > 0 {
			return true
		}
	}
	return false
}
