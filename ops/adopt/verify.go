package adopt

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/client"
	"postraft/proxy"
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
				if t.contents != nil {
					return t.contents.lookup(keys, p.Settings.UTF8())
				}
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
