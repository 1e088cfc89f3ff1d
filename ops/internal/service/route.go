package service

import (
	"bytes"
	"context"
	"errors"
	"os"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/route"
)

// Route traces what this relay's Postfix would do with a message. For a caller that is restricted to some
// tables or domains, the trace hides all other entries.
func (s *Session) Route(ctx context.Context, mail route.Mail) (route.Result, error) {
	if err := s.authorizeRoute(mail); err != nil {
		return route.Result{}, err
	}
	instance, err := s.service.postfix.Open(ctx)
	if err != nil {
		return route.Result{}, err
	}
	defer instance.Close()

	config := instance.Config
	config.ReadFile = os.ReadFile
	config.Lookup = func(query route.Query) (route.Answer, error) {
		answer, err := instance.Lookup(ctx, query, s.lookupForRoute)
		if ctx.Err() != nil {
			// The trace continues with an unknown answer. Its steps tell more than a timeout would.
			return route.Answer{}, errors.New("the time ran out before the table answered")
		}
		return answer, err
	}
	if s.caller.isRestricted() {
		config.Foreign = s.isForeignAddress
		config.Hidden = func(table, key string) bool {
			raftTable := instance.RaftTable(table)
			return raftTable == "" || !s.canSeeKey(raftTable, []byte(key))
		}
	}
	return route.Trace(config, mail)
}

// authorizeRoute returns an error unless the caller may trace a message.
func (s *Session) authorizeRoute(mail route.Mail) error {
	if err := s.Require(Authenticated, ""); err != nil {
		return err
	}
	if mail.To == "" {
		return api.Errorf(api.Usage, "the address is missing")
	}
	token := s.caller.token
	// The outcome would reveal which senders and clients other tables list.
	if s.caller.isRestricted() && (mail.From != "" || mail.Client != "") {
		return denied("the token %s is limited to tables or domains, so it cannot ask about a sender or client", token.Name)
	}
	if s.isForeignAddress(route.Bare(mail.To)) {
		return denied("the token %s is only for addresses of %s", token.Name, strings.Join(token.Domains, ", "))
	}
	return nil
}

// isForeignAddress reports whether the caller is restricted to domains, and the address is in none of them.
func (s *Session) isForeignAddress(address string) bool {
	if !s.caller.hasDomains() {
		return false
	}
	_, domain, _ := bytes.Cut(dict.Fold([]byte(address)), []byte("@"))
	for _, own := range s.caller.token.Domains {
		if bytes.Equal(dict.Fold([]byte(own)), domain) {
			return false
		}
	}
	return true
}

// lookupForRoute answers a query of a trace from a raft table. It ignores the caller's rights, because the
// trace must follow Postfix exactly. Package route then hides what the caller may not see.
func (s *Session) lookupForRoute(table string, query route.Query, flags dict.Flags) (route.Answer, error) {
	if query.Partial && dict.IsPattern(s.node.TypeOf(table, "")) {
		return route.Answer{Skipped: true}, nil
	}
	lookup, err := s.node.ExplainFlags(table, []byte(query.Key), flags|dict.FoldFix)
	if err != nil {
		return route.Answer{}, err
	}
	if !lookup.Found {
		return route.Answer{}, nil
	}

	lastChange := s.node.LastChange(lookup)
	entry := &route.Entry{
		Table:   table,
		Line:    lookup.Line,
		Rule:    lookup.Rule,
		Changed: lastChange.Time,
		Node:    lastChange.Node,
		Token:   lastChange.Token,
	}
	if !dict.IsPattern(lookup.Type) {
		entry.Key = lookup.Asked
	}
	return route.Answer{Found: true, Value: lookup.Value, Entry: entry}, nil
}
