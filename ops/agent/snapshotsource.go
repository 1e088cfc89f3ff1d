package agent

// Package autosave makes automatic backups of the tables. This file gives it access to those of the running agent.

import (
	"context"
	"io"

	"postraft/cluster/nodestatus"
	"postraft/fsm"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// A snapshotSource is the agent's autosave.Source. It saves through the service, because the node does not know which tables have sources.
type snapshotSource struct {
	node    tables.Node
	service *service.Service
}

func (s snapshotSource) Status() nodestatus.Status {
	return s.node.Status()
}

// PermanentTables describes the tables with digests that ignore temporary entries. Otherwise every ban would cause a new snapshot, and push
// older ones out of the directory.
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
