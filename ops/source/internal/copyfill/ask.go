package copyfill

// This file gets the answer for one probe from the server.
//
// The server knows nothing of templates. So a template is asked as a key with invented words, such as postraftprobe7q@example.com. If the
// result contains those words, they are turned back into markers. A second set of words must then give the same result, which shows that the
// query treats all unknown words alike.
//
// A fallback copy records with each answer the state of the rows from which it has come, and uses the answer whenever the rows are in that
// state. Reading the rows and making all lookups in one transaction would keep the tables locked for too long, so most lookups happen in later
// transactions, where some rows may differ. An answer from such rows must not be recorded for the earlier ones:
//
//	the rows of the job    ann is active
//	a later transaction    ann is disabled    the server says "not found"
//	the next round         ann is active      the copy would keep "not found", because the rows are as recorded
//
// So the rows are read again in each transaction. If they differ, this file finds out which keys that can affect. Those wait for the next
// round, and all others go ahead, so that a copy is filled even while its database keeps changing.

import (
	"strings"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
)

// A Server looks up keys in the database from which the rows of a Job were read.
type Server interface {
	// Ask returns what Postfix gets for a key. A failure that concerns only this key is an unknown answer, and not an error.
	//
	// The lookup may happen in a later transaction than the last one. If the tables of the job differ there, Ask first passes their new
	// rows to noteRows.
	Ask(key string, noteRows func(tables map[string]*Rows)) (copytable.Answer, error)

	// HasBudget reports whether more keys may be asked in this round. The few tests of verify.go are made regardless.
	HasBudget() bool
}

// inventedKeys returns two sets of words that no database contains. They differ in their lengths and at both ends, so that a result which
// depends on a word in any other way than by containing it differs too.
func inventedKeys() [2]copytable.Key {
	return [2]copytable.Key{
		{User: "postraftprobe7q", Extension: "xq3postraft", Domain: "postraft4z.invalid"},
		{User: "zk9unknownpostraftuser", Extension: "w5postraftextension", Domain: "j8.unknownpostraft.test"},
	}
}

// fetchAnswer returns the answer for a probe, as a copy stores it. The error may be errRowsChanged.
func (u *update) fetchAnswer(probe string) (copytable.Answer, error) {
	if !copytable.HasMarker(probe) {
		return u.askKey(probe)
	}
	invented := inventedKeys()
	first, err := u.askTemplate(probe, invented[0])
	if err != nil || first.Status != copytable.Found {
		return first, err
	}
	second, err := u.askTemplate(probe, invented[1])
	if err != nil {
		return copytable.Answer{}, err
	}
	if first != second {
		return copytable.Answer{Status: copytable.Unknown}, nil
	}
	return first, nil
}

// askTemplate asks for a template with invented words, and turns those words in the result back into markers.
func (u *update) askTemplate(template string, words copytable.Key) (copytable.Answer, error) {
	answer, err := u.askKey(words.Fill(template))
	if err != nil {
		return copytable.Answer{}, err
	}
	if copytable.HasMarker(answer.Value) {
		return copytable.Answer{Status: copytable.Unknown}, nil // A lookup would mistake that text for a marker of ours.
	}
	toMarkers := strings.NewReplacer(words.User, copytable.AnyUser, words.Extension, copytable.AnyExtension, words.Domain, copytable.AnyDomain)
	answer.Value = toMarkers.Replace(answer.Value)
	return answer, nil
}

// askServer returns the server's answer for a real key. The error may be errRowsChanged.
func (u *update) askServer(key string) (copytable.Answer, error) {
	answer, err := u.job.Server.Ask(key, u.noteLaterRows)
	if err != nil {
		return copytable.Answer{}, err
	}
	if u.haveRowsChangedFor(key) {
		return copytable.Answer{}, errRowsChanged
	}
	return answer, nil
}

// askKey is like askServer, but a value that must not be stored, or cannot be, becomes unknown.
func (u *update) askKey(key string) (copytable.Answer, error) {
	answer, err := u.askServer(key)
	if err != nil {
		return copytable.Answer{}, err
	}
	isSecret := u.job.Query.HasSecretValues && answer.Status == copytable.Found
	if isSecret || dict.CheckEntry([]byte(key), []byte(answer.Encode())) != nil {
		return copytable.Answer{Status: copytable.Unknown}, nil
	}
	return answer, nil
}

// IsInvented reports whether a domain stands for all those that the database does not contain.
func IsInvented(domain string) bool {
	invented := inventedKeys()
	return domain == invented[0].Domain || domain == invented[1].Domain
}

// KeyForServerTest returns a key that passes the tests with which Postfix avoids needless queries.
func (q Query) KeyForServerTest() string {
	invented := inventedKeys()[0]
	if len(q.Domains) > 0 {
		return invented.User + "@" + q.Domains[0]
	}
	return invented.User + "@a.b.c.d.e.f.g." + invented.Domain // A query may need nine labels.
}
