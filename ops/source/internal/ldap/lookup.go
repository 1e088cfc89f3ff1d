package ldap

// This file looks up one key. Wherever Postfix would get an error for that key, or another answer than this code can compute, the result is
// conn.ErrKeyFails. A fallback copy then defers the key's mail in an outage.

import (
	"context"
	"fmt"
	"strconv"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/tablecf"
)

// Values implements conn.TableReader. It expands groups, as Postfix does for special_result_attribute.
func (c *client) Values(ctx context.Context, _ queryshape.Shape, key string) ([]string, error) {
	stop := c.closeOnCancel(ctx)
	defer stop()
	entries, err := c.entriesFor(key)
	if err != nil {
		return nil, err
	}

	attributes := resultAttributesOf(c.file)
	groups := newGroupExpander(c, attributes)
	var values []string
	for _, entry := range entries {
		members, err := groups.values(attributes.resultOf(entry))
		if err != nil {
			return nil, err
		}
		for _, member := range members {
			values = append(values, string(member))
		}
	}
	if groups.hasDeviated.Load() {
		return nil, conn.ErrKeyFails
	}
	return values, nil
}

// entriesFor returns the entries that Postfix finds for a key.
func (c *client) entriesFor(key string) ([]*goldap.Entry, error) {
	filter, err := tablecf.ExpandQuery(queryFilter(c.file), key, goldap.EscapeFilter)
	if err != nil {
		return nil, err
	}
	base, err := tablecf.ExpandQuery(c.file.Get("search_base"), key, goldap.EscapeDN)
	if err != nil {
		return nil, err
	}
	_, baseHasKey := constantBase(c.file)
	if filter == nil || baseHasKey && base == nil {
		return nil, nil // Postfix does not ask for a key that lacks a part.
	}

	query := search{
		base:       string(base),
		scope:      scopeOf(c.file),
		filter:     string(filter),
		attributes: resultAttributesOf(c.file).all(),
	}
	query.sizeLimit, _ = strconv.Atoi(c.file.Get(sizeLimitSetting(c.file))) // The default is no limit.
	result, err := c.find(query)
	switch {
	case baseHasKey && goldap.IsErrorWithCode(err, goldap.LDAPResultNoSuchObject):
		return nil, nil
	case baseHasKey && goldap.IsErrorWithCode(err, goldap.LDAPResultInvalidDNSyntax):
		return nil, conn.ErrKeyFails
	case isServerLimit(err):
		return nil, conn.ErrKeyFails
	case err != nil:
		return nil, fmt.Errorf("look up a key: %w", err)
	case len(result.Referrals) > 0 && c.file.IsYes("chase_referrals"):
		return nil, conn.ErrKeyFails // Postfix may find more on the other server.
	}
	return result.Entries, nil
}
