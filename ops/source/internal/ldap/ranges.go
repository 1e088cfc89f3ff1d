package ldap

// Active Directory returns at most 1500 values of an attribute at a time. It then names the attribute after the range that it has sent, as in
// member;range=0-1499, and the client must ask for the rest. This file does that, so that the other files see only complete attributes.

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"
)

// rangeOption captures the attribute, the first index and the last index of a range. The last range ends with "*".
var rangeOption = regexp.MustCompile(`(?i)^(.+);range=(\d+)-(\d+|\*)$`)

// completeRanges replaces each ranged attribute of an entry with a plain one that has all values.
func (c *client) completeRanges(entry *goldap.Entry) error {
	for i, attribute := range entry.Attributes {
		if !strings.Contains(attribute.Name, "=") {
			continue
		}
		match := rangeOption.FindStringSubmatch(attribute.Name)
		if match == nil || match[2] != "0" {
			continue
		}
		values, err := c.readRanges(entry, match[1])
		if err != nil {
			return err
		}
		entry.Attributes[i] = &goldap.EntryAttribute{Name: match[1], ByteValues: values}
		c.notes.Remark("the server returns %s of %s in ranges: postraft reads all %d values, Postfix only the first range",
			match[1], entry.DN, len(values))
	}
	entry.Attributes = slices.DeleteFunc(entry.Attributes, func(attribute *goldap.EntryAttribute) bool {
		return strings.Contains(attribute.Name, "=") && rangeOption.MatchString(attribute.Name)
	})
	return nil
}

// readRanges returns the values in all ranges of an attribute. It fetches the ranges that the entry lacks.
func (c *client) readRanges(entry *goldap.Entry, name string) ([][]byte, error) {
	var values [][]byte
	for start := 0; ; {
		part, end := findRange(entry, name, start)
		if part == nil {
			result, err := c.send(entrySearch(entry.DN, fmt.Sprintf("%s;range=%d-*", name, start)))
			if err != nil {
				return nil, fmt.Errorf("read the range of %s from value %d: %w", name, start, err)
			}
			for _, fetched := range result.Entries {
				part, end = findRange(fetched, name, start)
			}
		}
		if part == nil {
			return nil, fmt.Errorf("the server does not return the range of %s from value %d", name, start)
		}

		values = append(values, part.ByteValues...)
		if end == "*" {
			return values, nil
		}
		last, err := strconv.Atoi(end)
		if err != nil || last < start || len(part.ByteValues) == 0 {
			return nil, fmt.Errorf("the server returns an invalid range: %s", part.Name)
		}
		start = last + 1
	}
}

// findRange returns the range of an attribute that begins at an index, and its upper bound. It returns nil if there is none.
func findRange(entry *goldap.Entry, name string, start int) (part *goldap.EntryAttribute, end string) {
	for _, attribute := range entry.Attributes {
		match := rangeOption.FindStringSubmatch(attribute.Name)
		if match != nil && strings.EqualFold(match[1], name) && match[2] == strconv.Itoa(start) {
			return attribute, match[3]
		}
	}
	return nil, ""
}
