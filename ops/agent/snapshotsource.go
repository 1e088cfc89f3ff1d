package agent

import (
	"context"
	"io"

	"postraft/cluster"
	"postraft/ops/internal/service"
	"postraft/ops/tables"
)

// A snapshotSource is the agent's autosave.Source. It saves through the service, because the node does not know which tables have sources.
type snapshotSource struct {
	node    tables.Node
	service *service.Service
}

func (s snapshotSource) Status() cluster.Status {
	return s.node.Status()
}

func (s snapshotSource) PermanentSignature(name string) string {
	table, _ := s.node.FSM().State().Table(name) // A table that has just been dropped is nil, and has the empty signature.
	return table.PermanentSignature()
}

func (s snapshotSource) SaveSnapshot(ctx context.Context, w io.Writer) error {
	return s.service.SaveSnapshot(ctx, w)
}
