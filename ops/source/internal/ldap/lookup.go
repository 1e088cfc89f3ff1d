package ldap

// This file makes Postfix's own search for one key, so that a fallback copy can store the answer. Wherever Postfix would get an error for
// that key, or another answer than this code can compute, the result is conn.ErrKeyFails. The copy then defers the key's mail in an outage.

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
func (r *reader) Values(ctx context.Context, _ queryshape.Shape, key string) ([]string, error) {
	stop := r.closeOnCancel(ctx)
	defer stop()
	entries, err := r.entriesFor(key)
	if err != nil {
		return nil, err
	}

	attributes := resultAttributesOf(r.file)
	groups := newGroupExpander(r.client, attributes)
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
func (r *reader) entriesFor(key string) ([]*goldap.Entry, error) {
	filter, err := tablecf.ExpandQuery(queryFilter(r.file), key, goldap.EscapeFilter)
	if err != nil {
		return nil, err
	}
	base, err := tablecf.ExpandQuery(r.file.Get("search_base"), key, goldap.EscapeDN)
	if err != nil {
		return nil, err
	}
	_, baseHasKey := constantBase(r.file)
	if filter == nil || baseHasKey && base == nil {
		return nil, nil // Postfix does not ask for a key that lacks a part.
	}

	query := search{
		base:       string(base),
		scope:      scopeOf(r.file),
		filter:     string(filter),
		attributes: resultAttributesOf(r.file).all(),
	}
	query.sizeLimit, _ = strconv.Atoi(r.file.Get(sizeLimitSetting(r.file))) // The default is no limit.
	result, err := r.find(query)
	switch {
	case baseHasKey && goldap.IsErrorWithCode(err, goldap.LDAPResultNoSuchObject):
		return nil, nil
	case baseHasKey && goldap.IsErrorWithCode(err, goldap.LDAPResultInvalidDNSyntax):
		return nil, conn.ErrKeyFails
	case isServerLimit(err):
		return nil, conn.ErrKeyFails
	case err != nil:
		return nil, fmt.Errorf("look up a key: %w", err)
	case len(result.Referrals) > 0 && r.file.IsYes("chase_referrals"):
		return nil, conn.ErrKeyFails // Postfix may find more on the other server.
	}
	return result.Entries, nil
}
