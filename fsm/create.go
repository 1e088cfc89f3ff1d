package fsm

import (
	"postraft/dict"
	"postraft/fsm/internal/table"
	"postraft/fsm/packed"
)

// Create creates an empty table. A table that exists with the same type is kept as it is, or refused with MustNotExist.
type Create struct {
	Table        string
	Type         TableType     `json:",omitzero"`
	MustNotExist bool          `json:",omitzero"`
	Settings     dict.Settings `json:",omitzero"`
}

// A TableType is the type of a new table. It cannot be decoded if this program does not have the type: to refuse the
// command would not do, because a newer node creates the table.
type TableType string

// UnmarshalText implements encoding.TextUnmarshaler.
func (t *TableType) UnmarshalText(text []byte) error {
	*t = TableType(text)
	return dict.CheckTableType(string(text))
}

func (c *Create) apply(b *batch) Result {
	if t := b.table(c.Table); t != nil {
		if c.MustNotExist || t.Type != string(c.Type) {
			return alreadyExists(c.Table, t)
		}
		return Result{}
	}
	typ := string(c.Type)
	if err := table.Check(c.Table, typ, c.Settings); err != nil {
		return refused(err)
	}
	b.replace(c.Table, nil, table.New(&packed.Table{}, typ, b.index, c.Settings))
	return Result{}
}
