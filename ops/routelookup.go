package ops

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/ops/tables"
	"postraft/proxy"
)

// An instance is a Postfix instance with the ways to its tables, for one request.
type instance struct {
	route.Postfix
	PostfixSettings
	version  string
	stock    proxy.Stock       // its Dial is nil if the agent cannot reach the stock service
	approved []*proxy.Approval // by the front end and by main.cf, which may be newer; nil without a front end
}

var (
	// ofPatterns matches the tables that Postfix does not ask for parts of an address.
	ofPatterns = regexp.MustCompile(`^(proxy:|debug:|(union|pipe)map:\{\s*)*(cidr|regexp|pcre|tcp|socketmap|randmap|fail):`)

	substitution = regexp.MustCompile(`(?m)^\s*[^#\s].*\$[{(]?\d`)

	badLine = regexp.MustCompile(`^(.*?, line \d+): `)
)

// withoutLine returns the error of a Postfix command without what it quotes from a file. That may be a password.
func withoutLine(err error) error {
	if m := badLine.FindStringSubmatch(fmt.Sprint(err)); m != nil {
		return errors.New(m[1] + " is not valid")
	}
	return err
}

// raftName returns the raft table that answers for a table of main.cf, or nothing.
func (i *instance) raftName(table string) string {
	bare := dict.TrimProxy(table)
	if bare == table {
		return ""
	}
	if name, ok := strings.CutPrefix(bare, dict.RaftType+":"); ok {
		return name
	}
	return i.Aliases[bare]
}

// lookup implements route.Postfix.Lookup.
func (i *instance) lookup(ctx context.Context, node tables.Node, q route.Query) (a route.Answer, err error) {
	bare, raft := dict.TrimProxy(q.Table), i.raftName(q.Table)
	proxied := bare != q.Table
	allows := func(list *proxy.Approval) bool { return list.Allows(bare) }
	var flags dict.Flags
	if q.NoRegSub && (!proxied || proxy.AtLeast(i.version, 3, 11)) { // the proxymap protocol lost this flag before
		flags = dict.NoRegSub
	}
	switch {
	case ctx.Err() != nil:
		return a, ctx.Err()
	case raft == dict.TokenTable, proxied && i.approved != nil && !slices.ContainsFunc(i.approved, allows):
		return a, errors.New("proxy_read_maps does not approve the table")
	case raft != "":
		return lookupRaft(node, raft, q, flags)
	case q.Partial && ofPatterns.MatchString(bare):
		return route.Answer{Skipped: true}, nil
	case strings.Contains(bare, "randmap:"):
		return a, errors.New("the table answers at random")
	case strings.ContainsRune(q.Key, 0):
		return a, errors.New("the key has a NUL")
	}
	byStock := proxied && i.stock.Dial != nil
	if byStock {
		a.Value, a.Found, err = i.stock.Lookup(ctx, i.version, bare, q.Key, flags)
	}
	if !byStock || err != nil && !errors.Is(err, dict.ErrRetry) { // after "postfix reload" no front end runs until mail comes
		a.Value, a.Found, err = proxy.Postmap(ctx, i.ConfigDir, bare, q.Key)
		if err = withoutLine(err); err != nil && !proxied {
			err = fmt.Errorf("%w; with proxy: before its name in main.cf, Postfix reads a table for the agent", err)
		} else if a.Found && flags == dict.NoRegSub && substitutes(bare) {
			err = errors.New("the table has rules with $number, which Postfix skips here and postmap does not")
		}
	}
	if strings.HasPrefix(bare, "unix:") { // the rest of an account has nothing to do with mail
		a.Value, _, _ = strings.Cut(a.Value, ":")
	}
	return a, err
}

// substitutes reports whether a table may have rules with $number in their result.
func substitutes(table string) bool {
	typ, path, _ := strings.Cut(table, ":")
	if typ != dict.TypeRegexp && typ != dict.TypePCRE {
		return false
	}
	text, _ := os.ReadFile(path) // fails if the rules stand in place of the path
	return substitution.Match(text) || substitution.MatchString(path)
}

func lookupRaft(node tables.Node, table string, q route.Query, flags dict.Flags) (route.Answer, error) {
	if t, ok := node.FSM().State().Table(table); ok && q.Partial && dict.IsPattern(t.Type) {
		return route.Answer{Skipped: true}, nil
	}
	e, err := node.ExplainFlags(table, []byte(q.Key), flags|dict.FoldFix)
	if err != nil || !e.Found {
		return route.Answer{}, err
	}
	last := node.LastChange(e)
	entry := &route.Entry{Table: table, Line: e.Line, Rule: e.Rule, Changed: last.Time, Node: last.Node, Token: last.Token}
	if !dict.IsPattern(e.Type) {
		entry.Key = e.Asked
	}
	return route.Answer{Found: true, Value: e.Value, Entry: entry}, nil
}
