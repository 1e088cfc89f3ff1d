package exporter

// A revert must know whether Postfix needs a temporary entry to accept an address; see temporary.go. This file predicts that with package
// route. It cannot ask the agent, which may be down. So the raft tables come from the state that is being exported, and postmap(1) answers
// for all other tables.

import (
	"context"
	"os"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/internal/plan"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
	"postraft/proxy/postcmd"
)

// A fate is what becomes of a message.
type fate int

const (
	unknownFate fate = iota
	arrives          // at least one copy is delivered
	lost             // it is refused at every attempt, or all its copies bounce
)

// The SMTP clients, as route.Mail takes them.
const (
	outsideClient = ""
	localClient   = "127.0.0.1"
)

type tableKey struct {
	table string
	key   string
}

// An overlay has values that take precedence over the permanent values of raft tables.
type overlay map[tableKey]string

// A simulation is this relay's Postfix, with the permanent values of the raft tables. It is not safe for concurrent use.
type simulation struct {
	revert  *plan.Revert
	config  *conf.Config
	state   *fsm.State
	postfix postcmd.Postfix

	// These fields save repeated work. A table that has failed is not asked again, because each failure takes at least a second.
	permanent map[string]*packed.Table
	answers   map[tableKey]load.Answer
	failures  map[string]error
}

func newSimulation(revert *plan.Revert, state *fsm.State, postfix postcmd.Postfix) *simulation {
	return &simulation{
		revert:    revert,
		config:    configOf(revert.Settings, revert.Observed.Settings.MasterCF),
		state:     state,
		postfix:   postfix,
		permanent: map[string]*packed.Table{},
		answers:   map[tableKey]load.Answer{},
		failures:  map[string]error{},
	}
}

// configOf returns the settings in the form that package route takes.
func configOf(settings *observe.Settings, masterCF []byte) *conf.Config {
	parameters := map[string]string{}
	for _, parameter := range settings.Parameters {
		if parameter.Service == "" {
			parameters[parameter.Name] = parameter.Expanded
		}
	}
	expand := func(options []string) map[string]string {
		overrides := map[string]string{}
		for _, option := range options {
			name, value, _ := strings.Cut(option, "=")
			overrides[strings.TrimSpace(name)], _ = settings.Expand(strings.TrimSpace(value)) // A value that cannot be expanded stays.
		}
		return overrides
	}
	return conf.Load(conf.Source{Parameters: parameters, MasterCF: string(masterCF), Expand: expand})
}

// raftTableOf returns the raft table that answers for a table in the configuration, or "" if there is none.
func (s *simulation) raftTableOf(table string) string {
	raftTable, _ := s.revert.FindRaftTableAndOriginal(dict.TrimProxy(table))
	return raftTable
}

// usesOf returns the places in which Postfix opens a raft table or its mirror.
func (s *simulation) usesOf(raftTable string) []catalog.Use {
	var uses []catalog.Use
	for _, use := range conf.TablesOf(s.config.Services()) {
		if s.raftTableOf(use.Table) == raftTable {
			uses = append(uses, use)
		}
	}
	return uses
}

// addressFor returns an address that matches a key such as bob@example.com, @example.com or bob.
func (s *simulation) addressFor(key string) string {
	if strings.HasPrefix(key, "@") {
		return "postraft-unlisted-user" + key
	}
	if strings.Contains(key, "@") {
		return key
	}
	for _, domain := range dict.Words(s.config.Value("mydestination")) {
		isTableOrFile := strings.ContainsAny(domain, ":/!")
		if !isTableOrFile && strings.Contains(domain, ".") {
			return key + "@" + domain
		}
	}
	return key // Postfix appends $myorigin.
}

// fateOf predicts what becomes of a message from a client. values may be nil.
func (s *simulation) fateOf(ctx context.Context, address, client string, values overlay) fate {
	tracer := route.Tracer{
		Config:   s.config,
		Lookup:   func(query route.Query) (route.Answer, error) { return s.lookup(ctx, query, values) },
		ReadFile: os.ReadFile,
	}
	result, err := tracer.TraceTables(route.Mail{To: address, Client: client})
	if err != nil || result.Result == route.Unknown {
		return unknownFate
	}
	mayArrive := func(copied route.Destination) bool { return copied.Status != route.StatusBounced }
	if result.Result != route.Accepted || !slices.ContainsFunc(result.Destinations, mayArrive) {
		return lost
	}
	hop := tracer.Hop(address)
	if hop.Key == "" && hop.Mailbox == route.MailboxPossible {
		return unknownFate // Postfix takes any address of the domain, and only the next server knows its users.
	}
	return arrives
}

func (s *simulation) lookup(ctx context.Context, query route.Query, values overlay) (route.Answer, error) {
	if raftTable := s.raftTableOf(query.Table); raftTable != "" {
		return s.lookupRaft(raftTable, query, values)
	}
	if query.Partial && mta.IsPatternTable(query.Table) {
		return route.Answer{Skipped: true}, nil
	}
	answer, err := s.lookupWithPostmap(ctx, tableKey{table: dict.TrimProxy(query.Table), key: query.Key})
	return route.Answer{Found: answer.Found, Value: answer.Value}, err
}

func (s *simulation) lookupRaft(name string, query route.Query, values overlay) (route.Answer, error) {
	table, exists := s.state.Table(name)
	switch {
	case !exists:
		return route.Answer{}, dict.ErrNoTable
	case dict.IsPattern(table.Type) && query.Partial:
		return route.Answer{Skipped: true}, nil
	case dict.IsPattern(table.Type):
		match, err := table.Match([]byte(query.Key), 0)
		return route.Answer{Found: match.Found, Value: string(match.Value)}, err
	}

	key := dict.AppendFoldAs(nil, []byte(query.Key), table.Settings.NoUTF8)
	if value, isOverlaid := values[tableKey{table: name, key: string(key)}]; isOverlaid {
		return route.Answer{Found: true, Value: value}, nil
	}
	if s.permanent[name] == nil {
		s.permanent[name] = table.Permanent()
	}
	value, found := s.permanent[name].Get(key)
	return route.Answer{Found: found, Value: string(value)}, nil
}

func (s *simulation) lookupWithPostmap(ctx context.Context, wanted tableKey) (load.Answer, error) {
	if answer, isKnown := s.answers[wanted]; isKnown {
		return answer, nil
	}
	if err := s.failures[wanted.table]; err != nil {
		return load.Answer{}, err
	}
	answers, err := load.AskPostmap(ctx, s.postfix, wanted.table, []string{wanted.key})
	if err != nil {
		s.failures[wanted.table] = err
		return load.Answer{}, err
	}
	s.answers[wanted] = answers[0]
	return answers[0], nil
}
