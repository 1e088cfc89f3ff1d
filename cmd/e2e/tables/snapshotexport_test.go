package tables

import (
	"bytes"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict"
	"postraft/fsm"
)

// saveVariedTables starts an agent with every kind of table and entry, and returns the path of its snapshot file.
func saveVariedTables(t *testing.T) (n *clitest.Node, backup string) {
	n = clitest.StartAgent(t)
	n.RunIn("info@example.com alice, bob\njörg@example.com carol\n@example.net @example.com\n", "table", "import", "virtual", "-")
	n.OK("put", "virtual", "sales@example.com", "carol", "--note", "ticket 7")
	n.OK("put", "virtual", "sales@example.com", "dora", "--expires", "30d")
	n.RunIn("# ours\n192.0.2.0/24 OK\n", "table", "import", "--type", "cidr", "clients", "-")
	n.OK("put", "clients", "198.51.100.0/24", "REJECT", "--note", "listed")
	n.OK("put", "clients", "203.0.113.9", "REJECT", "--expires", "30d")
	n.RunIn("/^x/ REJECT\n", "table", "import", "--type", "pcre", "senders", "-")
	n.OK("table", "create", "empty.pcre") // A hash table of this name needs a CSV file.
	n.OK("table", "create", "cache", "--expire-after", "1000h")
	n.OK("put", "cache", "192.0.2.1", "seen")
	n.OK("token", "create", "desk")

	backup = filepath.Join(t.TempDir(), "backup")
	n.OK("snapshot", "save", backup)
	return n, backup
}

// exportedFiles returns the content of each file in a directory, by name.
func exportedFiles(t *testing.T, dir string) map[string]string {
	entries, err := os.ReadDir(dir)
	kit.Must(t, err)
	files := map[string]string{}
	for _, entry := range entries {
		files[entry.Name()] = string(clitest.ReadFile(t, filepath.Join(dir, entry.Name())))
	}
	return files
}

// TestSnapshotExport_EqualsTableExport ensures that both commands write the same bytes in every format, and that the files from a
// backup are private.
func TestSnapshotExport_EqualsTableExport(t *testing.T) {
	t.Parallel()
	n, backup := saveVariedTables(t)
	offline := clitest.NewCLI(t, t.TempDir())

	for _, table := range []string{"virtual", "proxy:raft:virtual", "clients", "senders", "empty.pcre", "cache"} {
		for _, flags := range [][]string{nil, {"--notes"}, {"--format", "csv"}, {"--format", "csv", "--separator", "tab"}, {"--separator", "pipe"}} {
			want := n.Run(append([]string{"table", "export", table}, flags...)...)
			got := offline.Run(append([]string{"snapshot", "export", backup, table}, flags...)...)
			if got.Out != want.Out || got.Code != want.Code {
				t.Errorf("%s %v: got %+v, want %+v", table, flags, got, want)
			}
		}
	}
	piped := offline.RunIn(string(clitest.ReadFile(t, backup)), "snapshot", "export", "-", "virtual")
	clitest.Has(t, piped.Out, "info@example.com\talice, bob\n")

	// The second export replaces the files of the first, which everybody can read.
	dir := t.TempDir()
	wantReport := n.OK("table", "export", "--all", dir)
	want := exportedFiles(t, dir)
	if report := offline.OK("snapshot", "export", backup, "--all", dir); report != wantReport {
		t.Errorf("--all has printed %q, want %q", report, wantReport)
	}
	if got := exportedFiles(t, dir); !maps.Equal(got, want) {
		t.Errorf("--all has written %q, want %q", got, want)
	}
	for name := range want {
		info, err := os.Stat(filepath.Join(dir, name))
		kit.Must(t, err)
		if info.Mode() != 0o600 {
			t.Errorf("%s has the mode %v", name, info.Mode())
		}
	}
}

// TestSnapshotExport_LeftOut ensures that tokens and fallback copies are never exported, and a table with a source only by name.
func TestSnapshotExport_LeftOut(t *testing.T) {
	t.Parallel()
	const fallbackCopy = "fallback.alias.3f9c01"
	n, backup := saveVariedTables(t)
	n.OK("table", "create", fallbackCopy)
	n.OK("snapshot", "save", backup)
	snapshot, err := fsm.ReadSnapshot(bytes.NewReader(clitest.ReadFile(t, backup)))
	kit.Must(t, err)
	var withSource bytes.Buffer
	sources := map[string]string{"virtual": "mysql:/etc/postraft/virtual.cf"}
	kit.Must(t, fsm.WriteSnapshotFile(&withSource, snapshot.State, snapshot.SnapshotHeader, fsm.SiteFacts{Sources: sources}))
	clitest.WriteFile(t, backup, withSource.Bytes())

	n.Fails(cli.ExitData, []string{"never exported"}, "snapshot", "export", backup, dict.TokenTable)
	n.Fails(cli.ExitData, []string{"never exported"}, "snapshot", "export", backup, fallbackCopy)
	n.Fails(cli.ExitData, []string{"no table virtaul", "senders, virtual"}, "snapshot", "export", backup, "virtaul")
	clitest.Has(t, n.OK("snapshot", "export", backup, "virtual"), "info@example.com")

	dir := t.TempDir()
	clitest.Has(t, n.OK("snapshot", "export", backup, "--all", dir), "left out", "cache, virtual")
	got := slices.Sorted(maps.Keys(exportedFiles(t, dir)))
	if want := []string{"clients.cidr", "empty.pcre.csv", "senders.pcre"}; !slices.Equal(got, want) {
		t.Errorf("--all has written %v, want %v", got, want)
	}
}

// TestSnapshotExport_DamagedFile ensures that damage anywhere in a file, even in another table, prevents all output.
func TestSnapshotExport_DamagedFile(t *testing.T) {
	t.Parallel()
	n, backup := saveVariedTables(t)
	intact := clitest.ReadFile(t, backup)
	dir := filepath.Join(t.TempDir(), "tables")

	for position := 0; position < len(intact); position += 53 {
		flipped := bytes.Clone(intact)
		flipped[position] ^= 1
		for _, damaged := range [][]byte{flipped, intact[:position]} {
			for _, args := range [][]string{{"cache"}, {"--all", dir}} {
				result := n.RunIn(string(damaged), append([]string{"snapshot", "export", "-"}, args...)...)
				if result.Code != cli.ExitData || result.Out != "" {
					t.Fatalf("%v with damage at byte %d: %+v", args, position, result)
				}
			}
		}
	}
	if _, err := os.Stat(dir); err == nil {
		t.Error("--all has created its directory")
	}
}
