package packed

import (
	"bytes"
	"slices"
)

// An Editor makes the next version of a table. The original does not change. Only one goroutine may use an Editor. Keys
// and values that it returns stay valid forever.
type Editor struct {
	t       Table
	entries []entry // entries of the leaf that is being changed
	keys    []byte  // memory of their keys
	encoded []byte  // buffer of totals.update
	old     []byte  // the value that put has replaced
	had     bool    // put has replaced a value
}

// Edit returns an Editor for the next version of t.
func (t *Table) Edit() *Editor { return &Editor{t: *t} }

// EditBytes estimates the memory that an Editor takes to write one key. It copies the key's leaf, which has several entries or one large
// one.
func (t *Table) EditBytes() int64 {
	averageEntry := t.Bytes() / int64(max(1, t.Len()))
	return max(leafSize, averageEntry)
}

// Table returns the edited table. The Editor must not be used after that.
func (e *Editor) Table() *Table {
	if e.t.root != nil {
		e.t.root.endOwnership(e)
	}
	t := e.t
	return &t
}

// endOwnership marks the nodes that e may change as immutable, and indexes their separators.
func (n *node) endOwnership(e *Editor) {
	if n.owner != e {
		return
	}
	n.owner = nil
	n.separators.indexSeparators()
	for _, child := range n.children {
		child.endOwnership(e)
	}
}

// Get returns the current value of key.
func (e *Editor) Get(key []byte) (value []byte, ok bool) { return e.t.Get(key) }

// Len returns the current number of entries.
func (e *Editor) Len() int { return e.t.Len() }

// First returns the entry with the smallest key.
func (e *Editor) First() (key, value []byte, ok bool) { return e.t.Next(nil) }

// Next returns the entry with the smallest key after the given one.
func (e *Editor) Next(after []byte) (key, value []byte, ok bool) { return e.t.Next(after) }

// Put adds an entry, or replaces the value of its key. Key and value are copied. It returns the replaced value, if
// there was one.
func (e *Editor) Put(key, value []byte) (old []byte, had bool) {
	e.encoded = e.t.update(e.encoded, 1, key, value)
	e.old, e.had = nil, false
	if e.t.root == nil {
		n := &node{owner: e, leaves: []leaf{makeLeaf([]entry{{key, value}})}}
		n.separators.push(key)
		e.t.root = n
		return nil, false
	}
	root, right := e.put(e.t.root, key, value)
	if right != nil {
		up := &node{owner: e, children: []*node{root, right}}
		up.separators.push(root.separators.at(0))
		up.separators.push(right.separators.at(0))
		root = up
	}
	e.t.root = root
	if e.had {
		e.encoded = e.t.update(e.encoded, -1, key, e.old)
	}
	return e.old, e.had
}

// put adds an entry below n. It returns the replacement of n: one node, or two if n was split.
func (e *Editor) put(n *node, key, value []byte) (left, right *node) {
	n = e.writable(n)
	i := n.separators.child(key)
	if n.children != nil {
		child, extra := e.put(n.children[i], key, value)
		n.children[i] = child
		if extra != nil {
			n.children = slices.Insert(n.children, i+1, extra)
			n.separators.insert(i+1, extra.separators.at(0))
		}
		return e.split(n)
	}
	l := n.leaves[i]
	at, old, had := l.lookup(key)
	e.old, e.had = old, had
	var next leaf
	var spliced bool
	if had {
		next, spliced = l.withValue(at, value)
	} else {
		at, _ = l.search(key)
		next, spliced = l.withEntry(at, key, value)
	}
	if spliced {
		n.leaves[i] = next
		return n, nil
	}
	e.loadEntries(l)
	if had {
		e.entries[at].value = value
	} else {
		e.entries = slices.Insert(e.entries, at, entry{key, value})
	}
	parts := makeLeaves(nil, e.entries, at == l.count() && i == n.len()-1)
	n.leaves[i] = parts[0]
	for j, part := range parts[1:] {
		n.leaves = slices.Insert(n.leaves, i+1+j, part)
		n.separators.insert(i+1+j, part.appendKey(nil, 0))
	}
	return e.split(n)
}

// loadEntries sets e.entries to the entries of the leaves.
func (e *Editor) loadEntries(leaves ...leaf) {
	e.entries, e.keys = e.entries[:0], e.keys[:0]
	for _, l := range leaves {
		e.appendEntries(l)
	}
}

// appendEntries appends the entries of a leaf to e.entries, and the memory of their keys to e.keys.
func (e *Editor) appendEntries(l leaf) {
	entries, keys := e.entries, e.keys
	for i := range l.count() {
		start := len(keys)
		keys = l.appendKey(keys, i)
		_, value := l.entry(i)
		entries = append(entries, entry{key: slices.Clip(keys[start:]), value: value})
	}
	e.entries, e.keys = entries, keys
}

// makeLeaves appends the leaves for the entries to dst: one if they fit, otherwise more. With ascending the last entry
// is new and the last of the table. Then it gets a leaf of its own and the others stay together, so that leaves are
// full after keys were added in ascending order.
func makeLeaves(dst []leaf, entries []entry, ascending bool) []leaf {
	layout := layoutOf(entries)
	if layout.fits(len(entries)) {
		return append(dst, layout.make(entries))
	}
	at := len(entries) - 1
	if !ascending {
		at = middleByBytes(entries)
	}
	return makeLeaves(makeLeaves(dst, entries[:at], false), entries[at:], false)
}

