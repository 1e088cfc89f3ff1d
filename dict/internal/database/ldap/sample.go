package ldap

// "postraft source check" compares a dump with Postfix's lookups. This file lists the values of the attributes that query_filter compares
// with the key. It deliberately shares no logic with the dump, so it can reveal what the dump misses.

import (
	"context"
	"regexp"
	"slices"

	goldap "github.com/go-ldap/ldap/v3"
)

// comparedAttribute matches an attribute that a filter compares with the key or a part of it, in whatever way.
var comparedAttribute = regexp.MustCompile(`\(([\w.;-]+)[:~<>=][^()]*%[sudSUD1-9]`)

// Sample implements conn.TableReader.
func (r *reader) Sample(ctx context.Context, add func(value string)) error {
	stop := r.closeOnCancel(ctx)
	defer stop()

	attributes := []string{"mail"} // Its addresses supply the domains if the filter compares only local parts.
	for _, match := range comparedAttribute.FindAllStringSubmatch(queryFilter(r.file), -1) {
		attributes = append(attributes, match[1])
	}
	slices.Sort(attributes)
	attributes = slices.Compact(attributes)

	base, hasKey := constantBase(r.file)
	query := search{base: base, scope: scopeOf(r.file), filter: anyPresentFilter(attributes), attributes: attributes}
	if hasKey {
		query.scope = goldap.ScopeWholeSubtree
	}
	return r.scan(query, attributes, func(entry *goldap.Entry) error {
		for _, attribute := range entry.Attributes {
			for _, value := range attribute.ByteValues {
				add(string(value))
			}
		}
		return nil
	})
}

// AccentBlindCollations implements conn.TableReader. No standard matching rule ignores accents.
func (r *reader) AccentBlindCollations(context.Context) []string {
	return nil
}
