package sourcesync

// The agents share their database account with Postfix, and a server may lock an account after a few failed logins. All nodes make
// comparisons, so all would try a wrong password. A node therefore first asks the others whether its login has been refused:
//
//	10:00:30   mx1 is refused
//	10:00:31   mx2 is refused, so the problem is not specific to mx1
//	10:00:32   mx3 learns of two refusals, and skips its comparison
//
// The nodes ask each other directly, because the board needs a leader. A node does not repeat its own refused login for an hour; its
// connection pool ensures that.
//
// Invariant: a node does not log in while maxRefusedNodes other nodes report that the same login is refused.

import (
	"context"
	"errors"
	"time"

	"postraft/ops/source"
	"postraft/ops/source/internal/conn"
)

// A loginAttempt says what has become of the login in one comparison.
type loginAttempt struct {
	isSkipped   bool
	err         error     // of the read, unless it was skipped
	lastRefusal time.Time // when the server has last refused this node, or zero
}

// compareUnlessLockoutRisk runs a comparison, or else returns a result without findings. It asks the other nodes about anyTable, which is
// one of the requested tables, and updates what this node will tell them about each.
func (c *Coordinator) compareUnlessLockoutRisk(ctx context.Context, request comparisonRequest, anyTable string) comparisonResult {
	hint := loginHint(c.digestKey(), request.database.login)
	result := comparisonResult{began: time.Now()}
	isSkipped := c.isLoginRefusedToOthers(ctx, anyTable, hint)
	if !isSkipped {
		result = c.compare(ctx, request)
	}

	attempt := loginAttempt{isSkipped: isSkipped, err: result.read.Err, lastRefusal: request.database.reader.Pool.LastRefusal()}
	for src := range request.tables {
		wasRefused := src.currentProgress().RefusedComparisonLogin != ""
		if attempt.countsAsRefused(wasRefused) {
			src.setRefusedComparisonLogin(hint)
		} else {
			src.setRefusedComparisonLogin("")
		}
	}
	return result
}

// countsAsRefused reports whether the node should report a refusal after an attempt, given whether it did before.
func (a loginAttempt) countsAsRefused(wasRefused bool) bool {
	if a.isSkipped {
		// The earlier refusal stands. But it must expire, or three refused nodes would wait for each other forever.
		return wasRefused && time.Since(a.lastRefusal) < conn.RefusalPause
	}
	return errors.Is(a.err, source.ErrLoginRefused)
}

// isLoginRefusedToOthers reports whether maxRefusedNodes other nodes have been refused a table's login, in a sync or in a comparison. hint
// is the loginHint of the login.
func (c *Coordinator) isLoginRefusedToOthers(ctx context.Context, table, hint string) bool {
	var others []definer
	var ids []string
	for _, node := range c.site.Load().sources[table].definers {
		if node.IsAlive && !c.isSelf(node) {
			others = append(others, node)
			ids = append(ids, node.ID)
		}
	}
	if len(others) < maxRefusedNodes {
		return false
	}

	answers := c.askEach(ctx, ids, question{})
	refused := 0
	for _, node := range others {
		answered := answers[node.ID]
		isRefusedInSync := node.RefusedLogin == hint
		isRefusedInComparison := answered != nil && answered.Progress[table].RefusedComparisonLogin == hint
		if isRefusedInSync || isRefusedInComparison {
			refused++
		}
	}
	return refused >= maxRefusedNodes
}

func (o *trackedSource) setRefusedComparisonLogin(hint string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.progress.RefusedComparisonLogin = hint
}
