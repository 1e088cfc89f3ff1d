package exporter

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/ops/source"
	"postraft/ops/tables"
)

// revert plans a revert for a relay whose raft table "t" has replaced an original table.
func revert(t *testing.T, original string) *plan.Revert {
	t.Helper()
	host := adopttest.Host(t, "virtual_alias_maps "+original+"=t\n", "virtual_alias_maps = proxy:raft:t", "smtputf8_enable = yes")
	p, err := plan.ForRevert(host, plan.Options{Apply: true})
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func importTable(t *testing.T, agent *client.Client, entries map[string]string) {
	t.Helper()
	options := tables.ImportOptions{Type: dict.TypeHash, Force: true}
	if _, err := agent.Import(t.Context(), "t", options, tableOf(entries).All()); err != nil {
		t.Fatal(err)
	}
}

// TestExport_Write ensures that each kind of change reaches the text and the database, through a symbolic link, that the previous
// text is saved, and that a file without changes is not touched.
func TestExport_Write(t *testing.T) {
	t.Parallel()
	const original = "# == Staff ==\n\nzoe@x  1\nann@x  2\n"
	agent := adopttest.Agent(t)
	for name, test := range map[string]struct {
		entries map[string]string
		want    string
	}{
		"unchanged": {map[string]string{"zoe@x": "1", "ann@x": "2"}, original},
		"changed":   {map[string]string{"zoe@x": "3", "ann@x": "2"}, "# == Staff ==\n\nzoe@x  3\nann@x  2\n"},
		"added":     {map[string]string{"zoe@x": "1", "ann@x": "2", "bob@x": "3"}, original + "bob@x\t3\n"},
		"deleted":   {map[string]string{"ann@x": "2"}, "# == Staff ==\n\nann@x  2\n"},
	} {
		postfix := adopttest.NewPostfix(t)
		target := postfix.Write("target", original)
		link := filepath.Join(postfix.Dir, "virtual")
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
		postfix.Postmap("hash:" + link)
		importTable(t, agent, test.entries)

		p := revert(t, "hash:"+link)
		adopttest.AddAgent(t, p.Observed)
		digest := tableOf(map[string]string{"zoe@x": "1", "ann@x": "2"}).Digest().String()
		adopttest.TrackOriginals(t, p.Observed, adoptedfile.Original{AdoptedFile: api.AdoptedFile{Table: "t", Path: link, Digest: digest}})
		export, err := Prepare(t.Context(), p, postfix.Run, agent)
		if err != nil {
			t.Fatal(err)
		}
		if err := export.Write(t.Context(), postfix.Dir); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if text, err := os.ReadFile(target); string(text) != test.want {
			t.Errorf("%s: the file has %q, %v", name, text, err)
		}
		for _, key := range []string{"zoe@x", "ann@x", "bob@x"} {
			if value, _, err := postfix.Run.Lookup(t.Context(), "hash:"+link, key); err != nil || value != test.entries[key] {
				t.Errorf("%s: the database has %q for %s, %v", name, value, key, err)
			}
		}

		backups, _ := filepath.Glob(link + ".2*Z")
		if isWritten := len(backups) == 1; isWritten != (test.want != original) {
			t.Errorf("%s: the backups are %q", name, backups)
		}
		for _, backup := range backups {
			if text, err := os.ReadFile(backup); string(text) != original {
				t.Errorf("%s: the backup has %q, %v", name, text, err)
			}
		}
	}
}

// TestExport_SharedText ensures that a revert stops if the export of one table overwrites the text of another that was written before.
func TestExport_SharedText(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	importTable(t, agent, map[string]string{"ann": "1"})
	_, err := agent.Import(t.Context(), "u", tables.ImportOptions{Type: dict.TypeHash}, tableOf(map[string]string{"bob": "2"}).All())
	adopttest.Must(t, err)
	postfix := adopttest.NewPostfix(t)
	path := postfix.Write("shared", "old 0\n")
	postfix.Postmap("hash:" + path)
	host := adopttest.Host(t, "canonical_maps texthash:"+path+"=t\nvirtual_alias_maps hash:"+path+"=u\n",
		"canonical_maps = proxy:raft:t", "virtual_alias_maps = proxy:raft:u")
	p, err := plan.ForRevert(host, plan.Options{Apply: true})
	adopttest.Must(t, err)
	export, err := Prepare(t.Context(), p, postfix.Run, agent)
	adopttest.Must(t, err)

	adopttest.WantError(t, "the export", export.Write(t.Context(), postfix.Dir), "differs from the raft table t")
}

// TestExport_UnwritableEntry ensures that an entry which a file cannot hold stops a revert, unless it is forced.
func TestExport_UnwritableEntry(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	importTable(t, agent, map[string]string{"a": "1", "b": "two\nlines"})
	for _, isForced := range []bool{false, true} {
		postfix := adopttest.NewPostfix(t)
		p := revert(t, "hash:"+filepath.Join(postfix.Dir, "virtual"))
		p.Options.Force = isForced
		export, err := Prepare(t.Context(), p, postfix.Run, agent)
		if err != nil {
			t.Fatal(err)
		}
		err = export.Write(t.Context(), postfix.Dir)
		if (err == nil) != isForced || isForced && !strings.Contains(fmt.Sprint(p.Wanted().Warnings), `"b"`) {
			t.Errorf("forced %v: %v, warnings %q", isForced, err, p.Wanted().Warnings)
		}
	}
}

// TestPrepare_Server ensures that a revert stops at a table on a server that Postfix cannot use, and that forcing it keeps the
// agent's copy of the file.
func TestPrepare_Server(t *testing.T) {
	t.Parallel()
	agent := adopttest.Agent(t)
	importTable(t, agent, map[string]string{"ann@x": "1", "bob@x": "2"})
	file := filepath.Join(t.TempDir(), "virtual.cf")
	if err := os.WriteFile(file+source.CopySuffix, nil, 0o600); err != nil {
		t.Fatal(err)
	}

	for name, test := range map[string]struct {
		stdout, stderr string
		wantError      string
	}{
		"working":                {stdout: "ann@x\t1\nbob@x\t2\n"},
		"ahead of a dead source": {stdout: "ann@x\t3\n"},
		"refused login":          {stderr: "postmap: fatal: query error\n", wantError: "query error"},
		"wrong database":         {wantError: "finds none of 2 keys"},
	} {
		postfix := adopttest.Scripted(func(string, []string, string) (string, string, error) {
			if test.stderr != "" {
				return "", test.stderr, errors.New("exit status 1")
			}
			return test.stdout, "", nil
		})
		p := revert(t, "proxy:mysql:"+file)
		if _, err := Prepare(t.Context(), p, postfix, agent); err != nil {
			t.Fatal(err)
		}
		err := p.CheckOriginals()
		if (err == nil) != (test.wantError == "") || !strings.Contains(fmt.Sprint(err), test.wantError) {
			t.Errorf("%s: %v", name, err)
		}

		p.Options.Force = true
		isKept := p.MustKeepCFCopy(p.ObsoleteCFCopies()[0])
		if err := p.CheckOriginals(); err != nil || isKept != (test.wantError != "") {
			t.Errorf("%s, forced: %v; the copy is kept: %v", name, err, isKept)
		}
	}
}

// TestExport_LinkOfOtherUser ensures that the refusal of a link that root does not follow names the flag with which a revert goes on.
func TestExport_LinkOfOtherUser(t *testing.T) {
	t.Parallel()
	if os.Geteuid() != 0 {
		t.Skip("only root refuses the links of other users")
	}
	agent := adopttest.Agent(t)
	importTable(t, agent, map[string]string{"a": "2"})
	postfix := adopttest.NewPostfix(t)
	target := postfix.Write("virtual", "a 1\n")
	postfix.Postmap("hash:" + target)
	link := filepath.Join(postfix.Dir, "current")
	if err := errors.Join(os.Symlink(".", link), os.Lchown(link, 1, 1)); err != nil {
		t.Fatal(err)
	}
	export, err := Prepare(t.Context(), revert(t, "hash:"+link+"/virtual"), postfix.Run, agent)
	if err != nil {
		t.Fatal(err)
	}
	if err := export.Write(t.Context(), postfix.Dir); !strings.Contains(fmt.Sprint(err), "--name hash:"+target+"=t") {
		t.Errorf("got %v", err)
	}
}
