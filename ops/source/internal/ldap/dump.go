package ldap

// This file lists all keys of a table with the values that Postfix would get for them. It scans the entries that can have a key, finds the
// keys of each (keys.go) and its values (result.go), and expands groups (groups.go). For example, with query_filter = (mail=%s) and
// result_attribute = maildrop:
//
//	dn: uid=ann,dc=example,dc=com
//	mail: ann@example.com             ann@example.com   ann@mx.example.com
//	mail: a.lee@example.com           a.lee@example.com ann@mx.example.com
//	maildrop: ann@mx.example.com

import (
	"context"
	"errors"
	"hash/maphash"
	"maps"
	"slices"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/tablecf"
)

// maxOrderQueries limits the searches with which one reading asks for the order of entries that share a key.
const maxOrderQueries = 10_000

// A dumper turns the entries of a directory into the answers that ldap_table(5) would give.
type dumper struct {
	client     *client
	keys       *keyFinder
	attributes resultAttributes
	groups     *groupExpander
	sizeLimit  *tablecf.Limit
	sink       conn.Sink

	seed        maphash.Seed
	firstValues map[uint64]uint64 // the hash of the first entry's values, by the hash of the key
	sharedKeys  map[string]bool   // keys of several entries with different values
}

// Dump implements conn.TableReader.
func (c *client) Dump(ctx context.Context, sink conn.Sink) error {
	stop := c.closeOnCancel(ctx)
	defer stop()
	if _, hasKey := constantBase(c.file); hasKey {
		return errors.New("search_base must not contain a part of the key")
	}
	keys, err := newKeyFinder(c)
	if err != nil {
		return err
	}
	if err := keys.readOptionalFilters(); err != nil {
		return err
	}
	attributes := resultAttributesOf(c.file)
	d := &dumper{
		client:      c,
		keys:        keys,
		attributes:  attributes,
		groups:      newGroupExpander(c, attributes),
		sizeLimit:   tablecf.NewLimit(c.file, sizeLimitSetting(c.file), c.notes),
		sink:        sink,
		seed:        maphash.MakeSeed(),
		firstValues: map[uint64]uint64{},
		sharedKeys:  map[string]bool{},
	}
	if err := d.readEntries(ctx); err != nil {
		return err
	}
	return d.orderSharedKeys()
}

// A keyedResult is the result of an entry together with the keys that find it.
type keyedResult struct {
	keys   []string
	result *entryResult
}

// readEntries adds the values of all entries. Groups are expanded after the scan, when most of their members are known.
func (d *dumper) readEntries(ctx context.Context) error {
	query := d.keys.allEntries
	query.attributes = append(d.attributes.all(), d.keys.attributes...)

	var postponed []keyedResult
	err := d.client.scan(query, d.keys.attributes, func(entry *goldap.Entry) error {
		keys, err := d.keys.keysOf(entry, d.sink.NoteSpelling)
		if err != nil {
			return err
		}
		found := keyedResult{keys: keys, result: d.attributes.resultOf(entry)}
		if len(d.attributes.special) == 0 {
			return d.add(found)
		}
		d.groups.remember(found.result)
		postponed = append(postponed, found)
		return nil
	})
	if err != nil {
		return err
	}
	if err := d.keys.checkComplete(); err != nil {
		return err
	}

	for _, found := range postponed {
		if err := ctx.Err(); err != nil {
			return err
		}
		if err := d.add(found); err != nil {
			return err
		}
	}
	return nil
}

// add adds the values of one entry to each of its keys.
func (d *dumper) add(found keyedResult) error {
	if len(found.keys) == 0 {
		return nil
	}
	values, err := d.groups.values(found.result)
	if err != nil {
		return err
	}

	for _, text := range found.keys {
		key := []byte(text)
		if !d.sink.Wants(key) {
			continue
		}
		d.sizeLimit.Count(key)
		d.noteSharing(text, values)
		for _, value := range values {
			if err := d.sink.Add(key, value); err != nil {
				return err
			}
		}
	}
	return nil
}

// noteSharing records a key in sharedKeys if an earlier entry had other values for it.
func (d *dumper) noteSharing(key string, values [][]byte) {
	if len(values) == 0 {
		return
	}
	var valuesHash maphash.Hash
	valuesHash.SetSeed(d.seed)
	for _, value := range values {
		valuesHash.Write(value)
		valuesHash.WriteByte(0)
	}

	keyHash := maphash.String(d.seed, key)
	first, seen := d.firstValues[keyHash]
	if !seen {
		d.firstValues[keyHash] = valuesHash.Sum64()
	} else if first != valuesHash.Sum64() {
		d.sharedKeys[key] = true
	}
}

// orderSharedKeys repeats Postfix's own search for each key that several entries share. A server orders entries as its indexes
// suggest, so the order in the scan may not be the one that Postfix sees.
func (d *dumper) orderSharedKeys() error {
	keys := slices.Sorted(maps.Keys(d.sharedKeys))
	if len(keys) > maxOrderQueries {
		d.client.notes.Remark("%d keys belong to several entries; only %d of them are certain to have their values in Postfix's order",
			len(keys), maxOrderQueries)
		keys = keys[:maxOrderQueries]
	}

	found, err := searchEach(keys, d.lookUp)
	if err != nil {
		return err
	}

	for i, key := range keys {
		var all [][]byte
		for _, result := range found[i] {
			values, err := d.groups.values(result)
			if err != nil {
				return err
			}
			all = append(all, values...)
		}
		if err := d.sink.Replace(key, all); err != nil {
			return err
		}
	}
	return nil
}

// lookUp returns the results for one key, or nil if they exceed a limit of the server. It is safe for concurrent use.
func (d *dumper) lookUp(key string) ([]*entryResult, error) {
	query := d.keys.allEntries
	query.filter = d.keys.filter.forKey(key)
	query.attributes = d.attributes.all()
	found, err := d.client.find(query)
	if isServerLimit(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return d.attributes.resultsOf(found.Entries), nil
}
