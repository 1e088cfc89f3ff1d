// Package dependency works out whether a Postfix instance handles mail to existing recipients without the quorum, without the agent, and
// without each of its databases. One table that fails defers all mail that needs it, so the answer names every table that is in the way.
//
// It finds the obstacles that the configuration shows. Package rehearsal finds the others, by a test.
package dependency

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
	"postraft/ops/source"
)

// An Instance is a Postfix instance with what the agent provides for it.
type Instance struct {
	mta.Setup

	// HasStandby says that the front end answers from the standby copy while the agent is down.
	HasStandby bool

	Fallbacks []api.FallbackState
	Sources   map[string]source.Source // those of this relay, by raft table

	Originals  map[string]string // the SQL or LDAP table to which the lookups in a raft table go, by raft table
	Unapproved []string          // the raft tables that lack such a table only because proxy_read_maps does

	// List returns the content of a table that may route mail to a delivery agent. It may be nil.
	List Lister

	// MaxStaleness returns how long a raft table answers without a leader. Zero means no limit.
	MaxStaleness func(table string) time.Duration
}

// An obstacleSet has the obstacles to one dependency, by table.
type obstacleSet map[string]api.Obstacle

// add records an obstacle. One that defers mail takes precedence over one that only delays its delivery.
func (s obstacleSet) add(obstacle api.Obstacle) {
	known, isKnown := s[obstacle.Table]
	if !isKnown || known.DelaysOnly && !obstacle.DelaysOnly {
		s[obstacle.Table] = obstacle
	}
}

func (s obstacleSet) sorted() []api.Obstacle {
	byTable := func(a, b api.Obstacle) int { return cmp.Compare(a.Table, b.Table) }
	return slices.SortedFunc(maps.Values(s), byTable)
}

// Join returns the obstacles of two lists, with one for each table.
func Join(first, second []api.Obstacle) []api.Obstacle {
	all := obstacleSet{}
	for _, obstacle := range slices.Concat(first, second) {
		all.add(obstacle)
	}
	return all.sorted()
}

// A database is an SQL or LDAP server.
type database struct {
	kind        string // mysql, pgsql or ldap
	description string
}

// unknownDatabase stands for the servers of all tables of one kind whose files the agent cannot read.
func unknownDatabase(kind string) database {
	return database{kind: kind, description: fmt.Sprintf("a %s server whose settings the agent cannot read", kind)}
}

// Of returns the dependencies of an instance: the quorum, the agent, and then its databases. tablesOf has the tables that fail with each
// database, by its description.
func Of(instance Instance) (dependencies []api.Dependency, tablesOf map[string][]string) {
	quorum := obstacleSet{}
	agent := obstacleSet{}
	opaque := obstacleSet{}
	databases := map[database]obstacleSet{}
	tablesOf = map[string][]string{}
	for service, use := range conf.TablesOf(servicesToCheck(instance.Config, instance.List)) {
		if use.Write || use.Parameter == "fast_flush_domains" {
			continue // No message depends on these.
		}
		instance.checkQuorum(use, quorum)
		instance.checkAgent(service, use, agent)
		instance.checkOpaque(use, opaque)
		if db, ok := instance.databaseOf(use); ok {
			if databases[db] == nil {
				databases[db] = obstacleSet{}
			}
			instance.checkDatabase(service, use, databases[db])
			tablesOf[db.description] = instance.withServerTable(tablesOf[db.description], use)
		}
	}

	dependencies = []api.Dependency{instance.describe(api.WithoutQuorum, quorum), instance.describe(api.WithoutAgent, agent)}
	byDescription := func(a, b database) int { return cmp.Compare(a.description, b.description) }
	for _, db := range slices.SortedFunc(maps.Keys(databases), byDescription) {
		dependency := instance.describe(db.description, possibleObstacles(db, databases))
		dependency.Tables = len(tablesOf[db.description])
		dependency.NeedsRepair = slices.ContainsFunc(instance.Unapproved, func(table string) bool {
			return instance.Sources[table].Database() == db.description
		})
		dependency.Obstacles = Join(dependency.Obstacles, opaque.sorted())
		dependencies = append(dependencies, dependency)
	}
	return dependencies, tablesOf
}

