package tables_test

import (
	"context"
	"iter"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

func on(n *clustertest.Node) tables.Node { return tables.Node{Node: n.Node} }

// attempt carries out an operation subject to the limits of the tables, as the agent does.
func attempt(ctx context.Context, n tables.Node, op tables.Operation) (tables.Result, error) {
	return n.Execute(ctx, op, tables.ExecuteOptions{Check: n.CheckLimits})
}

func alter(ctx context.Context, n tables.Node, command fsm.Body) error {
	_, err := attempt(ctx, n, &tables.AlterTable{Command: command})
	return err
}

func importInto(ctx context.Context, n tables.Node, table string, opts tables.ImportOptions,
	entries iter.Seq2[[]byte, []byte]) (tables.ImportResult, error) {
	op := &tables.ImportTable{Table: table, Options: opts, Entries: entries}
	result, err := n.Execute(ctx, op, tables.ExecuteOptions{DryRun: opts.DryRun, Check: n.CheckLimits})
	return result.Import, err
}

// newCluster starts n nodes whose leaders see to the tables.
func newCluster(t testing.TB, n int) *clustertest.Cluster { return newWith(t, n, nil) }

func newWith(t testing.TB, n int, edit func(*cluster.Config)) *clustertest.Cluster {
	t.Helper()
	return clustertest.New(t, n, func(cfg *cluster.Config) {
		cfg.Lead = tables.Leader{}.Lead
		if edit != nil {
			edit(cfg)
		}
	})
}

func digestOf(entries iter.Seq2[[]byte, []byte]) string { return packed.DigestOf(entries).String() }

// tableAt returns a table as it was at an index, as table restore does.
func tableAt(n *clustertest.Node, table string, index uint64) (*fsm.Table, error) {
	s, err := n.State()
	if err != nil {
		return nil, err
	}
	t, ok := n.FSM().History().At(s, table, index)
	if !ok || t == nil {
		return nil, opresult.ErrForgotten
	}
	return t, nil
}
