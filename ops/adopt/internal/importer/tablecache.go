package importer

// The agent sends a table with its temporary entries and its deployment only as a part of a snapshot, which has all tables. A run that
// fetched one for each file would take quadratic time. So this file keeps the last snapshot, and uses it for each table that has not
// changed since.

import (
	"context"

	"postraft/fsm"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/api"
	"postraft/ops/client"
)

// A tableCache returns the current versions of raft tables. It is not safe for concurrent use.
type tableCache struct {
	agent *client.Client
	state *fsm.State // nil until a table is needed
}

// current returns the current version of a raft table. If there is none, the error has the kind api.NoTable.
func (c *tableCache) current(ctx context.Context, name string) (*fsm.Table, error) {
	if c.state != nil {
		info, err := c.agent.Table(ctx, name)
		if api.HasKind(err, api.NotFound) || api.HasKind(err, api.NoTable) {
			return nil, droppedError(name)
		}
		if err != nil {
			return nil, err
		}
		if table, exists := c.state.Table(name); exists && table.Version == info.Version {
			return table, nil
		}
	}

	state, err := load.FetchState(ctx, c.agent.WithTimeout(load.TransferTimeout))
	if err != nil {
		return nil, err
	}
	c.state = state
	table, exists := state.Table(name)
	if !exists {
		return nil, droppedError(name)
	}
	return table, nil
}

func droppedError(name string) error {
	return api.Errorf(api.NoTable, "the raft table %s was dropped meanwhile", name).Advise("run the command again")
}

// maxAttempts limits how often an overwrite or a hand-back starts again because others keep changing its table.
const maxAttempts = 5

// retryIfChanged repeats an attempt while its error has the kind api.Changed.
func retryIfChanged(try func() error) error {
	err := try()
	for attempt := 1; api.HasKind(err, api.Changed) && attempt < maxAttempts; attempt++ {
		err = try()
	}
	return err
}
