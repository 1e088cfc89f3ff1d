package failover

// This file asks a stand-in: the raft table that answers for an SQL or LDAP table whose server is down. It establishes the stand-in's answer
// and the reasons to doubt it; decide.go draws the conclusion.

import (
	"errors"
	"slices"

	"postraft/dict/fallback"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// The reasons to withhold an answer. In the log, each follows "the server of table NAME fails, and".
var (
	errContradicted  = errors.New("its fallback copy has an outdated answer for this key")
	errDeletedDomain = errors.New("a sync has recently deleted this domain")
	errUncheckedMiss = errors.New("it is not known whether this miss in its fallback copy would reject a recipient")
)

// A StandIn reads the raft table that can answer in place of a server.
type StandIn interface {
	// IsUsable reports whether the stand-in can answer any key at all.
	IsUsable() bool

	// Key returns the key of a lookup, folded to lower case if the client asks for that. It is valid until the next call of any method.
	Key(lookup *wire.Request) []byte

	// Find returns the answer to a lookup, or an error if that is not known.
	Find(lookup *wire.Request, mode nonblock.Mode) (value []byte, found bool, err error)
}

// askStandIn sets q.fromStandIn, q.facts.standIn, and the facts about that answer.
func (q *Query) askStandIn() {
	value, isFound, err := q.standIn.Find(q.request.Request, nonblock.MayWait)
	if err != nil {
		q.fromStandIn = q.standInResult(wire.Reply{Status: wire.Retry}, err)
		q.facts.standIn = failed
		if !q.standIn.IsUsable() {
			q.facts.standIn = unusable
		}
		return
	}

	reply := wire.Reply{Status: wire.NoKey}
	q.facts.standIn = notFound
	if isFound {
		reply = wire.Reply{Status: wire.OK, Value: value}
		q.facts.standIn = found
	}
	q.fromStandIn = q.standInResult(reply, nil)
	q.facts.contradiction = q.findContradiction(reply)
	q.facts.isDeletedDomain = !isFound && q.session.site.Catalog.IsDeletedDomain(q.table.config.Table, q.request.Key)
	q.facts.isMissChecked = q.isMissChecked()
}

// findContradiction says whether the server has given this relay another answer than the stand-in gives now. It consults the answers
// that Postfix has got, and then those to the agent's own lookups, which the Catalog knows.
func (q *Query) findContradiction(answer wire.Reply) contradiction {
	key := q.standIn.Key(q.request.Request)
	known := q.table.health.contradictions
	result := known.find(key, known.hashAnswer(answer.Value, answer.Status == wire.OK))
	if result == uncontradicted && q.session.site.Catalog.IsContradicted(q.table.config, key, answerOf(answer)) {
		return changedOnServer
	}
	return result
}

// isMissChecked reports whether the stand-in is covered by the rule, derived from main.cf, that says which misses reject a recipient.
func (q *Query) isMissChecked() bool {
	rule := q.session.outageRule()
	if rule == nil {
		return false
	}
	// main.cf names a migrated table itself, so every rule knows it. A fallback copy may have been added since the rule was made.
	return q.facts.kind == migratedTable || slices.Contains(rule.Copies, q.table.config.Table)
}

// useStandIn ends the lookup with the answer of the stand-in.
func (q *Query) useStandIn() Result {
	q.table.noteServerFailure(q.request.Arrived)
	q.table.health.answered.Add(1)
	if q.facts.standIn == notFound {
		q.session.site.health.noteStandInMiss(q.table.health)
	}
	return q.fromStandIn
}

// deferLookup ends the lookup with the status Retry.
func (q *Query) deferLookup(cause error) Result {
	q.table.noteServerFailure(q.request.Arrived)
	q.table.health.deferred.Add(1)
	return q.standInResult(wire.Reply{Status: wire.Retry}, cause)
}

func (q *Query) standInResult(reply wire.Reply, cause error) Result {
	return Result{Reply: reply, Origin: FromStandIn, ServerTable: q.table.name, Cause: cause}
}

// compareWithStandIn is called with each answer of the server, to notice where the stand-in lags behind. It does not block.
func (q *Query) compareWithStandIn(live wire.Reply) {
	value, isInStandIn, err := q.standIn.Find(q.request.Request, nonblock.NoWait)
	key := q.standIn.Key(q.request.Request)
	if q.facts.kind == fallbackCopy {
		copied := fallback.Answer{Found: isInStandIn, Value: string(value)}
		q.session.site.Catalog.Compare(q.table.config, key, answerOf(live), copied, err)
	}

	known := q.table.health.contradictions
	answers := comparison{
		askedAt: q.request.Arrived,
		server:  known.hashAnswer(live.Value, live.Status == wire.OK),
		standIn: known.hashAnswer(value, isInStandIn),

		// A copy that has no answer for just this key counts as lacking it, because only a later sync can add one.
		isStandInUnavailable: err != nil && (q.facts.kind == migratedTable || errors.Is(err, errCopyUnavailable)),
	}
	known.record(key, answers)
	if q.table.hasMirror && live.Status == wire.OK && err == nil && !isInStandIn {
		q.table.health.lastNewKey.store(q.request.Arrived)
	}
}

func answerOf(reply wire.Reply) fallback.Answer {
	if reply.Status != wire.OK {
		return fallback.Answer{}
	}
	return fallback.Answer{Found: true, Value: string(reply.Value)}
}
