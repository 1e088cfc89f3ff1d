package packed

import (
	"bytes"
	"iter"
	"slices"

	"github.com/zeebo/xxh3"
)

// fanout is the largest number of children of a node.
const fanout = 64

// A Table holds keys and their values, sorted by key. It is immutable. The zero value is empty. Keys and values that it
// returns stay valid forever and must not be modified.
type Table struct {
	root *node // nil when empty
	totals
}

// totals are sums over the entries of a table.
type totals struct {
	count  int
	bytes  int64
	digest Digest
}

// update adds an entry, or subtracts it if by is -1. buf is memory for the encoded entry, which update returns.
func (t *totals) update(buf []byte, by int, key, value []byte) []byte {
	buf = appendEntry(buf[:0], key, value)
	t.count += by
	t.bytes += int64(by * (len(key) + len(value)))
	if hash := xxh3.Hash128(buf); by > 0 {
		t.digest.add(hash)
	} else {
		t.digest.sub(hash)
	}
	return buf
}

// A node is an inner node of the tree. The nodes of the lowest level have leaves, all others have children. Child or
// leaf i holds the keys from separator i on that are smaller than separator i+1. See separators for child 0.
type node struct {
	children   []*node // a lookup reads only children, leaves and the first fields of separators: keep them together
	leaves     []leaf
	separators separators
	owner      *Editor // the Editor that may change the node in place; nil once it is part of a finished table
}

func (n *node) len() int { return len(n.separators.ends) }

// Len returns the number of entries.
func (t *totals) Len() int { return t.count }

// Bytes returns the total size of keys and values.
func (t *totals) Bytes() int64 { return t.bytes }

// Digest returns the digest of all entries. Equal tables have equal digests, however they were made.
func (t *totals) Digest() Digest { return t.digest }

// Get returns the value of key. It allocates no memory.
func (t *Table) Get(key []byte) (value []byte, ok bool) {
	n := t.root
	if n == nil {
		return nil, false
	}
	i := n.separators.child(key)
	for n.children != nil {
		n = n.children[i]
		i = n.separators.child(key)
	}
	_, value, ok = n.leaves[i].lookup(key)
	return value, ok
}

// Next returns the entry with the smallest key greater than after, or the first entry if after is nil.
func (t *Table) Next(after []byte) (key, value []byte, ok bool) {
	for l, at := range t.leavesFrom(after, after != nil) {
		_, value = l.entry(at)
		return l.appendKey([]byte{}, at), value, true // an empty key must not become nil, from which Next would start again
	}
	return nil, nil, false
}

// All returns the entries, sorted by key.
func (t *Table) All() iter.Seq2[[]byte, []byte] { return t.Prefix(nil) }

// Prefix returns the entries whose keys begin with prefix, sorted by key.
func (t *Table) Prefix(prefix []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for l, at := range t.leavesFrom(prefix, false) {
			keys := make([]byte, 0, l.keyBytesFrom(at))
			for ; at < l.count(); at++ {
				from := len(keys)
				keys = l.appendKey(keys, at)
				key := keys[from:len(keys):len(keys)]
				_, value := l.entry(at)
				if !bytes.HasPrefix(key, prefix) || !yield(key, value) {
					return
				}
			}
		}
	}
}

// After returns the entries whose keys are greater than after, or all if after is nil. It is faster than All, but a key is only
// valid until the next one is yielded.
func (t *Table) After(after []byte) iter.Seq2[[]byte, []byte] { return t.Search(after, nil) }

// Search is After, but skips each run of entries for which wanted returns false. All keys of a run begin with prefix and end with
// suffix. rest has the part between these of each key, each value, and other bytes.
func (t *Table) Search(after []byte, wanted func(prefix, suffix, rest []byte) bool) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		key := []byte{}
		for l, at := range t.leavesFrom(after, after != nil) {
			if wanted != nil && !wanted(l.prefix(), l.suffix(), l[l.recordStart(at):]) {
				continue
			}
			key = append(key[:0], l.prefix()...)
			for prefix, suffix := len(key), l.suffix(); at < l.count(); at++ {
				middle, value := l.entry(at)
				if key = append(append(key[:prefix], middle...), suffix...); !yield(key, value) {
					return
				}
			}
		}
	}
}

// leavesFrom yields the leaves that have keys not less than key, each with the index of the first such entry. If after
// is set, the keys must be greater than key.
func (t *Table) leavesFrom(key []byte, after bool) iter.Seq2[leaf, int] {
	return func(yield func(leaf, int) bool) {
		if t.root != nil {
			t.root.walk(key, after, yield)
		}
	}
}

