package ldap

// This file parses query_filter into a tree (filter.go). It moves each negation down to the leaves by De Morgan's laws, so that
// (!(&(a=1)(mail=%s))) becomes an anyOf with the leaves (!(a=1)) and "lacks the key in mail".

import (
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/queryshape"
)

// keyMark stands for %s while a filter is parsed. A valid filter cannot contain it.
const keyMark = "\x00"

// keyEquality matches a condition on the key, without its parentheses.
var keyEquality = regexp.MustCompile(`^([\w.;-]+)=([^*\x00]*)\x00([^*\x00]*)$`)

// A polarity says whether a part of a filter is below an odd number of negations.
type polarity int

const (
	affirmed polarity = iota
	negated
)

func (p polarity) inverted() polarity {
	if p == affirmed {
		return negated
	}
	return affirmed
}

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
	root, err := parseFilterList(allOf, parts, affirmed)
	if err != nil {
		return nil, err
	}

	// The entry that is most likely to match without having the key is one that meets all fixed filters.
	if root.matches(func(keyCondition) bool { return false }, func(*filter) bool { return true }) {
		return nil, errors.New("its filter can match an entry regardless of the key")
	}
	return root, nil
}

// parseFilter parses a filter with its parentheses. With the polarity negated, it returns the opposite filter.
func parseFilter(text string, sense polarity) (*filter, error) {
	if !strings.Contains(text, keyMark) {
		if sense == negated {
			text = "(!" + text + ")"
		}
		return &filter{kind: fixedFilter, text: text}, nil
	}

	body := text[1 : len(text)-1]
	operator := body[0]
	if operator != '&' && operator != '|' && operator != '!' {
		return parseKeyCondition(body, sense)
	}
	parts, err := splitFilters(body[1:])
	if err != nil {
		return nil, err
	}
	switch {
	case operator == '!':
		return parseFilterList(allOf, parts, sense.inverted())
	case operator == '&' && sense == affirmed, operator == '|' && sense == negated:
		return parseFilterList(allOf, parts, sense)
	default:
		return parseFilterList(anyOf, parts, sense)
	}
}

func parseFilterList(kind filterKind, parts []string, sense polarity) (*filter, error) {
	list := &filter{kind: kind}
	for _, part := range parts {
		child, err := parseFilter(part, sense)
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

func parseKeyCondition(body string, sense polarity) (*filter, error) {
	match := keyEquality.FindStringSubmatch(body)
	if match == nil {
		return nil, fmt.Errorf("its condition (%s) is not of the form (attribute=%%s)", strings.ReplaceAll(body, keyMark, "%s"))
	}
	condition := keyCondition{
		attribute: match[1],
		prefix:    unescapeFilter(match[2]),
		suffix:    unescapeFilter(match[3]),
	}
	if sense == negated {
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
	text = oldEscape.ReplaceAllStringFunc(text, func(escape string) string { return goldap.EscapeFilter(escape[1:]) })
	return filterSpace.ReplaceAllString(text, "$1$2$3")
}

func unescapeFilter(value string) string {
	return hexEscape.ReplaceAllStringFunc(value, func(escape string) string {
		decoded, _ := hex.DecodeString(escape[1:]) // The expression admits only valid digits.
		return string(decoded)
	})
}