// middleByBytes returns the index of an entry, never the first, that divides the entries into two parts of about the
// same size.
func middleByBytes(entries []entry) int {
	size := 0
	for _, e := range entries {
		size += len(e.key) + len(e.value)
	}
	at := 0
	for sum := 0; at < len(entries)-1 && (at == 0 || sum < size/2); at++ {
		sum += len(entries[at].key) + len(entries[at].value)
	}
	return at
}

// Delete removes an entry. It returns false if the table does not have the key.
func (e *Editor) Delete(key []byte) bool {
	before := e.Len()
	e.DeleteAll([][]byte{key})
	return e.Len() < before
}

// DeleteAll removes the entries of some keys, which must ascend. It rebuilds each leaf only once, so for neighbouring keys it
// is many times faster than Delete.
func (e *Editor) DeleteAll(keys [][]byte) {
	for len(keys) > 0 {
		if _, found := e.t.Get(keys[0]); !found {
			keys = keys[1:]
			continue
		}
		var root *node
		root, keys = e.delete(e.t.root, keys)
		for root != nil && root.children != nil && len(root.children) == 1 {
			root = root.children[0]
		}
		e.t.root = root
	}
}

// removeLoaded removes ascending keys from e.entries. It returns the keys that sort after all of those entries.
func (e *Editor) removeLoaded(keys [][]byte) (rest [][]byte) {
	kept := e.entries[:0]
	for _, loaded := range e.entries {
		for len(keys) > 0 && bytes.Compare(keys[0], loaded.key) < 0 {
			keys = keys[1:]
		}
		if len(keys) == 0 || !bytes.Equal(keys[0], loaded.key) {
			kept = append(kept, loaded)
			continue
		}
		e.encoded = e.t.update(e.encoded, -1, loaded.key, loaded.value)
		keys = keys[1:]
	}
	e.entries = kept
	return keys
}

// delete removes the first key, which must exist below n, and the other keys that its leaf has. It returns the replacement
// of n, which is nil if no entry is left, and the keys that belong to later leaves.
func (e *Editor) delete(n *node, keys [][]byte) (replacement *node, rest [][]byte) {
	n = e.writable(n)
	i := n.separators.child(keys[0])
	if n.children != nil {
		var child *node
		child, rest = e.delete(n.children[i], keys)
		if child != nil {
			n.children[i] = child
			e.joinChildren(n, i)
		} else {
			n.children = slices.Delete(n.children, i, i+1)
			n.separators.remove(i)
		}
	} else {
		e.loadEntries(n.leaves[i])
		rest = e.removeLoaded(keys)
		if len(e.entries) == 0 {
			n.leaves = slices.Delete(n.leaves, i, i+1)
			n.separators.remove(i)
		} else {
			n.leaves[i] = makeLeaf(e.entries)
			e.joinLeaves(n, i)
		}
	}
	if n.len() == 0 {
		return nil, rest
	}
	return n, rest
}

// joinLeaves merges leaf i with a neighbour if both are small.
func (e *Editor) joinLeaves(n *node, i int) {
	if len(n.leaves[i]) >= leafSize/4 {
		return
	}
	for _, left := range []int{i - 1, i} {
		if left < 0 || left+1 >= len(n.leaves) || len(n.leaves[left])+len(n.leaves[left+1]) > leafSize*3/4 {
			continue
		}
		e.loadEntries(n.leaves[left], n.leaves[left+1])
		layout := layoutOf(e.entries) // it can be larger than both leaves together, because the common parts of its keys are shorter
		if layout.size > leafSize*3/4 || !layout.fits(len(e.entries)) {
			continue
		}
		n.leaves[left] = layout.make(e.entries)
		n.leaves = slices.Delete(n.leaves, left+1, left+2)
		n.separators.remove(left + 1)
		return
	}
}

// joinChildren merges child i with a neighbour if both have few children.
func (e *Editor) joinChildren(n *node, i int) {
	if n.children[i].len() >= fanout/4 {
		return
	}
	for _, at := range []int{i - 1, i} {
		if at < 0 || at+1 >= len(n.children) || n.children[at].len()+n.children[at+1].len() > fanout*3/4 {
			continue
		}
		left, right := e.writable(n.children[at]), n.children[at+1]
		left.children = append(left.children, right.children...)
		left.leaves = append(left.leaves, right.leaves...)
		left.separators.push(n.separators.at(at + 1))
		for j := 1; j < right.len(); j++ {
			left.separators.push(right.separators.at(j))
		}
		n.children[at] = left
		n.children = slices.Delete(n.children, at+1, at+2)
		n.separators.remove(at + 1)
		return
	}
}

// writable returns n if e may change it, otherwise a copy that e may change.
func (e *Editor) writable(n *node) *node {
	if n.owner == e {
		return n
	}
	return &node{owner: e, children: slices.Clone(n.children), leaves: slices.Clone(n.leaves), separators: n.separators.share()}
}

// split divides n into two nodes if it has too many children. e must own n.
func (e *Editor) split(n *node) (left, right *node) {
	if n.len() <= fanout {
		return n, nil
	}
	half := n.len() / 2
	right = &node{owner: e}
	for i := half; i < n.len(); i++ {
		right.separators.push(n.separators.at(i))
	}
	n.separators.truncate(half)
	if n.children != nil {
		right.children = append(right.children, n.children[half:]...)
		clear(n.children[half:])
		n.children = n.children[:half]
	} else {
		right.leaves = append(right.leaves, n.leaves[half:]...)
		clear(n.leaves[half:])
		n.leaves = n.leaves[:half]
	}
	return n, right
}
