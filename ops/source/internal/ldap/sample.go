package ldap

// "postraft source check" compares a dump with Postfix's lookups. This file lists the values of the attributes that query_filter compares
// with the key. It deliberately shares no logic with the dump, so it can reveal what the dump misses.

import (
	"context"
	"errors"
	"regexp"
	"slices"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/queryshape"
)

// comparedAttribute matches an attribute that a filter compares with the key or a part of it, in whatever way.
var comparedAttribute = regexp.MustCompile(`\(([\w.;-]+)[:~<>=][^()]*%[sudSUD1-9]`)

// Sample implements conn.TableReader.
func (c *client) Sample(ctx context.Context, add func(value string)) error {
	stop := c.closeOnCancel(ctx)
	defer stop()

	var attributes []string
	if slices.Contains(namedAttributes(c.file), "mail") {
		attributes = []string{"mail"} // Its addresses supply the domains if the filter compares only local parts.
	}
	for _, match := range comparedAttribute.FindAllStringSubmatch(queryFilter(c.file), -1) {
		attributes = append(attributes, match[1])
	}
	slices.Sort(attributes)
	attributes = slices.DeleteFunc(slices.Compact(attributes), queryshape.IsSecret)
	if len(attributes) == 0 {
		return errors.New("query_filter compares no readable attribute with the key")
	}

	return c.scan(c.entriesWith(attributes), attributes, func(entry *goldap.Entry) error {
		for _, attribute := range entry.Attributes {
			for _, value := range attribute.ByteValues {
				add(string(value))
			}
		}
		return nil
	})
}

// AccentBlindCollations implements conn.TableReader. No standard matching rule ignores accents.
func (c *client) AccentBlindCollations(context.Context) []string {
	return nil
}
