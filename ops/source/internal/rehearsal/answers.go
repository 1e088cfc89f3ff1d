package rehearsal

import (
	"errors"
	"maps"
	"slices"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/ops/route"
	"postraft/ops/source/internal/dependency"
)

// A rehearsal simulates the lookups that Postfix makes for some messages, and those alternate between all tables. But proxymap(8) keeps one
// connection for each SQL or LDAP table that it has used, and those count against the limit of Postfix's account. So an answerCache lets
// the rehearsal use one connection at a time:
//
//  1. The simulation looks keys up through around, which only collects the lookups that need a server.
//  2. askPostponed makes those lookups, table by table.
//  3. The simulation is repeated with the answers, from step 1, until it needs no new one.
//
// Afterwards, askAgain can renew single answers.

var errPostponed = errors.New("the server has not been asked yet")

// An answerCache remembers the results of lookups, including their failures.
type answerCache struct {
	created   time.Time
	answers   map[route.Query]cachedAnswer
	postponed map[string][]route.Query // by table

	failedDatabases map[string]bool // by description; see Rehearser.guardedLookup
}

type cachedAnswer struct {
	answer route.Answer
	err    error
}

func newAnswerCache() *answerCache {
	return &answerCache{
		created:         time.Now(),
		answers:         map[route.Query]cachedAnswer{},
		postponed:       map[string][]route.Query{},
		failedDatabases: map[string]bool{},
	}
}

// around returns a function that answers from the cache. It calls lookup for the other queries, or postpones them if they need a server.
func (c *answerCache) around(lookup lookupFunc) lookupFunc {
	return func(query route.Query) (route.Answer, error) {
		cached, isCached := c.answers[query]
		switch {
		case isCached:
		case dependency.IsOnServer(dict.TrimProxy(query.Table)):
			cached.err = errPostponed
			c.postponed[query.Table] = append(c.postponed[query.Table], query)
		default:
			cached.answer, cached.err = lookup(query)
		}
		c.answers[query] = cached
		return cached.answer, cached.err
	}
}

// askPostponed makes the postponed lookups, and calls disconnect after those of each table.
func (c *answerCache) askPostponed(lookup lookupFunc, disconnect func()) {
	for _, table := range slices.Sorted(maps.Keys(c.postponed)) {
		for _, query := range c.postponed[table] {
			answer, err := lookup(query)
			c.answers[query] = cachedAnswer{answer: answer, err: err}
		}
		disconnect()
	}
	clear(c.postponed)
}

// askAgain repeats some lookups in one table, and returns the server's present answers by folded key. It leaves out a lookup that
// fails, which proves nothing. It does not repeat one that has failed or was never made, because repeated logins could lock the account.
func (c *answerCache) askAgain(queries []route.Query, lookup lookupFunc) map[string]fallback.Answer {
	ofServer := map[string]fallback.Answer{}
	for _, query := range queries {
		earlier, wasAsked := c.answers[query]
		if !wasAsked || earlier.err != nil {
			continue
		}
		answer, err := lookup(query)
		if err != nil {
			continue
		}
		c.answers[query] = cachedAnswer{answer: answer}
		ofServer[string(dict.Fold([]byte(query.Key)))] = fallback.Answer{Found: answer.Found, Value: answer.Value}
	}
	return ofServer
}
