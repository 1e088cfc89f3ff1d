package review

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict/fallback"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/proxy"
)

// withFallbackRule returns a tracer that defers what the proxymap server would defer once a raft table has answered in place of a server.
func (r *Reviewer) withFallbackRule(originals *originalAsker, tracer route.Tracer) route.Tracer {
	if r.config.Fallbacks == nil {
		return tracer
	}
	instance := originals.instance
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := lookup(query)
		miss := originals.missOf(query)
		if err != nil || answer.Skipped || miss.Table == query.Table || query.Direct {
			return answer, err
		}
		prediction := r.config.Fallbacks.Predict(proxy.SimulatedLookup{
			Instance:     instance.Config.Dir(),
			Query:        miss,
			Answer:       fallback.Answer{Found: answer.Found, Value: answer.Value},
			FailedTables: instance.UsedCopies(),
		})
		if prediction.Deferral != nil {
			return route.Answer{}, prediction.Deferral
		}
		return answer, nil
	}
	return tracer
}

// fallbackRemarks returns a remark with the tables whose server has failed during a trace, if there are any.
func fallbackRemarks(viewer Viewer, instance *mta.Instance, outcome route.Outcome) []string {
	tables := instance.UsedCopies()
	if len(tables) == 0 || viewer.IsRestricted() {
		return nil
	}
	list := strings.Join(tables, ", ")
	if outcome == route.Deferred {
		// The reason for the deferral may be that a copy must not answer, as after a refused login.
		return []string{"The lookups in these tables fail on their server: " + list + "."}
	}
	return []string{"A server fails, so each of these tables was answered by its fallback copy: " + list + "."}
}

func (r *Reviewer) fallbackStates() []api.FallbackState {
	if r.config.Fallbacks == nil {
		return nil
	}
	return r.config.Fallbacks.States()
}

// notChecked returns the problem that a check says nothing about a raft table, because no relay names it.
func (r *Reviewer) notChecked(table string) api.Problem {
	states := r.fallbackStates()
	if i := slices.IndexFunc(states, func(state api.FallbackState) bool { return state.Copy == table }); i >= 0 {
		return findings.NotChecked(table, "it is the fallback copy of "+states[i].Table, `"postraft status" shows whether it can answer`)
	}
	return findings.NotChecked(table, "no relay uses it in a known role", "name it in main.cf")
}

// fallbackNotices describes the fallback copies of this relay that cannot replace their servers.
func (r *Reviewer) fallbackNotices() []string {
	var notices []string
	for _, state := range r.fallbackStates() {
		switch {
		case !state.Ready || state.Distrusted:
			notices = append(notices, fmt.Sprintf(`the fallback copy of %s cannot answer; "postraft status" shows why`, state.Table))
		case state.Incomplete != "":
			notices = append(notices, fmt.Sprintf("the fallback copy of %s answers only the keys that it has asked, because %s",
				state.Table, state.Incomplete))
		}
	}
	return notices
}
