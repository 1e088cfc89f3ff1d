package review

import (
	"errors"
	"slices"
	"strings"

	"postraft/dict/stale"
	"postraft/ops/api"
	"postraft/ops/route"
)

// A route shows what Postfix would answer now, so it follows the rule for stale tables. Checks do not: they judge the entries.

// withStaleRule returns a tracer for an instance of this host whose misses get the answers that Postfix gets.
func (r *Reviewer) withStaleRule(viewer Viewer, originals *originalAsker, tracer route.Tracer) route.Tracer {
	if r.config.Staleness == nil {
		return tracer
	}
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := lookup(query)
		miss := originals.missOf(query)
		isProxied := miss.Table != query.Table && !query.Direct
		if !isProxied || !viewer.isMiss(miss.RaftTable, answer, err) {
			return answer, err
		}
		err = r.config.Staleness.CheckMiss(originals.instance.Config.Dir(), miss)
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

// addStaleRemarks adds one remark about the stale tables that a trace has searched, as far as the caller may see them.
func (r *Reviewer) addStaleRemarks(viewer Viewer, result *route.Result) {
	if r.config.Staleness == nil {
		return
	}
	searched := slices.DeleteFunc(r.config.Staleness.Tables(), func(state api.StaleTable) bool {
		_, wasSearched := viewer.searched.Load(state.Table)
		return !wasSearched
	})
	if len(searched) == 0 {
		return
	}
	visible := slices.DeleteFunc(searched, func(state api.StaleTable) bool { return !viewer.CanSeeTable(state.Table) })
	if len(visible) > 0 {
		result.Remarks = append(result.Remarks, describeStale(visible))
	}
	if result.Node != r.config.Node.Name() {
		result.Remarks = append(result.Remarks, "The relay "+result.Node+" may defer unknown recipients instead of rejecting them. "+
			"For its exact answer, trace the message on that relay.")
	}
}

// describeStale explains why the first of some tables is stale, and names the others. They usually have the same reason.
func describeStale(states []api.StaleTable) string {
	text := "The " + states[0].String() + "."
	var others []string
	for _, state := range states[1:] {
		others = append(others, state.Table)
	}
	if len(others) > 0 {
		text += " These tables are stale too: " + strings.Join(others, ", ") + "."
	}
	return text
}
