package sources

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// TestSource_RebuiltCluster ensures that a table does not freeze unnoticed in a cluster that was rebuilt without its source.
func TestSource_RebuiltCluster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	dir := kit.ShortDir(t)
	lost := clitest.StartAgent(t, "--source", "s={command:/bin/echo k v}", "--snapshot-dir", dir, "--snapshot-every", "1s")
	lost.Finds("s", "k", "v")
	lost.OK("table", "create", "plain")
	backup := filepath.Join(dir, "backup")
	lost.OK("snapshot", "save", backup)

	const advice = "postraft source forget s"
	rebuilt := clitest.StartAgent(t)
	restoresSilently := func(flags ...string) {
		t.Helper()
		r := rebuilt.Run(append([]string{"snapshot", "restore", backup}, flags...)...)
		if r.Code != 0 || strings.Contains(r.Err+rebuilt.OK("status"), advice) {
			t.Fatalf("a restore with %q fails or misses the source: %+v", flags, r)
		}
	}
	dryRun := rebuilt.Run("snapshot", "restore", backup, "--dry-run")
	if !strings.Contains(dryRun.Err, advice) || strings.Contains(rebuilt.OK("status"), advice) {
		t.Fatalf("the dry run does not warn of the missing source, or registers it: %+v", dryRun)
	}
	restoresSilently("--table", "plain")

	if r := rebuilt.Run("snapshot", "restore", backup); r.Code != 0 || !strings.Contains(r.Err, advice) {
		t.Fatalf("the restore does not warn of the missing source: %+v", r)
	}
	testkit.Eventually(t, "the table is stale", func() error {
		if out := rebuilt.OK("status"); !strings.Contains(out, "table s is stale") {
			return errors.New(out)
		}
		return nil
	})

	// A source that was ended on purpose does not return with an older file.
	rebuilt.OK("source", "forget", "s")
	restoresSilently("--dry-run")
	restoresSilently()

	testkit.Eventually(t, "an automatic snapshot file is saved", func() error {
		files, _ := filepath.Glob(filepath.Join(dir, "*.snapshot"))
		if len(files) == 0 {
			return errors.New("no file was saved")
		}
		backup = files[0]
		return nil
	})
	if r := clitest.StartAgent(t).Run("snapshot", "restore", backup); !strings.Contains(r.Err, advice) {
		t.Errorf("the restore of an automatic file does not warn of the missing source: %+v", r)
	}
}

// TestFallback_RebuiltCluster ensures that a restore has one short warning for all tables, and that the migration of the rebuilt relay
// leaves none of the old copies, whose names depend on the server's address.
func TestFallback_RebuiltCluster(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	lost := startSQLRelay(t)
	lost.Adopt()
	backup := lost.Agent.Path("backup")
	lost.Agent.Must("", "snapshot", "save", backup)

	rebuilt := startSQLRelay(t)
	for line := range strings.Lines(rebuilt.Agent.Must("", "snapshot", "restore", backup)) {
		if strings.Contains(line, "warning") && (len(line) > 400 || !strings.Contains(line, "postraft adopt --apply --keep")) {
			t.Errorf("the warning is long, or lacks the next step: %s", line)
		}
	}
	if out, _ := rebuilt.Agent.Command("", "status", "--check"); !strings.HasPrefix(out, "1 problem") {
		t.Errorf("five lost sources are not one problem:\n%s", out)
	}

	rebuilt.Adopt("--keep")
	rebuilt.Agent.AwaitStatus("only the new copies", func(status api.Status) error {
		if len(status.Tables) != len(status.Fallbacks) || len(status.Warnings) > 0 {
			return fmt.Errorf("%d tables, %d copies, warnings %q", len(status.Tables), len(status.Fallbacks), status.Warnings)
		}
		return nil
	})
}

// TestFallback_RestoreInOutage ensures that the restore of an older snapshot leaves the copies alone. Neither a sync nor an undo could bring
// their newer answers back while the server is down.
func TestFallback_RestoreInOutage(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := startSQLRelay(t)
	r.Adopt()
	backup := r.Agent.Path("backup")
	r.Agent.Must("", "snapshot", "save", backup)

	r.sql.Exec("INSERT INTO zone (id, name, is_on) VALUES (9, 'new.example', 1)", "INSERT INTO box VALUES ('fay@new.example', 'x', 1)")
	status := r.Agent.AwaitStatus("the copies", func(status api.Status) error {
		if len(status.Fallbacks) == 0 {
			return errors.New("there are none")
		}
		return nil
	})
	r.Agent.Must("", "source", "sync", status.Fallbacks[0].Copy)
	r.server.Kill()
	r.Agent.Must("", "snapshot", "restore", backup, "--yes")
	testkit.Eventually(t, "the new mailbox is accepted", func() error { return r.send("fay@new.example", "250") })
}
