package ldap

// A server returns an attribute under its primary name, but a filter may use a synonym, an OID or a supertype: rfc822Mailbox stands for
// mail, and name for cn. The schema is often not readable, so this file requests an attribute, and sees what comes back.

import (
	"fmt"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"
)

// An attributePair consists of an attribute as it is written in a filter, and one as the server has returned it.
type attributePair struct {
	requested string
	returned  string
}

// filterValues returns the values of an entry that the server compares when a filter names the given attribute.
func (c *client) filterValues(entry *goldap.Entry, name string) ([][]byte, error) {
	var values [][]byte
	for _, attribute := range entry.Attributes {
		selected, err := c.selects(entry.DN, attributePair{requested: name, returned: attribute.Name})
		if err != nil {
			return nil, err
		}
		if selected {
			values = append(values, attribute.ByteValues...)
		}
	}
	return values, nil
}

// selects reports whether the requested attribute stands for the returned one, which the entry with the given DN has.
func (c *client) selects(dn string, pair attributePair) (bool, error) {
	if hasAttributeName(pair.returned, pair.requested) {
		return true, nil
	}
	if selected, known := c.selections[pair]; known {
		return selected, nil
	}

	result, err := c.send(entrySearch(dn, pair.requested))
	if err != nil {
		return false, fmt.Errorf("read attribute %s of an entry: %w", pair.requested, err)
	}
	selected := false
	for _, entry := range result.Entries {
		for _, attribute := range entry.Attributes {
			name := rangeOption.ReplaceAllString(attribute.Name, "$1")
			selected = selected || strings.EqualFold(name, pair.returned)
		}
	}
	if c.selections == nil {
		c.selections = map[attributePair]bool{}
	}
	c.selections[pair] = selected
	return selected, nil
}

// hasAttributeName reports whether an attribute description is the given name, possibly with options, as in cn;lang-de.
func hasAttributeName(description, name string) bool {
	if len(description) < len(name) || !strings.EqualFold(description[:len(name)], name) {
		return false
	}
	return len(description) == len(name) || description[len(name)] == ';'
}

// attributeType returns the name of an attribute in lower case, without options.
func attributeType(attribute *goldap.EntryAttribute) string {
	name, _, _ := strings.Cut(strings.ToLower(attribute.Name), ";")
	return name
}
