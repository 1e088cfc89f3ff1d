package ops

import (
	"context"
	"errors"
	"fmt"
	"time"

	"postraft/cluster"
)

// leaderWait is how long a node may be without a leader before it shows its own tables. An election is over by then.
const leaderWait = 3 * time.Second

// waitNewest waits until the tables of this node have every change that any node answered before the call. If there is no leader
// to ask, it returns a warning that says how old the tables may be.
func (s *Server) waitNewest(c *call) (warning string, err error) {
	ctx := c.Context()
	for wait := time.Second; !c.flag("local"); wait *= 2 {
		if warning = s.staleReason(); warning != "" {
			break
		}
		attempt, cancel := context.WithTimeout(ctx, wait)
		err := s.Node.Barrier(attempt)
		cancel()
		if err == nil {
			break
		}
		if ctx.Err() != nil || !errors.Is(err, cluster.ErrNoLeader) {
			return "", err
		}
		// No leader has answered in time. Try again until there is one, or staleReason reports that there is none.
	}
	if warning != "" && c.flag("consistent") {
		return "", Errorf(Retry, "%s", warning).Advise(seeStatus)
	}
	return warning, s.Node.WaitReady(ctx)
}

// staleReason returns why the tables of this node may lack changes, or "" if it has a leader that can tell.
func (s *Server) staleReason() string {
	n := s.Node.Status()
	since := fmt.Sprintf("for %v", n.Staleness.Round(time.Second/10))
	if n.Staleness >= time.Since(s.started) {
		since = "since it was started"
	}
	switch {
	case n.Disk != nil:
		return fmt.Sprintf("%s shows its own tables, and newer changes may be missing: %v", n.Name, n.Disk)
	case n.Leader == "" && n.Staleness >= leaderWait:
		return fmt.Sprintf("%s shows its own tables, and newer changes may be missing: it has heard of no leader %s", n.Name, since)
	}
	return ""
}
