package adopted

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// TestMonitor_DifferingFile ensures that a watched file is reported once it has differed from its table for 30 s, and only while it is watched.
func TestMonitor_DifferingFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := Open(Config{})
		wantFindings := func(want int, watchedTables ...string) {
			t.Helper()
			if findings := m.differingFileFindings(watchedTables); len(findings) != want {
				t.Errorf("got %+v, want %d findings", findings, want)
			}
		}
		m.ReportWatchedFile(WatchedFile{Table: "lists", Path: "/lists", DiffersSince: time.Now()})
		time.Sleep(29 * time.Second)
		wantFindings(0, "lists")
		time.Sleep(time.Second)
		wantFindings(1, "lists")
		wantFindings(0)

		m.ReportWatchedFile(WatchedFile{Table: "lists", Path: "/lists"})
		wantFindings(0, "lists")
	})
}

// TestMonitor_ReplacedPublisher ensures that a new host is advised to watch the file of a table that has lost its watcher.
func TestMonitor_ReplacedPublisher(t *testing.T) {
	m := Open(Config{Unwatched: func() []string { return []string{"lists", "unrelated"} }})
	found := m.peerFinding("/etc/postfix", []unsharedTable{
		{local: "hash:/virtual", raftTable: "virtual"},
		{local: "hash:/lists", raftTable: "lists"},
	})
	if !strings.Contains(found.Advice, "postraft adopt --apply --keep --watch lists --config-dir") {
		t.Errorf("the advice is: %s", found.Advice)
	}
}
