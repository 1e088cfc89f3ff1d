package upgrade

import (
	"bytes"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict"
	"postraft/fsm"
)

// TestSnapshotExport_Releases ensures that the snapshot file of each release is exported as that release has exported its tables.
func TestSnapshotExport_Releases(t *testing.T) {
	t.Parallel()
	backups, err := filepath.Glob("testdata/*/snapshot")
	if err != nil || len(backups) == 0 {
		t.Fatal("no snapshot files of earlier releases", err)
	}
	offline := clitest.NewCLI(t, t.TempDir())
	for _, backup := range backups {
		if err := fsm.VerifySnapshot(bytes.NewReader(clitest.ReadFile(t, backup))); err != nil {
			t.Errorf("%s: %v", backup, err)
		}

		// The recording has a line "== NAME" before the export of each table.
		recording := string(clitest.ReadFile(t, filepath.Join(filepath.Dir(backup), "tables")))
		for _, section := range strings.Split(recording, "== ")[1:] {
			table, want, _ := strings.Cut(section, "\n")
			if dict.IsReserved(table) {
				continue
			}
			if want == "" {
				want = "# no entries\n" // The first release printed nothing for an empty table.
			}
			if got := offline.OK("snapshot", "export", backup, table); got != want {
				t.Errorf("%s, table %s:\n%s\nwant\n%s", backup, table, got, want)
			}
		}
	}
}
