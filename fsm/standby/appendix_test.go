package standby_test

import (
	"encoding/json"
	"io"
	"os"
	"reflect"
	"strings"
	"testing"
	"time"

	"postraft/dict/fallback"
	"postraft/dict/stale"
	"postraft/fsm/internal/snapshot"
	"postraft/fsm/internal/state"
	"postraft/fsm/internal/table"
	"postraft/fsm/standby"
)

// TestSave_RulesOfLaterVersions ensures that a copy keeps the whole rule, and that its head has no field that belongs in the appendix.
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

// TestWriter_ServerSettings ensures that the base and the journal keep the originals and the deleted domains, outside the JSON value of the
// other settings.
func TestWriter_ServerSettings(t *testing.T) {
	dir := t.TempDir()
	writer := standby.NewWriter(dir)
	originals := fallback.Originals{"domains": {Name: "mysql:/etc/postfix/domains.cf", Server: "db"}}
	deleted := fallback.DeletedDomains{"domains": {"gone.test": time.Unix(1_000_000, 0).UTC()}}
	for _, settings := range []standby.Settings{{Originals: originals}, {Originals: originals, DeletedDomains: deleted}, {}} {
		if err := writer.Write(&standby.Copy{Settings: settings, State: state.New(1, 1, map[string]*table.Table{})}); err != nil {
			t.Fatal(err)
		}
		loaded, err := standby.Load(dir)
		if err != nil || !reflect.DeepEqual(loaded.Settings, settings) {
			t.Fatalf("got %+v, %v, want %+v", loaded, err, settings)
		}
		if encoded, err := json.Marshal(settings); err != nil || string(encoded) != "{}" {
			t.Errorf("release 1.7 would read %s, %v", encoded, err)
		}
	}
}

// TestWriter_DomainSettings ensures that the base and the journal keep what the defer lookup needs, outside the JSON value of the other
// settings.
func TestWriter_DomainSettings(t *testing.T) {
	dir := t.TempDir()
	writer := standby.NewWriter(dir)
	rules := map[string]*stale.Rule{"/etc/postfix": {Domains: &stale.Domains{RaftPatterns: []stale.DomainPattern{{RaftTable: "domains"}}}}}
	added := stale.NewDomains{"domains": {"new.test": time.Unix(1_000_000, 0).UTC()}}
	for _, settings := range []standby.Settings{
		{Rules: rules},
		{Rules: rules, NewDomains: added},
		{Rules: map[string]*stale.Rule{"/etc/postfix": {Domains: &stale.Domains{
			Lists:        []stale.DomainList{{{RaftTable: "patterns"}, {RaftTable: "domains", DotSubdomains: true}}},
			RaftPatterns: []stale.DomainPattern{{RaftTable: "patterns"}, {RaftTable: "domains", DotSubdomains: true}},
		}}}},
		{Rules: map[string]*stale.Rule{"/etc/postfix": {Domains: &stale.Domains{}}}},
	} {
		if err := writer.Write(&standby.Copy{Settings: settings, State: state.New(1, 1, map[string]*table.Table{})}); err != nil {
			t.Fatal(err)
		}
		loaded, err := standby.Load(dir)
		if err != nil || !reflect.DeepEqual(loaded.Settings, settings) {
			t.Fatalf("got %+v, %v, want %+v", loaded, err, settings)
		}
		if encoded, err := json.Marshal(settings); err != nil || string(encoded) != `{"rules":{"/etc/postfix":{}}}` {
			t.Errorf("the previous release would read %s, %v", encoded, err)
		}
	}
}
