package service

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service/auth"
	"postraft/ops/tables"
	"postraft/ops/tables/changeset"
	"postraft/ops/tables/opresult"
)

// noSources is the Sources of a node without any.
type noSources struct{ Sources }

func (noSources) SourceOf(string) (api.SourceState, bool) { return api.SourceState{}, false }

// newService returns a service of a node with additional guards.
func newService(node *cluster.Node, guards ...guard) *Service {
	s := New(Config{Node: node, Sources: noSources{}, Logger: slog.New(slog.DiscardHandler)})
	s.guards = append(s.guards, guards...)
	return s
}

// everyChange returns a way to submit each kind of change to the table "t" of opstest.NewNode. Each changes the entry "a".
func everyChange(t *testing.T, node tables.Node) map[string]func(*Session) error {
	ctx, key := t.Context(), []byte("a")
	var snapshot bytes.Buffer
	if err := node.SaveSnapshot(ctx, &snapshot); err != nil {
		t.Fatal(err)
	}
	before := node.FSM().State().Index
	index := opstest.Execute(t, node, &tables.WriteEntry{Table: "t", Key: key, Value: []byte("x@y.org")}).Index
	whole, err := node.NewStepperFor(tables.FlatCopy, "t", "", 0).Next(nil)
	if err != nil {
		t.Fatal(err)
	}

	var none WriteOptions
	failure := func(_ Result, err error) error { return err }
	return map[string]func(*Session) error{
		"put": func(s *Session) error {
			return failure(s.Submit(ctx, &tables.WriteEntry{Table: "t", Key: key, Value: []byte("new")}, none))
		},
		"conditional delete": func(s *Session) error {
			return failure(s.Submit(ctx, &tables.WriteEntry{Table: "t", Key: key}, WriteOptions{If: tables.IfEntry("t", key, fsm.IfPresent.Holds)}))
		},
		"batch": func(s *Session) error {
			return failure(s.Batch(ctx, []tables.Edit{{Table: "t", Key: key}}, none))
		},
		"replace": func(s *Session) error {
			return failure(s.Submit(ctx, &tables.ReplaceRecipient{
				Request:    tables.Replacement{Old: "x@y.org", New: "z@y.org"},
				Sees:       s.rights.CanSeeKey,
				SkipReason: func(string) string { return "" },
			}, none))
		},
		"undo of an entry": func(s *Session) error { return failure(s.UndoEntry(ctx, tables.UndoEntry{Table: "t", Key: key}, none)) },
		"undo of a change": func(s *Session) error { return failure(s.Undo(ctx, tables.UndoChange{Index: index}, none)) },
		"import": func(s *Session) error {
			return failure(s.ImportEntries(ctx, ImportRequest{Table: "t"}, opstest.Pairs("a", "new", "b", "new", "ba", "new")))
		},
		"watched file": func(s *Session) error {
			_, err := s.Import(ctx, "t", tables.ImportOptions{Merge: true}, opstest.Pairs("a", "new"))
			return err
		},
		"step of another cluster": func(s *Session) error {
			step := whole
			editor := step.Put.Edit()
			editor.Put(key, []byte("new"))
			step.Put = editor.Table()
			return failure(s.ApplyStep(ctx, ImportRequest{Table: "t"}, step))
		},
		"members": func(s *Session) error {
			return failure(s.Submit(ctx, &tables.EditMembers{Table: "t", Key: key, Add: []string{"z@y.org"}}, none))
		},
		"restore": func(s *Session) error {
			return failure(s.Submit(ctx, &tables.RestoreTable{Table: "t", Index: before}, none))
		},
		"snapshot": func(s *Session) error {
			return failure(s.RestoreSnapshot(ctx, bytes.NewReader(snapshot.Bytes()), []string{"t"}, none))
		},
		"drop": func(s *Session) error {
			return failure(s.AlterTable(ctx, &fsm.Drop{Table: "t"}, none))
		},
	}
}

