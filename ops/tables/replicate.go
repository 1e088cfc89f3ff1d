package tables

import (
	"context"
	"fmt"

	"postraft/fsm"
)

// This file hands single commands to the cluster.

// applyIf applies a command on the condition that some tables have these versions. It returns an error if the command was not
// applied.
func (n Node) applyIf(ctx context.Context, way fsm.Way, versions map[string]uint64, body fsm.Body) (fsm.Result, error) {
	if len(versions) > 0 {
		body = &fsm.IfUnchanged{Versions: versions, Then: fsm.Nested{Body: body}}
	}
	result, err := n.Apply(ctx, &fsm.Command{Origin: fsm.Origin{Way: way}, Body: body})
	if err != nil {
		return result, err
	}
	return result, result.Err()
}

// writeOne replicates a single update or deletion, on the condition that some tables have these versions.
func (n Node) writeOne(ctx context.Context, write fsm.Op, versions map[string]uint64) (fsm.Result, error) {
	var result fsm.Result
	var err error
	if n.Token == "" && n.User == "" && len(versions) == 0 {
		// Write merges the writes of concurrent callers into one command. That command can
		// carry neither their names nor their conditions.
		result, err = n.Write(ctx, write)
	} else {
		result, err = n.applyIf(ctx, fsm.WayUnknown, versions, &fsm.Write{Ops: []fsm.Op{write}})
	}
	if err != nil {
		return result, fmt.Errorf("write to table %s: %w", write.Table, err)
	}
	return result, nil
}
