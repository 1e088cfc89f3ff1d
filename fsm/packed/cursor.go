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
