package diff

import (
	"path/filepath"
	"testing"

	"postraft/dict"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
)

// TestChange_TemporaryApprovals ensures that a table which is approved for the time of a migration is added to every proxy_read_maps,
// including an override in master.cf, and that a later run removes it without a trace.
func TestChange_TemporaryApprovals(t *testing.T) {
	t.Parallel()
	instance := adopttest.NewPostfix(t)
	instance.Write("master.cf", "proxymap unix - - n - - proxymap\n  -o proxy_read_maps=proxy:hash:/own\n")
	before := instance.Host().Settings

	for path, text := range filesApproving(t, before, observe.Approvals{"proxy_read_maps": {"proxy:raft:users"}}) {
		instance.Write(filepath.Base(path), string(text))
	}
	during := instance.Host().Settings
	defaultList := dict.Words(before.Value("proxy_read_maps"))
	adopttest.WantList(t, "the list in main.cf", dict.Words(during.Value("proxy_read_maps")), append(defaultList, "proxy:raft:users"))
	adopttest.WantEqual(t, "the list in master.cf", during.Value("proxymap/unix/proxy_read_maps"), "proxy:hash:/own,proxy:raft:users")

	after := filesApproving(t, during, observe.Approvals{})
	original := rollout.Files{before.Path("main.cf"): before.MainCF, before.Path("master.cf"): before.MasterCF}
	if !after.Equal(original) {
		t.Errorf("the files after the removal:\n got %q\nwant %q", after, original)
	}
}

// TestChange_ApprovalFirst ensures that a table is approved before any parameter names it.
func TestChange_ApprovalFirst(t *testing.T) {
	observed := adopttest.Settings(t, "transport_maps = hash:/routes")
	change := &Change{Tables: []Edit{writeMainCFLine("transport_maps", "proxy:raft:routes")}}

	change.appendToList(observed, approvalLists(observed)[0], []string{"proxy:raft:routes"})

	adopttest.WantEqual(t, "the first edit", change.Tables[0].Target, "proxy_read_maps")
}

// filesApproving returns the observed main.cf and master.cf with exactly these temporary approvals, and no other change.
func filesApproving(t *testing.T, observed *observe.Settings, temporary observe.Approvals) rollout.Files {
	t.Helper()
	var noEdits []Edit
	change := &Change{Record: &migration.Record{}}
	files, err := change.FilesAfter(t.Context(), observed, noEdits, temporary)
	adopttest.Must(t, err)
	return files
}