func (n *node) walk(key []byte, after bool, yield func(leaf, int) bool) bool {
	for i := n.separators.child(key); i < n.len(); i++ {
		if n.children != nil {
			if !n.children[i].walk(key, after, yield) {
				return false
			}
			continue
		}
		l := n.leaves[i]
		at, found := l.search(key)
		if found && after {
			at++
		}
		if at < l.count() && !yield(l, at) {
			return false
		}
	}
	return true
}

// Blocks returns the table as encoded blocks, sorted by key. An Assembler accepts them. A block is valid until the next
// one is yielded.
func (t *Table) Blocks() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		var w blockWriter
		for l := range t.leavesFrom(nil, false) {
			if !yield(w.encodeLeaf(l)) {
				return
			}
		}
	}
}

// Drain is Blocks for a table that the caller no longer needs: the garbage collector can free each leaf once it was
// yielded. The result can be used only once.
func (t *Table) Drain() iter.Seq[[]byte] {
	var leaves []leaf
	for l := range t.leavesFrom(nil, false) {
		leaves = append(leaves, l)
	}
	return func(yield func([]byte) bool) {
		var w blockWriter
		for i, l := range leaves {
			leaves[i] = nil
			if !yield(w.encodeLeaf(l)) {
				return
			}
		}
	}
}

// An Assembler makes a table from blocks, which must come in ascending order of keys.
type Assembler struct {
	shared  [][]leaf // runs of leaves that clones may hold too; they never change
	leaves  []leaf   // those after shared
	last    leaf     // nil if there is none
	totals           // of the blocks so far
	entries []entry  // of the block that is being appended
	encoded []byte   // buffer of update
}

// Append checks a block and copies it. After an error the Assembler is unchanged.
func (a *Assembler) Append(encoded []byte) error { return a.AppendChecked(encoded, nil) }

// AppendChecked is Append for a block from an untrusted source. It fails if check returns an error for an entry.
func (a *Assembler) AppendChecked(encoded []byte, check func(key, value []byte) error) error {
	entries, err := readBlock(a.entries[:0], encoded)
	defer clear(entries) // they share memory with encoded, which belongs to the caller
	if a.entries = entries; cap(entries) > 8*maxLeafEntries {
		a.entries = nil
	}
	if err != nil {
		return err
	}
	if check != nil {
		for _, e := range entries {
			if err := check(e.key, e.value); err != nil {
				return err
			}
		}
	}
	return a.appendLeaf(entries)
}

// appendLeaf adds a leaf with copies of the entries.
func (a *Assembler) appendLeaf(entries []entry) error {
	if a.last != nil && bytes.Compare(a.last.appendKey(nil, a.last.count()-1), entries[0].key) >= 0 {
		return errKeyOrder
	}
	a.last = makeLeaf(entries)
	a.leaves = append(a.leaves, a.last)
	for _, e := range entries {
		a.encoded = a.update(a.encoded, 1, e.key, e.value)
	}
	return nil
}

// Clone returns a copy. Both can append other blocks. The copy shares the list of the leaves so far, because an import clones
// its Assembler for each chunk, and copying that list would take quadratic time.
func (a *Assembler) Clone() *Assembler {
	return &Assembler{shared: a.runs(), last: a.last, totals: a.totals}
}

// runs returns all leaves so far, in runs that later calls of Append do not change.
func (a *Assembler) runs() [][]leaf {
	return append(slices.Clip(a.shared), a.leaves)
}

// Blocks returns the blocks so far. A block is valid until the next one is yielded.
func (a *Assembler) Blocks() iter.Seq[[]byte] {
	return a.Table().Blocks()
}

// Table returns a table of all blocks so far. Its running time grows with the number of blocks, not of entries.
func (a *Assembler) Table() *Table {
	leaves := slices.Concat(a.runs()...)
	if len(leaves) == 0 {
		return &Table{}
	}
	var level []*node
	var key []byte
	for from := 0; from < len(leaves); from += fanout {
		n := &node{leaves: append([]leaf(nil), leaves[from:min(from+fanout, len(leaves))]...)}
		for _, l := range n.leaves {
			key = l.appendKey(key[:0], 0)
			n.separators.push(key)
		}
		n.separators.indexSeparators()
		level = append(level, n)
	}
	for len(level) > 1 {
		var up []*node
		for from := 0; from < len(level); from += fanout {
			n := &node{children: append([]*node(nil), level[from:min(from+fanout, len(level))]...)}
			for _, child := range n.children {
				n.separators.push(child.separators.at(0))
			}
			n.separators.indexSeparators()
			up = append(up, n)
		}
		level = up
	}
	return &Table{level[0], a.totals}
}
