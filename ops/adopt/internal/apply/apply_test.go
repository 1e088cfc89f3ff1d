package apply

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/dict/tablefile"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/diff"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/adopt/internal/rollout"
	"postraft/ops/adopt/migration"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/cfedit"
)

const agentID = 4711

// TestLeftovers_Owner ensures that the operator is told to take over only the files that Postfix still needs, and never the directory
// of the mirrors, in which the next migration must be able to write.
func TestLeftovers_Owner(t *testing.T) {
	mirrors := t.TempDir()
	own, removed := filepath.Join(mirrors, "own"), filepath.Join(mirrors, "removed")
	host := adopttest.HostWithAgentUser(t, agentID,
		"header_checks = hash:"+removed+".stamp,regexp:"+removed, "body_checks = regexp:"+own)
	host.Record = migration.ParseRecord([]byte("mirror regexp:" + removed + "=t\nheader_checks regexp:/original=t\nmigrated\n"))
	for _, path := range []string{own, removed, removed + ".stamp"} {
		if err := errors.Join(os.WriteFile(path, nil, 0o644), os.Chown(path, agentID, agentID), os.Chown(mirrors, agentID, agentID)); err != nil {
			t.Fatal(err)
		}
	}
	p, err := plan.ForRevert(host, plan.Options{})
	if err != nil {
		t.Fatal(err)
	}
	silent := adopttest.Scripted(func(string, []string, string) (string, string, error) { return "", "", nil })
	notes := Leftovers(t.Context(), p, silent, diff.StepsConfig{RunDir: host.Agent.RunDir}, nil)
	if len(notes) != 1 || !strings.HasSuffix(notes[0], "chown root "+tablefile.ShellQuote(own)) {
		t.Errorf("the notes are %q", notes)
	}
}

// TestCleanupNotes ensures that the operator is told to restore the cleanup of a cache, if it is off.
func TestCleanupNotes(t *testing.T) {
	settings := adopttest.Settings(t, "postscreen_cache_cleanup_interval = 0", "address_verify_cache_cleanup_interval = 12h")
	notes := cleanupNotes(settings, "")
	if len(notes) != 1 || !strings.HasSuffix(notes[0], "postconf -X postscreen_cache_cleanup_interval") {
		t.Errorf("the notes are %q", notes)
	}
}

// TestPrepareMirrorDir ensures that the agent gets a new, an empty or its default directory, but none with files of the operator.
func TestPrepareMirrorDir(t *testing.T) {
	host := adopttest.HostWithAgentUser(t, agentID)
	relay := &Relay{Host: host}
	for _, test := range []struct {
		dir       string
		existing  string // a path below dir that exists before
		wantOwner uint32
	}{
		{dir: host.Settings.Path("new"), wantOwner: agentID},
		{dir: host.Settings.Path("empty"), existing: ".", wantOwner: agentID},
		{dir: host.Agent.MirrorDir(), existing: "file", wantOwner: agentID},
		{dir: host.Settings.Path("operator"), existing: "file", wantOwner: 0},
	} {
		if test.existing != "" {
			if err := os.MkdirAll(filepath.Join(test.dir, test.existing), 0o755); err != nil {
				t.Fatal(err)
			}
		}
		p := &plan.Plan{Baseline: baseline.Baseline{MirrorDir: test.dir}, Tables: []*plan.Table{{Mirror: "hash:" + test.dir + "/t"}}}
		err := relay.prepareMirrorDir(t.Context(), p)
		if owner, _ := ownerOf(test.dir); err != nil || owner != test.wantOwner {
			t.Errorf("%s belongs to %d, want %d: %v", test.dir, owner, test.wantOwner, err)
		}
	}
}

// TestStagesWhileRunning ensures that the old and the new table are both approved until no process can have the old one, and that
// no temporary approval is left.
func TestStagesWhileRunning(t *testing.T) {
	host := adopttest.NewPostfix(t, "alias_maps =", "virtual_alias_maps = proxy:texthash:/virtual").Host()
	p, err := plan.New(host, plan.Options{})
	if err != nil {
		t.Fatal(err)
	}
	steps, err := diff.ByHand(t.Context(), p, p.Shared(), diff.StepsConfig{Approved: adopttest.ApproveAll})
	if err != nil {
		t.Fatal(err)
	}
	relay := &Relay{Host: host, disk: rollout.NewDisk(nil)}
	stages, err := relay.stagesWhileRunning(t.Context(), relay.transitionToRaftTables(p, steps.Edits))
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, stage := range stages {
		mainCF := cfedit.ParseMain(stage.Files[host.Settings.Path("main.cf")])
		table, _ := mainCF.Value("virtual_alias_maps")
		approved, _ := mainCF.Value(catalog.TemporaryParam("proxy_read_maps"))
		got = append(got, fmt.Sprintf("uses %s, approves [%s], drains %v", table, approved, stage.Drain != nil))
	}
	const both = "proxy:static:postraft proxy:raft:virtual proxy:texthash:/virtual"
	want := []string{
		"uses proxy:texthash:/virtual, approves [" + both + "], drains false", // This stage only adds the passthrough services.
		"uses proxy:texthash:/virtual, approves [" + both + "], drains false",
		"uses proxy:raft:virtual, approves [" + both + "], drains true",
		"uses proxy:raft:virtual, approves [], drains false",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the stages are:\n%s", strings.Join(got, "\n"))
	}
}
