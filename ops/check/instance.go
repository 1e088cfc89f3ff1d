package check

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/postfix/stamp"
	"postraft/ops/internal/relay/mta"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// An Instance is one Postfix instance, or the equal ones of several relays. The first four fields are required.
type Instance struct {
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

	offline *mta.Offline // nil in an agent
}

// A Relay is a node with an Instance.
type Relay struct {
	Name   string
	Config *conf.Config // equal to that of the Instance, except for the name and the addresses of the host
}

// nodes returns the names of the relays.
func (i Instance) nodes() []string {
	var names []string
	for _, relay := range i.Relays {
		names = append(names, relay.Name)
	}
	return names
}

// TracerAt returns the tracer of the instance for the given versions of the raft tables.
func (i Instance) TracerAt(tables Tables) route.Tracer {
	tracer := i.Tracer
	tracer.Lookup = func(query route.Query) (route.Answer, error) {
		name := i.RaftTable(query.Table)
		if name == "" {
			return i.lookupOther(query)
		}
		if dict.IsReserved(name) {
			return route.Answer{}, errors.New("the table of tokens is not for Postfix")
		}
		return lookupRaft(tables(name), query)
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

// raftOnly returns the instance as it would be if its files and databases were empty.
func (i Instance) raftOnly() Instance {
	i.Tracer.Lookup = func(route.Query) (route.Answer, error) { return route.Answer{}, nil }
	return i
}

// lookupOther answers a query from a table that is not a raft table.
func (i Instance) lookupOther(query route.Query) (route.Answer, error) {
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

// lookupRaft answers a query from a raft table, which is nil if it does not exist.
func lookupRaft(table *fsm.Table, query route.Query) (route.Answer, error) {
	if table == nil {
		return route.Answer{}, dict.ErrNoTable
	}
	if !dict.IsPattern(table.Type) {
		value, found := table.Get(dict.AppendFoldAs(nil, []byte(query.Key), table.Settings.NoUTF8))
		return route.Answer{Found: found, Value: string(value)}, nil
	}

	if query.Partial {
		return route.Answer{Skipped: true}, nil
	}
	var flags dict.Flags
	if query.NoRegSub {
		flags = dict.NoRegSub
	}
	match, err := table.Match([]byte(query.Key), flags)
	return route.Answer{Found: match.Found, Value: string(match.Value)}, err
}

// An instance is an Instance with the uses of its raft tables.
type instance struct {
	Instance
	config *conf.Config
	uses   map[string][]use // by raft table
	names  []string         // the sorted keys of uses

	// files has the local tables that count as raft tables. See Site.withFiles.
	files map[string]*file
}

func newInstance(described Instance) *instance {
	described.Tracer = described.Tracer.WithListCache()
	inst := &instance{
		Instance: described,
		config:   described.Tracer.Config,
		uses:     map[string][]use{},
	}
	for _, service := range inst.config.Services() {
		for _, table := range service.Tables() {
			name := inst.RaftTable(table.Table)
			if name != "" && !dict.IsReserved(name) {
				inst.addUse(name, newUse(table, service))
			}
		}
	}
	inst.names = slices.Sorted(maps.Keys(inst.uses))
	return inst
}

// addUse records a use, unless another service uses the table in the same way.
func (i *instance) addUse(table string, added use) {
	const classes = "smtpd_restriction_classes"
	isKnown := slices.ContainsFunc(i.uses[table], func(u use) bool {
		return u.TableUse == added.TableUse && u.service.Value(classes) == added.service.Value(classes)
	})
	if !isKnown {
		i.uses[table] = append(i.uses[table], added)
	}
}

// localUses returns the uses of the tables that are files outside postraft, once for each parameter and restriction.
func (i *instance) localUses() []use {
	var uses []use
	for _, service := range i.config.UsedServices() {
		for _, table := range service.Tables() {
			isLocal := hasSourceText(table.Table) && i.RaftTable(table.Table) == "" && !stamp.Is(table.Table)
			if isLocal && !slices.ContainsFunc(uses, func(u use) bool { return u.TableUse == table }) {
				uses = append(uses, newUse(table, service))
			}
		}
	}
	return uses
}

// tableNames returns the sorted names of the raft tables that the daemons open.
func (i *instance) tableNames() []string {
	return slices.Clone(i.names)
}

// parameterThatNeeds returns a parameter whose lookups fail without a raft table, or "" if there is none.
func (i *instance) parameterThatNeeds(table string) string {
	for _, u := range i.uses[table] {
		// A daemon creates its cache when it needs one.
		if !u.Write {
			return u.Parameter
		}
	}
	if len(i.uses[table]) > 0 {
		return ""
	}
	return i.Mentions()[table]
}

// hasWord reports whether a list parameter of a service contains a word.
func hasWord(service *conf.Service, parameter, word string) bool {
	return slices.Contains(dict.Words(service.Value(parameter)), word)
}
