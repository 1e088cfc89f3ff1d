package auth

// A session credential is signed and not stored, so it stays valid by itself until it expires. To end it earlier, the nodes keep a
// deny list. The list names a session by its token and its expiry, so it holds no secret.
//
// Invariant: once a session is on the list, Has reports it until it has expired, however lists are merged and pruned.

import (
	"slices"
	"time"
)

// maxLogoutsPerToken keeps a client that logs in and out in a loop from filling the list. Beyond it, the token's oldest sessions end too.
const maxLogoutsPerToken = 100

// A SessionID identifies a session. The zero value stands for a caller without one.
type SessionID struct {
	Token  TokenID
	Expiry int64 // in Unix time
}

// Logouts is the deny list of sessions. Nodes of different releases exchange it, so its JSON must not change.
type Logouts map[TokenID]tokenLogouts

// tokenLogouts has the ended sessions of one token, by their expiries in Unix time.
type tokenLogouts struct {
	Expiries []int64 `json:"expiries"`        // sorted, and never empty
	UpTo     int64   `json:"up_to,omitempty"` // all sessions that expire at or before this time have ended too
}

// Has reports whether a session has been logged out.
func (l Logouts) Has(session SessionID) bool {
	ended, isListed := l[session.Token]
	return isListed && (session.Expiry <= ended.UpTo || slices.Contains(ended.Expiries, session.Expiry))
}

// Add puts a session on the list.
func (l Logouts) Add(session SessionID) {
	l.Merge(Logouts{session.Token: {Expiries: []int64{session.Expiry}}})
}

// Merge adds the sessions of another list. The result does not depend on the order in which lists are merged.
func (l Logouts) Merge(other Logouts) {
	for token, added := range other {
		upTo := max(l[token].UpTo, added.UpTo)
		expiries := slices.Concat(l[token].Expiries, added.Expiries)
		expiries = slices.DeleteFunc(expiries, func(expiry int64) bool { return expiry <= upTo })
		slices.Sort(expiries)
		expiries = slices.Compact(expiries)

		surplus := len(expiries) - maxLogoutsPerToken
		if surplus > 0 {
			upTo = expiries[surplus-1]
			expiries = expiries[surplus:]
		}
		l[token] = tokenLogouts{Expiries: expiries, UpTo: upTo}
	}
}

// Prune removes the sessions that have expired by the given time.
func (l Logouts) Prune(now time.Time) {
	for token, ended := range l {
		ended.Expiries = slices.DeleteFunc(ended.Expiries, func(expiry int64) bool { return expiry <= now.Unix() })
		if len(ended.Expiries) == 0 {
			delete(l, token)
		} else {
			l[token] = ended
		}
	}
}
