package service_test

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// TestRestoreSnapshot_Tokens ensures that a restore and its dry run report each token that changes, and that only an operator can undo the
// rest of such a restore.
func TestRestoreSnapshot_Tokens(t *testing.T) {
	t.Parallel()
	ctx := t.Context()
	s := newSite(t, "")
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	create := func(names ...string) {
		for _, name := range names {
			_, err := s.CreateToken(ctx, api.Token{Name: name, Admin: true})
			check(err)
		}
	}
	create("demoted", "departed", "leaked", "unchanged")
	var backup bytes.Buffer
	check(s.node.SaveSnapshot(ctx, &backup))
	check(s.RevokeToken(ctx, "departed"))
	check(s.RevokeToken(ctx, "leaked"))
	create("leaked", "recent")
	_, err := s.EditToken(ctx, "demoted", api.TokenChange{Admin: new(false)})
	check(err)
	s.must(s.write("recipients zoe@example.com OK", false))

	describe := func(token *api.Token) string {
		if token == nil {
			return "none"
		}
		return fmt.Sprintf("%s/%t%x", token.Name, token.Admin, token.Hash)
	}
	want := []string{"demoted/false demoted/true", "none departed/true", "leaked/true none", "none leaked/true", "recent/true none"}
	var restored service.Result
	for _, opts := range []service.WriteOptions{{DryRun: true}, {}} {
		restored = s.must(s.RestoreSnapshot(ctx, bytes.NewReader(backup.Bytes()), []string{dict.TokenTable, "recipients"}, opts))
		var got []string
		for _, token := range restored.Tokens {
			got = append(got, describe(token.Before)+" "+describe(token.After))
		}
		if !slices.Equal(got, want) {
			t.Errorf("dry run %t: got %q, want %q", opts.DryRun, got, want)
		}
	}

	undo := tables.UndoChange{Index: restored.Index}
	if _, err := s.as(api.Token{}).Undo(ctx, undo, service.WriteOptions{}); !api.HasKind(err, api.Denied) {
		t.Errorf("the undo with a token: got %v, want a denial", err)
	}
	undone := s.must(s.Undo(ctx, undo, service.WriteOptions{})).Undone
	if undone.Entries != 1 || !slices.Equal(undone.Skipped, []string{dict.TokenTable}) {
		t.Errorf("the undo reports %+v", undone)
	}
}

// TestRestoreSnapshot_UndoThatDrops ensures that the undo of a restore lets no token drop a table that it could not drop otherwise.
func TestRestoreSnapshot_UndoThatDrops(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	writer := s.as(api.Token{})
	var backup bytes.Buffer
	if err := s.node.SaveSnapshot(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	opstest.Alter(t, s.node, &fsm.Drop{Table: "t"})
	undo := tables.UndoChange{Index: s.must(s.RestoreSnapshot(t.Context(), &backup, nil, service.WriteOptions{})).Index}
	if _, err := writer.Undo(t.Context(), undo, service.WriteOptions{}); !api.HasKind(err, api.Denied) {
		t.Errorf("got %v, want a denial", err)
	}
	s.must(s.Undo(t.Context(), undo, service.WriteOptions{}))
}
