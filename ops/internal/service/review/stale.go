package review

import (
	"errors"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/route"
)

// A route shows what Postfix would answer now, so it follows the rule for stale tables. Checks do not: they judge the entries.

// withStaleRule returns a tracer for an instance of this host whose misses get the answers that Postfix gets.
func (r *Reviewer) withStaleRule(viewer Viewer, c *confirmer, tracer route.Tracer) route.Tracer {
	if r.config.Staleness == nil {
		return tracer
	}
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := lookup(query)
		miss := stale.Miss{Table: dict.TrimProxy(query.Table), RaftTable: c.instance.RaftTable(query.Table), Key: []byte(query.Key)}
		isProxied := miss.Table != query.Table && !query.Direct
		if !isProxied || !viewer.isMiss(miss.RaftTable, answer, err) {
			return answer, err
		}
		err = r.checkMiss(c, miss)
		if viewer.IsRestricted() && errors.Is(err, stale.ErrUnknownRecipient) {
			err = stale.ErrUnknownRecipient // The details may name a table that the caller cannot see.
		}
		return route.Answer{}, err
	}
	return tracer
}

// isMiss reports whether a lookup has searched a table and found nothing. A node that knows that its tables are incomplete reports
// that as the error of CheckComplete.
func (v Viewer) isMiss(raftTable string, answer route.Answer, err error) bool {
	if err != nil {
		return errors.Is(err, v.Node.CheckComplete()) && v.Node.CheckServing(raftTable) == nil
	}
	return !answer.Found && !answer.Skipped
}

// addStaleRemarks adds a remark for each stale table that the caller may see.
func (r *Reviewer) addStaleRemarks(viewer Viewer, result *route.Result) {
	if r.config.Staleness == nil {
		return
	}
	states := r.config.Staleness.Tables()
	for _, state := range states {
		if viewer.CanSeeTable(state.Table) {
			result.Remarks = append(result.Remarks, "The "+state.String()+".")
		}
	}
	if len(states) > 0 && result.Node != r.config.Node.Name() {
		result.Remarks = append(result.Remarks, "The relay "+result.Node+" may defer unknown recipients instead of rejecting them. "+
			"For its exact answer, trace the message on that relay.")
	}
}
