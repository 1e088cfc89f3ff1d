package service_test

// These tests check when the previous version of a table gives way to other work. The heap is simulated: it is full for as long as the
// history has the version of the table "big" that a restore has replaced.

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"

	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
)

// A fullNode is a node whose memory is taken by the previous version of the table "big".
type fullNode struct {
	*service.Session
	node         tables.Node
	snapshot     []byte
	restoreIndex uint64
	isFull       bool // While this is false, the heap has room beside the version.
}

func newFullNode(t *testing.T) *fullNode {
	n := &fullNode{node: opstest.NewNode(t, nil), isFull: true}
	for _, table := range []string{"big", "other"} {
		opstest.Import(t, n.node, table, opstest.Pairs("a", "1"))
	}
	// Only the rules of a snapshot are charged to the budget while it is read.
	opstest.Execute(t, n.node, &tables.ImportTable{
		Table:   "rules",
		Options: tables.ImportOptions{Type: "regexp"},
		Entries: pattern.Entries([]byte(strings.Repeat("/^"+strings.Repeat("x", 100)+"$/ OK\n", 2000))),
	})
	var snapshot bytes.Buffer
	if err := n.node.SaveSnapshot(t.Context(), &snapshot); err != nil {
		t.Fatal(err)
	}
	n.snapshot = snapshot.Bytes()
	n.restoreIndex = opstest.Execute(t, n.node, &tables.LoadSnapshot{Snapshot: &snapshot, Tables: []string{"big"}}).Index
	opstest.Execute(t, n.node, &tables.WriteEntry{Table: "big", Key: []byte("b"), Value: []byte("2")})

	const limit = 100 << 20
	inUse := func() int64 {
		if n.isFull && n.hasOldVersion() {
			return limit + 1
		}
		return 0
	}
	config := service.Config{Node: n.node.Node, Sources: withoutSources{}, Budget: budget.New(budget.Config{Limit: limit, InUse: inUse})}
	session := service.New(config).Session(auth.Operator())
	n.Session = session.WithMemory(session.NewReservation())
	t.Cleanup(n.Memory().Release)
	return n
}

func (n *fullNode) hasOldVersion() bool {
	versions, _ := n.node.FSM().History().Versions(n.node.FSM().State(), "big")
	return len(versions) > 0 && versions[0].Index == n.restoreIndex
}

// oneFile is a Directory with one file, which is too large to be read without asking the budget.
type oneFile struct {
	name   string
	node   *fullNode // It fills up once the file is opened.
	isRead bool
}

func (f *oneFile) Next() (string, io.Reader, error) {
	if f.isRead {
		return "", nil, io.EOF
	}
	f.isRead = true
	f.node.isFull = true
	return f.name, strings.NewReader(largeText()), nil
}

func largeText() string {
	return fmt.Sprintf("a %s\nb %[1]s\n", strings.Repeat("x", 100_000))
}

// TestOldVersion_GivesWay ensures that each way to import or restore a table evicts its old version if memory is short, and that neither a
// dry run nor the import of another table does.
func TestOldVersion_GivesWay(t *testing.T) {
	t.Parallel()
	large := strings.Repeat("x", 100_000)
	for way, run := range map[string]func(n *fullNode, table string, dryRun bool) error{
		"entries": func(n *fullNode, table string, dryRun bool) error {
			request := service.NewImportRequest(table, tables.ImportOptions{DryRun: dryRun})
			_, err := n.ImportEntries(t.Context(), request, opstest.Pairs("a", large, "b", large))
			return err
		},
		"text": func(n *fullNode, table string, dryRun bool) error {
			_, err := n.ParseText(t.Context(), service.NewImportRequest(table, tables.ImportOptions{DryRun: dryRun}), strings.NewReader(largeText()))
			return err
		},
		"apply": func(n *fullNode, table string, dryRun bool) error {
			n.isFull = false
			_, _, err := n.Apply(t.Context(), &oneFile{name: table, node: n}, service.ApplyRequest{DryRun: dryRun, Force: true})
			return err
		},
		"snapshot": func(n *fullNode, table string, dryRun bool) error {
			_, err := n.RestoreSnapshot(t.Context(), bytes.NewReader(n.snapshot), []string{table, "rules"}, service.WriteOptions{DryRun: dryRun})
			return err
		},
	} {
		n := newFullNode(t)
		if err := run(n, "big", true); !errors.Is(err, budget.ErrExhausted) || !n.hasOldVersion() {
			t.Errorf("%s: a dry run returns %v, and keeps the version: %t", way, err, n.hasOldVersion())
		}
		n = newFullNode(t)
		if err := run(n, "other", false); !errors.Is(err, budget.ErrExhausted) || !n.hasOldVersion() {
			t.Errorf("%s: another table gets %v, and keeps the version: %t", way, err, n.hasOldVersion())
		}
		if err := run(newFullNode(t), "big", false); err != nil {
			t.Errorf("%s: %v", way, err)
		}
	}
}
