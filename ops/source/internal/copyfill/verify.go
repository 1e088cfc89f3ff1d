package copyfill

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
	"postraft/dict/mailaddr"
)

// A template is right only if the server compares keys with the rows as the text of the query suggests. It may instead cut the key to the
// length of a type, or take it for a number. So the server is also asked for sample keys, and for those that relays have reported.
//
// For example, the template says "not found" for 5q@example.com, but MySQL finds the row with the number 5. That key is a witness. While a
// copy has one, it answers only the keys that it has asked.

const witnessDoubt = "the server has answered a key differently than its other answers implied"

const (
	variedKeys   = 4 // the number of found keys whose variations are sampled when a copy is filled
	maxWitnesses = 8
)

// retestWitnesses tests the witnesses of the stored copy, and the keys that relays have reported.
func (u *update) retestWitnesses() error {
	stored := publicWitnesses(u.entries, u.job.Sample)
	if slices.Contains(stored, withheldWitness) {
		u.witnesses = []string{withheldWitness}
	}
	return u.seekWitnesses(slices.Concat(stored, u.job.Reported))
}

// seekWitnesses compares the server's answers for some keys with those of their templates. If there is a witness, the rule gets a doubt.
func (u *update) seekWitnesses(keys []string) error {
	if u.hasDoubt() {
		return nil
	}
	for _, key := range keys {
		isWitness, err := u.testAgainstTemplate(key)
		if errors.Is(err, errRowsChanged) {
			// The key may have just been created, which contradicts nothing. Nor does it clear an earlier witness.
			isWitness = slices.Contains(strings.Fields(u.entries.previous.Witnesses), key)
		} else if err != nil {
			return err
		}
		if isWitness && len(u.witnesses) < maxWitnesses && !slices.Contains(u.witnesses, key) {
			u.witnesses = append(u.witnesses, key)
		}
	}
	if len(u.witnesses) > 0 {
		slices.Sort(u.witnesses)
		u.rule.Doubt = witnessDoubt
	}
	return nil
}

// testAgainstTemplate reports whether the server contradicts the definite answer that a template gives for a key.
func (u *update) testAgainstTemplate(key string) (bool, error) {
	template := u.rule.ProbeFor(key, u.words).Key
	if !isAskable(key) || template == key {
		return false, nil
	}
	implied, isKnown := u.templates[template]
	if !isKnown {
		var err error
		implied, err = u.fetchAnswer(template)
		if err != nil {
			return false, err
		}
		u.templates[template] = implied
	}
	if implied.Status == copytable.Unknown {
		return false, nil
	}
	implied.Value = copytable.Split(key, u.rule.Delimiters).Fill(implied.Value)

	actual, err := u.askServer(key)
	if actual.Status == copytable.Unknown && !dict.IsASCII([]byte(key)) {
		return false, err // A server fails for a key that the character set of a column lacks, which says nothing about other keys.
	}
	return !implied.Agrees(actual), err
}

// samples returns keys for which a query that cuts or converts keys is likely to contradict the templates. They are variations of the
// first keys that a copy finds, and later of one key in each renewal.
func (u *update) samples(result Result) []string {
	var keys, found []string
	if result.StartsAfresh {
		keys = []string{"192.0.2.1", "2001:db8::1", "a.b.invalid", ".invalid", "a-b@c-d.invalid", "a+b@c.invalid", "a.b@c.invalid", "0@0.invalid"}
	}
	if hasFewTests := result.StartsAfresh || result.Found < variedKeys; hasFewTests {
		found = choose(result.Added, variedKeys)
	}
	isFound := func(probe copytable.Probe) bool { return copytable.IsPositive(u.entries.get(probe.Key)) }
	if i := slices.IndexFunc(u.renewals, isFound); i >= 0 {
		found = append(found, u.renewals[i].Key)
	}

	for _, probe := range found {
		key := inventedKeys()[0].Fill(probe) // This turns a template into a key.
		keys = append(keys, variations(key)...)
	}
	return keys
}

// variations returns keys that a pattern, or a function of the key, might not tell from the given one. They have a character removed, or
// a delimiter or the arbitrary letter "q" added: ann@example.com yields annq@example.com and a.nn@example.com, among others. The key
// must not be empty. A variation that cuts a character in half is not askable, and so is skipped.
func variations(key string) []string {
	varied := []string{"q" + key, key + "q", key + ".q", "q." + key, key[:len(key)-1]}
	local, domain, isAddress := mailaddr.Cut(key)
	if !isAddress || local == "" {
		return varied
	}
	varied = append(varied, local+"@q."+domain, local[:len(local)-1]+"@"+domain)
	for _, glue := range []string{"", "+", "-", "_", ".", "="} {
		varied = append(varied, local+glue+"q@"+domain, local[:1]+glue+local[1:]+"@"+domain)
	}
	return varied
}

// choose returns up to count different keys at random.
func choose(keys []string, count int) []string {
	shuffled := slices.Clone(keys)
	rand.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	return shuffled[:min(count, len(shuffled))]
}
