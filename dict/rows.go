package dict

import (
	"bytes"
	"fmt"
)

// LoadRows returns the entries of an SQL or LDAP server. read passes each row to add. Keys are folded, and rows with an empty
// key or value are left out, as in Postfix.
//
// The values of one key are joined with commas in the order of their rows, as in mysql_table(5). That order is significant: a
// canonical map uses the first address, and a transport map tries the first relay first.
//
// Errors contain no keys, because the agent logs them.
func LoadRows(read func(add func(key, value []byte) error) error) (*Source, error) {
	source := &Source{}
	var folded []byte
	rows, stored := 0, 0
	err := read(func(key, value []byte) error {
		rows++
		if len(key) == 0 || len(value) == 0 {
			return nil
		}
		folded = AppendFold(folded[:0], key)
		if err := CheckEntry(folded, value); err != nil {
			return fmt.Errorf("row %d: %w", rows, err)
		}
		source.add(sourceEntry{key: folded, value: value})
		stored++
		return nil
	})
	if err != nil {
		return nil, err
	}

	source.index(stored)
	source.sort()
	if err := source.joinValues(); err != nil {
		return nil, err
	}
	return source, nil
}

// joinValues replaces the entries of each key with a single one. The entries must be sorted.
func (s *Source) joinValues() error {
	kept := s.refs[:0]
	for rest := s.refs; len(rest) > 0; {
		ref := rest[0]
		entry, _ := s.entry(ref.at)
		values := s.leadingValues(rest, entry.key)
		rest = rest[len(values):]

		if len(values) > 1 {
			entry.value = bytes.Join(values, []byte(","))
			if err := CheckEntry(entry.key, entry.value); err != nil {
				return fmt.Errorf("join the %d rows of one key: %w", len(values), err)
			}
			ref.at = s.add(entry)
		}
		kept = append(kept, ref)
		s.bytes += int64(len(entry.key) + len(entry.value))
	}
	s.refs = kept
	return nil
}

// leadingValues returns the values of the entries at the start of refs that have the given key.
func (s *Source) leadingValues(refs []entryRef, key []byte) [][]byte {
	var values [][]byte
	for _, ref := range refs {
		entry, _ := s.entry(ref.at)
		if !bytes.Equal(entry.key, key) {
			break
		}
		values = append(values, entry.value)
	}
	return values
}
