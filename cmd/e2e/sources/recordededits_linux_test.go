package sources

// The relay in this recording has a table "virtual" whose file has two edits that release 3.0.0 has not merged:
//
//	key                  virtual, after postmap   raft table
//	info@example.com     file@far.test            put@far.test   both sides have changed it
//	jobs@example.com     ann@far.test             -              the text had it at the migration, and its indexed file did not
//	sales@example.com    ann@far.test             ann@far.test
//
// recordedsite_linux_test.go says why it runs in /run/site.

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/ops/adopt/adoptedfile"
)

// TestRecordedEdits ensures that an upgrade merges none of those edits, that it lists their keys, and that the next edit is merged.
func TestRecordedEdits(t *testing.T) {
	t.Parallel()
	kit.NeedPostfix(t)
	clitest.OnOwnHost(t, func() {
		r := newRelayInSiteRoot(t)
		restoreSiteFiles(t, filepath.Join(releasesDir, "3.0.0", "unmerged"))
		r.MustRun("postmap", "hash:"+r.File("virtual"))
		r.restoreFileTimes()
		r.Agent.Start()
		r.Agent.AwaitReady(1)

		clitest.Has(t, r.Adopt("--repair", "--keep"), "left out 2 keys", "info@example.com", "jobs@example.com")
		clitest.Has(t, r.Agent.Must("", "merge"), "postraft put", "virtual info@example.com file@far.test", "virtual jobs@example.com ann@far.test")
		const recorded = "info@example.com\tput@far.test\nsales@example.com\tann@far.test\n"
		if entries := r.Agent.Must("", "list", "virtual"); entries != recorded {
			t.Errorf("the upgrade has changed the table to:\n%s", entries)
		}

		r.Write("virtual", r.Read("virtual")+"team@example.com ann@far.test\n")
		r.MustRun("postmap", "hash:"+r.File("virtual"))
		clitest.Has(t, r.Agent.Must("", "merge"), "1 added, 0 changed, 0 deleted", "team@example.com")
	})
}

// restoreFileTimes gives the files the modification times that the agent has recorded, because git keeps none.
func (r *mailRelay) restoreFileTimes() {
	originals, err := adoptedfile.Store(r.Agent.Path("data")).Originals()
	kit.Must(r.t, err)
	seen := originals[0].LastSeen.Stats
	kit.Must(r.t, os.Chtimes(r.File("virtual"), time.Time{}, time.Unix(0, seen.Text.Modified)))
	kit.Must(r.t, os.Chtimes(r.File("virtual.db"), time.Time{}, time.Unix(0, seen.Database.Modified)))
}
