package commit

// This file has the two ways into the raft log: a command of any kind, and the write of a single key.

import (
	"context"
	"fmt"

	"postraft/cluster"
	"postraft/fsm"
)

// A Log hands commands to the cluster on behalf of one caller, whom the history then names.
type Log struct {
	Node  *cluster.Node
	Token string // empty for an operator
	User  string // empty if it is unknown
}

// ApplyIf applies a command on the condition that some tables have these versions. It returns an error if the command was not
// applied.
func (l Log) ApplyIf(ctx context.Context, way fsm.Way, versions map[string]uint64, body fsm.Body) (fsm.Result, error) {
	if len(versions) > 0 {
		body = &fsm.IfUnchanged{Versions: versions, Then: fsm.Nested{Body: body}}
	}
	result, err := l.Node.Apply(ctx, &fsm.Command{Origin: fsm.Origin{Way: way, Token: l.Token, User: l.User}, Body: body})
	if err != nil {
		return result, err
	}
	return result, result.Err()
}

// WriteOne replicates a single update or deletion, on the condition that some tables have these versions.
func (l Log) WriteOne(ctx context.Context, write fsm.Op, versions map[string]uint64) (fsm.Result, error) {
	var result fsm.Result
	var err error
	if l.Token == "" && l.User == "" && len(versions) == 0 {
		// Write merges the writes of concurrent callers into one command. That command can
		// carry neither their names nor their conditions.
		result, err = l.Node.Write(ctx, write)
	} else {
		result, err = l.ApplyIf(ctx, fsm.WayUnknown, versions, &fsm.Write{Ops: []fsm.Op{write}})
	}
	if err != nil {
		return result, fmt.Errorf("write to table %s: %w", write.Table, err)
	}
	return result, nil
}
