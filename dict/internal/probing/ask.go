package probing

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/internal/copytable"
)

// A Server is a connection for one round.
type Server interface {
	// Rows calls visit for each row of the columns that the query names. The cells are valid only during the call. doubt says why the rows
	// may not show all names, and is usually empty.
	Rows(visit func(cells []Cell) error) (doubt string, err error)

	// Ask returns what Postfix gets for a key. A failure that concerns only this key is an unknown answer, and not an error.
	Ask(key string) (copytable.Answer, error)
}

// inventedKeys returns two sets of words that no database contains. They differ in their lengths and at both ends, so that a result which
// depends on a word in any other way than by containing it differs too.
func inventedKeys() [2]copytable.Key {
	return [2]copytable.Key{
		{User: "postraftprobe7q", Extension: "xq3postraft", Domain: "postraft4z.invalid"},
		{User: "zk9unknownpostraftuser", Extension: "w5postraftextension", Domain: "j8.unknownpostraft.test"},
	}
}

// ask returns the answer for a probe, as a copy stores it.
func ask(server Server, query Query, probe string) (copytable.Answer, error) {
	if !copytable.HasMarker(probe) {
		return askKey(server, query, probe)
	}
	invented := inventedKeys()
	first, err := askTemplate(server, query, probe, invented[0])
	if err != nil || first.Status != copytable.Found {
		return first, err
	}
	second, err := askTemplate(server, query, probe, invented[1])
	if err != nil || first != second {
		return copytable.Answer{}, err
	}
	return first, nil
}

// askTemplate asks for a template with invented words, and turns those words in the result back into markers.
func askTemplate(server Server, query Query, template string, words copytable.Key) (copytable.Answer, error) {
	answer, err := askKey(server, query, words.Fill(template))
	if err != nil || copytable.HasMarker(answer.Value) {
		return copytable.Answer{}, err
	}
	toMarkers := strings.NewReplacer(words.User, copytable.AnyUser, words.Extension, copytable.AnyExtension, words.Domain, copytable.AnyDomain)
	answer.Value = toMarkers.Replace(answer.Value)
	return answer, nil
}

// askKey asks for a real key. A value that must not be stored, or cannot be, becomes unknown.
func askKey(server Server, query Query, key string) (copytable.Answer, error) {
	answer, err := server.Ask(key)
	if err != nil {
		return copytable.Answer{}, err
	}
	isSecret := query.HasSecretValues && answer.Status == copytable.Found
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

// controlKey returns a key that passes the tests with which Postfix avoids needless queries.
func (p *Prober) controlKey() string {
	invented := inventedKeys()[0]
	if len(p.query.Domains) > 0 {
		return invented.User + "@" + p.query.Domains[0]
	}
	if p.query.HasDomainTables {
		if found := p.foundKeys(); len(found) > 0 {
			return slices.Min(found)
		}
	}
	return invented.User + "@a.b.c.d.e.f.g." + invented.Domain // A query may need nine labels.
}

// foundKeys returns a key for each probe that the server has found.
func (p *Prober) foundKeys() []string {
	var found []string
	for key, pr := range p.probes {
		if pr.answer.Status == copytable.Found {
			found = append(found, inventedKeys()[0].Fill(key))
		}
	}
	return found
}
