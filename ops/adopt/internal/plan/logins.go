package plan

import (
	"context"
	"errors"
	"os"

	"postraft/dict"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/source"
	"postraft/proxy/postcmd"
)

// A server locks an account after a few failed logins, and the tables of a site usually share one account. This file therefore keeps a
// plan from repeating a failed login for each table. A login is a string made of the hosts, the account and the password.
//
// A table has two files of settings, whose logins may differ: Postfix's original, and the agent's copy of it, in which the operator
// can name another account.

// refusedLogins has the error of each login that a server has refused to this process.
type refusedLogins map[string]error

// load is load.Table, but it returns the earlier error if the table's login has been refused.
func (r refusedLogins) load(ctx context.Context, postfix postcmd.Postfix, settings *observe.Settings, table dict.Name) (*load.Source, error) {
	login := agentLogin(table)
	if err := r[login]; err != nil {
		return nil, err
	}
	loaded, err := load.Table(ctx, postfix, table, settings.UTF8())
	if login != "" && errors.Is(err, source.ErrLoginRefused) {
		r[login] = err
	}
	return loaded, err
}

// agentLogin returns the login with which the agent reads a table, or "" if it has none.
func agentLogin(table dict.Name) string {
	if !load.IsServerTable(table) {
		return ""
	}
	from, err := load.AgentSource(table)
	if err != nil {
		return ""
	}
	return from.Login()
}

// serverTrials tests SQL and LDAP tables with Postfix's own client. That client does not say whether a login or a query has failed, so
// each login is first tested by itself.
type serverTrials struct {
	settings *observe.Settings
	outcomes map[daemonLogin]error // nil for a login that works
}

// A daemonLogin is a login from inside or outside the chroot jail. The same address may lead to another server there, or to none.
type daemonLogin struct {
	login      string
	isChrooted bool
}

func newServerTrials(settings *observe.Settings) *serverTrials {
	return &serverTrials{settings: settings, outcomes: map[daemonLogin]error{}}
}

// try returns an error if a lookup in a table fails for the daemon of a service. The table must have a Fallback.
func (s *serverTrials) try(ctx context.Context, service observe.Service, t *Table) error {
	if err := s.tryLogin(ctx, service, t); err != nil {
		return err
	}
	return load.TryServerAsDaemon(ctx, s.settings, service, t.Name)
}

// tryLogin tests the login in Postfix's file for a table, or returns the outcome of the earlier test.
func (s *serverTrials) tryLogin(ctx context.Context, service observe.Service, t *Table) error {
	original, err := os.ReadFile(t.Name.Map)
	if err != nil {
		return err
	}
	agentFile, _ := t.Fallback.Source.Duplicate()
	postfixLogin := agentFile.Source(original).Login() // This parses the text of Postfix's file in place of the agent's.
	key := daemonLogin{login: postfixLogin, isChrooted: s.settings.IsChrooted(service)}
	if key.login == "" {
		return nil // The file cannot be parsed, and the test of the table will say why.
	}
	if _, isTested := s.outcomes[key]; !isTested {
		s.outcomes[key] = load.TryLoginAsDaemon(ctx, s.settings, service, t.Name)
	}
	return s.outcomes[key]
}
