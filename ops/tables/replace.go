package tables

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"postraft/dict"
	"postraft/fsm"
)

// A Replacement asks to replace or remove a recipient in the values of hash tables.
type Replacement struct {
	Old    string   `json:"old"`
	New    string   `json:"new,omitempty"`
	Remove bool     `json:"remove,omitempty"` // instead of New
	Tables []string `json:"tables,omitempty"` // none means all
	Force  bool     `json:"force,omitempty"`  // delete the entries that would have nobody left
	DryRun bool     `json:"dry_run,omitempty"`

	// IfDigest is Replaced.Digest of a dry run; empty means any. If the changes differ now, the error is ErrChanged.
	IfDigest string `json:"if_digest,omitempty"`
}

// Replaced says what a Replacement has done, or would do.
type Replaced struct {
	Changes []ReplacedEntry `json:"changes"` // ordered by table and key
	Skipped []Skipped       `json:"skipped"`
	Digest  string          `json:"digest"`          // of Changes
	Index   uint64          `json:"index,omitempty"` // for UndoStep; 0 if nothing was changed
	DryRun  bool            `json:"dry_run"`
	Refused string          `json:"refused,omitempty"` // only after a dry run: why the replacement needs Force
}

// A ReplacedEntry is an entry with its new value. The value is empty if nobody is left, and the entry is deleted.
type ReplacedEntry struct {
	Table string `json:"table"`
	fsm.Entry
	Old string `json:"old"`
}

// Skipped counts the entries of a table that name the recipient, and stay as they are.
type Skipped struct {
	Table   string `json:"table"`
	Entries int    `json:"entries"`
	Why     string `json:"why"`
}

// Replace carries out a Replacement in one step. sees is as in Scope. whyNot returns why a table must stay as it is, or "".
//
// Each entry changes only if it still has the value that Replace has read. Otherwise Replace starts again.
func (n Node) Replace(ctx context.Context, q Replacement, sees func(string, []byte) bool,
	whyNot func(table string) string) (Replaced, error) {
	if err := q.parseAddresses(); err != nil {
		return Replaced{}, err
	}
	for {
		if err := n.Barrier(ctx); err != nil {
			return Replaced{}, err
		}
		r, err := q.plan(n.FSM().State(), Scope{q.Tables, sees}, whyNot)
		switch {
		case err != nil:
			return r, err
		case q.IfDigest != "" && q.IfDigest != r.Digest:
			return r, fmt.Errorf("the list of entries with %s: %w", q.Old, ErrChanged)
		case q.DryRun || len(r.Changes) == 0:
			return r, nil
		case r.Refused != "":
			return r, fmt.Errorf("%w: %s", fsm.ErrTooMuch, r.Refused)
		}
		if r.Index, err = n.Edit(ctx, r.edits()); !errors.Is(err, ErrChanged) {
			return r, err
		}
	}
}

// parseAddresses checks Old and New, and removes their angle brackets.
func (q *Replacement) parseAddresses() error {
	if q.Remove == (q.New != "") {
		return fmt.Errorf("%w: want either a new address or remove", dict.ErrBadSource)
	}
	texts := []*string{&q.Old}
	if !q.Remove {
		texts = append(texts, &q.New)
	}
	for _, text := range texts {
		address, ok := dict.OneRecipient(*text)
		if !ok || len(address) > maxAddress {
			return fmt.Errorf("%w: %.200q is not one address", dict.ErrBadSource, *text)
		}
		*text = address
	}
	return nil
}

// maxAddress is the default of Postfix's virtual_alias_address_length_limit, in bytes.
const maxAddress = 1000

