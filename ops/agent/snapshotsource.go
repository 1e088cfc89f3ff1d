package agent

import (
	"context"
	"io"

	"postraft/cluster"
	"postraft/fsm"
	"postraft/ops/service"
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

func (s snapshotSource) PermanentTables() []fsm.TableInfo {
	state := s.node.FSM().State()
	infos := state.Tables()
	for i := range infos {
		table, _ := state.Table(infos[i].Name)
		infos[i].Digest = table.PermanentSignature()
	}
	return infos
}

func (s snapshotSource) SaveSnapshot(ctx context.Context, w io.Writer) error {
	return s.service.SaveSnapshot(ctx, w)
}
