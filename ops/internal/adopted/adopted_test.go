package adopted

import (
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/internal/opstest"
)

// TestTracker ensures that a warning lasts exactly as long as a file has changes that its table lacks, even across a restart.
func TestTracker(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	digest := func(keysAndValues ...string) string { return packed.DigestOf(opstest.Pairs(keysAndValues...)).String() }
	table, isManaged := digest("a", "1"), false
	config := Config{
		StateFile:   filepath.Join(dir, "state"),
		Logger:      slog.New(slog.DiscardHandler),
		TableDigest: func(string) string { return table },
		IsManaged:   func(api.AdoptedFile) bool { return isManaged },
	}
	tracker := Open(config)

	path := filepath.Join(dir, "mailing lists")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(when, want string) {
		t.Helper()
		tracker.Check(t.Context())
		got := api.JoinWarnings(tracker.Warnings())
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%s: %q, want %q", when, got, want)
		}
	}
	record := func(file api.AdoptedFile) {
		failures, err := tracker.Record([]api.AdoptedFile{file, {Table: "unseen", Path: filepath.Join(dir, "none")}})
		if err != nil || len(failures) != 1 || failures["unseen"] == "" {
			t.Fatal(failures, err)
		}
	}

	write("a: 1\n")
	record(api.AdoptedFile{Table: "t", Path: path, Type: dict.TypeAliases, Digest: table})
	write("# generated again\na: 1\n")
	expect("after a new comment", "")
	table = digest("a", "1", "put", "2")
	expect("after a change of the table", "")

	line := "watch_file = {aliases:t=" + path + "}"
	write("a: 1\nb: 2\n")
	expect("after a new entry", line)
	tracker = Open(config)
	expect("after a restart", line)
	isManaged = true
	expect("with watch_file", "")
	isManaged = false

	table = digest("a", "1", "b", "2")
	expect("after an import", "")
	table = digest("a", "1")
	expect("after the next change of the table", "")
	write("c: 3\n")
	expect("after the next change of the file", line)
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	expect("without the file", "")

	write("\x00database")
	record(api.AdoptedFile{Table: "t", Path: path, Type: dict.TypeHash, Digest: table, Database: "hash:/lists"})
	expect("with a database", "")
	write("\x00larger database")
	expect("after a change of the database", "postmap -s hash:/lists | postraft table import t -")
	table = digest("d", "4")
	expect("after an import of the database", "")
}
