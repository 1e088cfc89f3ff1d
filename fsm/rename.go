package fsm

import "postraft/dict"

// Rename gives a table another name. Its entries, settings and history stay.
type Rename struct{ Table, To string }

func (c *Rename) apply(b *batch) Result {
	t := b.table(c.Table)
	if t == nil {
		return noTable(c.Table)
	}
	if taken := b.table(c.To); taken != nil {
		return alreadyExists(c.To, taken)
	}
	if err := dict.CheckTableName(c.To); err != nil {
		return refused(err)
	}
	b.origin.Way = WayRename
	b.f.history.Rename(c.Table, c.To, t.Version, b.index)
	b.replace(c.Table, nil, nil)
	next := *t
	next.Version = b.index
	b.replace(c.To, t, &next)
	return Result{}
}
