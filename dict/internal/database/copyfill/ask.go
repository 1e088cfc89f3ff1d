package copyfill

import (
	"strings"

	"postraft/dict"
	"postraft/dict/internal/database/copytable"
)

// A Server looks up keys in the snapshot from which the rows were read.
type Server interface {
	// Ask returns what Postfix gets for a key. A failure that concerns only this key is an unknown answer, and not an error.
	Ask(key string) (copytable.Answer, error)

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

// fetchAnswer returns the answer for a probe, as a copy stores it.
func fetchAnswer(job Job, probe string) (copytable.Answer, error) {
	if !copytable.HasMarker(probe) {
		return askKey(job, probe)
	}
	invented := inventedKeys()
	first, err := askTemplate(job, probe, invented[0])
	if err != nil || first.Status != copytable.Found {
		return first, err
	}
	second, err := askTemplate(job, probe, invented[1])
	if err != nil || first != second {
		return copytable.Answer{}, err
	}
	return first, nil
}

// askTemplate asks for a template with invented words, and turns those words in the result back into markers.
func askTemplate(job Job, template string, words copytable.Key) (copytable.Answer, error) {
	answer, err := askKey(job, words.Fill(template))
	if err != nil || copytable.HasMarker(answer.Value) {
		return copytable.Answer{}, err
	}
	toMarkers := strings.NewReplacer(words.User, copytable.AnyUser, words.Extension, copytable.AnyExtension, words.Domain, copytable.AnyDomain)
	answer.Value = toMarkers.Replace(answer.Value)
	return answer, nil
}

// askKey asks for a real key. A value that must not be stored, or cannot be, becomes unknown.
func askKey(job Job, key string) (copytable.Answer, error) {
	answer, err := job.Server.Ask(key)
	if err != nil {
		return copytable.Answer{}, err
	}
	isSecret := job.Query.HasSecretValues && answer.Status == copytable.Found
	if isSecret || dict.CheckEntry([]byte(key), []byte(answer.Encode())) != nil {
		return copytable.Answer{}, nil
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