// TestSubmit_GuardSeesEveryChange ensures that one guard applies to every kind of change, and sees the entries that it writes.
func TestSubmit_GuardSeesEveryChange(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	errProtected := errors.New("the entry is protected")
	protect := func(r *inspection) error {
		return r.eachTable(func(table *tables.TableChange) error {
			for key := range table.Writes() {
				if string(key) == "a" {
					return errProtected
				}
			}
			return nil
		})
	}
	session := newService(node.Node, protect).Session(auth.Operator())
	changes := everyChange(t, node)
	before := node.FSM().State().Tables()
	for name, submit := range changes {
		if err := submit(session); !errors.Is(err, errProtected) {
			t.Errorf("%s: got %v, want the guard's refusal", name, err)
		}
	}
	if after := node.FSM().State().Tables(); !reflect.DeepEqual(after, before) {
		t.Errorf("the tables have changed from %v to %v", before, after)
	}
}

// TestSubmit_GuardCannotBeRaced ensures for every kind of change that a write between the guard's decision and the commit makes
// the guard decide again, whether that write goes to the changed table or to another one that the guard has read.
func TestSubmit_GuardCannotBeRaced(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "other", opstest.Pairs("k", "v"))
	errLocked := errors.New("the table is locked")
	lock := []byte("lock")

	for name, submit := range everyChange(t, node) {
		for _, locked := range []string{"t", "other"} {
			refuseIfLocked := func(r *inspection) error {
				if _, found := r.plan.Read(locked).Get(lock); found {
					return errLocked
				}
				// The guard has decided. Now somebody else gets in first.
				opstest.Execute(t, node, &tables.WriteEntry{Table: locked, Key: lock, Value: []byte("yes")})
				return nil
			}
			err := submit(newService(node.Node, refuseIfLocked).Session(auth.Operator()))
			table, _ := node.FSM().State().Table("t")
			if value, _ := table.Get([]byte("a")); !errors.Is(err, errLocked) || string(value) != "x@y.org" {
				t.Fatalf("%s with a lock in %s: got %v, and the entry is %q", name, locked, err, value)
			}
			opstest.Execute(t, node, &tables.WriteEntry{Table: locked, Key: lock})
		}
	}
}

// TestSubmit_LimitHoldsAcrossNodes ensures that writers on different nodes together cannot exceed a limit that a guard sets.
func TestSubmit_LimitHoldsAcrossNodes(t *testing.T) {
	t.Parallel()
	const limit = 10
	errFull := errors.New("the table is full")
	limitEntries := func(r *inspection) error {
		return r.eachTable(func(table *tables.TableChange) error {
			added := changeset.Count(table.Changes()).Added
			if r.plan.Read(table.Name).Len()+added > limit {
				return errFull
			}
			return nil
		})
	}
	nodes := clustertest.New(t, 2).Nodes
	nodes[0].Create("t")
	nodes[0].Create("u")

	var accepted atomic.Int32
	var writers sync.WaitGroup
	for i := range 3 * limit {
		session := newService(nodes[i%2].Node, limitEntries).Session(auth.Operator())
		key, value := fmt.Appendf(nil, "key%d", i), []byte("v")
		writers.Go(func() {
			// All writers depend on the whole table, so some are told to try again.
			var op tables.Operation
			err := opresult.ErrContended
			for errors.Is(err, opresult.ErrContended) && t.Context().Err() == nil {
				op = []tables.Operation{
					&tables.WriteEntry{Table: "t", Key: key, Value: value},
					&tables.EditEntries{Edits: []tables.Edit{{Table: "t", Key: key, Value: value}, {Table: "u", Key: key, Value: value}}},
					&tables.ImportTable{Table: "t", Options: tables.ImportOptions{Merge: true}, Entries: opstest.Pairs(string(key), "v")},
				}[i%3]
				_, err = session.Submit(t.Context(), op, WriteOptions{})
			}
			if err == nil {
				accepted.Add(1)
			} else if !errors.Is(err, errFull) {
				t.Errorf("%T: %v", op, err)
			}
		})
	}
	writers.Wait()
	if err := nodes[0].Barrier(t.Context()); err != nil {
		t.Fatal(err)
	}
	if table, _ := nodes[0].FSM().State().Table("t"); table.Len() != limit || accepted.Load() != limit {
		t.Errorf("%d writes were accepted and the table has %d entries, want %d", accepted.Load(), table.Len(), limit)
	}
}

