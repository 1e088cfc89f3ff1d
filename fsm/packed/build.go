package packed

import (
	"bytes"
	"iter"
)

// Build returns a table of entries, whose keys must be in strictly ascending order. Keys and values are copied.
func Build(entries iter.Seq2[[]byte, []byte]) (*Table, error) {
	var b Builder
	for key, value := range entries {
		b.Add(key, value)
		if b.err != nil {
			break
		}
	}
	return b.Table()
}

// A Builder is Build for a caller that fills several tables in one loop. The zero value is empty.
type Builder struct {
	leaves Assembler
	next   []entry // entries of the next leaf
	memory []byte  // their keys and values
	size   leafSizer
	err    error
}

// Add copies an entry. If its key does not follow the previous one, Table fails.
func (b *Builder) Add(key, value []byte) {
	if n := len(b.next); n > 0 && bytes.Compare(b.next[n-1].key, key) >= 0 {
		b.err = errKeyOrder
	}
	if b.err != nil {
		return
	}
	if !b.size.add(b.next, key, value) {
		b.err = b.leaves.appendLeaf(b.next)
		b.next, b.memory = b.next[:0], b.memory[:0]
		b.size.add(b.next, key, value)
	}
	from := len(b.memory)
	b.memory = append(append(b.memory, key...), value...)
	middle := from + len(key)
	b.next = append(b.next, entry{key: b.memory[from:middle:middle], value: b.memory[middle:]})
}

// Table returns the entries. The Builder must not be used after that.
func (b *Builder) Table() (*Table, error) {
	if b.err == nil && len(b.next) > 0 {
		b.err = b.leaves.appendLeaf(b.next)
	}
	if b.err != nil {
		return nil, b.err
	}
	return b.leaves.Table(), nil
}

// A leafSizer estimates the size of a leaf from above while entries are added to it. layoutOf would need all of them each
// time.
type leafSizer struct {
	prefix, suffix int // length of the common beginning and end of the keys; suffix is too large until there are two
	longest        int // length of the longest key
	bytes          int // total length of keys and values
}

// add adds an entry to those that the leaf has. It returns false, and changes nothing, if the leaf would be too large.
func (s *leafSizer) add(leaf []entry, key, value []byte) bool {
	if len(leaf) == 0 {
		*s = leafSizer{min(len(key), maxAffix), maxAffix, len(key), len(key) + len(value)}
		return true
	}
	first, count, next := leaf[0].key, len(leaf)+1, *s
	next.prefix = min(sharedPrefix(first, key), s.prefix)
	next.suffix = sharedSuffix(first, key, min(s.suffix, len(first)-next.prefix, len(key)-next.prefix))
	next.longest = max(s.longest, len(key))
	next.bytes += len(key) + len(value)
	shared := next.prefix + next.suffix
	size := leafHeaderSize + shared + count*(entryOverhead+uvarintLen(next.longest-shared)-shared) + next.bytes
	if !(layout{size: size}).fits(count) {
		return false
	}
	*s = next
	return true
}
