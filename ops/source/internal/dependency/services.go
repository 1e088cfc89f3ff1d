package dependency

// To find out whether mail needs a database, package dependency checks the tables that the services in master.cf open. This file selects
// those services.
//
// Every master.cf has virtual(8) and local(8), but many sites send no mail there, so their tables must not count. Mail can reach such a
// delivery agent in two ways:
//
//	through a parameter in main.cf   local_transport = virtual
//	through a transport(5) table     example.org   virtual:
//
// The first way shows in the configuration. The second needs the entries of whole tables, which are read only if they can change the result.

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// A Lister returns the entries of a table, given one place in the configuration that names it. isKnown is false if they cannot be read.
type Lister func(table catalog.Use) (entries mta.Listing, isKnown bool)

// servicesToCheck returns the services whose tables mail may depend on. If list is nil, no transport table is read.
func servicesToCheck(config *conf.Config, list Lister) []*conf.Service {
	services := config.UsedServices() // These get mail without any transport table.
	candidates := otherAgentsWithRemoteTables(config, services)
	if len(candidates) == 0 {
		return services
	}
	routes := findRoutes(config, list)
	for _, agent := range candidates {
		if routes.Reach(agent) {
			services = append(services, agent)
		}
	}
	return services
}

// otherAgentsWithRemoteTables returns the delivery agents that are not among the used services, and would need another host if they got mail.
func otherAgentsWithRemoteTables(config *conf.Config, used []*conf.Service) []*conf.Service {
	var agents []*conf.Service
	for _, service := range config.Services() {
		if !slices.Contains(used, service) && isEnabledTransport(config, service) && opensRemoteTable(service) {
			agents = append(agents, service)
		}
	}
	return agents
}

// isEnabledTransport reports whether a route such as "virtual:" would lead to a service such as virtual/unix. It does not if
// master_service_disable has turned the service off.
func isEnabledTransport(config *conf.Config, service *conf.Service) bool {
	name, _, _ := strings.Cut(service.String(), "/")
	return config.Transport(name) == service
}

// opensRemoteTable reports whether a service has a table that needs more than this host, such as mysql:/etc/postfix/mailbox.cf.
func opensRemoteTable(service *conf.Service) bool {
	for _, use := range service.Tables() {
		if !IsLocal(dict.TrimProxy(use.Table)) {
			return true
		}
	}
	return false
}

// findRoutes returns the routes in main.cf and in the transport tables. It does not search the access tables for FILTER actions.
func findRoutes(config *conf.Config, list Lister) mta.Routes {
	listTransportTable := func(table catalog.Use) (entries mta.Listing, isKnown bool) {
		isTransportTable := mta.NamesRoutes(table)
		if list == nil || !isTransportTable {
			return mta.Listing{}, false
		}
		return list(table)
	}
	return mta.FindRoutes(config, listTransportTable)
}
