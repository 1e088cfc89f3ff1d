package tables_test

import (
	"bytes"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
)

// TestLoadSnapshot_KeepsTokens ensures that a restore of all tables, its dry run and its undo neither change nor report the tokens.
func TestLoadSnapshot_KeepsTokens(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.write(fsm.WayCommand, "t", "k", "old")
		s.write(fsm.WayCommand, dict.TokenTable, "revoked", "hash")
		s.save()
		s.write(fsm.WayCommand, "t", "k", "new")
		execute(t, s.Node, &tables.WriteEntry{Table: dict.TokenTable, Key: []byte("revoked")})

		var restored tables.Result
		for _, opts := range []tables.ExecuteOptions{{DryRun: true}, {}} {
			op := &tables.LoadSnapshot{Snapshot: bytes.NewReader(s.backup.Bytes())}
			var err error
			restored, err = s.Execute(t.Context(), op, opts)
			if err != nil {
				t.Fatal(err)
			}
			if len(restored.Restored) != 1 || !slices.Equal(op.Restored(), []string{"t"}) || !restored.SkippedTokens {
				t.Errorf("dry run %t: the restore of %q reports %+v", opts.DryRun, op.Restored(), restored.Restored)
			}
		}
		s.want("t", "k", "old")
		s.want(dict.TokenTable, "revoked", "")

		s.write(fsm.WayCommand, dict.TokenTable, "recent", "hash")
		if undone := s.undo(restored); len(undone.Skipped) > 0 {
			t.Errorf("the undo reports %+v", undone)
		}
		s.want("t", "k", "new")
		s.want(dict.TokenTable, "recent", "hash")

		execute(t, s.Node, &tables.LoadSnapshot{Snapshot: &s.backup, Tables: []string{dict.TokenTable}})
		s.want(dict.TokenTable, "revoked", "hash")
		s.want(dict.TokenTable, "recent", "")
	})
}

// TestLoadSnapshot_FileWithoutTokens ensures that the tokens are not dropped with the other tables that the snapshot lacks.
func TestLoadSnapshot_FileWithoutTokens(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.save()
		s.write(fsm.WayCommand, "t", "k", "new")
		s.write(fsm.WayCommand, dict.TokenTable, "recent", "hash")
		s.restore()
		s.want("t", "k", "")
		s.want(dict.TokenTable, "recent", "hash")
	})
}

// TestLoadSnapshot_RebuiltCluster ensures that a cluster without a table of tokens gets that of the snapshot.
func TestLoadSnapshot_RebuiltCluster(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.write(fsm.WayCommand, dict.TokenTable, "desk", "hash")
		s.save()
		s.alter(&fsm.Drop{Table: dict.TokenTable})
		s.restore()
		s.want(dict.TokenTable, "desk", "hash")
	})
}

// TestLoadSnapshot_ConcurrentRevocation ensures that a token stays revoked if that happens between the plan of a restore and its commit.
func TestLoadSnapshot_ConcurrentRevocation(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newRestoreSite(t)
		s.write(fsm.WayCommand, "t", "k", "old")
		s.write(fsm.WayCommand, dict.TokenTable, "leaked", "hash")
		s.save()
		s.write(fsm.WayCommand, "t", "k", "new")

		revoke := func(plan *tables.Plan) error {
			if plan.Peek(dict.TokenTable).Len() > 0 {
				execute(t, s.Node, &tables.WriteEntry{Table: dict.TokenTable, Key: []byte("leaked")})
			}
			return nil
		}
		_, err := s.Execute(t.Context(), &tables.LoadSnapshot{Snapshot: &s.backup}, tables.ExecuteOptions{Check: revoke})
		if err != nil {
			t.Fatal(err)
		}
		s.want("t", "k", "old")
		s.want(dict.TokenTable, "leaked", "")
	})
}
