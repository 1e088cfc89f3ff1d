package source

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"postraft/dict"
	"postraft/dict/internal/database/queryshape"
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

// keyIn returns the folded key for which a value of the attribute meets the condition. ok is false if there is none.
func (c keyCondition) keyIn(value []byte) (key string, ok bool) {
	rest, ok := cutPrefixFold(squeezeBlanks(value), c.prefix)
	end := len(rest) - len(c.suffix)
	if !ok || end <= 0 || !bytes.EqualFold(rest[end:], []byte(c.suffix)) {
		return "", false
	}
	return string(dict.Fold(rest[:end])), true
}

// keyMark stands for %s while a filter is parsed. A valid filter cannot contain it.
const keyMark = "\x00"

// keyEquality matches a condition on the key, without its parentheses.
var keyEquality = regexp.MustCompile(`^([\w.;-]+)=([^*\x00]*)\x00([^*\x00]*)$`)

// parseQueryFilter parses a query_filter. It fails unless the keys that the filter finds can be listed from the entries.
func parseQueryFilter(text string) (*filter, error) {
	text = strictFilter(text)
	if err := queryshape.CheckWholeKey(text); err != nil {
		return nil, err
	}
	text = strings.NewReplacer("%%", "%", "%s", keyMark, "%S", keyMark).Replace(text)

	parts, err := splitFilters(text)
	if err != nil {
		return nil, err
	}
	root, err := parseFilterList(allOf, parts, false)
	if err != nil {
		return nil, err
	}

	// The entry that is most likely to match without having the key is one that meets all fixed filters.
	if root.matches(func(keyCondition) bool { return false }, func(*filter) bool { return true }) {
		return nil, errors.New("its filter can match an entry regardless of the key")
	}
	return root, nil
}

// parseFilter parses a filter with its parentheses. If negated is true, it returns the opposite filter.
func parseFilter(text string, negated bool) (*filter, error) {
	if !strings.Contains(text, keyMark) {
		if negated {
			text = "(!" + text + ")"
		}
		return &filter{kind: fixedFilter, text: text}, nil
	}

	body := text[1 : len(text)-1]
	operator := body[0]
	if operator != '&' && operator != '|' && operator != '!' {
		return parseKeyCondition(body, negated)
	}
	parts, err := splitFilters(body[1:])
	if err != nil {
		return nil, err
	}
	switch {
	case operator == '!':
		return parseFilterList(allOf, parts, !negated)
	case (operator == '&') != negated:
		return parseFilterList(allOf, parts, negated)
	default:
		return parseFilterList(anyOf, parts, negated)
	}
}

func parseFilterList(kind filterKind, parts []string, negated bool) (*filter, error) {
	list := &filter{kind: kind}
	for _, part := range parts {
		child, err := parseFilter(part, negated)
		if err != nil {
			return nil, err
		}
		list.children = append(list.children, child)
	}
	if len(list.children) == 1 {
		return list.children[0], nil
	}
	return list, nil
}

func parseKeyCondition(body string, negated bool) (*filter, error) {
	match := keyEquality.FindStringSubmatch(body)
	if match == nil {
		return nil, fmt.Errorf("its condition (%s) is not of the form (attribute=%%s)", strings.ReplaceAll(body, keyMark, "%s"))
	}
	condition := keyCondition{
		attribute: match[1],
		prefix:    unescapeFilter(match[2]),
		suffix:    unescapeFilter(match[3]),
	}
	if negated {
		return &filter{kind: lacksKey, key: condition}, nil
	}
	return &filter{kind: hasKey, key: condition}, nil
}

// splitFilters splits a sequence of filters. Parentheses in values are always escaped, so it only has to count them.
func splitFilters(text string) ([]string, error) {
	var parts []string
	depth, start := 0, 0
	for i := range len(text) {
		switch text[i] {
		case '(':
			depth++
		case ')':
			depth--
		}
		if depth > 0 {
			continue
		}
		if depth < 0 || text[i] != ')' {
			break
		}
		parts = append(parts, text[start:i+1])
		start = i + 1
	}
	if start != len(text) {
		return nil, errors.New("its filter has unbalanced parentheses")
	}
	return parts, nil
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
		condition := "(" + leaf.key.attribute + "=" + ldap.EscapeFilter(leaf.key.prefix+key+leaf.key.suffix) + ")"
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

// leaves returns the leaves of the given kinds.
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

var (
	// filterSpace matches the start or end of a filter, together with the white space that follows.
	filterSpace = regexp.MustCompile(`(\()\s*([&|!]?)\s*|(\))\s+`)

	oldEscape = regexp.MustCompile(`\\[()*\\]`)         // RFC 1960
	hexEscape = regexp.MustCompile(`\\[[:xdigit:]]{2}`) // RFC 4515
)

// strictFilter returns a filter in the syntax of RFC 4515. Postfix's libldap also accepts white space between filters, a single
// condition without parentheses, and old escapes.
func strictFilter(text string) string {
	if !strings.HasPrefix(text, "(") {
		text = "(" + text + ")"
	}
	text = oldEscape.ReplaceAllStringFunc(text, func(escape string) string { return ldap.EscapeFilter(escape[1:]) })
	return filterSpace.ReplaceAllString(text, "$1$2$3")
}

func unescapeFilter(value string) string {
	return hexEscape.ReplaceAllStringFunc(value, func(escape string) string {
		decoded, _ := hex.DecodeString(escape[1:]) // The expression admits only valid digits.
		return string(decoded)
	})
}

// squeezeBlanks normalizes white space as a server does before it compares; see RFC 4518, section 2.6.1.
func squeezeBlanks(value []byte) []byte {
	return bytes.Join(bytes.Fields(value), []byte(" "))
}

// cutPrefixFold is like bytes.CutPrefix, but ignores case.
func cutPrefixFold(text []byte, prefix string) (rest []byte, ok bool) {
	if len(text) < len(prefix) || !bytes.EqualFold(text[:len(prefix)], []byte(prefix)) {
		return nil, false
	}
	return text[len(prefix):], true
}
