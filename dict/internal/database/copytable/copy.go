package copytable

// This file reads a stored fallback copy, in the three steps that the package comment describes. A relay compares each answer of its
// database with the copy, so a lookup must be cheap: it parses the rule only if that has changed, and decodes into buffers that it reuses.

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

// Open is New for entries that are strings.
func Open(get func(key string) string) *Copy {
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

// readRule returns the stored rule, or nil for a copy that release 1.4 has written.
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

// HasDefinition reports whether the copy was filled for the query with a given digest.
func (c *Copy) HasDefinition(definition string) bool {
	return definition != "" && string(c.value(DefinitionKey)) == definition
}

// Header reads the header. A copy whose rule cannot be read has no definition, and so answers for no query.
func (c *Copy) Header() Header {
	rule, err := c.readRule()
	header := Header{
		Rule:       rule,
		Incomplete: c.text(incompleteKey),
		ControlKey: c.text(controlEntryKey),
		Witnesses:  c.text(witnessesKey),
	}
	if err == nil {
		header.Definition = c.text(DefinitionKey)
	}
	return header
}

// Report reads the report of the copy. One that release 1.5 has written has none.
func (c *Copy) Report() Report {
	maxAge, _ := time.ParseDuration(c.text(maxAgeKey)) // A missing entry means zero.
	return Report{Sample: c.text(sampleKey), MaxAge: maxAge}
}

// Lookup returns the answer that the server would have given for a key.
func (c *Copy) Lookup(key string) Answer {
	if key == "" || len(key) > MaxKeyLen || HasMarker(key) {
		return Answer{}
	}
	rule, err := c.readRule()
	if err != nil {
		return Answer{}
	}
	if rule == nil {
		return c.lookUpAsRelease14(key)
	}

	probe := rule.ProbeFor(key, &c.words)
	stored := notFoundValue
	if value := c.value(probe.Key); len(value) > 0 && string(value) != notFoundValue {
		stored = string(value)
	}
	if proof := probe.Proof(stored); !c.proofs.Near(proof).Contains(proof) {
		return Answer{}
	}

	answer := Decode(stored)
	if probe.Key == key {
		return answer
	}
	parts := Split(key, rule.Delimiters)
	if c.isWithdrawn(parts, Split(probe.Key, rule.Delimiters)) {
		return Answer{}
	}
	answer.Value = parts.Fill(answer.Value)
	return answer
}

// isWithdrawn reports whether a key is known to be newer than the words of the copy, so that its template does not apply. The template
// {user}@{domain} does not apply to zoe@new.example, for example, if that key or {user}@new.example has been withdrawn.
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
