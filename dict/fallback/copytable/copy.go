package copytable

// This file looks keys up in a fallback copy: a table that answers for an SQL or LDAP server while that is down. A copy cannot have an entry
// for every address in the world. If the database contains only ann@example.com, a lookup of zoe@example.com therefore works like this:
//
//  1. The copy has the set of words in the database, here "ann" and "example.com". It lacks "zoe", so the server treats zoe like any other
//     unknown user. All those share the entry {user}@example.com. A key with such a placeholder is called a template.
//  2. The key of the entry to read is called the probe. It is that template for zoe, and the address itself for ann.
//  3. The entry is valid only if the copy also has its proof: a hash of the probe, the answer, and the rows that can affect the answer.
//     When one of those rows changes, the proof no longer matches, and the answer is unknown until the server has been asked again.
//
// The copy's rule says how to split a key into words. A relay compares each answer of its database with the copy, so a lookup must be
// cheap: it parses the rule only if that has changed, and reuses its buffers.

import (
	"encoding/json"
	"time"
)

// A Copy reads the entries of one fallback copy. They may change between two calls, but not during one. It is not safe for concurrent use.
type Copy struct {
	get func(key []byte) []byte

	// These are the last result of readRule, and the text from which it was parsed.
	rule     *Rule
	ruleErr  error
	ruleText string

	words     storedSet
	proofs    storedSet
	keyBuffer []byte
}

// New returns a Copy whose entries come from get. That function returns an empty value for a key without an entry, and must not keep the key.
func New(get func(key []byte) []byte) *Copy {
	return &Copy{
		get:    get,
		words:  storedSet{prefix: WordsPrefix, get: get},
		proofs: storedSet{prefix: ProofsPrefix, get: get},
	}
}

// NewFromStrings is like New for entries that are strings. It is slower, because it copies each key and value.
func NewFromStrings(get func(key string) string) *Copy {
	return New(func(key []byte) []byte { return []byte(get(string(key))) })
}

// value returns the stored value of a key, which is empty if there is none.
func (c *Copy) value(key string) []byte {
	c.keyBuffer = append(c.keyBuffer[:0], key...)
	return c.get(c.keyBuffer)
}

func (c *Copy) text(key string) string {
	return string(c.value(key))
}

// readRule returns the stored rule, or nil if the copy has none; see withoutrule.go.
func (c *Copy) readRule() (*Rule, error) {
	stored := c.value(ruleKey)
	if len(stored) == 0 {
		return nil, nil
	}
	if string(stored) != c.ruleText {
		var rule *Rule
		c.ruleErr = json.Unmarshal(stored, &rule)
		c.rule = rule
		c.ruleText = string(stored)
	}
	return c.rule, c.ruleErr
}

// HasQueryDigest reports whether the copy was filled for the query with a given digest.
func (c *Copy) HasQueryDigest(digest string) bool {
	return digest != "" && string(c.value(QueryDigestKey)) == digest
}

// Header reads the header. A copy whose rule cannot be read has no query digest, and so answers for no query.
func (c *Copy) Header() Header {
	rule, err := c.readRule()
	header := Header{
		Rule:       rule,
		Incomplete: c.text(incompleteKey),
		ControlKey: c.text(controlEntryKey),
		Witnesses:  c.text(witnessesKey),
	}
	if err == nil {
		header.QueryDigest = c.text(QueryDigestKey)
	}
	return header
}

// Report reads the report of the copy. It is zero if none is stored.
func (c *Copy) Report() Report {
	maxAge, _ := time.ParseDuration(c.text(maxAgeKey)) // A missing entry means zero.
	return Report{Sample: c.text(sampleKey), MaxAge: maxAge}
}

// Lookup returns the answer that the server would have given for a key. Its status is Unknown if the copy cannot be certain.
func (c *Copy) Lookup(key string) Answer {
	if key == "" || len(key) > MaxKeyLen || HasMarker(key) {
		return Answer{Status: Unknown} // The server is never asked for such a key.
	}
	rule, err := c.readRule()
	if err != nil {
		return Answer{Status: Unknown} // A later release may have written the rule.
	}
	if rule == nil {
		return c.lookUpWithoutRule(key)
	}

	probe := rule.ProbeFor(key, &c.words)
	stored := c.storedAnswer(probe)
	if !c.hasProof(probe, stored) {
		return Answer{Status: Unknown} // The server was never asked for this probe, or its rows have changed since.
	}
	answer := Decode(stored)
	if probe.Key == key {
		return answer
	}

	// The probe is a template. Its value may have placeholders too: for zoe, {user}@example.net becomes zoe@example.net.
	parts := Split(key, rule.Delimiters)
	template := Split(probe.Key, rule.Delimiters)
	if c.isWithdrawn(parts, template) {
		return Answer{Status: Unknown}
	}
	answer.Value = parts.Fill(answer.Value)
	return answer
}

// storedAnswer returns the encoded answer for a probe. Most probes that the server has not found have only a proof, and no entry.
func (c *Copy) storedAnswer(probe Probe) string {
	value := c.value(probe.Key)
	if len(value) == 0 || string(value) == notFoundValue {
		return notFoundValue // Returning the constant saves an allocation.
	}
	return string(value)
}

// hasProof reports whether the server has given an encoded answer for a probe while the rows were as they are now.
func (c *Copy) hasProof(probe Probe, answer string) bool {
	proof := probe.Proof(answer)
	return c.proofs.Near(proof).Contains(proof)
}

// isWithdrawn reports whether a key is marked as newer than the words of the copy, so that its template does not apply. The template
// {user}@{domain} does not apply to zoe@new.example, for example, if that key or {user}@new.example has the WithdrawnValue.
func (c *Copy) isWithdrawn(key, template Key) bool {
	for form := range key.forms {
		if !form.hasPartOf(template) {
			continue
		}
		c.keyBuffer = form.appendTo(c.keyBuffer[:0])
		if string(c.get(c.keyBuffer)) == WithdrawnValue {
			return true
		}
	}
	return false
}
