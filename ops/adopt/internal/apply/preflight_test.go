package apply

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/diff"
)

// These tests cover the checks that refuse a migration before it imports or changes anything.

// TestLockDirectory ensures that two migrations of one instance exclude each other.
func TestLockDirectory(t *testing.T) {
	dir := t.TempDir()
	first, err := lockDirectory(dir)
	adopttest.Must(t, err)
	defer first.Close()

	_, err = lockDirectory(dir)
	adopttest.WantFailure(t, err, "another postraft adopt --apply is working on "+dir+"; wait until it has finished")
}

// TestPreflight ensures that a migration needs the program postraft_proxymap, and every raft table that main.cf already names.
func TestPreflight(t *testing.T) {
	installed := t.TempDir()
	adopttest.Must(t, os.WriteFile(filepath.Join(installed, "postraft_proxymap"), nil, 0o755))

	t.Run("nothing is missing", func(t *testing.T) {
		adopttest.Must(t, preflightWith(t, "daemon_directory = "+installed, "transport_maps = proxy:raft:existing"))
	})
	t.Run("a raft table is missing", func(t *testing.T) {
		err := preflightWith(t, "daemon_directory = "+installed, "transport_maps = proxy:raft:gone")
		adopttest.WantFailure(t, err, "transport_maps needs the raft table gone, which does not exist; "+
			"nothing was changed; restore it from a snapshot, or create it with postraft table import")
	})
	t.Run("the program is missing", func(t *testing.T) {
		empty := t.TempDir()
		err := preflightWith(t, "daemon_directory = "+empty)
		adopttest.WantFailure(t, err, "the front end "+empty+"/postraft_proxymap is missing; "+
			"nothing was changed; install it with the package or make install")
	})
}

// preflightWith runs PreflightMigration for a main.cf with these lines and one table to migrate. The agent has only the raft table "existing".
func preflightWith(t *testing.T, mainCF ...string) error {
	t.Helper()
	p := planFor(t, append(mainCF, "virtual_alias_maps = hash:/virtual")...)
	steps, err := diff.ByHand(t.Context(), p, p.Shared(), diff.StepsConfig{Approved: adopttest.ApproveAll})
	adopttest.Must(t, err)
	return PreflightMigration(p, steps)
}
