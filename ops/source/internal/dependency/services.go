package dependency

// Every master.cf has virtual(8) and local(8), but many sites send no mail there. Those daemons open their tables themselves, so no
// fallback copy protects them. Whether mail needs a database therefore depends on whether anything routes it to one of them:
//
//	main.cf        local_transport = virtual
//	transport(5)   example.org   virtual:

import (
	"slices"
	"strings"
	"sync"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// A Lister returns the entries of a table, given one place in the configuration that names it. isListed is false if they are not known.
type Lister func(use catalog.Use) (listing mta.Listing, isListed bool)

// servicesWithMail returns the services of master.cf that matter for whether mail needs a database. list may be nil.
func servicesWithMail(config *conf.Config, list Lister) []*conf.Service {
	// UsedServices considers only the parameters, so it omits a virtual(8) or local(8) that gets its mail through a transport table.
	services := config.UsedServices()

	// Finding the routes reads whole tables, so it is put off until a service needs it.
	findRoutes := sync.OnceValue(func() mta.Routes {
		return mta.FindRoutes(config, list.listIfRouting)
	})
	for _, service := range config.Services() {
		if slices.Contains(services, service) || !isTransport(config, service) || !opensRemoteTable(service) {
			continue
		}
		if findRoutes().Reach(service) {
			services = append(services, service)
		}
	}
	return services
}

// listIfRouting lists a table only if all its values are routes, as in transport_maps. A nil Lister lists nothing.
func (list Lister) listIfRouting(use catalog.Use) (listing mta.Listing, isListed bool) {
	if list == nil || !mta.NamesRoutes(use) {
		return mta.Listing{}, false
	}
	return list(use)
}

// isTransport reports whether the queue manager can deliver to a service, which it cannot to one that is disabled.
func isTransport(config *conf.Config, service *conf.Service) bool {
	name, _, _ := strings.Cut(service.String(), "/")
	return config.Transport(name) == service
}

// opensRemoteTable reports whether a service has a table that needs more than this host.
func opensRemoteTable(service *conf.Service) bool {
	return slices.ContainsFunc(service.Tables(), func(use catalog.Use) bool { return !IsLocal(dict.TrimProxy(use.Table)) })
}
