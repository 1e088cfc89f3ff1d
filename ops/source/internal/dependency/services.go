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

// A Lister returns the content of a table that Postfix uses. isListed is false if that is not known.
type Lister func(use catalog.Use) (listing mta.Listing, isListed bool)

// servicesWithMail returns the services that take part in the way of some message. list may be nil.
func servicesWithMail(config *conf.Config, list Lister) []*conf.Service {
	// Finding the routes reads whole tables, so it is left out where it cannot change the result.
	findRoutes := sync.OnceValue(func() mta.Routes {
		return mta.FindRoutes(config, func(use catalog.Use) (mta.Listing, bool) {
			if list == nil || !mta.NamesRoutes(use) {
				return mta.Listing{}, false
			}
			return list(use)
		})
	})

	services := config.UsedServices()
	for _, service := range config.Services() {
		isCandidate := !slices.Contains(services, service) && isTransport(config, service) && opensRemoteTable(service)
		if isCandidate && findRoutes().Reach(service) {
			services = append(services, service)
		}
	}
	return services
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
