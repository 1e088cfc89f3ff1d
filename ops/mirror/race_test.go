package mirror

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// A racingSource changes the table before the entries are read for the first time, and again afterwards.
type racingSource struct {
	NodeSource
	before []tables.Operation
	after  []tables.Operation
}

func (s *racingSource) Entries(ctx context.Context, table string, prefix []byte, emit func(key, value []byte) error) error {
	before, after := s.before, s.after
	s.before = nil
	s.after = nil
	if err := s.execute(ctx, before); err != nil {
		return err
	}
	if err := s.NodeSource.Entries(ctx, table, prefix, emit); err != nil {
		return err
	}
	return s.execute(ctx, after)
}

func (s *racingSource) execute(ctx context.Context, ops []tables.Operation) error {
	for _, op := range ops {
		if _, err := s.Execute(ctx, op, tables.ExecuteOptions{}); err != nil {
			return err
		}
	}
	return nil
}

// TestMirror_ChangeUndoneDuringWrite ensures that a mirror does not keep a state that existed only while it was reading.
func TestMirror_ChangeUndoneDuringWrite(t *testing.T) {
	for name, passing := range map[string][]byte{"deleted": nil, "changed": []byte("passing")} {
		t.Run(name, func(t *testing.T) {
			source := &racingSource{
				NodeSource: NodeSource{Node: opstest.NewNode(t, nil)},
				before:     []tables.Operation{&tables.WriteEntry{Table: "t", Key: []byte("b"), Value: passing}},
				after:      []tables.Operation{&tables.WriteEntry{Table: "t", Key: []byte("b"), Value: []byte("2")}},
			}
			m := newTextMirror(t, source)
			m.Poll = 5 * time.Millisecond
			start(t, m)
			testkit.Eventually(t, "the mirror equals the table", func() error {
				text, err := os.ReadFile(m.Target.Map)
				if strings.Join(strings.Fields(string(text)), " ") != "a 1 b 2 ba 3" {
					return fmt.Errorf("it has %q, %v", text, err)
				}
				return nil
			})
		})
	}
}

// TestMirror_TableReplacedDuringWrite ensures that rules are never installed in the format of the hash table that they have replaced.
func TestMirror_TableReplacedDuringWrite(t *testing.T) {
	m := newTextMirror(t, &racingSource{
		NodeSource: NodeSource{Node: opstest.NewNode(t, nil)},
		before: []tables.Operation{
			&tables.AlterTable{Command: &fsm.Drop{Table: "t"}},
			&tables.AlterTable{Command: &fsm.Create{Table: "t", Type: dict.TypeCIDR}},
		},
	})
	if err := m.Write(t.Context()); !api.HasKind(err, api.BadData) {
		t.Errorf("the write returns %v", err)
	}
	if _, err := os.Stat(m.Target.Map); err == nil {
		t.Error("the file was installed")
	}
}

func newTextMirror(t *testing.T, source Source) *Mirror {
	return &Mirror{
		Table:  "t",
		Target: dict.Name{Type: "texthash", Map: filepath.Join(t.TempDir(), "t")},
		Node:   source,
		Logger: slog.New(slog.DiscardHandler),
	}
}
