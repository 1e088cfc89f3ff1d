package failover

// A stand-in is a replicated table that answers for an SQL or LDAP table while the database server is down. It is filled by periodic syncs,
// so it lags behind the server.
//
// While the server works, this file repeats each lookup in the stand-in, and records where the two differ. For example, if the server
// finds a new alias that the stand-in lacks, a lookup of that alias is deferred in an outage, instead of bouncing mail.

import (
	"errors"

	"postraft/dict/fallback"
	"postraft/proxy/copylag"
	"postraft/proxy/internal/nonblock"
	"postraft/proxy/internal/wire"
)

// compareWithStandIn compares an answer of the server with that of the stand-in. It records and returns the difference, and does not block.
func (q *Query) compareWithStandIn(live wire.Reply) copylag.Difference {
	lookup := q.request.Request
	isOnServer := live.Status == wire.OK
	value, isInStandIn, err := q.standIn.Find(lookup, nonblock.NoWait)
	key := q.standIn.Key(lookup) // This follows Find, which reuses the buffer of the key. The value is not in that buffer.

	// A fallback copy has only the keys that its syncs have asked for. The catalog makes the next sync ask for one that differs.
	if q.facts.kind == fallbackCopy {
		copied := fallback.Answer{Found: isInStandIn, Value: string(value)}
		q.session.site.Catalog.CompareAnswers(q.table.config, key, answerOf(live), copied, err)
	}

	// If the server fails before that sync, the history keeps the outdated answer from being used.
	history := q.table.state.contradictions
	answers := comparison{
		askedAt:              q.request.Arrived,
		server:               history.hashAnswer(live.Value, isOnServer),
		standIn:              history.hashAnswer(value, isInStandIn),
		isStandInUnavailable: isUnavailable(q.facts.kind, err),
	}
	history.record(key, answers)

	// A mirror is a file that is written from the stand-in. It lacks a new key too, so local(8) must not bounce mail for a while.
	isNewKey := isOnServer && err == nil && !isInStandIn
	if isNewKey && q.table.hasMirror {
		q.table.state.lastNewKey.store(q.request.Arrived)
	}

	switch {
	case err != nil || answers.server == answers.standIn: // A stand-in without an answer has no wrong one either.
		return copylag.NoDifference
	case isOnServer:
		return copylag.ChangedKey
	default:
		return copylag.DeletedKey
	}
}

// isUnavailable reports whether the error of a lookup means that the stand-in could not be read at all, as while the node starts.
func isUnavailable(kind standInKind, err error) bool {
	if kind == fallbackCopy {
		// Its other errors say that it has no answer for this key. That counts as lacking the key, because only a sync can add one.
		return errors.Is(err, errCopyUnavailable)
	}
	return err != nil
}

func answerOf(reply wire.Reply) fallback.Answer {
	if reply.Status != wire.OK {
		return fallback.Answer{}
	}
	return fallback.Answer{Found: true, Value: string(reply.Value)}
}
