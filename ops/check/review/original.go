package review

// This file makes traces and checks ask the original of a raft table, as Postfix does; see mta.Instance.AskOriginal.

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"postraft/dict"
	"postraft/dict/stale"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/relays/site"
	"postraft/ops/route"
)

// An originalAsker makes the lookups of one trace in the originals, and remarks on what the raft tables do not show.
type originalAsker struct {
	ctx      context.Context
	viewer   Viewer
	instance *mta.Instance
	remarks  []string
}

// withOriginals returns a tracer that prefers the answer of a raft table's original.
func (a *originalAsker) withOriginals(tracer route.Tracer) route.Tracer {
	lookup := tracer.Lookup
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		stored, err := lookup(query)
		raftTable := a.instance.RaftTable(query.Table)
		if raftTable == "" || query.Direct {
			return stored, err
		}
		live, isAnswered := a.ask(raftTable, query.Key)
		if !isAnswered {
			return stored, err
		}
		if live.Found == stored.Found && live.Value == stored.Value {
			return stored, nil // This answer also names the entry, whose last change the trace shows.
		}
		if a.viewer.CanSeeKey(raftTable, []byte(query.Key)) {
			a.addRemark(raftTable, fmt.Sprintf("The answer for %q came from the server, and table %s has another.", query.Key, raftTable))
		}
		return live, nil
	}
	return tracer
}

// ask returns the answer of a raft table's original. isAnswered is false if the raft table must answer.
func (a *originalAsker) ask(raftTable, key string) (answer route.Answer, isAnswered bool) {
	answer, err := a.instance.AskOriginal(a.ctx, raftTable, key)
	switch {
	case err == nil, errors.Is(err, mta.ErrNotAsked):
	case errors.Is(err, dict.ErrRetry):
		a.addRemark(raftTable, fmt.Sprintf("The server of table %s does not answer, so that table may lack new entries.", raftTable))
	case !a.viewer.IsRestricted():
		a.addRemark(raftTable, fmt.Sprintf("Postfix asks the server of table %s, but this trace could not: %v.", raftTable, err))
	}
	return answer, err == nil
}

// missOf describes a lookup that has found nothing, as the proxymap server would.
func (a *originalAsker) missOf(query route.Query) stale.Miss {
	return stale.Miss{
		Table:              dict.TrimProxy(query.Table),
		RaftTable:          a.instance.RaftTable(query.Table),
		Key:                []byte(query.Key),
		IsInOriginal:       a.isInOriginal,
		IsAnsweredByServer: a.instance.IsAnsweredByServer,
	}
}

// isInOriginal implements stale.Miss.IsInOriginal.
func (a *originalAsker) isInOriginal(raftTable string, key []byte) bool {
	answer, _ := a.ask(raftTable, string(key))
	return answer.Found
}

func (a *originalAsker) addRemark(raftTable, remark string) {
	if a.viewer.CanSeeTable(raftTable) && !slices.Contains(a.remarks, remark) {
		a.remarks = append(a.remarks, remark)
	}
}

// maxCheckQueries limits the lookups of one check in the originals. The status and the console run checks all the time, and a large site
// would notice a query for each of its entries. The raft tables answer the remaining lookups, as of their last sync.
const maxCheckQueries = 2000

// useOriginals makes a check ask the servers, as far as this node can. own has its Postfix instances. The site has one description for each
// group of equal relays, in the order of the groups, and a group can use an instance of this node only if that is among its members.
func (o *openedSite) useOriginals(ctx context.Context, viewer Viewer, nodeID string, own []*mta.Instance) {
	for _, instance := range own {
		isInstance := func(member *site.Member) bool {
			return member.ID == nodeID && member.Config.Dir() == instance.Config.Dir()
		}
		for i, group := range o.view.Groups {
			if slices.ContainsFunc(group.Members, isInstance) {
				o.instances[i].AskServer = newServerLookup(ctx, instance)
			}
		}
	}
	o.Site = viewer.newSite(o.instances)
}

// newServerLookup returns the function for model.Description.AskServer, or nil if the instance uses no original.
func newServerLookup(ctx context.Context, instance *mta.Instance) func(raftTable, key string) (route.Answer, bool) {
	hasOriginal := func(use catalog.Use) bool { return instance.OriginalOf(instance.RaftTable(use.Table)) != "" }
	if !slices.ContainsFunc(instance.Uses(), hasOriginal) {
		return nil
	}
	type lookup struct {
		raftTable, key string
	}
	answers := map[lookup]route.Answer{}
	failed := map[string]bool{} // by raft table
	return func(raftTable, key string) (route.Answer, bool) {
		asked := lookup{raftTable: raftTable, key: key}
		if answer, isKnown := answers[asked]; isKnown {
			return answer, true
		}
		if len(answers) >= maxCheckQueries || failed[raftTable] {
			return route.Answer{}, false
		}
		answer, err := instance.AskOriginal(ctx, raftTable, key)
		if err != nil {
			failed[raftTable] = !errors.Is(err, mta.ErrNotAsked)
			return route.Answer{}, false
		}
		answers[asked] = answer
		return answer, true
	}
}
