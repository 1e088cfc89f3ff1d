package review

// When a raft table has replaced an SQL or LDAP table, that table is called its original. Postfix gets the original's value for a key that
// the raft table lacks, such as a mailbox that is newer than the last sync. This file makes a trace do the same, and say so.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/route"
)

// A confirmer confirms the misses of one trace.
type confirmer struct {
	ctx      context.Context
	viewer   Viewer
	instance *mta.Instance

	unconfirmed []string // the raft tables whose servers have failed, and which are therefore stale for this trace
	remarks     []string
}

// withOriginals returns a tracer that asks the original of a raft table after a miss.
func (c *confirmer) withOriginals(tracer route.Tracer) route.Tracer {
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := lookup(query)
		raftTable := c.instance.RaftTable(query.Table)
		if raftTable == "" || query.Direct || !c.viewer.isMiss(raftTable, answer, err) {
			return answer, err
		}
		confirmed := c.ask(raftTable, query.Key)
		if !confirmed.Found {
			return answer, err
		}
		if c.viewer.CanSeeKey(raftTable, []byte(query.Key)) {
			c.addRemark(raftTable, fmt.Sprintf("The answer for %q came from the server, because table %s does not have that key.",
				query.Key, raftTable))
		}
		return confirmed, nil
	}
	return tracer
}

// ask returns the answer of a raft table's original. The key is not found if there is no original, or if that does not answer.
func (c *confirmer) ask(raftTable, key string) route.Answer {
	original := c.instance.OriginalOf(raftTable)
	if original == "" {
		return route.Answer{}
	}
	answer, err := c.instance.LookUpOriginal(c.ctx, original, key)
	switch {
	case errors.Is(err, dict.ErrRetry):
		c.unconfirmed = append(c.unconfirmed, raftTable)
		c.addRemark(raftTable, fmt.Sprintf("The server of table %s does not answer, so that table may lack new entries.", raftTable))
	case err != nil && !c.viewer.IsRestricted():
		c.addRemark(raftTable, fmt.Sprintf("Postfix also asks the server of table %s, but this trace could not: %v.", raftTable, err))
	}
	return answer
}

// isInOriginal implements stale.Miss.IsInOriginal.
func (c *confirmer) isInOriginal(raftTable string, key []byte) bool {
	return c.ask(raftTable, string(key)).Found
}

func (c *confirmer) addRemark(raftTable, remark string) {
	if c.viewer.CanSeeTable(raftTable) && !slices.Contains(c.remarks, remark) {
		c.remarks = append(c.remarks, remark)
	}
}

// checkMiss returns an error if the proxymap server would answer a miss with RETRY.
func (r *Reviewer) checkMiss(c *confirmer, miss stale.Miss) error {
	miss.IsInOriginal = c.isInOriginal
	return r.config.Staleness.CheckMissAssuming(c.instance.Config.Dir(), miss, c.unconfirmed)
}