// withServerTable adds the SQL or LDAP table that answers a use to a list, unless the list has it or a raft table answers alone.
func (i Instance) withServerTable(tables []string, use catalog.Use) []string {
	name := dict.TrimProxy(use.Table)
	if i.RaftTableBehind(use.Table) != "" {
		name = i.Originals[i.RaftTable(use.Table)]
	}
	if name == "" || slices.Contains(tables, name) {
		return tables
	}
	return append(tables, name)
}

// OpenedDirectly returns the tables that a daemon which delivers mail opens itself, even if they have "proxy:".
func OpenedDirectly(config *conf.Config, list Lister) []string {
	var tables []string
	for service, use := range conf.TablesOf(servicesToCheck(config, list)) {
		if service.OpensDirectly(use.Parameter) {
			tables = append(tables, dict.TrimProxy(use.Table))
		}
	}
	return tables
}

// IsOnServer reports whether a table, given as type:name, is on an SQL or LDAP server.
func IsOnServer(table string) bool {
	kind, _, _ := strings.Cut(table, ":")
	return source.IsServerType(kind)
}

// IsLocal reports whether a table, given as type:name, needs nothing but this host and its name service. A compound table does if all its members do.
func IsLocal(table string) bool {
	for _, member := range maincf.TableWords(table) {
		kind, _, _ := strings.Cut(member.Text, ":")
		isRemote := slices.Contains([]string{"memcache", "mongodb", "socketmap", "tcp"}, kind)
		if isRemote || IsOnServer(member.Text) {
			return false
		}
	}
	return true
}

// checkOpaque notes a table that may need any database. For example, a memcache table can have an SQL table as its backup.
func (i Instance) checkOpaque(use catalog.Use, obstacles obstacleSet) {
	name := dict.TrimProxy(use.Table)
	if !IsLocal(name) && !IsOnServer(name) && i.RaftTableBehind(use.Table) == "" {
		obstacles.add(api.Obstacle{Table: name, Reason: "postraft cannot see what it depends on", Unknown: true})
	}
}

// possibleObstacles returns the obstacles of a database, and those of an unknown server of its kind, which is usually the same one.
func possibleObstacles(db database, all map[database]obstacleSet) obstacleSet {
	unknown := unknownDatabase(db.kind)
	if db == unknown {
		return all[db]
	}
	obstacles := maps.Clone(all[db])
	for _, obstacle := range all[unknown] {
		obstacle.Reason += ", and it may be on this server"
		obstacles.add(obstacle)
	}
	return obstacles
}

func (i Instance) describe(without string, obstacles obstacleSet) api.Dependency {
	return api.Dependency{Instance: i.Config.Dir(), Without: without, Obstacles: obstacles.sorted()}
}

func (i Instance) checkQuorum(use catalog.Use, obstacles obstacleSet) {
	table := i.RaftTable(use.Table)
	if table == "" || i.Originals[table] != "" {
		return
	}
	if limit := i.MaxStaleness(table); limit > 0 {
		obstacles.add(api.Obstacle{Table: use.Table, Reason: "it stops answering after max_staleness, " + dict.FormatDuration(limit)})
	}
}

func (i Instance) checkAgent(service *conf.Service, use catalog.Use, obstacles obstacleSet) {
	switch {
	case !isProxied(service, use):
	case i.Config.UsesOwnSockets():
		obstacles.add(api.Obstacle{Table: use.Table, Reason: "the agent provides the proxymap service"})
	case i.RaftTable(use.Table) != "" && !i.HasStandby:
		obstacles.add(api.Obstacle{Table: use.Table, Reason: "the front end has no --standby, or the wrong --data-dir"})
	}
}

func isProxied(service *conf.Service, use catalog.Use) bool {
	return dict.TrimProxy(use.Table) != use.Table && !service.OpensDirectly(use.Parameter)
}

// databaseOf returns the server behind a table, if it has one.
func (i Instance) databaseOf(use catalog.Use) (db database, ok bool) {
	if raftTable := i.RaftTableBehind(use.Table); raftTable != "" {
		from := i.Sources[raftTable]
		db.kind, _, _ = strings.Cut(from.String(), ":")
		db.description = from.Database()
		return db, db.description != ""
	}
	name := dict.TrimProxy(use.Table)
	db.kind, _, _ = strings.Cut(name, ":")
	if !IsOnServer(name) {
		return database{}, false
	}
	from, _ := source.Parse("fallback:" + name) // Without a file, the source describes no database.
	db.description = from.Database()
	if db.description == "" {
		return unknownDatabase(db.kind), true
	}
	return db, true
}

