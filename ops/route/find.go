package route

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
)

// The time and the memory of a trace are limited. A lookup costs the bytes of its key and value, and lookupCost.
const (
	maxCost    = 16 << 20
	lookupCost = 64
)

// A key is one of the forms in which an address or a name is looked up.
type key struct {
	text      string
	whole     bool   // tables of patterns are asked too
	extension string // what text lacks of the local part
}

// A search tries keys in order, each in all tables, until one is found.
type search struct {
	parameter string
	tables    []string
	keys      []key
	subject   string // what the keys were made of
	says      string // tells a hit: a format for the subject and the value, with explicit indexes
	isList    bool   // the tables are part of a list such as mydestination: values may be empty, and a miss is not told
}

// A hit is the result of a search.
type hit struct {
	Answer
	key
	hidden bool // see Postfix.Hidden
}

// find carries out a search and tells of it. The caller must not show the value of a hidden hit, see disclose.
func (t *trace) find(s search) (hit, error) {
	missed := map[string][]string{} // keys by table
	for _, k := range s.keys {
		for _, table := range s.tables {
			a, err := t.ask(Query{table, k.text, !k.whole, s.parameter == "transport_maps"})
			if err == nil && a.Found && a.Value == "" && !s.isList {
				err = fmt.Errorf("the value is empty: %w", dict.ErrRetry)
			}
			step := Step{Parameter: s.parameter, Table: table, Key: k.text}
			hidden := t.Hidden != nil && t.Hidden(table, k.text)
			switch {
			case err != nil:
				return hit{}, t.failed(step, hidden, err)
			case a.Found:
				if !hidden && !t.quiet {
					step.Found, step.Value, step.Entry, step.Why = true, a.Value, a.Entry, fmt.Sprintf(s.says, s.subject, a.Value)
					if a.Entry == nil && (s.isList || s.says == saysKnown) {
						step.Value = "" // only the key counts here, so a query may return anything, even a password
					}
					t.add(step)
				}
				return hit{a, k, hidden}, nil
			case !hidden && !a.Skipped:
				missed[table] = append(missed[table], k.text)
			}
		}
	}
	for _, table := range s.tables {
		if keys := missed[table]; keys != nil && !s.isList && !t.quiet {
			t.add(Step{Parameter: s.parameter, Table: table, Key: keys[0], Why: table + " has nothing for " + either(keys) + "."})
		}
	}
	return hit{}, nil
}

// failed tells of a lookup that has failed, and returns the error for the caller of find.
func (t *trace) failed(s Step, hidden bool, err error) error {
	switch {
	case hidden:
		return t.giveUp(Step{Parameter: s.Parameter, Why: "A lookup that the token may not see has no answer."})
	case !errors.Is(err, dict.ErrRetry):
		s.Why = fmt.Sprintf("What %s has for %s is not known: %v.", s.Table, s.Key, err)
		return t.giveUp(s)
	}
	s.Why = fmt.Sprintf("The lookup of %s in %s fails: %v.", s.Key, s.Table, err)
	t.add(s)
	return err
}

// disclose passes on the result of find to a caller that shows the value. It gives up if the value is hidden.
func (t *trace) disclose(h hit, err error) (hit, error) {
	if h.hidden {
		return hit{}, t.giveUp(Step{Why: "The rest of the way depends on something that the token may not see."})
	}
	return h, err
}

// ask looks up one key in one table.
func (t *trace) ask(q Query) (a Answer, err error) {
	a, known := t.answers[q]
	typ, members, _ := strings.Cut(q.Table, ":")
	switch {
	case t.gaveUp != "":
		return Answer{}, errGaveUp
	case t.cost > maxCost:
		return a, t.giveUp(Step{Why: "The mail needs too many or too large lookups to be followed."})
	case known:
	case typ == "unionmap" || typ == "pipemap":
		a, err = t.askMembers(q, dict.Words(dict.Unbrace(members)), typ == "pipemap")
	default:
		a, err = t.Lookup(q)
	}
	if t.cost += lookupCost + len(q.Key) + len(a.Value); err == nil {
		t.answers[q] = a
	}
	return a, err
}

// askMembers asks the tables of a unionmap or pipemap. The first table decides whether partial keys are looked up.
func (t *trace) askMembers(q Query, tables []string, pipe bool) (all Answer, err error) {
	var values []string
	for _, q.Table = range tables {
		a, err := t.ask(q)
		q.Partial = false
		if err != nil || a.Skipped || pipe && !a.Found {
			return Answer{Skipped: a.Skipped}, err
		}
		if pipe {
			q.Key, values = a.Value, nil
		}
		if a.Found {
			all.Found, all.Entry, values = true, a.Entry, append(values, a.Value)
		}
	}
	all.Value = strings.Join(values, ",")
	return all, nil
}

// userKeys returns the keys for a local part with and without its extension. Both end with suffix.
func (t *trace) userKeys(local, suffix string) []key {
	keys := []key{{text: local + suffix}}
	if user, extension := t.cutExtension(local); extension != "" {
		keys = append(keys, key{text: user + suffix, extension: extension})
	}
	return keys
}

// domainKeys returns the keys for a domain and its parents. feature is a name for parent_domain_matches_subdomains.
func (t *trace) domainKeys(domain, feature string) []key {
	keys, dot := []key{{text: domain}}, "."
	if t.lists("parent_domain_matches_subdomains", feature) {
		dot = ""
	}
	for {
		if _, domain, _ = strings.Cut(domain, "."); domain == "" {
			return keys
		}
		keys = append(keys, key{text: dot + domain})
	}
}

// wholeFirst joins lists of keys, of which the very first is the whole address or name.
func wholeFirst(lists ...[]key) []key {
	keys := slices.Concat(lists...)
	keys[0].whole = true
	return keys
}

// findAddress looks for an address in the tables of a parameter, in the order of virtual(5).
func (t *trace) findAddress(parameter, address, says string) (hit, error) {
	s := search{parameter: parameter, tables: dict.Words(t.get(parameter)), subject: address, says: says}
	if len(s.tables) == 0 {
		return hit{}, nil
	}
	local, domain := split(address)
	if domain == "" { // the key for the null sender
		s.keys = wholeFirst(t.userKeys(local, ""))
		return t.find(s)
	}
	s.keys = wholeFirst(t.userKeys(local, "@"+domain))
	own, ownErr := true, error(nil)
	if t.fold(domain) != t.fold(t.origin()) {
		own, ownErr = t.inList("mydestination", domain)
	}
	if own {
		s.keys = append(s.keys, t.userKeys(local, "")...)
	}
	if ownErr == nil {
		s.keys = append(s.keys, key{text: "@" + domain})
	}
	if h, err := t.find(s); h.Found || err != nil {
		return h, err
	}
	return hit{}, ownErr
}
