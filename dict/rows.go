package dict

import (
	"bytes"
	"fmt"

	"postraft/dict/budget"
)

// LoadRowsWithin returns the entries of an SQL or LDAP server. read passes each row to add. Keys are folded, and rows with an empty
// key or value are left out, as in Postfix.
//
// The values of one key are joined with commas in the order of their rows, as in mysql_table(5). That order is significant: a
// canonical map uses the first address, and a transport map tries the first relay first.
//
// memory limits the size of the result, unless it is nil. Errors contain no keys, because the agent logs them.
func LoadRowsWithin(memory *budget.Reservation, read func(add func(key, value []byte) error) error) (*Source, error) {
	builder := NewSourceBuilder(memory)
	var folded []byte
	rows := 0
	err := read(func(key, value []byte) error {
		rows++
		if len(key) == 0 || len(value) == 0 {
			return nil
		}
		folded = AppendFold(folded[:0], key)
		if err := CheckEntry(folded, value); err != nil {
			return fmt.Errorf("row %d: %w", rows, err)
		}
		builder.Add(0, folded, value)
		return builder.err
	})
	if err != nil {
		return nil, err
	}

	if err := builder.Finish(); err != nil {
		return nil, err
	}
	source := &builder.source
	source.index(builder.count)
	source.sort()
	if err := source.joinValues(memory); err != nil {
		return nil, err
	}
	return source, nil
}

// joinValues replaces the entries of each key with a single one. The entries must be sorted.
func (s *Source) joinValues(memory *budget.Reservation) error {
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
			if err := memory.Check(int64(len(entry.value))); err != nil {
				return err
			}
			ref.at = s.add(entry)
		}
		kept = append(kept, ref)
		s.bytes += int64(len(entry.key) + len(entry.value))
	}
	s.refs = kept
	return nil
}

// leadingValues returns the values of the entries at the start of refs that have the given key. It stops once they are too
// long for one entry, so that a key with millions of rows is refused before it is joined.
func (s *Source) leadingValues(refs []entryRef, key []byte) [][]byte {
	var values [][]byte
	joinedLen := 0
	for _, ref := range refs {
		entry, _ := s.entry(ref.at)
		if !bytes.Equal(entry.key, key) || joinedLen > 2*MaxValueLen {
			break
		}
		values = append(values, entry.value)
		joinedLen += len(entry.value) + len(",")
	}
	return values
}
