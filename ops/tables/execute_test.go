package tables_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustererr"
	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/tables"
	"postraft/ops/tables/opresult"
)

// interfering returns options with which another write is committed between each plan and its commit.
func interfering(t *testing.T, n tables.Node, write func(attempt int) tables.Operation) tables.ExecuteOptions {
	attempts := 0
	return tables.ExecuteOptions{Check: func(*tables.Plan) error {
		attempts++
		execute(t, n, write(attempts))
		return nil
	}}
}

// TestExecute_BesideOtherKeys ensures that permanent writes to other keys neither starve an operation, nor are lost by it.
func TestExecute_BesideOtherKeys(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "a 1\nb 1\n", tables.ImportOptions{}))
		conditional := writeOp("a", "2", tables.Details{})
		sync := importOp(t, "", "a 5\n", tables.ImportOptions{})

		// The operations change the key "a" in turn. Each may lose one attempt to the other writer, but must win the second.
		for i, op := range []tables.Operation{
			conditional,
			writeOp("a", "3", tables.Details{Note: new("note")}),
			importOp(t, "", "a 4\n", tables.ImportOptions{Merge: true}),
			&tables.UndoEntry{Table: "t", Key: []byte("a")},
			sync,
		} {
			// A sync keeps what was written after it read its source, which must not include the earlier operations.
			sync.ReadAt = node.FSM().State()
			var written []string
			opts := interfering(t, node, func(attempt int) tables.Operation {
				written = append(written, fmt.Sprint("other", i, attempt))
				return writeOp(written[len(written)-1], "x", tables.Details{})
			})
			if op == conditional {
				opts.If = tables.IfEntry("t", conditional.Key, fsm.IfValue([]byte("1")).Holds)
			}
			result, err := node.Execute(t.Context(), op, opts)
			if err != nil || !result.Changed || len(written) > 2 {
				t.Fatalf("%T: %+v, %v after %d attempts", op, result, err, len(written))
			}
			for _, key := range written {
				if node.Item("t", []byte(key)).Permanent.Value == nil {
					t.Errorf("%T has lost the concurrent write of %s", op, key)
				}
			}
		}
		if got := modelOf(currentTable(node)); got["a"].value != "5" || got["b"].value != "" {
			t.Errorf("the sync has left %v", got)
		}
	})
}

func TestExecute_GivesUpOnOneBusyKey(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "a 0\n", tables.ImportOptions{}))
		opts := interfering(t, node, func(attempt int) tables.Operation { return writeOp("a", fmt.Sprint(attempt), tables.Details{}) })

		began := time.Now()
		_, err := node.Execute(t.Context(), writeOp("a", "mine", tables.Details{Note: new("note")}), opts)
		if !errors.Is(err, opresult.ErrContended) || time.Since(began) > 5*time.Second {
			t.Errorf("got %v after %v, want a prompt conflict", err, time.Since(began))
		}
	})
}

func TestExecute_NoChangeCommitsNothing(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		expires := time.Now().Add(time.Hour)
		operations := func() []tables.Operation {
			return []tables.Operation{
				&tables.AlterTable{Command: &fsm.Create{Table: "t", Type: dict.TypeHash}},
				&tables.AlterTable{Command: &fsm.Set{Table: "t", Change: dict.SettingsChange{MaxRemoval: new(70)}}},
				importOp(t, "", "a 1\nb 1\n", tables.ImportOptions{}),
				writeOp("a", "2", tables.Details{}),
				writeOp("a", "2", tables.Details{Note: new("note")}),
				writeOp("a", "3", tables.Details{Expires: expires}),
				&tables.EditEntries{Edits: []tables.Edit{{Table: "t", Key: []byte("c"), Value: []byte("1")}}},
				writeOp("b", "", tables.Details{}),
			}
		}
		repeated := operations()
		for i, op := range operations() {
			first := execute(t, node, op)
			version := currentTable(node).Version
			second := execute(t, node, repeated[i])
			if !first.Changed || second.Changed || currentTable(node).Version != version {
				t.Errorf("%+v: changed %t, and then %t with version %d after %d", op, first.Changed, second.Changed, currentTable(node).Version, version)
			}
		}
	})
}

