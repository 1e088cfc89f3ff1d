package cluster

// This file has the methods for the caches of Postfix, such as that of postscreen(8). They differ from other tables in two ways: an
// outdated answer does no harm, and anybody on the Internet can cause a flood of writes.

import (
	"context"
	"time"

	"postraft/cluster/internal/writequeue"
	"postraft/fsm"
)

// CheckServingCache is like CheckServingStale, but ignores the max_staleness of the node. Only that of the table applies.
func (n *Node) CheckServingCache(name string) error {
	var limit time.Duration
	if table, exists := n.fsm.State().Table(name); exists {
		limit = table.Settings.MaxStaleness
	}
	return n.checkServingStale(limit)
}

// ApplyCache is like Apply, for a command on behalf of Postfix's caches. These commands have a queue of their own, so an operator's change
// never waits for their round trips to the leader.
//
// Once a call has succeeded, the commands of earlier calls cannot take effect any more, even if their outcome was unknown.
func (n *Node) ApplyCache(ctx context.Context, body fsm.Body) (fsm.Result, error) {
	command := &fsm.Command{Origin: fsm.Origin{Way: fsm.WayProxywrite}, Body: body}
	return n.write(ctx, n.cacheQueue, &writequeue.Write{Command: command, Bytes: command.Size()})
}
