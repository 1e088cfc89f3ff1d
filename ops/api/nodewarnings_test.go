package api

import (
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"postraft/cluster/nodestatus"
	"postraft/dict"
)

// TestNodeWarnings ensures that each fault in the status of a node is told once, and that nothing else is.
func TestNodeWarnings(t *testing.T) {
	type status = nodestatus.Status
	addVoters := func(s *status, names ...string) {
		for _, name := range names {
			s.Voters = append(s.Voters, name)
			s.VoterIDs = append(s.VoterIDs, name+"/1")
		}
	}
	fail := func(s *status, names ...string) {
		for _, name := range names {
			s.Failed = append(s.Failed, name)
			s.FailedIDs = append(s.FailedIDs, name+"/1")
		}
	}
	now := time.Now()
	refusal := &nodestatus.Refusal{By: []string{"b"}}
	lockout := &nodestatus.Refusal{By: []string{"b", "c"}, LockedOut: true}
	for i, c := range []struct {
		edit func(*status)
		want string // a regular expression for all warnings
	}{
		{func(*status) {}, ""},
		{func(s *status) { s.Leader = "" }, "no leader: .*"},
		{func(s *status) { s.Leader, s.Refusal = "", refusal }, "the secret .* of b, so there is no leader.* keyring list.*"},
		{func(s *status) { s.Leader, s.Refusal = "", lockout }, "the secret .* of b, c, so .* defers mail .* keyring list.*"},
		{func(s *status) { s.Refusal = refusal }, ""},
		{func(s *status) { s.Leader = ""; fail(s, "b") }, "no leader: .*\nunreachable members: b"},
		{func(s *status) { *s = status{Waiting: nodestatus.Condition{Text: "why", Advice: "how"}} }, ".* not joined a cluster yet; why; how"},
		{func(s *status) { *s = status{} }, ".* not joined a cluster yet; .* the same secret"},
		{func(s *status) { *s = status{Rejoins: true} }, ".* discarded its data and is waiting .*"},
		{func(s *status) { s.Discarded, s.Started = "tables differ", now }, ".* from the cluster again: tables differ; check whether .*"},
		{func(s *status) { s.DivergedFiles = []string{"/a", "/b"} }, "the cluster may have lost .* saved in /a, /b; .* --dry-run /b; .*"},
		{func(s *status) { s.Discarded, s.Started = "tables differ", now.Add(-dict.Day) }, ""},
		{func(s *status) { s.Discarded, s.Started = ResetMarkPrefix+"--reset", now }, ""},
		{func(s *status) { s.Disk, s.Faults = errors.New("no room"), map[string]string{"a/1": "no room"} }, "no room"},
		{func(s *status) { s.Faults = map[string]string{"b/1": "b lags", "a/1": "a lags"} }, "a lags\nb lags"},
		{func(s *status) { s.Failed = []string{"x", "y"} }, "unreachable members: x, y"},
		{func(s *status) { fail(s, "b") }, "unreachable members: .*\none more failure will cause quorum loss: only 2 of 3 .* restart b, .*"},
		{func(s *status) { addVoters(s, "d", "e"); fail(s, "b") }, "unreachable members: .*"},
		{func(s *status) { addVoters(s, "d", "e"); fail(s, "b", "e") }, "unreachable members: .*\none more .* 3 of 5 .*"},
		// A non-voter that is down has the name of a voter.
		{func(s *status) { s.Failed, s.FailedIDs = []string{"b"}, []string{"b/2"} }, "unreachable members: b"},
		// Only one of two voters with the same name is down.
		{func(s *status) {
			s.Voters[2], s.VoterIDs[2] = "b", "b/2"
			s.Alive = []string{"a", "b"}
			fail(s, "b")
		}, ".*\none more .* 2 of 3 .* restart b/1, .*"},
		{func(s *status) { s.VotersWanted = 5 }, "only 3 of 5 configured voters: .*"},
		{func(s *status) { s.Voters, s.VoterIDs, s.VotersWanted = s.Voters[:2], s.VoterIDs[:2], 2 }, ""},
		{func(s *status) { addVoters(s, "d") }, ""},
		{func(s *status) { s.Strangers.From, s.Strangers.Last = "192.0.2.1", now }, "a connection from 192.0.2.1 was refused .*"},
	} {
		s := status{ID: "a/1", Leader: "a", VotersWanted: 3}
		addVoters(&s, "a", "b", "c")
		c.edit(&s)
		var rendered Status
		rendered.SetWarnings(nodeWarnings(s))
		if got := strings.Join(rendered.Warnings, "\n"); !regexp.MustCompile("^" + c.want + "$").MatchString(got) {
			t.Errorf("case %d: %q, want %q", i, got, c.want)
		}
	}
}
