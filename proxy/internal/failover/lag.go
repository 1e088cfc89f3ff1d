package failover

// A local copy of an SQL or LDAP table answers Postfix while the database server is down. If the copy cannot be synchronized while the
// server is still up, it falls behind, and must not answer in a later outage. Package copylag decides when that is so. This file tells it
// that the server is up, by reporting the answers to Postfix's lookups.
//
// Invariant: only an answer that has come from the server is reported. Otherwise an outage itself could make a copy count as behind.
//
// Not every answer has come from the server. Postfix's database client says "not found" without a query if the key does not fit the
// query, such as "example.com" for a query with %u and %d. So each answer is classified first.

import "postraft/proxy/copylag"

// An answerer says who has produced an answer.
type answerer int

const (
	answeredByServer  answerer = iota
	answeredByPostfix          // without a query
	answeredByEither
)

// answerClues are the facts from which the answerer is inferred.
type answerClues struct {
	isProven        bool // Postfix could not have given this answer by itself, for example because it is a value
	isServerHealthy bool
	difference      copylag.Difference // between the answer and the copy
}

func (c answerClues) answerer() answerer {
	switch {
	case c.isProven:
		return answeredByServer
	case !c.isServerHealthy:
		return answeredByPostfix
	case c.difference == copylag.DeletedKey:
		return answeredByServer // The copy has got this key from the server, so the key fits the query.
	default:
		return answeredByEither
	}
}

// reportAnswer reports the answer to a lookup in an SQL or LDAP table. It does not block, and does nothing while the copy is in sync.
func (q *Query) reportAnswer(difference copylag.Difference) {
	tracker := q.session.site.Lags
	copyName := q.table.config.RaftTable
	if tracker == nil || !tracker.NeedsAnswers(copyName) {
		return
	}

	now := q.request.Arrived
	clues := answerClues{isProven: q.hasReachedServer, isServerHealthy: q.table.isHealthy(), difference: difference}
	switch clues.answerer() {
	case answeredByServer:
		tracker.NoteAnswer(copyName, now, difference)
		q.table.state.lagProbe.postpone(now)
	case answeredByEither:
		if tracker.CountsUptime(copyName) {
			q.session.probeIfDue(q.table, q.request.Request, now) // The answer to the probe is reported instead.
		}
	case answeredByPostfix:
		// This says nothing about the server.
	}
}

// isBehind reports whether a copy may lack changes that were made before its server failed.
func (s *Site) isBehind(copyName string) bool {
	return s.Lags != nil && s.Lags.Record(copyName).IsBehind()
}
