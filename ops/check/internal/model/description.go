package model

import (
	"errors"
	"strings"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// A Description describes one Postfix instance, or the equal ones of several relays. The first four fields are required.
type Description struct {
	// Tracer reads the configuration, the files, and the tables that are not raft tables. Its Foreign function limits
	// what the caller learns about other domains.
	Tracer route.Tracer

	// RaftTable returns the raft table that has the content of a table as main.cf names it, or "" if there is none.
	RaftTable func(table string) string

	// Mentions returns a parameter for each raft table that main.cf names, even where no daemon model opens it.
	Mentions func() map[string]string

	// Batch calls work until all its lookups have had real answers. Only the results of the last call count.
	Batch func(work func())

	// Relays lists the nodes that have this configuration.
	Relays []Relay

	// Addresses returns some keys of a table outside postraft that are addresses in the given domains. No domains means any.
	Addresses func(table string, domains []string) ([]string, error)

	// ReadSource returns the source text of a table outside postraft, which is a file. With it, an audit covers those tables too.
	ReadSource func(table string) (Source, error)

	// AskServer returns the answer of the SQL or LDAP server to which Postfix sends its lookups in a raft table. isAnswered is false if
	// the raft table answers. It may be nil.
	AskServer func(raftTable, key string) (answer route.Answer, isAnswered bool)

	// LacksDefaults is true if Postfix is not installed beside the agent, as in a container. The configuration then has only some of the
	// parameters that Postfix knows.
	LacksDefaults bool
}

// A Relay is a node with the described instance.
type Relay struct {
	Name   string
	Config *conf.Config // equal to that of the Description, except for the name and the addresses of the host
}

// TracerAt returns the tracer of the instance for the given versions of the raft tables.
func (i Description) TracerAt(tables Tables) route.Tracer {
	tracer := i.Tracer
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		name := i.RaftTable(query.Table)
		if name == "" {
			return i.lookupOther(query)
		}
		if dict.IsReserved(name) {
			return route.Answer{}, errors.New("the table of tokens is not for Postfix")
		}
		if isProxied := dict.TrimProxy(query.Table) != query.Table; isProxied && i.AskServer != nil {
			if answer, isAnswered := i.AskServer(name, query.Key); isAnswered {
				return answer, nil
			}
		}
		return LookupRaft(tables(name), query)
	}
	tracer.Exists = func(table string) bool {
		name := i.RaftTable(table)
		if name == "" {
			return i.Tracer.Exists(table)
		}
		return tables(name) != nil
	}
	return tracer
}

// lookupOther answers a query from a table that is not a raft table.
func (i Description) lookupOther(query route.Query) (route.Answer, error) {
	if answer, isBuiltIn := lookupBuiltIn(query); isBuiltIn {
		return answer, nil
	}
	answer, err := i.Tracer.Lookup(query)
	isAccount := strings.HasPrefix(dict.TrimProxy(query.Table), "unix:")
	if err == nil && !answer.Found && isAccount && i.Tracer.Config.UsesOwnSockets() {
		return route.Answer{}, errors.New("the agent may run in another container than Postfix, with other accounts")
	}
	return answer, err
}
