package failover

// A stand-in is a raft table that answers for an SQL or LDAP table while the server is down. It is filled by periodic syncs, so it lags
// behind. While the server works, this file repeats each lookup in the stand-in, and records where the two differ. For example, if the
// server finds a new alias that the stand-in lacks, a lookup of that alias is deferred in an outage, instead of bouncing mail.
//
// A stand-in is either a migrated table, which has replaced the server's table in main.cf, or a fallback copy, which main.cf does not name.

import (
	"errors"

	"postraft/dict/fallback"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// compareWithStandIn is called with each answer of the server, to notice where the stand-in lags behind. It does not block.
func (q *Query) compareWithStandIn(live wire.Reply) {
	value, isInStandIn, err := q.standIn.Find(q.request.Request, nonblock.NoWait)
	key := q.standIn.Key(q.request.Request)
	if q.facts.kind == fallbackCopy {
		copied := fallback.Answer{Found: isInStandIn, Value: string(value)}
		q.session.site.Catalog.CompareAnswers(q.table.config, key, answerOf(live), copied, err)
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

	// A mirror is a file that is written from the stand-in, so the daemons that read it lack the new key too.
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
