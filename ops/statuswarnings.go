package ops

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/cluster"
	"postraft/dict"
)

// AskedWith begins the reason for which a node discards its data when an operator has asked for it.
const AskedWith = "asked for with "

// strangerWarningTime is how long the warnings mention a refused connection.
const strangerWarningTime = 5 * time.Minute

// nodeWarnings tells an operator what the status of a node means, and what to do.
func nodeWarnings(s cluster.Status) []string {
	list := []string{} // in JSON, an empty list is not null
	warn := func(format string, args ...any) { list = append(list, fmt.Sprintf(format, args...)) }
	switch {
	case s.Rejoins:
		warn("this node has discarded its data and waits for a member of its cluster to answer; name one: postraft join HOST")
	case len(s.Voters) == 0:
		warn("this node belongs to no cluster yet: check that the members in join answer, and have a leader and the same secret")
	case s.Leader == "":
		warn("no leader: writes are deferred; if quorum is lost permanently, see postraft-operations(7)")
	}
	if s.Disk != nil {
		warn("%v", s.Disk)
	}
	if s.Discarded != "" && !strings.HasPrefix(s.Discarded, AskedWith) && time.Since(s.Started) < dict.Day {
		warn("at %s this node discarded its data, to take all tables from the cluster again: %s",
			s.Started.Format(time.DateTime), s.Discarded)
	}
	for _, id := range slices.Sorted(maps.Keys(s.Faults)) {
		if id != s.ID || s.Disk == nil { // this node warns of its own disk above
			warn("%s", s.Faults[id])
		}
	}
	if len(s.Failed) > 0 {
		warn("members that do not answer: %s", strings.Join(s.Failed, ", "))
	}
	if w := votersWarning(s); w != "" {
		warn("%s", w)
	}
	if time.Since(s.Strangers.Last) < strangerWarningTime {
		warn("a connection from %s was refused at %s: the other end does not have this cluster's secret, or its certificate is "+
			"not accepted here", s.Strangers.From, s.Strangers.Last.Format(time.TimeOnly))
	}
	return list
}

// votersWarning says why the cluster tolerates fewer failures than it could. It is "" if there is no such reason.
func votersWarning(s cluster.Status) string {
	silent := slices.DeleteFunc(slices.Clone(s.Voters), func(name string) bool { return !slices.Contains(s.Failed, name) })
	switch voters := len(s.Voters); {
	case len(silent) > 0 && voters-len(silent) == voters/2+1:
		return fmt.Sprintf("one more failure stops all changes: only %d of %d voters answer; start %s again, or run for each one that "+
			"will not come back: postraft remove NAME", voters-len(silent), voters, strings.Join(silent, ", "))
	case voters < s.VotersWanted:
		return fmt.Sprintf("%d voters, %d are wanted: the cluster waits for a healthy nonvoter to promote", voters, s.VotersWanted)
	case voters == 2:
		return "2 voters: no change is possible while one of them is away; add a third member"
	case voters > 0 && voters%2 == 0:
		return fmt.Sprintf("%d voters: no more of them may be away than with %d; one more member, or --voters %[2]d, would be better",
			voters, voters-1)
	}
	return ""
}
