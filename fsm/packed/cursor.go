package packed

// A Cursor iterates over the entries of a table in the order of their keys. Only one goroutine may use it.
type Cursor struct {
	path []step // path from the root to the leaf
	leaf leaf
	at   int    // position of the next entry in the leaf
	left int    // number of entries from there to the end of the leaf
	key  []byte // of the last entry; it always begins with the leaf's prefix
}

// A step is an inner node and the index of its next child.
type step struct {
	n    *node
	next int
}

// Cursor returns a Cursor that starts at the first entry.
func (t *Table) Cursor() *Cursor {
	c := &Cursor{key: []byte{}}
	if t.root != nil {
		c.path = append(c.path, step{n: t.root})
	}
	return c
}

// Next returns the next entry. ok is false at the end of the table. The key is valid until the next call, the value
// forever.
func (c *Cursor) Next() (key, value []byte, ok bool) {
	if c.left == 0 && !c.nextLeaf() {
		return nil, nil, false
	}
	middle, value := c.leaf.entry(c.at)
	c.key = append(append(c.key[:c.leaf.prefixLen()], middle...), c.leaf.suffix()...)
	c.at++
	c.left--
	return c.key, value, true
}

// nextLeaf moves to the next leaf. It returns false at the end of the table.
func (c *Cursor) nextLeaf() bool {
	for len(c.path) > 0 {
		top := &c.path[len(c.path)-1]
		i := top.next
		top.next++
		switch {
		case i < len(top.n.leaves):
			c.leaf = top.n.leaves[i]
			c.at, c.left = 0, c.leaf.count()
			c.key = append(c.key[:0], c.leaf.prefix()...)
			return true
		case i < len(top.n.children):
			c.path = append(c.path, step{n: top.n.children[i]})
		default:
			c.path = c.path[:len(c.path)-1]
		}
	}
	return false
}

// SkipShared advances two cursors past the entries that their tables share in memory, as two versions of one table do. The cursors
// must have just returned the same key. Comparing two versions then takes time in proportion to their difference.
func SkipShared(a, b *Cursor) {
	if !isSameLeaf(a.leaf, b.leaf) {
		return
	}
	a.left = 0
	b.left = 0

	// The search continues one level up only where both cursors have reached the end of their node.
	for up := 1; up <= min(len(a.path), len(b.path)); up++ {
		stepA := &a.path[len(a.path)-up]
		stepB := &b.path[len(b.path)-up]
		for stepA.hasSameNext(stepB) {
			stepA.next++
			stepB.next++
		}
		if stepA.next < stepA.n.len() || stepB.next < stepB.n.len() {
			return
		}
	}
}

// hasSameNext reports whether two steps continue with the same leaf or the same child.
func (s *step) hasSameNext(other *step) bool {
	if s.next < len(s.n.leaves) && other.next < len(other.n.leaves) {
		return isSameLeaf(s.n.leaves[s.next], other.n.leaves[other.next])
	}
	if s.next < len(s.n.children) && other.next < len(other.n.children) {
		return s.n.children[s.next] == other.n.children[other.next]
	}
	return false
}

// isSameLeaf reports whether two leaves are the same memory. A leaf is never empty, and never changes.
func isSameLeaf(a, b leaf) bool {
	return &a[0] == &b[0]
}
