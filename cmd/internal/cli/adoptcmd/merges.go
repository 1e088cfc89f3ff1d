package adoptcmd

// A merge carries the edit of an original file over to its raft table, and so changes all relays. It may happen in an unattended run, so its
// undo is printed in every form of output, and also if the run fails afterwards.

import (
	"fmt"

	"postraft/ops/tables"
)

// A merge is one change that a run has made to a raft table.
type merge struct {
	File  string `json:"file"`
	Table string `json:"table"`
	Index uint64 `json:"index"` // of the change in the Raft log
	Undo  string `json:"undo"`  // the command that reverts the change
}

func (m merge) String() string {
	return fmt.Sprintf("Merged %s into %s. To undo: %s", m.File, m.Table, m.Undo)
}

// reportMerge prints a merge at once, unless the output is JSON, which lists the merges at the end.
func (c *adoptCommand) reportMerge(path string, result tables.ImportResult) {
	index := result.Version // The version of a table is the index of its last change.
	done := merge{
		File:  path,
		Table: result.Table,
		Index: index,
		Undo:  c.UndoByIndex(index).String(),
	}
	c.merges = append(c.merges, done)
	if !c.JSON {
		c.Printf("%s", done)
	}
}

// warnOfUnprintedMerges reports the merges of a failed run, whose JSON result is never printed.
func (c *adoptCommand) warnOfUnprintedMerges() {
	if !c.JSON {
		return
	}
	for _, done := range c.merges {
		c.Warnf("%s", done)
	}
}
