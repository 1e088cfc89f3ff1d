package adopted

// This file finds mail that is routed to a delivery agent which cannot open its table of recipients.
//
// The delivery agents local(8) and virtual(8) refuse a raft table such as proxy:raft:boxes. Each needs a mirror instead. A migration sets
// up a mirror for virtual(8) only if some route leads to virtual(8). A route is a value such as "virtual:" in a transport table, or in
// the FILTER action of an access table. An operator can add one later:
//
//	postraft put transport example.org virtual:
//
// Mail for example.org then stays in the queue, until "postraft adopt --apply --repair" adds the mirror.

import (
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
	"postraft/ops/tables/changeset"
)

// maxFilterSearchEntries is the size of the largest access table that is searched for FILTER actions. A larger one is usually a block list,
// which changes too often to be searched after each change.
const maxFilterSearchEntries = 20_000

// A tableFinder returns the current version of a raft table, or nil if this node does not have that table.
type tableFinder func(name string) *fsm.Table

// findUndeliverable returns a Difference for each service in master.cf that gets mail, but lacks a mirror. The cache must belong to the
// same Postfix instance as the setup.
func findUndeliverable(setup mta.Setup, findTable tableFinder, cache *routeCache) []migration.Difference {
	var differences []migration.Difference
	for _, service := range setup.Config.Services() {
		raftTable := refusedRaftTable(setup, service)
		if raftTable == "" {
			continue
		}
		// Few relays have such a service, so the routes are searched only now.
		if !cache.isCurrent(setup.Config, findTable) {
			*cache = searchRoutes(setup, findTable)
		}
		if cache.routes.Reach(service) {
			text := fmt.Sprintf("mail is sent to the service %s, where it stays in the queue, because %s(8) has no mirror of table %s",
				service, service.Command(), raftTable)
			differences = append(differences, migration.Difference{Text: text, Impact: api.ImpactDeferred})
		}
	}
	return differences
}

// refusedRaftTable returns the name of a raft table that a service is configured with, but cannot open. It returns "" if there is none.
func refusedRaftTable(setup mta.Setup, service *conf.Service) string {
	for _, use := range service.Tables() {
		isRaftTable := strings.HasPrefix(dict.TrimProxy(use.Table), dict.RaftType+":")
		needsLocalFile := service.OpensDirectly(use.Parameter)
		if isRaftTable && needsLocalFile {
			return setup.RaftTableBehind(use.Table)
		}
	}
	return ""
}

// A routeCache holds the routes of one Postfix instance, and the inputs from which they were found. The zero value is never current.
type routeCache struct {
	routes mta.Routes

	config        *conf.Config      // main.cf and master.cf; an edit of either yields another pointer
	tableVersions map[string]uint64 // by the name of each raft table that was searched
}

// isCurrent reports whether a new search would have the same inputs as the cached one.
func (c *routeCache) isCurrent(config *conf.Config, findTable tableFinder) bool {
	if c.config != config {
		return false
	}
	for name, version := range c.tableVersions {
		if changeset.VersionOf(findTable(name)) != version {
			return false
		}
	}
	return true
}

// searchRoutes finds the routes in the parameters and in the raft tables of a Postfix instance.
func searchRoutes(setup mta.Setup, findTable tableFinder) routeCache {
	tableVersions := map[string]uint64{}

	// listEntries returns the entries of a table that a parameter names. It returns false if that table is not to be searched.
	listEntries := func(use catalog.Use) (mta.Listing, bool) {
		name := setup.RaftTableBehind(use.Table)
		if name == "" {
			return mta.Listing{}, false // The table is a local file, or is on a server.
		}
		table := findTable(name)
		isAccessTable := !mta.NamesRoutes(use)
		if table != nil && isAccessTable && table.Len() > maxFilterSearchEntries {
			return mta.Listing{}, false
		}
		tableVersions[name] = changeset.VersionOf(table) // The creation of a missing table must start a new search too.
		if table == nil {
			return mta.Listing{}, false
		}
		return mta.Listing{Type: table.Type, Entries: table.After(nil)}, true
	}

	routes := mta.FindRoutes(setup.Config, listEntries)
	return routeCache{routes: routes, config: setup.Config, tableVersions: tableVersions}
}
