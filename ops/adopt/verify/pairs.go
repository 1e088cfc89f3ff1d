package verify

import (
	"context"
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/api"
	"postraft/proxy/postcmd"
)

// After a migration by hand, "adopt --verify" compares each original table with its replacement. Both are looked up through Postfix,
// so this also tests the front end and the approvals.

// A Pair is a table before the change and its replacement. Both have names for postmap(1).
type Pair struct {
	Old   string `json:"old"`
	New   string `json:"new"`
	Check *Check `json:"check"` // set by Pairs
}

// Arrow separates the two tables of a Pair.
const Arrow = "=>"

// ParsePair parses OLD=>NEW. OLD=NAME is short for OLD=>proxy:raft:NAME.
func ParsePair(word string) (*Pair, error) {
	oldTable, newTable, hasArrow := strings.Cut(word, Arrow)
	pair := &Pair{Old: oldTable, New: newTable}
	if !hasArrow {
		table, name, hasName := strings.CutLast(word, "=")
		if !hasName {
			return nil, api.Errorf(api.Usage, "%q: want TABLE=NAME", word)
		}
		name = strings.TrimPrefix(name, dict.RaftType+":")
		if err := dict.CheckTableName(name); err != nil {
			return nil, api.Errorf(api.Usage, "%q: %v", word, err)
		}
		pair.Old = table
		pair.New = observe.RaftPrefix + name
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

// Pairs looks up the same keys in both tables of each pair.
func Pairs(ctx context.Context, postfix postcmd.Postfix, pairs []*Pair, utf8 bool) error {
	var all []*load.Source
	for _, pair := range pairs {
		name, err := dict.ParseName(pair.Old)
		if err != nil {
			return err
		}
		source, err := load.Table(ctx, postfix, name, utf8)
		if err != nil {
			return fmt.Errorf("read the entries of %s: %w", pair.Old, err)
		}
		all = append(all, source)
	}
	for i, pair := range pairs {
		check, err := Compare(all[i], all, AskOriginal(ctx, all[i], postfix, pair.Old), AskPostfix(ctx, postfix, pair.New))
		if err != nil {
			return err
		}
		pair.Check = check
	}
	return nil
}
