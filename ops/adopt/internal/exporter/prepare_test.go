package exporter

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
)

// TestExport_FilesInUse ensures that a file which Postfix reads at present loses no entry, and that no holiday forward becomes permanent.
func TestExport_FilesInUse(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	importTable(t, agent, map[string]string{"ann": "shared"})
	adopttest.Must(t, agent.PutWithDetails(t.Context(), "t", []byte("bob"), []byte("bob, ann"), api.EntryDetails{Expires: "1d"}, true))
	for name, test := range map[string]struct {
		param    string // names the file
		wantFile string
		want     string
	}{
		"unused":                 {param: "proxy_read_maps", wantFile: "file", want: "ann shared"},
		"restored by a template": {param: "virtual_alias_maps", wantFile: "file", want: "own local ann shared"},
		"local aliases":          {param: "alias_maps", wantFile: "file.raft", want: "ann shared"},
	} {
		postfix := adopttest.NewPostfix(t)
		original := "texthash:" + postfix.Write("file", "own local\n")
		host := adopttest.Host(t, "virtual_alias_maps "+original+"=t\nmigrated\n", "virtual_alias_maps = proxy:raft:t", test.param+" = "+original)
		adopttest.AddAgent(t, host)
		p, err := plan.ForRevert(host, plan.Options{})
		adopttest.Must(t, err)
		export, err := Prepare(t.Context(), p, postfix.Run, agent)
		adopttest.Must(t, err)
		adopttest.Must(t, export.Write(t.Context(), postfix.Dir))
		adopttest.Must(t, export.Verify(t.Context()))

		table := p.Tables[0]
		text, err := os.ReadFile(table.Name.Map)
		adopttest.Must(t, err)
		if filepath.Base(table.Name.Map) != test.wantFile || wordsOfEntries(string(text)) != test.want {
			t.Errorf("%s: %s has %q", name, table.Name, text)
		}
		if table.Check == nil || !table.Check.Equal() || !strings.Contains(table.Notes[0], `"bob"`) {
			t.Errorf("%s: the check is %+v, and the notes are %q", name, table.Check, table.Notes)
		}
	}
}

// wordsOfEntries returns a source text on one line, without its comments.
func wordsOfEntries(text string) string {
	var words []string
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "#") {
			words = append(words, strings.Fields(line)...)
		}
	}
	return strings.Join(words, " ")
}

// TestPrepare_Unavailable ensures that a revert stops if it lacks the entries, and reports a change that it has missed.
func TestPrepare_Unavailable(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	postfix := adopttest.NewPostfix(t)
	path := postfix.Write("file", "")
	_, err := Prepare(t.Context(), revert(t, "texthash:"+path), postfix.Run, agent)
	adopttest.WantError(t, "no table", err, "it is missing")

	importTable(t, agent, map[string]string{"ann": "1"})
	_, err = Prepare(t.Context(), revert(t, "regexp:"+path), postfix.Run, agent)
	adopttest.WantError(t, "rules", err, "different type")

	down := revert(t, "texthash:"+path)
	down.Observed.Agent.Err = errors.New("no agent")
	down.Observed.Agent.DataDir = t.TempDir()
	_, err = Prepare(t.Context(), down, postfix.Run, agent)
	adopttest.WantError(t, "no agent", err, "no usable copy")

	export, err := Prepare(t.Context(), revert(t, "texthash:"+path), postfix.Run, agent)
	adopttest.Must(t, err)
	adopttest.WantLines(t, "unchanged", export.LateChanges(t.Context(), agent))
	importTable(t, agent, map[string]string{"ann": "2"})
	adopttest.WantLines(t, "changed", export.LateChanges(t.Context(), agent), "may have changed")
}

// TestExport_BareDatabase ensures that a database without source text gets the changes, but no text.
func TestExport_BareDatabase(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	postfix := adopttest.NewPostfix(t)
	path := postfix.Write("file", "ann 1\n")
	postfix.Postmap("hash:" + path)
	adopttest.Must(t, os.Remove(path))
	for _, want := range []string{"1", "2"} {
		importTable(t, agent, map[string]string{"ann": want})
		export, err := Prepare(t.Context(), revert(t, "hash:"+path), postfix.Run, agent)
		adopttest.Must(t, err)
		adopttest.Must(t, export.Write(t.Context(), postfix.Dir))

		value, _, err := postfix.Run.Lookup(t.Context(), "hash:"+path, "ann")
		adopttest.Must(t, err)
		adopttest.WantEqual(t, "the value", value, want)
		if _, err := os.Stat(path); !errors.Is(err, os.ErrNotExist) {
			t.Errorf("the value %s: there is a text, %v", want, err)
		}
	}
}

// TestExport_WatchedFile ensures that a watched file does not get back the entries whose deletion the agent has refused, and that it gets
// the changes which were made in the cluster after its last import.
func TestExport_WatchedFile(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	inTable := map[string]string{"a": "1", "b": "1", "c": "1"}
	importTable(t, agent, inTable)
	for name, test := range map[string]struct {
		imported map[string]string
		want     string
	}{
		"refused":  {imported: inTable, want: "a 1"},
		"imported": {imported: map[string]string{"a": "1"}, want: "a 1 b 1 c 1"},
	} {
		postfix := adopttest.NewPostfix(t)
		path := postfix.Write("file", "a 1\n")
		p := revert(t, "texthash:"+path)
		adopttest.AddAgent(t, p.Observed)
		p.Observed.Files[p.Observed.Agent.AdoptFile] = []byte("watch_file = t=" + path + "\n")
		digestPath := adoptedfile.Store(p.Observed.Agent.DataDir).ImportedDigestPath("t")
		adopttest.Must(t, os.WriteFile(digestPath, []byte(tableOf(test.imported).Digest().String()), 0o600))

		export, err := Prepare(t.Context(), p, postfix.Run, agent)
		adopttest.Must(t, err)
		adopttest.Must(t, export.Write(t.Context(), postfix.Dir))
		text, err := os.ReadFile(path)
		adopttest.Must(t, err)
		adopttest.WantEqual(t, name, wordsOfEntries(string(text)), test.want)
	}
}
