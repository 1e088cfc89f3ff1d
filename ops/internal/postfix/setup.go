package postfix

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/proxy"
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
	table = conf.TrimDebug(table)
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
	bare := dict.TrimProxy(conf.TrimDebug(table))
	if name, isRaft := strings.CutPrefix(bare, dict.RaftType+":"); isRaft {
		return name
	}
	if mirrored, isMirror := s.Mirrors[bare]; isMirror {
		return mirrored
	}
	return s.RaftTable(table)
}

// A Use is one place in the configuration that refers to a raft table.
type Use struct {
	Parameter string // such as smtpd_recipient_restrictions
	Keyword   string // the word before the table, such as check_sender_access; may be empty
}

// RaftTableUses returns the uses of each raft table that main.cf or the options in master.cf refer to, also through a mirror.
func (s Setup) RaftTableUses() map[string][]Use {
	uses := map[string][]Use{}
	s.addUses(uses, s.Config.Parameters())
	for _, service := range s.Config.Services() {
		s.addUses(uses, service.Overrides())
	}
	return uses
}

// FirstParameters returns the first parameter that needs each raft table. A daemon creates its cache itself.
func (s Setup) FirstParameters() map[string]string {
	first := map[string]string{}
	for table, uses := range s.RaftTableUses() {
		var parameters []string
		for _, use := range uses {
			if !strings.Contains(use.Parameter, "_cache_") && use.Parameter != "address_verify_map" {
				parameters = append(parameters, use.Parameter)
			}
		}
		if len(parameters) > 0 {
			first[table] = slices.Min(parameters)
		}
	}
	return first
}

func (s Setup) addUses(uses map[string][]Use, parameters map[string]string) {
	for _, parameter := range slices.Sorted(maps.Keys(parameters)) {
		value := parameters[parameter]
		// proxy_read_maps and proxy_write_maps only approve tables.
		if strings.HasPrefix(parameter, "proxy_") || !strings.Contains(value, ":") {
			continue
		}
		for _, mention := range maincf.Mentions(value) {
			table := s.raftTableOf(mention)
			// For a table inside a unionmap or pipemap, the keyword precedes the whole compound.
			start := mention.From
			if mention.Compound != nil {
				start = mention.Compound.From
			}
			use := Use{Parameter: parameter, Keyword: lastWord(value[:start])}
			if table != "" && !slices.Contains(uses[table], use) {
				uses[table] = append(uses[table], use)
			}
		}
	}
}

func (s Setup) raftTableOf(mention *maincf.Mention) string {
	if mention.Proxied {
		return s.RaftTableBehind("proxy:" + mention.Text)
	}
	return s.Mirrors[mention.Text]
}

// RaftTablesOf returns the raft tables that a parameter names, in order.
func (s Setup) RaftTablesOf(parameter string) []string {
	var names []string
	for _, mention := range maincf.Mentions(s.Config.Value(parameter)) {
		if name := s.raftTableOf(mention); name != "" {
			names = append(names, name)
		}
	}
	return names
}

// lastWord returns the last word of a main.cf value, or "" if it has none.
func lastWord(text string) string {
	words := dict.Words(text)
	if len(words) == 0 {
		return ""
	}
	return words[len(words)-1]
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
	if query.NoRegSub && (!isProxied || proxy.AtLeast(s.Version, 3, 11)) {
		return dict.NoRegSub
	}
	return 0
}
