package ldap

import (
	"bytes"
	"slices"

	goldap "github.com/go-ldap/ldap/v3"
)

// A filter is an LDAP filter that depends on the lookup key, such as (&(|(mail=%s)(mailAlias=%s))(status=active)).
//
// Its leaves are conditions on the key, which postraft evaluates, and fixed filters, which only the server can evaluate
// because it knows the matching rules. Negations are pushed down to the leaves. This keeps the result correct although an LDAP
// filter may also be "undefined"; see RFC 4511, section 4.5.1.7.
type filter struct {
	kind     filterKind
	children []*filter    // of an allOf or anyOf
	text     string       // of a fixedFilter
	key      keyCondition // of a hasKey or lacksKey
}

type filterKind int

const (
	allOf filterKind = iota
	anyOf
	fixedFilter
	hasKey
	lacksKey
)

// A keyCondition is the filter (attribute=PREFIX%sSUFFIX).
type keyCondition struct {
	attribute string
	prefix    string
	suffix    string
}

// keyIn returns the key for which a value of the attribute meets the condition, as that value spells it. ok is false if there is none.
func (c keyCondition) keyIn(value []byte) (key []byte, ok bool) {
	rest, ok := cutPrefixFold(squeezeBlanks(value), c.prefix)
	end := len(rest) - len(c.suffix)
	if !ok || end <= 0 || !bytes.EqualFold(rest[end:], []byte(c.suffix)) {
		return nil, false
	}
	return rest[:end], true
}

// matches evaluates the filter for one entry and one key, given the results of its leaves.
func (f *filter) matches(entryHasKey func(keyCondition) bool, entryMeets func(fixed *filter) bool) bool {
	childMatches := func(child *filter) bool { return child.matches(entryHasKey, entryMeets) }
	switch f.kind {
	case allOf:
		return !slices.ContainsFunc(f.children, func(child *filter) bool { return !childMatches(child) })
	case anyOf:
		return slices.ContainsFunc(f.children, childMatches)
	case fixedFilter:
		return entryMeets(f)
	case hasKey:
		return entryHasKey(f.key)
	default:
		return !entryHasKey(f.key)
	}
}

// forKey returns the filter that Postfix sends for a key.
func (f *filter) forKey(key string) string {
	return f.render(func(leaf *filter) string {
		condition := "(" + leaf.key.attribute + "=" + goldap.EscapeFilter(leaf.key.prefix+key+leaf.key.suffix) + ")"
		if leaf.kind == lacksKey {
			return "(!" + condition + ")"
		}
		return condition
	})
}

// forAllKeys returns a filter that finds every entry that the filter finds for some key.
func (f *filter) forAllKeys() string {
	return f.render(func(leaf *filter) string {
		if leaf.kind == lacksKey {
			return anyEntry
		}
		return "(" + leaf.key.attribute + "=*)"
	})
}

// anyEntry is the filter that every entry meets.
const anyEntry = "(objectClass=*)"

func (f *filter) render(renderKeyLeaf func(*filter) string) string {
	var text string
	switch f.kind {
	case fixedFilter:
		return f.text
	case hasKey, lacksKey:
		return renderKeyLeaf(f)
	case allOf:
		text = "(&"
	case anyOf:
		text = "(|"
	}
	for _, child := range f.children {
		text += child.render(renderKeyLeaf)
	}
	return text + ")"
}

func (f *filter) leaves(kinds ...filterKind) []*filter {
	if slices.Contains(kinds, f.kind) {
		return []*filter{f}
	}
	var leaves []*filter
	for _, child := range f.children {
		leaves = append(leaves, child.leaves(kinds...)...)
	}
	return leaves
}

// optionalFilters returns the fixed filters that an entry may fail although forAllKeys finds it.
func (f *filter) optionalFilters() []*filter {
	if f.kind == anyOf {
		return f.leaves(fixedFilter)
	}
	var optional []*filter
	for _, child := range f.children {
		optional = append(optional, child.optionalFilters()...)
	}
	return optional
}

// squeezeBlanks normalizes white space as a server does before it compares; see RFC 4518, section 2.6.1.
func squeezeBlanks(value []byte) []byte {
	return bytes.Join(bytes.Fields(value), []byte(" "))
}

func cutPrefixFold(text []byte, prefix string) (rest []byte, ok bool) {
	if len(text) < len(prefix) || !bytes.EqualFold(text[:len(prefix)], []byte(prefix)) {
		return nil, false
	}
	return text[len(prefix):], true
}
