package standby_test

import (
	"encoding/json"
	"io"
	"os"
	"reflect"
	"strings"
	"testing"

	"postraft/dict/stale"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/standby"
)

// TestSave_RulesOfLaterVersions ensures that a copy keeps the whole rule, and that its head has no field which version 1.3 would refuse.
func TestSave_RulesOfLaterVersions(t *testing.T) {
	dir := t.TempDir()
	rules := map[string]*stale.Rule{"/etc/postfix": {
		Deciders: map[string]stale.Decider{"raft:users": {DependsOn: []string{"users"}}},
		Unlisted: &stale.Unlisted{Table: "raft:aliases"},
	}}
	saved := standby.Copy{Settings: standby.Settings{Rules: rules}, State: state.New(1, 1, map[string]*table.Table{})}
	if err := saved.Save(dir); err != nil {
		t.Fatal(err)
	}
	loaded, err := standby.Load(dir)
	if err != nil || !reflect.DeepEqual(loaded.Rules, rules) || saved.Rules["/etc/postfix"].Unlisted == nil {
		t.Fatalf("got %+v, %v", loaded, err)
	}

	file, err := os.Open(standby.Path(dir))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	in, err := snapshot.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	var head json.RawMessage
	err = in.Head(&head, func(io.Reader) {})
	if err != nil || !strings.Contains(string(head), "deciders") || strings.Contains(string(head), "unlisted") {
		t.Errorf("the head is %s, %v", head, err)
	}
}
