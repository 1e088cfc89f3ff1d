package adopted

// local(8) and virtual(8) cannot use a raft table, and read its mirror instead, which is a local file that the agent keeps equal to it.
// A migration gives virtual(8) a mirror only if that daemon gets mail. So a later change can send mail to a daemon without one:
//
//	postraft put transport example.org virtual:
//
// That mail stays in the queue until a repair adds the mirror.

import (
	"fmt"
	"strings"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/mta"
	"postraft/ops/route/conf"
)

// maxActions is the size up to which a table of actions is searched for FILTER. Larger ones are block lists, which change all the time.
const maxActions = 20_000

// A routeCache has the routes of one instance, and finds them again only after a change.
type routeCache struct {
	config   *conf.Config
	versions map[string]uint64 // of the raft tables that were read; 0 for a missing one
	routes   mta.Routes
}

// routesOf returns the routes in the parameters and the raft tables of an instance. See Config.Table for table.
func (c *routeCache) routesOf(setup mta.Setup, table func(name string) *fsm.Table) mta.Routes {
	isCurrent := c.config == setup.Config
	for name, version := range c.versions {
		isCurrent = isCurrent && versionOf(table(name)) == version
	}
	if isCurrent {
		return c.routes
	}

	c.config = setup.Config
	c.versions = map[string]uint64{}
	c.routes = mta.FindRoutes(setup.Config, func(use catalog.Use) (mta.Listing, bool) {
		name := setup.RaftTableBehind(use.Table)
		if name == "" {
			return mta.Listing{}, false
		}
		current := table(name)
		if current != nil && current.Len() > maxActions && !mta.NamesRoutes(use) {
			return mta.Listing{}, false
		}
		c.versions[name] = versionOf(current)
		if current == nil {
			return mta.Listing{}, false
		}
		return mta.Listing{Type: current.Type, Entries: current.After(nil)}, true
	})
	return c.routes
}

func versionOf(table *fsm.Table) uint64 {
	if table == nil {
		return 0
	}
	return table.Version
}

// compareDeliveryLocked returns a difference for each delivery agent that gets mail, but would have to open a raft table.
func (m *Monitor) compareDeliveryLocked(in instance) []Difference {
	if m.routes[in.dir] == nil {
		m.routes[in.dir] = &routeCache{}
	}
	var differences []Difference
	for _, service := range in.setup.Config.Services() {
		raftTable := unmirroredTableOf(in.setup, service)
		if raftTable == "" {
			continue
		}
		if m.routes[in.dir].routesOf(in.setup, m.config.Table).Reach(service) {
			text := fmt.Sprintf("mail is sent to the service %s, where it stays in the queue, because %s(8) has no mirror of table %s",
				service, service.Command(), raftTable)
			differences = append(differences, Difference{Text: text, Impact: api.ImpactDeferred})
		}
	}
	return differences
}

// unmirroredTableOf returns a raft table that a service is given although it refuses proxymap(8) there, or "".
func unmirroredTableOf(setup mta.Setup, service *conf.Service) string {
	for _, use := range service.Tables() {
		if service.OpensDirectly(use.Parameter) && strings.HasPrefix(dict.TrimProxy(use.Table), dict.RaftType+":") {
			return setup.RaftTableBehind(use.Table)
		}
	}
	return ""
}