// TestIfNoChangeSince_SeesNewVersion ensures that a slow sync notices a later one that has found nothing to change.
func TestIfNoChangeSince_SeesNewVersion(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "a 1\nb 1\n", tables.ImportOptions{}))
		isSync := func(event tables.Event) bool { return event.Way == fsm.WayServer }
		opts := tables.ExecuteOptions{If: tables.IfNoChangeSince("t", node.FSM().State().Index, isSync)}

		execute(t, node, importOp(t, "", "a 1\nb 1\n", tables.ImportOptions{NewVersion: true, Way: fsm.WayServer}))
		if _, err := node.Execute(t.Context(), importOp(t, "", "a 1\n", tables.ImportOptions{}), opts); !errors.Is(err, opresult.ErrChanged) {
			t.Errorf("got %v, want ErrChanged", err)
		}
	})
}

func TestExecute_InsertedRuleIsOneChange(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		const rules = "/a/ OK\n/b/ OK\n/c/ OK\n"
		regexp := tables.ImportOptions{Type: dict.TypeRegexp}
		execute(t, node, importOp(t, "", rules, regexp))

		result, err := node.Execute(t.Context(), importOp(t, "", "/new/ REJECT\n"+rules, regexp), tables.ExecuteOptions{DryRun: true})
		if got := result.Import; err != nil || got.Added != 1 || got.Modified() != 1 || got.Unchanged != 3 {
			t.Errorf("got %+v, %v; want one added line", got, err)
		}
	})
}

// TestExecute_SlowCheck ensures that a change whose check uses up its time is not made, and that the leader is not blamed for that.
func TestExecute_SlowCheck(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		node := on(newCluster(t, 1).Leader())
		execute(t, node, importOp(t, "", "a 1\n", tables.ImportOptions{}))
		version := currentTable(node).Version

		for _, test := range []struct {
			op      tables.Operation
			verdict error
		}{
			{op: writeOp("a", "2", tables.Details{})},
			{op: writeOp("a", "2", tables.Details{}), verdict: errors.New("refused on tables that may be stale")},
			{op: importOp(t, "", "a 2\n", tables.ImportOptions{})},
			{op: importOp(t, "", "a 2\n", tables.ImportOptions{}), verdict: fsm.ErrConflict},
		} {
			ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
			slowCheck := func(*tables.Plan) error {
				<-ctx.Done()
				return test.verdict
			}
			_, err := node.Execute(ctx, test.op, tables.ExecuteOptions{Check: slowCheck})
			cancel()

			isTimeout := errors.Is(err, context.DeadlineExceeded) && errors.Is(err, dict.ErrRetry)
			if !isTimeout || errors.Is(err, clustererr.ErrNoLeader) || errors.Is(err, opresult.ErrContended) {
				t.Errorf("%T with the verdict %v: got %v, want a timeout", test.op, test.verdict, err)
			}
		}
		if currentTable(node).Version != version {
			t.Error("the table has changed")
		}
	})
}

// TestExecute_NoChangeOnLaggingFollower ensures that a write takes effect although the outdated tables of its node already have its value.
func TestExecute_NoChangeOnLaggingFollower(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		var isDiskFull atomic.Bool
		c := newWith(t, 3, func(cfg *cluster.Config) {
			if cfg.Name != "n3" {
				return
			}
			cfg.LogFault = func() error {
				if isDiskFull.Load() {
					return syscall.ENOSPC
				}
				return nil
			}
		})
		follower := c.Nodes[2]
		if c.Leader() == follower {
			if err := follower.TransferLeader(patient(t), "n1"); err != nil {
				t.Fatal(err)
			}
		}
		execute(t, on(follower), importOp(t, "", "a old\n", tables.ImportOptions{}))
		c.Agree()

		// The follower fails to store the new value, and pauses before it tries again.
		leader := c.Leader()
		isDiskFull.Store(true)
		leader.Put("t", "a", "new")
		synctest.Wait()
		isDiskFull.Store(false)

		execute(t, on(follower), &tables.EditEntries{Edits: []tables.Edit{{Table: "t", Key: []byte("a"), Value: []byte("old")}}})
		c.Agree()
		leader.Want("t", "a", "old")
	})
}
