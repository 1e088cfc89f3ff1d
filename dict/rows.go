package dict

import (
	"bytes"
	"fmt"
	"slices"
)

// LoadRows returns the entries of an SQL or LDAP server. read passes each row to add, in any order. Keys are folded. The
// values of one key become one value with commas between them, as in mysql_table(5). They are sorted, because a server may
// return them in another order each time. Rows with an empty key or value are left out, as Postfix does.
// Errors have no keys, because the agent logs them.
func LoadRows(read func(add func(key, value []byte) error) error) (*Source, error) {
	s, n, row := &Source{}, 0, 0
	var folded []byte
	err := read(func(key, value []byte) error {
		row++
		if len(key) == 0 || len(value) == 0 {
			return nil
		}
		folded = AppendFold(folded[:0], key)
		if err := CheckEntry(folded, value); err != nil {
			return fmt.Errorf("row %d: %w", row, err)
		}
		s.add(sourceEntry{key: folded, value: value})
		n++
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.index(n)
	s.sort()
	return s, s.joinValues()
}

// joinValues makes one entry of all entries with the same key.
func (s *Source) joinValues() error {
	kept := s.refs[:0]
	for from := 0; from < len(s.refs); {
		r := s.refs[from]
		first, _ := s.entry(r.at)
		values := [][]byte{first.value}
		for from++; from < len(s.refs); from++ {
			next, _ := s.entry(s.refs[from].at)
			if !bytes.Equal(next.key, first.key) {
				break
			}
			values = append(values, next.value)
		}
		if len(values) > 1 {
			slices.SortFunc(values, bytes.Compare)
			first.value = bytes.Join(values, []byte(","))
			if err := CheckEntry(first.key, first.value); err != nil {
				return fmt.Errorf("join the %d rows of one key: %w", len(values), err)
			}
			r.at = s.add(first)
		}
		kept = append(kept, r)
		s.bytes += int64(len(first.key) + len(first.value))
	}
	s.refs = kept
	return nil
}
