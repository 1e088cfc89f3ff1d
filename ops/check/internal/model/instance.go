package model

import (
	"maps"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/postfix/stamp"
	"postraft/ops/route"
	"postraft/ops/route/conf"
)

// An Instance is a Description with the uses of its raft tables.
type Instance struct {
	Description
	Config *conf.Config
	Uses   map[string]Uses // by raft table
	names  []string        // the sorted keys of uses

	// Files has the local tables that count as raft tables. See Site.WithFiles.
	Files map[string]*File
}

func newInstance(described Description) *Instance {
	described.Tracer = described.Tracer.WithListCache()
	inst := &Instance{
		Description: described,
		Config:      described.Tracer.Config,
		Uses:        map[string]Uses{},
	}
	for service, table := range conf.TablesOf(inst.Config.Services()) {
		name := inst.RaftTable(table.Table)
		if name != "" && !dict.IsReserved(name) {
			inst.addUse(name, NewUse(table, service))
		}
	}
	inst.names = slices.Sorted(maps.Keys(inst.Uses))
	return inst
}

// addUse records a use, unless another service uses the table in the same way.
func (i *Instance) addUse(table string, added Use) {
	const classes = "smtpd_restriction_classes"
	isKnown := slices.ContainsFunc(i.Uses[table], func(u Use) bool {
		return u.TableUse == added.TableUse && u.Service.Value(classes) == added.Service.Value(classes)
	})
	if !isKnown {
		i.Uses[table] = append(i.Uses[table], added)
	}
}

// LocalUses returns the uses of the tables that are files outside postraft, once for each parameter and restriction.
func (i *Instance) LocalUses() []Use {
	var uses []Use
	for service, table := range conf.TablesOf(i.Config.UsedServices()) {
		isLocal := HasSourceText(table.Table) && i.RaftTable(table.Table) == "" && !stamp.Is(table.Table)
		if isLocal && !slices.ContainsFunc(uses, func(u Use) bool { return u.TableUse == table }) {
			uses = append(uses, NewUse(table, service))
		}
	}
	return uses
}

// TableNames returns the sorted names of the raft tables that the daemons open.
func (i *Instance) TableNames() []string {
	return slices.Clone(i.names)
}

// IsMirror reports whether a table, as main.cf names it, is a local file with the content of a raft table.
func (i *Instance) IsMirror(table string) bool {
	return i.RaftTable(table) != "" && table == dict.TrimProxy(table) && !strings.HasPrefix(table, dict.RaftType+":")
}

// ParameterThatMirrors returns a parameter that reads the mirror of a raft table, or "" if there is none.
func (i *Instance) ParameterThatMirrors(table string) string {
	for _, u := range i.Uses[table] {
		if i.IsMirror(u.Table) {
			return u.Parameter
		}
	}
	return ""
}

// ParameterThatNeeds returns a parameter whose lookups fail without a raft table, or "" if there is none.
func (i *Instance) ParameterThatNeeds(table string) string {
	for _, u := range i.Uses[table] {
		// A daemon creates its cache when it needs one, and a mirror outlasts its table.
		if !u.Write && !i.IsMirror(u.Table) {
			return u.Parameter
		}
	}
	if len(i.Uses[table]) > 0 {
		return ""
	}
	return i.Mentions()[table]
}

// IsHostName reports whether a domain is a name of a host with this configuration, in which its programs send mail.
func (i *Instance) IsHostName(domain string) bool {
	return i.IsMyHostname(domain) || IsLocalhost(domain) || !strings.Contains(domain, ".")
}

// IsMyHostname reports whether a domain is the value of myhostname on a relay with this configuration.
func (i *Instance) IsMyHostname(domain string) bool {
	return slices.Contains(i.Counterparts(domain), strings.ToLower(i.Config.Value("myhostname")))
}

// Counterparts returns a domain in lower case, and the domains that correspond to it in Config. Relays share an Instance although their
// names differ, and Config is that of the first. So if that is mx1, lists.mx2.example.com has the counterpart lists.mx1.example.com.
func (i *Instance) Counterparts(domain string) []string {
	domain = strings.ToLower(domain)
	ownName := strings.ToLower(i.Config.Value("myhostname"))
	counterparts := []string{domain}
	for _, relay := range i.Relays {
		name := strings.ToLower(relay.Config.Value("myhostname"))
		isWithinName := domain == name || strings.HasSuffix(domain, "."+name)
		if isWithinName && name != ownName {
			counterparts = append(counterparts, strings.TrimSuffix(domain, name)+ownName)
		}
	}
	return counterparts
}

// SMTPServices returns the services that accept SMTP connections from the network. It leaves out those with a setting that keeps them
// from starting.
func (i *Instance) SMTPServices() []*conf.Service {
	isFatalSetting := func(p conf.Problem) bool { return p.Fatal && p.Kind == conf.InvalidConfig }
	var services []*conf.Service
	for _, service := range i.Config.UsedServices() {
		server := service.Server()
		listens := server.Command() == "smtpd" && strings.HasSuffix(service.String(), "/"+conf.TypeInet)
		if listens && !slices.ContainsFunc(server.Faults(), isFatalSetting) {
			services = append(services, service)
		}
	}
	return services
}

// AddFilesTo returns the raft tables together with the instance's loaded files.
func (i *Instance) AddFilesTo(tables Tables) Tables {
	return func(name string) *fsm.Table {
		if loaded := i.Files[name]; loaded != nil {
			return loaded.Table
		}
		return tables(name)
	}
}

// Nodes returns the names of the relays.
func (i *Instance) Nodes() []string {
	var names []string
	for _, relay := range i.Relays {
		names = append(names, relay.Name)
	}
	return names
}

// RaftOnlyTracerAt is like TracerAt, but takes the files and databases of the instance for empty. Those need milliseconds for each key.
func (i *Instance) RaftOnlyTracerAt(tables Tables) route.Tracer {
	described := i.Description
	described.AskServer = nil
	described.Tracer.Lookup = func(route.Query) (route.Answer, error) { return route.Answer{}, nil }
	return described.TracerAt(tables)
}

// OperatorTracerAt is like TracerAt, but hides no entry or domain from the trace. The caller decides what may be reported.
func (i *Instance) OperatorTracerAt(tables Tables) route.Tracer {
	tracer := i.TracerAt(tables)
	tracer.Hidden = nil
	tracer.Foreign = nil
	return tracer
}
