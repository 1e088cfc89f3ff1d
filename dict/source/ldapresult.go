package source

import (
	"bytes"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"postraft/dict"
)

// resultAttributes are the four settings of ldap_table(5) that select the values of an entry.
type resultAttributes struct {
	terminal []string // if an entry has one of these, all its other attributes are ignored
	leaf     []string // ignored in an entry that has a special attribute
	ordinary []string
	special  []string // their values are DNs or LDAP URLs of further entries
}

func (f *file) resultAttributes() resultAttributes {
	ordinary, isSet := f.settings["result_attribute"]
	if !isSet {
		ordinary = "maildrop"
	}
	return resultAttributes{
		terminal: f.words("terminal_result_attribute", ""),
		leaf:     f.words("leaf_result_attribute", ""),
		ordinary: dict.Words(ordinary),
		special:  f.words("special_result_attribute", ""),
	}
}

// all returns the attributes in the order in which Postfix requests them. Some servers return them in that order.
func (r resultAttributes) all() []string {
	return slices.Concat(r.terminal, r.leaf, r.ordinary, r.special)
}

// An ldapResult is what one entry contributes to the answer to a lookup.
type ldapResult struct {
	dn    string
	items []resultItem // in the order of the server

	isResolved bool // a groupExpander has read the entries to which the items refer
}

// A resultItem is either a value, or a reference to the entries whose results take its place.
type resultItem struct {
	text        string
	isReference bool
}

// resultOf selects the items of an entry as dict_ldap_get_values does in Postfix. Like Postfix, it compares attribute names
// literally, so a synonym selects nothing. An attribute that is in several settings counts for the first one.
func (r resultAttributes) resultOf(entry *ldap.Entry) *ldapResult {
	isTerminal := hasAnyAttribute(entry, r.terminal)
	isLeaf := !hasAnyAttribute(entry, r.special)

	result := &ldapResult{dn: entry.DN}
	for _, attribute := range entry.Attributes {
		isIn := func(names []string) bool {
			return slices.ContainsFunc(names, func(name string) bool { return hasAttributeName(attribute.Name, name) })
		}
		switch {
		case isIn(r.terminal):
			if isTerminal || isLeaf {
				result.add(attribute, false)
			}
		case isTerminal:
		case isIn(r.leaf):
			if isLeaf {
				result.add(attribute, false)
			}
		case isIn(r.ordinary):
			result.add(attribute, false)
		case isIn(r.special):
			result.add(attribute, true)
		}
	}
	return result
}

func (r *ldapResult) add(attribute *ldap.EntryAttribute, isReference bool) {
	for _, value := range attribute.ByteValues {
		value, _, _ = bytes.Cut(value, []byte{0}) // Postfix treats the value as a C string.
		r.items = append(r.items, resultItem{text: string(value), isReference: isReference})
	}
}

// hasAnyAttribute reports whether an entry has a value for one of the given attribute descriptions, without further options.
func hasAnyAttribute(entry *ldap.Entry, names []string) bool {
	for _, attribute := range entry.Attributes {
		isNamed := slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, attribute.Name) })
		if isNamed && len(attribute.ByteValues) > 0 {
			return true
		}
	}
	return false
}
