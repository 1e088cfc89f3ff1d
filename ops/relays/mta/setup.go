package mta

import (
	"errors"
	"strings"

	"postraft/dict"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/proxy"
	"postraft/proxy/postcmd"
)

// A Setup is the configuration of an instance, together with the names under which it gets raft tables. It is immutable, and may describe
// another host.
type Setup struct {
	Config  *conf.Config
	Version string            // of Postfix
	Aliases proxy.Aliases     // see Settings
	Mirrors map[string]string // the raft table of each mirror, by its type:path
}

// RaftTable returns the name of the raft table that answers for a table as main.cf names it, either
// directly or through an alias. It returns "" if no raft table does.
func (s Setup) RaftTable(table string) string {
	table = dict.TrimDebug(table)
	bare := dict.TrimProxy(table)
	if bare == table {
		return "" // without "proxy:", Postfix opens the table itself
	}
	if name, ok := strings.CutPrefix(bare, dict.RaftType+":"); ok {
		return name
	}
	return s.Aliases[bare]
}

// RaftTableBehind returns the raft table whose content Postfix gets, or is meant to get, from a table in main.cf. A mirror lags behind its
// table, so reading the file would miss a recipient that has just been added.
func (s Setup) RaftTableBehind(table string) string {
	bare := dict.TrimProxy(dict.TrimDebug(table))
	if name, isRaft := strings.CutPrefix(bare, dict.RaftType+":"); isRaft {
		return name
	}
	if mirrored, isMirror := s.Mirrors[bare]; isMirror {
		return mirrored
	}
	return s.RaftTable(table)
}

// WithRaftTables returns a tracer that reads the raft tables from raft, and everything else as others does.
func (s Setup) WithRaftTables(others route.Tracer, raft RaftTables) route.Tracer {
	tracer := others
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		table := s.RaftTable(query.Table)
		switch {
		case table == "" || query.Direct:
			return others.Lookup(query)
		case dict.IsReserved(table):
			return route.Answer{}, errors.New("proxy_read_maps does not approve the table")
		default:
			return raft.Lookup(table, query, s.flagsOf(query))
		}
	}
	tracer.Exists = func(table string) bool {
		if name := s.RaftTable(table); name != "" {
			return raft.Exists(name)
		}
		return others.Exists(table)
	}
	return tracer
}

// flagsOf returns the flags that reach the table. Before Postfix 3.11, the proxymap protocol dropped NoRegSub.
func (s Setup) flagsOf(query route.Query) dict.Flags {
	isProxied := dict.TrimProxy(query.Table) != query.Table && !query.Direct
	if query.NoRegSub && (!isProxied || postcmd.AtLeast(s.Version, 3, 11)) {
		return dict.NoRegSub
	}
	return 0
}
