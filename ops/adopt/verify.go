package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy"
)

// A Check is the result of looking up the same keys in a Postfix table and in its replacement.
type Check struct {
	Keys        int          `json:"keys"`        // number of keys
	Found       int          `json:"found"`       // keys that the Postfix table has
	Absent      int          `json:"absent"`      // keys that were made up to be in neither table
	Differ      int          `json:"differ"`      // keys with different answers
	Differences []Difference `json:"differences"` // the first of them

	Error string `json:"error,omitempty"` // why the Postfix table could not be asked
}

// maxDifferences limits Check.Differences.
const maxDifferences = 1000

// A Difference is a key for which the two tables have different answers.
type Difference struct {
	Key     string `json:"key"`
	Postfix Answer `json:"postfix"`
	Raft    Answer `json:"raft"`
}

// Number of test keys beside those of the table.
const (
	absentKeys = 1000
	caseKeys   = 1000
	otherKeys  = 3000 // from each other table, to test pattern tables
)

// Verify looks up the same keys in each shared Postfix table and its raft table, if that has the entries by now. A kept
// raft table is known to differ: there the entries of the Postfix table answer, as postraft has read them.
func (p *Plan) Verify(ctx context.Context, postfix proxy.Postfix, agent *client.Client) error {
	var all []*Source
	for _, t := range p.Shared() {
		if t.Source != nil {
			all = append(all, t.Source)
		}
	}
	for _, t := range p.Shared() {
		if t.Cache || t.State != Equal && !t.IsKept() {
			continue
		}
		var err, raftErr error
		t.Check, err = compare(t.Source, all,
			func(keys []string) ([]Answer, error) {
				return t.Source.lookupOriginal(ctx, postfix, t.Name.String(), keys)
			},
			func(keys []string) (answers []Answer, _ error) {
				if t.IsKept() {
					return t.Source.lookup(keys, p.Settings.UTF8())
				}
				answers, raftErr = lookupRaft(ctx, agent, t.Raft, keys, p.Settings.UTF8())
				return answers, raftErr
			})
		if err := cmp.Or(ctx.Err(), raftErr); err != nil {
			return err
		}
		if err != nil {
			t.Check = &Check{Differences: []Difference{}, Error: err.Error()}
		}
	}
	return nil
}

// A Pair is a table before the change and its replacement. Both have names for postmap(1).
type Pair struct {
	Old   string `json:"old"`
	New   string `json:"new"`
	Check *Check `json:"check"` // set by VerifyPairs
}

// arrow separates the two tables of a Pair.
const arrow = "=>"

// ParsePair parses OLD=>NEW. OLD=NAME is short for OLD=>proxy:raft:NAME.
func ParsePair(word string) (*Pair, error) {
	pair, ok := &Pair{}, false
	if pair.Old, pair.New, ok = strings.Cut(word, arrow); !ok {
		at := strings.LastIndexByte(word, '=')
		if at < 0 {
			return nil, api.Errorf(api.Usage, "%q: want TABLE=NAME", word)
		}
		name := strings.TrimPrefix(word[at+1:], dict.RaftType+":")
		if err := dict.CheckTableName(name); err != nil {
			return nil, api.Errorf(api.Usage, "%q: %v", word, err)
		}
		pair.Old, pair.New = word[:at], raftPrefix+name
	}
	for _, table := range []string{pair.Old, dict.TrimProxy(pair.New)} {
		if typ, name, ok := strings.Cut(table, ":"); !ok || !maincf.IsTable(typ, name) {
			return nil, api.Errorf(api.Usage, "%q: %q is not a table that Postfix knows: want TYPE:NAME", word, table)
		}
	}
	return pair, nil
}

// NeedsAlias reports whether New is only Old with "proxy:". The agent must then have an alias for Old: without one, both
// names are the same table.
func (p *Pair) NeedsAlias() bool { return p.New == "proxy:"+p.Old }