// plan returns what the replacement would do with the tables of s.
func (q Replacement) plan(s *fsm.State, scope Scope, whyNot func(string) string) (Replaced, error) {
	r := Replaced{Changes: []ReplacedEntry{}, Skipped: []Skipped{}, DryRun: q.DryRun}
	names, err := scope.names(s)
	mayHaveOld, runMayHaveOld, digest := mayName(q.Old), mayNameInRun(q.Old), sha256.New()
	for _, name := range names {
		t, _ := s.Table(name)
		why, skipped, extended := cmp.Or(whyNoAliases(t), whyNot(name)), 0, 0
		for key, value := range t.Search(nil, runMayHaveOld) {
			if !mayHaveOld(value) || !scope.has(name, key) {
				continue
			}
			list := string(value)
			if dict.HasExtended(list, q.Old) {
				extended++
			}
			switch next := dict.ReplaceRecipient(list, q.Old, q.New); {
			case next == list:
			case why != "" || dict.IsActionOrTransport(list):
				skipped++
			case len(r.Changes) == maxEdits:
				return r, errTooManyEdits
			default:
				r.Changes = append(r.Changes, ReplacedEntry{name, fsm.NewEntry(key, []byte(next)), list})
				fmt.Fprintf(digest, "%s\x00%s\x00%s\x00%s\x00", name, key, list, next)
			}
		}
		if skipped > 0 {
			r.Skipped = append(r.Skipped, Skipped{name, skipped, cmp.Or(why, "the address is part of an access action or a transport")})
		}
		if extended > 0 {
			r.Skipped = append(r.Skipped, Skipped{name, extended, "the address has an extension after +; replace that one by itself"})
		}
	}
	r.Digest = fmt.Sprintf("%x", digest.Sum(nil))
	if !q.Force {
		r.Refused = r.describeEmptied()
	}
	return r, err
}

// mayName returns a quick test, which rules out most of the lists that do not have an address.
func mayName(address string) func(list []byte) bool {
	m, words := newMatcher(nil), dict.AddressWords(address)
	return func(list []byte) bool {
		list = m.fold(list)
		return bytes.IndexByte(list, '\\') >= 0 || !slices.ContainsFunc(words, func(w string) bool { return !hasWord(list, w) })
	}
}

// mayNameInRun is mayName for packed.Table.Search. In a run of entries, any byte may stand beside a word.
func mayNameInRun(address string) func(prefix, suffix, rest []byte) bool {
	if !utf8.ValidString(address) { // its bytes could form a character with those beside them
		return nil
	}
	m, words := newMatcher(nil), dict.AddressWords(address)
	return func(_, _, rest []byte) bool {
		rest = m.fold(rest)
		return bytes.IndexByte(rest, '\\') >= 0 ||
			!slices.ContainsFunc(words, func(w string) bool { return !contains(rest, []byte(w)) })
	}
}

// whyNoAliases returns why the values of a table are not taken for lists of recipients, or "".
func whyNoAliases(t *fsm.Table) string {
	switch {
	case dict.IsPattern(t.Type):
		return "the table holds rules"
	case t.Settings.IsCache() || t.Settings.WriteDeadline == dict.CacheWriteDeadline: // see Table.Create
		return "the table is a cache"
	}
	return ""
}

// describeEmptied names the first entries that would have nobody left. It returns "" if there is none.
func (r Replaced) describeEmptied() string {
	const maxNamed = 10
	var names []string
	for _, c := range r.Changes {
		if c.Value == "" {
			names = append(names, fmt.Sprintf("%q of table %s", c.Key, c.Table))
		}
	}
	if len(names) == 0 {
		return ""
	}
	if len(names) > maxNamed {
		names = append(names[:maxNamed], fmt.Sprintf("and %d more", len(names)-maxNamed))
	}
	return "nobody would be left in " + strings.Join(names, ", ")
}

func (r Replaced) edits() []Edit {
	edits := make([]Edit, len(r.Changes))
	for i, c := range r.Changes {
		edits[i] = Edit{Table: c.Table, Key: []byte(c.Key), If: fsm.IfValue([]byte(c.Old))}
		if c.Value != "" {
			edits[i].Value = []byte(c.Value)
		}
	}
	return edits
}
