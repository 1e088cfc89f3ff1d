package api

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/dict"
)

// TestNodeWarnings ensures that each fault in the status of a node is told once, and that nothing else is.
func TestNodeWarnings(t *testing.T) {
	type status = cluster.Status
	now := time.Now()
	for i, c := range []struct {
		edit func(*status)
		want string // a regular expression for all warnings
	}{
		{func(*status) {}, ""},
		{func(s *status) { s.Leader = "" }, "no leader: .*"},
		{func(s *status) { *s = status{} }, ".* no cluster yet; .* the same secret"},
		{func(s *status) { *s = status{Rejoins: true} }, ".* discarded its data and waits .*"},
		{func(s *status) { s.Discarded, s.Started = "tables differ", now }, ".* from the cluster again: tables differ"},
		{func(s *status) { s.Discarded, s.Started = "tables differ", now.Add(-dict.Day) }, ""},
		{func(s *status) { s.Discarded, s.Started = ResetMarkPrefix+"--reset", now }, ""},
		{func(s *status) { s.Disk, s.Faults = errors.New("no room"), map[string]string{"a/1": "no room"} }, "no room"},
		{func(s *status) { s.Faults = map[string]string{"b/1": "b lags", "a/1": "a lags"} }, "a lags\nb lags"},
		{func(s *status) { s.Failed = []string{"x", "y"} }, "members that do not answer: x, y"},
		{func(s *status) { s.Failed = []string{"b"} }, "members .*\none more failure stops all changes: only 2 of 3 .* start b .*"},
		{func(s *status) { s.Voters, s.Failed = append(s.Voters, "d", "e"), []string{"b"} }, "members .*"},
		{func(s *status) { s.Voters, s.Failed = append(s.Voters, "d", "e"), []string{"b", "e"} }, "members .*\none more .* 3 of 5 .*"},
		{func(s *status) { s.VotersWanted = 5 }, "3 voters, 5 are wanted: .*"},
		{func(s *status) { s.Voters, s.VotersWanted = s.Voters[:2], 2 }, "2 voters: .*"},
		{func(s *status) { s.Voters = append(s.Voters, "d") }, "4 voters: .* --voters 3"},
		{func(s *status) { s.Strangers.From, s.Strangers.Last = "192.0.2.1", now }, "a connection from 192.0.2.1 was refused .*"},
	} {
		s := status{ID: "a/1", Leader: "a", Voters: []string{"a", "b", "c"}, VotersWanted: 3}
		c.edit(&s)
		var rendered Status
		rendered.SetWarnings(nodeWarnings(s))
		if got := strings.Join(rendered.Warnings, "\n"); !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("case %d: %q, want %q", i, got, c.want)
		}
	}
}
