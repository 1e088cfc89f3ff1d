package tableexport

import (
	"io"
	"os"
	"strings"
	"testing"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/base/safefile"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
)

// TestWriteDir_Exclusions ensures that an excluded table gets no file, and that the result says why.
func TestWriteDir_Exclusions(t *testing.T) {
	var infos []fsm.TableInfo
	for _, name := range []string{"lists", "logins", "mailboxes", "members", dict.TokenTable, "virtual"} {
		infos = append(infos, fsm.TableInfo{Name: name, Type: dict.TypeHash})
	}
	sources := map[string]string{"mailboxes": "mysql", "members": api.WatchedFilePrefix + "/etc/postfix/members"}
	selection, err := Select(infos, Exclusions{Sources: sources, Watched: []string{"lists"}, Passwords: []string{"logins"}})
	if err != nil {
		t.Fatal(err)
	}

	dir := t.TempDir()
	var stdout strings.Builder
	a := app.New(app.Config{Stdout: &stdout, Stderr: io.Discard})
	writeNothing := func(io.Writer, string, tablefile.Options) error { return nil }
	if err := WriteDir(a, dir, selection, safefile.Options{}, writeNothing); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(dir)
	if err != nil || len(files) != 1 || files[0].Name() != "virtual" {
		t.Errorf("the directory has %v: %v", files, err)
	}
	for _, want := range []string{"have a source: mailboxes\n", "owns them: lists, members\n", "hold passwords: logins\n"} {
		if !strings.Contains(stdout.String(), want) {
			t.Errorf("the result lacks %q:\n%s", want, &stdout)
		}
	}
}
