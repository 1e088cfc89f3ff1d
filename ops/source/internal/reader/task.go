package reader

// A round reads several tables of one database, and each has a task, which collects its result. If the connection fails, the round starts
// again on the next host.
//
// Invariant: everything that a host has delivered is in the taskState. Resetting it is thus enough to keep the rows of two hosts apart.

import (
	"slices"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/copyfill"
)

// A task is the work of a round on one source or fallback copy.
type task struct {
	Table
	taskState
}

// A taskState has what one attempt has found out about a table. An attempt on another host starts with the zero value.
type taskState struct {
	outcome    Outcome
	isFinished bool // the outcome is final

	sink *sourceSink // what has been read of a source

	// These are for a fallback copy.
	query      copyfill.Query // Table.Query with its plan
	hasAllRows bool           // the round has read all tables of that plan, including the large ones
	isOutdated bool           // the copy needs an update
	rowsDoubt  string         // why the server may find a key that occurs in no row; usually empty
}

func (t *task) isCopy() bool {
	return t.Query != nil
}

func (t *task) hasFailed() bool {
	return t.outcome.Err != nil
}

// canShareSnapshot reports whether the table can be read in one transaction with others. A source whose query may have effects cannot,
// because a procedure or a variable might change what the following queries see.
func (t *task) canShareSnapshot() bool {
	if t.isCopy() {
		return true
	}
	described, err := t.Driver.Dump(t.File)
	return err == nil && described.IsRepeatable
}

// work returns what a driver needs to run the queries of the table on a connection.
func (t *task) work(connection *conn.Connection) conn.Work {
	return conn.Work{
		File:     t.File,
		Notes:    t.Notes,
		Memory:   t.Memory,
		Received: &connection.Received,
	}
}

// workingTasks returns the tasks that have not failed so far.
func workingTasks(tasks []*task) []*task {
	return slices.DeleteFunc(slices.Clone(tasks), (*task).hasFailed)
}
