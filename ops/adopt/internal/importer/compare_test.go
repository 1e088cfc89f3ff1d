package importer

import (
	"fmt"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// fill replaces the entries of a hash table.
func fill(t *testing.T, agent *client.Client, table string, keysAndValues ...string) {
	t.Helper()
	_, err := agent.Import(t.Context(), table, tables.ImportOptions{Type: dict.TypeHash, Force: true}, opstest.Pairs(keysAndValues...))
	adopttest.Must(t, err)
}

// entriesOf returns the entries of a table, as in "a=1 b=2".
func entriesOf(t *testing.T, agent *client.Client, table string) string {
	t.Helper()
	var entries []string
	adopttest.Must(t, agent.Entries(t.Context(), table, nil, func(key, value []byte) error {
		entries = append(entries, fmt.Sprintf("%s=%s", key, value))
		return nil
	}))
	return strings.Join(entries, " ")
}

// TestImport_FurtherRelay ensures that neither a file nor its raft table loses an entry, unless the operator has chosen that.
func TestImport_FurtherRelay(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	for name, test := range map[string]struct {
		inFile    string
		options   plan.Options
		wantError string
		want      string
	}{
		"equal":    {inFile: "new", want: "ann=new"},
		"outdated": {inFile: "old", want: "ann=new"},
		"own":      {inFile: "own", want: "ann=new", wantError: `"ann" has "own" here, "new" in the cluster`},
		"kept":     {inFile: "own", options: plan.Options{Keep: true}, want: "ann=new"},
		"replaced": {inFile: "old", options: plan.Options{Replace: true}, want: "ann=old"},
	} {
		fill(t, agent, name, "ann", "old")
		fill(t, agent, name, "ann", "new")
		p := mustPlan(t, test.options, "virtual_alias_maps = hash:/"+name)
		p.Tables[0].Source = &load.Source{Type: dict.TypeHash, All: opstest.Pairs("ann", test.inFile)}
		adopttest.Must(t, Compare(t.Context(), p, agent))
		if state := p.Tables[0].State; (state == plan.Equal) != (test.inFile == "new") {
			t.Errorf("%s: the state is %q", name, state)
		}
		adopttest.WantError(t, name, Import(t.Context(), p, agent), test.wantError)
		if got := entriesOf(t, agent, name); got != test.want {
			t.Errorf("%s: the raft table has %s", name, got)
		}
	}

	p := mustPlan(t, plan.Options{Replace: true}, "virtual_alias_maps = regexp:/equal")
	adopttest.Must(t, Compare(t.Context(), p, agent))
	adopttest.WantError(t, "another type", Import(t.Context(), p, agent), "different type")
}

// TestImport_KeptForward ensures that a forward which a revert has written into a file is no conflict, and still expires afterwards.
func TestImport_KeptForward(t *testing.T) {
	t.Parallel()
	const byRevert = "left in May; temporary until 2027-04-05 14:32 UTC; delete it then"
	agent := adopttest.Agent(t)
	for name, test := range map[string]struct {
		inFile, comment string
		hasEnded        bool
		wantError       string
	}{
		"kept":      {inFile: "eve", comment: byRevert},
		"ended":     {inFile: "eve", comment: byRevert, hasEnded: true},
		"edited":    {inFile: "kim", comment: byRevert, wantError: `"bob" has "kim" here`},
		"permanent": {inFile: "eve", comment: "left in May", wantError: `"bob" has "eve" here`},
	} {
		fill(t, agent, name, "ann", "a")
		adopttest.Must(t, agent.PutWithDetails(t.Context(), name, []byte("bob"), []byte("eve"), api.EntryDetails{Expires: "90d"}, false))
		if test.hasEnded {
			_, err := agent.DeleteTemporary(t.Context(), name, []byte("bob"), false)
			adopttest.Must(t, err)
		}
		p := mustPlan(t, plan.Options{}, "virtual_alias_maps = hash:/"+name)
		p.Tables[0].Source = &load.Source{
			Type:     dict.TypeHash,
			All:      opstest.Pairs("ann", "a", "bob", test.inFile),
			Comments: []dict.Annotation{{Key: []byte("bob"), Note: test.comment}},
		}
		adopttest.Must(t, Compare(t.Context(), p, agent))
		adopttest.WantError(t, name, Import(t.Context(), p, agent), test.wantError)

		bob, err := agent.Get(t.Context(), name, []byte("bob"), true, true)
		adopttest.Must(t, err)
		if bob.Found == test.hasEnded || bob.Permanent != "" || bob.Found && bob.Expires.IsZero() {
			t.Errorf("%s: the raft table has %+v", name, bob)
		}
	}
}

// TestImport_OtherComments ensures that only the rules of a pattern table can conflict, and that the raft table keeps its comments.
func TestImport_OtherComments(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	for _, test := range []struct{ text, wantError string }{
		{text: "# mx1\n/a/ OK\n/b/ REJECT\n"},
		{text: "# mx2\n# Ansible managed\n/a/ OK\n\n  # why\n/b/ REJECT\n"},
		{text: "# mx3\n/b/ REJECT\n/a/ OK\n", wantError: "different entries"},
	} {
		p := mustPlan(t, plan.Options{}, "smtpd_sender_restrictions = check_sender_access regexp:/senders")
		p.Tables[0].Source = &load.Source{Type: "regexp", All: pattern.Entries([]byte(test.text))}
		adopttest.Must(t, Compare(t.Context(), p, agent))
		adopttest.WantError(t, test.text, Import(t.Context(), p, agent), test.wantError)
		adopttest.WantEqual(t, "the raft table", entriesOf(t, agent, "senders"), "00000001=# mx1 00000002=/a/ OK 00000003=/b/ REJECT")
	}
}

// TestCompare_OwnPasswords ensures that a relay with other passwords than the cluster keeps them local, unless the operator names the table.
func TestCompare_OwnPasswords(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	fill(t, agent, "accounts", "[relay]", "mx1:secret")
	for wantError, options := range map[string]plan.Options{"": {}, "different entries": {Only: []string{"accounts"}}} {
		p := mustPlan(t, options, "smtp_sasl_password_maps = hash:/accounts")
		p.Tables[0].Source = &load.Source{Type: dict.TypeHash, All: opstest.Pairs("[relay]", "mx2:secret")}
		adopttest.Must(t, Compare(t.Context(), p, agent))
		adopttest.WantError(t, "the import", Import(t.Context(), p, agent), wantError)
		adopttest.WantEqual(t, "the raft table", entriesOf(t, agent, "accounts"), "[relay]=mx1:secret")
	}
}

// TestImport_Cache ensures that the first relay creates a shared cache with both limits, and that the second one accepts it.
func TestImport_Cache(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	for range 2 {
		p := mustPlan(t, plan.Options{Caches: true}, "address_verify_map = btree:/cache")
		adopttest.Must(t, Compare(t.Context(), p, agent))
		adopttest.Must(t, Import(t.Context(), p, agent))
	}
	if info, err := agent.Table(t.Context(), "cache"); err != nil || info.Settings.ExpireAfter != 92*dict.Day || info.Settings.MaxEntries == 0 {
		t.Errorf("the cache is %+v, %v", info, err)
	}
}

// TestRecordFiles ensures that the operator learns which files the agent does not watch.
func TestRecordFiles(t *testing.T) {
	p := mustPlan(t, plan.Options{}, "virtual_alias_maps = hash:/watched hash:/closed")
	for _, table := range p.Tables {
		table.Source = &load.Source{Kind: load.SourceText, All: opstest.Pairs()}
	}
	RecordFiles(t.Context(), p, adopttest.ScriptedAgent(t, func(string) any { return map[string]string{"closed": "permission denied"} }))
	adopttest.WantLines(t, "watched", p.Tables[0].Notes)
	adopttest.WantLines(t, "closed", p.Tables[1].Notes, "permission denied")
}

// TestRecordWatchedFiles ensures that a file which is to be watched is recorded only after the agent has got access to it.
func TestRecordWatchedFiles(t *testing.T) {
	p := mustPlan(t, plan.Options{}, "virtual_alias_maps = hash:/closed")
	p.Options.Apply = true
	p.Options.Watch = []string{"closed"}
	p.Tables[0].Source = &load.Source{Kind: load.SourceText, All: opstest.Pairs()}
	agent := adopttest.ScriptedAgent(t, func(string) any { return map[string]string{"closed": "permission denied"} })
	RecordFiles(t.Context(), p, agent)
	adopttest.WantLines(t, "before", p.Tables[0].Notes)
	RecordWatchedFiles(t.Context(), p, agent)
	adopttest.WantLines(t, "afterwards", p.Tables[0].Notes, "permission denied")
}
