package source

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// maxOrderQueries limits the searches with which one reading asks for the order of entries that share a key.
const maxOrderQueries = 10_000

// An ldapReader turns the entries of a directory into the answers that ldap_table(5) would give.
type ldapReader struct {
	conn       *ldapConn
	keys       *ldapKeys
	attributes resultAttributes
	groups     *groupExpander
	sizeLimit  *limit
	out        *collector

	seed        maphash.Seed
	firstValues map[uint64]uint64 // the hash of the first entry's values, by the hash of the key
	sharedKeys  map[string]bool   // keys of several entries with different values
}

// readLDAP passes the values of all keys to a collector.
func (f *file) readLDAP(ctx context.Context, out *collector) error {
	if strings.Contains(strings.ReplaceAll(f.settings["search_base"], "%%", ""), "%") {
		return errors.New("search_base must not contain a part of the key")
	}
	sizeSetting := "size_limit"
	if f.settings[sizeSetting] == "" {
		sizeSetting = "expansion_limit" // It is the default of size_limit.
	}

	return f.withLDAP(ctx, func(conn *ldapConn) error {
		keys, err := newLDAPKeys(conn)
		if err != nil {
			return err
		}
		attributes := f.resultAttributes()
		r := &ldapReader{
			conn:        conn,
			keys:        keys,
			attributes:  attributes,
			groups:      newGroupExpander(conn, attributes),
			sizeLimit:   f.newLimit(sizeSetting),
			out:         out,
			seed:        maphash.MakeSeed(),
			firstValues: map[uint64]uint64{},
			sharedKeys:  map[string]bool{},
		}
		if err := r.readEntries(ctx); err != nil {
			return err
		}
		return r.orderSharedKeys()
	})
}

// A keyedResult is the result of an entry together with the keys that find it.
type keyedResult struct {
	keys   []string
	result *ldapResult
}

// readEntries adds the values of all entries. Groups are expanded after the scan, when most of their members are known.
func (r *ldapReader) readEntries(ctx context.Context) error {
	query := r.keys.all
	query.attributes = append(r.attributes.all(), r.keys.attributes...)

	var postponed []keyedResult
	err := r.conn.scan(query, r.keys.attributes, func(entry *ldap.Entry) error {
		keys, err := r.keys.keysOf(entry)
		if err != nil {
			return err
		}
		found := keyedResult{keys: keys, result: r.attributes.resultOf(entry)}
		if len(r.attributes.special) == 0 {
			return r.add(found)
		}
		r.groups.remember(found.result)
		postponed = append(postponed, found)
		return nil
	})
	if err != nil {
		return err
	}
	if err := r.keys.checkComplete(); err != nil {
		return err
	}

	for _, found := range postponed {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := r.add(found); err != nil {
			return err
		}
	}
	return nil
}

// add adds the values of one entry to each of its keys.
func (r *ldapReader) add(found keyedResult) error {
	if len(found.keys) == 0 {
		return nil
	}
	values, err := r.groups.values(found.result)
	if err != nil {
		return err
	}

	for _, text := range found.keys {
		key := []byte(text)
		if !r.out.domains.allows(key) {
			continue
		}
		r.sizeLimit.count(key)
		r.noteSharing(text, values)
		for _, value := range values {
			if err := r.out.add(key, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteSharing records a key in sharedKeys if an earlier entry had other values for it.
func (r *ldapReader) noteSharing(key string, values [][]byte) {
	if len(values) == 0 {
		return
	}
	var valuesHash maphash.Hash
	valuesHash.SetSeed(r.seed)
	for _, value := range values {
		valuesHash.Write(value)
		valuesHash.WriteByte(0)
	}

	keyHash := maphash.String(r.seed, key)
	first, seen := r.firstValues[keyHash]
	if !seen {
		r.firstValues[keyHash] = valuesHash.Sum64()
	} else if first != valuesHash.Sum64() {
		r.sharedKeys[key] = true
	}
}

// orderSharedKeys repeats Postfix's own search for each key that several entries share. A server orders entries as its indexes
// suggest, so the order in the scan may not be the one that Postfix sees.
func (r *ldapReader) orderSharedKeys() error {
	keys := slices.Sorted(maps.Keys(r.sharedKeys))
	if len(keys) > maxOrderQueries {
		r.conn.file.remark("%d keys belong to several entries; only %d of them are certain to have their values in Postfix's order",
			len(keys), maxOrderQueries)
		keys = keys[:maxOrderQueries]
	}

	found := make([][]*ldapResult, len(keys))
	err := searchConcurrently(len(keys), func(i int) error {
		var err error
		found[i], err = r.lookUp(keys[i])
		return err
	})
	if err != nil {
		return err
	}

	for i, key := range keys {
		var all [][]byte
		for _, result := range found[i] {
			values, err := r.groups.values(result)
			if err != nil {
				return err
			}
			all = append(all, values...)
		}
		if err := r.out.replace(key, all); err != nil {
			return err
		}
	}
	return nil
}

// lookUp returns the results for one key, or nil if they exceed a limit of the server. It is safe for concurrent use.
func (r *ldapReader) lookUp(key string) ([]*ldapResult, error) {
	query := r.keys.all
	query.filter = r.keys.filter.forKey(key)
	query.attributes = r.attributes.all()
	found, err := r.conn.search(query)
	if isServerLimit(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}

	results := make([]*ldapResult, len(found.Entries))
	for i, entry := range found.Entries {
		results[i] = r.attributes.resultOf(entry)
	}
	return results, nil
}
