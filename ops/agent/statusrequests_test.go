package agent

import (
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/proxy/proxystats"
)

// TestRequestsSince ensures that an edit hides only the requests that were before it, and leaves the statistics alone.
func TestRequestsSince(t *testing.T) {
	second := time.Unix(1_000_000, 0)
	edit := second.Add(500 * time.Millisecond)
	counts := proxystats.Counts{
		Denials: []proxystats.Denial{{Reason: "before", Last: second}, {Reason: "after", Last: edit.Add(time.Millisecond)}},
		Services: []proxystats.ServiceCounts{{
			Tables: []proxystats.TableCounts{{Name: "before", Asked: second}, {Name: "after", Asked: edit.Add(time.Millisecond)}},
		}},
	}
	got := requestsSince(counts, edit)
	tables := got.Services[0].Tables
	if len(got.Denials) != 1 || got.Denials[0].Reason != "after" || len(tables) != 1 || tables[0].Name != "after" {
		t.Errorf("got %+v", got)
	}
	if counts.Denials[0].Reason != "before" || counts.Services[0].Tables[0].Name != "before" {
		t.Errorf("the statistics have become %+v", counts)
	}
}

// TestSeparateTypos ensures that a denial is only a note if nothing suggests that a daemon needs its table.
func TestSeparateTypos(t *testing.T) {
	now := time.Now()
	yesterday := now.Add(-24 * time.Hour)
	denials := []proxystats.Denial{
		{Table: "raft:typo", First: now, Last: now},
		{Table: "raft:typed-twice", First: now.Add(-3 * time.Second), Last: now},
		{Table: "raft:old-typo", First: yesterday, Last: yesterday},
		{Table: "raft:configured", Instance: "/etc/postfix", First: now, Last: now},
		{Table: "raft:recurring", First: now.Add(-time.Minute), Last: now},
	}
	mayNeedTable := func(configDir, table string) bool { return configDir == "/etc/postfix" && table == "raft:configured" }

	serious, notes := separateTypos(denials, mayNeedTable)
	if !slices.Equal(serious, denials[3:]) {
		t.Errorf("the serious denials are %+v", serious)
	}
	if len(notes) != 2 || !strings.Contains(notes[0], "proxy:raft:typo") || !strings.Contains(notes[1], "proxy:raft:typed-twice") {
		t.Errorf("the notes are %q", notes)
	}
}