func (i Instance) checkDatabase(service *conf.Service, use catalog.Use, obstacles obstacleSet) {
	if i.RaftTableBehind(use.Table) != "" {
		return
	}
	name := dict.TrimProxy(use.Table)
	if reason, remedy := i.whyFails(service, use); reason != "" {
		receives := slices.Contains([]string{"postscreen", "smtpd", "pickup", "cleanup", "trivial-rewrite"}, service.Command())
		obstacles.add(api.Obstacle{Table: name, Reason: reason, Remedy: remedy, DelaysOnly: !receives})
	}
}

// whyFails returns why a daemon's lookups in a table on a server can fail for mail to existing recipients, and what to do about it. The
// reason is "" if the fallback copy prevents a failure.
func (i Instance) whyFails(service *conf.Service, use catalog.Use) (reason, remedy string) {
	name := dict.TrimProxy(use.Table)
	index := slices.IndexFunc(i.Fallbacks, func(state api.FallbackState) bool { return state.Table == name })
	switch {
	case service.OpensDirectly(use.Parameter):
		return service.Command() + "(8) reads the server itself", "to avoid the delay, deliver with LMTP"
	case index < 0:
		return "it has no fallback copy", `"postraft adopt --apply" adds a copy, or explains why it cannot`
	case name == use.Table:
		return use.Parameter + " lacks proxy: before it", ""
	case i.usesStockProxymap(service):
		return "the service " + service.String() + " has its own proxymap service", "remove its proxymap_service_name from master.cf"
	}

	state := i.Fallbacks[index]
	switch {
	case !state.Ready:
		return "its fallback copy is not filled yet", "keep the server up, and wait"
	case state.Distrusted:
		return "its fallback copy differs from this relay's server",
			`run "postraft adopt --apply", with --name if the relays have different databases`
	case state.Refilling:
		return "its fallback copy is being filled again", "keep the server up, and wait"
	case state.Incomplete != "":
		return "its fallback copy answers only the keys that it has asked, because " + state.Incomplete, remedyForIncompleteCopy(name)
	case i.Sources[state.Copy].IsFallback() && i.Sources[state.Copy].ChoosesAtRandom():
		return "its fallback copy cannot follow a query that chooses at random", "remove the random choice from the query"
	case catalog.Of(use).Values == catalog.Password:
		return "its fallback copy has no passwords", "keep the passwords in a local table"
	case catalog.Of(use).Values == catalog.PrivateKeys:
		return "its fallback copy has no private keys", "keep the keys in a local table"
	default:
		return "", ""
	}
}

// remedyForIncompleteCopy says how to change the query of a table, so that its copy can answer keys that the database does not have.
func remedyForIncompleteCopy(table string) string {
	const alternative = "; or see ADD A SOURCE in postraft-databases(7)"
	if strings.HasPrefix(table, "ldap:") {
		return "compare the whole key with a stored attribute, set dereference = 0, and let bind_dn read that attribute and cn=Subschema" +
			alternative
	}
	return "compare the key with a text column of a general collation, and move other logic into a view and patterns into a pattern table" +
		alternative
}

// usesStockProxymap reports whether an option in master.cf sends a daemon to Postfix's own proxymap(8), which has no fallback copies.
func (i Instance) usesStockProxymap(service *conf.Service) bool {
	proxymap := i.Config.Transport(service.Overrides()["proxymap_service_name"])
	return proxymap != nil && proxymap.Command() == "proxymap"
}

// Notes returns the notes for the status, given the result of Of. There are none for an instance without a database.
func Notes(dependencies []api.Dependency) []string {
	isDatabase := func(d api.Dependency) bool { return d.Without != api.WithoutQuorum && d.Without != api.WithoutAgent }
	if !slices.ContainsFunc(dependencies, isDatabase) {
		return nil
	}
	var notes []string
	for _, d := range dependencies {
		notes = append(notes, "Postfix in "+d.Instance+": "+d.String())
		if result := d.RehearsalResult(); result != "" {
			notes = append(notes, "Postfix in "+d.Instance+": "+result)
		}
		for _, remedy := range d.Remedies() {
			notes = append(notes, "Postfix in "+d.Instance+": "+remedy)
		}
	}
	return notes
}
