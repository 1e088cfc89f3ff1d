package cluster

// A change is refused if the tables would exceed max_table_bytes. The remedy depends on the figures. Deleting entries helps if the
// tables are full, but not if they are empty and the import alone is too large. This file words each case.

import (
	"fmt"

	"postraft/cluster/nodestatus"
	"postraft/dict"
	"postraft/dict/budget"
)

const (
	// smallChange is the size in bytes below which a change is not to blame for the lack of memory.
	smallChange = 100 << 10

	// marginShare is the fraction that the suggested limit leaves free, so that the tables are not nearly full again at once.
	marginShare = 4
)

// A FullError says that a change does not fit into max_table_bytes. It is a dict.ErrFull.
type FullError struct {
	Memory nodestatus.TableMemory
	Needed int64 // bytes that the change needs besides Memory.Taken
}

// Error implements error.
func (e *FullError) Error() string {
	const freeOrRaise = "delete entries or drop a table, or raise --max-table-bytes on every node"
	if e.Needed < smallChange {
		return fmt.Sprintf("%v: %v; nothing was changed; %s", dict.ErrFull, e.Memory, freeOrRaise)
	}

	total := e.Memory.Taken + e.Needed
	sufficientMB := (total+total/marginShare)>>20 + 1
	var advice string
	switch {
	case total <= e.Memory.Limit:
		advice = "other changes in progress take the rest, so try again later"
	case e.Needed > e.Memory.Limit:
		advice = fmt.Sprintf("raise --max-table-bytes on every node, for example to %dM", sufficientMB)
	default:
		advice = fmt.Sprintf("%s, for example to %dM", freeOrRaise, sufficientMB)
	}
	return fmt.Sprintf("the change needs %s, and does not fit into the tables: %v; nothing was changed; %s",
		budget.FormatSize(e.Needed), e.Memory, advice)
}

// Unwrap returns dict.ErrFull.
func (e *FullError) Unwrap() error {
	return dict.ErrFull
}
