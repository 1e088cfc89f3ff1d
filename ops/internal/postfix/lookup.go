package postfix

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/proxy"
)

var (
	// patternTable matches the tables in which Postfix looks up only whole addresses and names,
	// never their parts.
	patternTable = regexp.MustCompile(`^(proxy:|debug:|(union|pipe)map:\{\s*)*(cidr|regexp|pcre|tcp|socketmap|randmap|fail):`)

	// substitutingRule matches a rule whose result contains $1, ${1} or $(1).
	substitutingRule = regexp.MustCompile(`(?m)^\s*[^#\s].*\$[{(]?\d`)
)

// A RaftLookup answers a query from the named raft table.
type RaftLookup func(table string, query route.Query, flags dict.Flags) (route.Answer, error)

// Lookup answers a query as the instance's daemons would see it. It has the error semantics of
// route.Postfix.Lookup. Queries for raft tables are passed to lookupRaft.
func (i *Instance) Lookup(ctx context.Context, query route.Query, lookupRaft RaftLookup) (route.Answer, error) {
	if err := ctx.Err(); err != nil {
		return route.Answer{}, err
	}
	bare := dict.TrimProxy(query.Table)
	proxied := bare != query.Table
	raftTable := i.RaftTable(query.Table)
	if raftTable == dict.TokenTable || (proxied && !i.approves(bare)) {
		return route.Answer{}, errors.New("proxy_read_maps does not approve the table")
	}

	// Before Postfix 3.11, the proxymap protocol dropped this flag.
	var flags dict.Flags
	if query.NoRegSub && (!proxied || proxy.AtLeast(i.version, 3, 11)) {
		flags = dict.NoRegSub
	}

	switch {
	case raftTable != "":
		return lookupRaft(raftTable, query, flags)
	case query.Partial && patternTable.MatchString(bare):
		return route.Answer{Skipped: true}, nil
	case strings.Contains(bare, "randmap:"):
		return route.Answer{}, errors.New("the table answers at random")
	case strings.ContainsRune(query.Key, 0):
		return route.Answer{}, errors.New("the key has a NUL")
	}

	answer, err := i.lookupOther(ctx, bare, proxied, query.Key, flags)
	if strings.HasPrefix(bare, "unix:") {
		// Only the name of an account matters for mail. The other fields are nobody's business.
		answer.Value, _, _ = strings.Cut(answer.Value, ":")
	}
	return answer, err
}

// approves reports whether Postfix may read a table through the agent.
func (i *Instance) approves(table string) bool {
	if i.approvals == nil {
		return true
	}
	for _, approval := range i.approvals {
		if approval.Allows(table) {
			return true
		}
	}
	return false
}

// lookupOther looks up a key in a table that is not a raft table. It prefers the stock proxymap(8),
// which has Postfix's permissions, and falls back to postmap(1).
func (i *Instance) lookupOther(ctx context.Context, table string, proxied bool, key string, flags dict.Flags) (route.Answer, error) {
	if proxied && i.stock.Dial != nil {
		value, found, err := i.stock.Lookup(ctx, i.version, table, key, flags)
		if err == nil || errors.Is(err, dict.ErrRetry) {
			return route.Answer{Found: found, Value: value}, err
		}
		// The service is unreachable after "postfix reload", until mail starts a new front end.
	}

	value, found, err := proxy.Postmap(ctx, i.settings.ConfigDir, table, key)
	if err != nil {
		err = redactQuotedLine(err)
		if !proxied {
			err = fmt.Errorf("%w; with proxy: before its name in main.cf, Postfix reads a table for the agent", err)
		}
		return route.Answer{}, err
	}
	if found && flags == dict.NoRegSub && hasSubstitutingRules(table) {
		return route.Answer{}, errors.New("the table has rules with $number, which Postfix skips here and postmap does not")
	}
	return route.Answer{Found: found, Value: value}, nil
}

// hasSubstitutingRules reports whether a table may have rules with $number in their result.
func hasSubstitutingRules(table string) bool {
	typ, name, _ := strings.Cut(table, ":")
	if typ != dict.TypeRegexp && typ != dict.TypePCRE {
		return false
	}
	// The name is either a path or, since Postfix 3.7, the rules themselves.
	rules, err := os.ReadFile(name)
	if err != nil {
		return substitutingRule.MatchString(name)
	}
	return substitutingRule.Match(rules)
}