// TestSubmit_DryRun ensures that a dry run reports the changes and a guard's refusal, and commits nothing.
func TestSubmit_DryRun(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	errNo := errors.New("no")
	session := newService(node.Node, func(*inspection) error { return errNo }).Session(auth.Operator())
	before := node.FSM().State().Tables()

	edits := []tables.Edit{{Table: "t", Key: []byte("a")}, {Table: "t", Key: []byte("c"), Value: []byte("4")}}
	result, err := session.Submit(t.Context(), &tables.EditEntries{Edits: edits}, WriteOptions{DryRun: true})
	if err != nil || !errors.Is(result.Refusal, errNo) {
		t.Fatalf("got the refusal %v and the error %v", result.Refusal, err)
	}
	var preview []string
	for table, change := range result.Preview {
		preview = append(preview, fmt.Sprintf("%s %s: %s>%s", table, change.Key, change.Old, change.New))
	}
	if got := strings.Join(preview, ", "); got != "t a: 1>, t c: >4" {
		t.Errorf("the preview is %s", got)
	}
	if after := node.FSM().State().Tables(); !reflect.DeepEqual(after, before) {
		t.Errorf("the tables have changed from %v to %v", before, after)
	}
}

// TestSubmit_OlderNodes ensures that changes whose guards pin nothing still work while nodes of a lower command level are in the cluster.
func TestSubmit_OlderNodes(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, func(cfg *cluster.Config) {
		cfg.LevelOf = func(command []byte) int {
			level := fsm.CommandLevel(command)
			if level > 3 {
				t.Errorf("a command has level %d", level)
			}
			return level
		}
	})
	session := newService(node.Node).Session(auth.Operator())
	reset := func() { opstest.Fill(t, node, opstest.Pairs("a", "1", "b", "2", "ba", "3")) }
	for name := range everyChange(t, node) {
		reset()
		if err := everyChange(t, node)[name](session); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// TestSession_ChecksRightsItself ensures that the service refuses callers without the help of a front end: the zero Caller can
// do nothing, and a token for reading, or for other tables or domains, cannot change the entry.
func TestSession_ChecksRightsItself(t *testing.T) {
	t.Parallel()
	node := opstest.NewNode(t, nil)
	s := newService(node.Node)
	callers := map[string]auth.Caller{"anonymous": {}}
	for _, token := range []api.Token{
		{Name: "reader", Admin: true},
		{Name: "other-table", Write: true, Tables: []string{"u"}},
		{Name: "other-domain", Write: true, Domains: []string{"example.com"}},
	} {
		secret, err := s.Session(auth.Operator()).CreateToken(t.Context(), token)
		if err != nil {
			t.Fatal(err)
		}
		if callers[token.Name], err = s.Authenticate(t.Context(), secret); err != nil {
			t.Fatal(err)
		}
	}

	changes := everyChange(t, node)
	before := node.FSM().State().Tables()
	for who, caller := range callers {
		for name, submit := range changes {
			err := submit(s.Session(caller))
			// These two only look at what the caller may see, so they succeed without finding anything to change.
			findsNothing := name == "replace" && caller.IsRestricted() || name == "restore" && caller.HasDomains()
			if refused := api.HasKind(err, api.Denied) || api.HasKind(err, api.NoToken); refused == findsNothing {
				t.Errorf("%s as %s: %v", name, who, err)
			}
		}
	}
	if after := node.FSM().State().Tables(); !reflect.DeepEqual(after, before) {
		t.Errorf("the tables have changed from %v to %v", before, after)
	}

	// Every method that can fail must fail for the zero Caller, including those that are added later.
	anonymous := reflect.ValueOf(s.Session(auth.Caller{}))
	for method, call := range anonymous.Methods() {
		last := method.Type.NumOut() - 1
		if method.Type.Out(last) != reflect.TypeFor[error]() {
			continue
		}
		var args []reflect.Value
		for param := range call.Type().Ins() {
			args = append(args, plausibleArgument(t.Context(), param))
		}
		err, _ := call.Call(args)[last].Interface().(error)
		if !api.HasKind(err, api.NoToken) {
			t.Errorf("%s as the zero Caller: %v", method.Name, err)
		}
	}
}

// plausibleArgument returns a value of a type that gets a call past the checks of its arguments.
func plausibleArgument(ctx context.Context, typ reflect.Type) reflect.Value {
	for _, value := range []any{
		ctx, "t", io.Discard, tables.Search{Text: "a"},
		Text{File: tablefile.File{Content: &dict.Source{}}}, &tables.WriteEntry{Table: "t"},
	} {
		if reflect.TypeOf(value).AssignableTo(typ) {
			return reflect.ValueOf(value)
		}
	}
	return reflect.Zero(typ)
}