// VerifyPairs looks up the same keys in both tables of each pair.
func VerifyPairs(ctx context.Context, postfix proxy.Postfix, pairs []*Pair, utf8 bool) error {
	var all []*Source
	for _, pair := range pairs {
		name, err := dict.ParseName(pair.Old)
		if err != nil {
			return err
		}
		source, err := load(ctx, postfix, name, utf8)
		if err != nil {
			return fmt.Errorf("read the entries of %s: %w", pair.Old, err)
		}
		all = append(all, source)
	}
	for i, pair := range pairs {
		var err error
		pair.Check, err = compare(all[i], all,
			func(keys []string) ([]Answer, error) { return all[i].lookupOriginal(ctx, postfix, pair.Old, keys) },
			func(keys []string) ([]Answer, error) { return lookupPostfix(ctx, postfix, pair.New, keys) })
		if err != nil {
			return err
		}
	}
	return nil
}

// Verified returns the shared tables without a known difference.
func (p *Plan) Verified() []*Table {
	return slices.DeleteFunc(p.Shared(), func(t *Table) bool { return !t.Check.Equal() || p.isUnsettled(t) })
}

// Equal reports whether all answers were equal. Nil, which means no check, is equal.
func (c *Check) Equal() bool { return c == nil || c.Differ == 0 && c.Error == "" }

// Failure says why a check is not Equal.
func (c *Check) Failure() string {
	if c.Error != "" {
		return c.Error
	}
	return fmt.Sprintf("%d of %d answers differ, the first for %q", c.Differ, c.Keys, c.Differences[0].Key)
}

// compare looks up the same keys in two tables, of which one has the content of source.
func compare(source *Source, all []*Source, askOld, askNew func(keys []string) ([]Answer, error)) (*Check, error) {
	keys, absent := verifyKeys(source, all)
	old, err := askOld(keys)
	if err != nil {
		return nil, err
	}
	answers, err := askNew(keys)
	if err != nil {
		return nil, err
	}
	if source.Kind == SourceServer {
		sortValues(old)
		sortValues(answers)
	}
	c := &Check{Keys: len(keys), Absent: absent, Differences: []Difference{}}
	for i, key := range keys {
		if old[i].Found {
			c.Found++
		}
		if old[i] == answers[i] || source.Aliases && isStoredAs(answers[i].Value, old[i].Value) {
			continue
		}
		if c.Differ++; c.Differ <= maxDifferences {
			c.Differences = append(c.Differences, Difference{key, old[i], answers[i]})
		}
	}
	return c, nil
}

// verifyKeys returns the keys for testing a table with the content of source. These are:
//
//   - its keys but for skipKeys, also without blanks at the end, or keys that may match the rules of a pattern table
//   - the keys of its text as they are written there, also those that gave no entry
//   - for a pattern table, keys from all sources
//   - some of these in another case
//   - similar keys that the source does not have
func verifyKeys(source *Source, all []*Source) (keys []string, absent int) {
	seen, held := map[string]bool{}, map[string]bool{}
	add := func(key string) bool {
		if seen[key] || key == "" || strings.ContainsAny(key, "\n\x00") {
			return false
		}
		seen[key] = true
		keys = append(keys, key)
		return true
	}
	for key := range source.keys() {
		skip := len(held)%(source.skipKeys+1) != 0
		if held[key] = source.text == nil; skip {
			continue
		}
		add(key)
		add(strings.TrimRight(key, " ")) // a server may fill its keys with blanks, which Postfix does not ask for
	}
	for _, key := range source.textKeys {
		add(key)
	}
	if source.text != nil {
		for _, s := range all {
			n := 0
			for key := range s.keys() {
				if n++; n > otherKeys {
					break
				}
				add(key)
			}
		}
	}
	basis := append(slices.Clone(keys), "postmaster@example.com")
	for _, key := range basis[:min(len(basis), caseKeys)] {
		add(strings.ToUpper(key))
	}
	for round := 0; absent < absentKeys && round < 10*absentKeys; round++ {
		if key := variant(basis[round%len(basis)], round); !held[string(dict.Fold([]byte(key)))] && add(key) {
			absent++
		}
	}
	return keys, absent
}

// variant returns a key that is similar to key. Each round gives another one.
func variant(key string, round int) string {
	at := strings.LastIndexByte(key, '@') + round%2 // before or behind the @
	return key[:max(at, 0)] + strconv.Itoa(round) + key[max(at, 0):]
}
