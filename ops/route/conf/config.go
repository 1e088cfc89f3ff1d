// Package conf models the configuration of one Postfix instance: main.cf, the services of master.cf with their -o options,
// and the faults that keep a daemon from starting or a table from working.
//
// [Load] builds a [Config]. A Config and its services never change, so they can be cached and shared between goroutines.
// Whether a table exists does change, so the functions that need to know take it as an argument.
package conf

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"sync"

	"postraft/ops/postfix/catalog"
	"postraft/ops/route/tableuse"
	"postraft/proxy"
)

// A Source is what Load needs to know about an instance. Only Parameters is required.
type Source struct {
	// Dir is the configuration directory. It appears in messages.
	Dir string

	// Parameters holds every main.cf parameter, including defaults, as "postconf -x" prints them.
	Parameters map[string]string

	// MasterCF is the text of master.cf. If it is empty, the stock services are assumed, and every transport exists.
	MasterCF string

	// Expand returns Parameters as they are with the given name=value options, or only those that the options change. If it is nil,
	// an option replaces only its own parameter, and references in its value are not expanded.
	Expand func(options []string) map[string]string

	// TableTypes lists the types that "postconf -m" prints. If it is nil, every type of Postfix is available.
	TableTypes []string

	// Interfaces lists the IP addresses of this host.
	Interfaces []netip.Addr

	// Aliases maps the tables that the agent serves under another name to their raft tables.
	Aliases proxy.Aliases

	// OwnSockets is true if the agent provides the proxymap service without master(8).
	OwnSockets bool

	// SocketApproval replaces proxy_read_maps for that service, unless it is nil.
	SocketApproval *proxy.Approval

	// ProxyFaults are the faults that the caller has found on the host. A Profile does not keep them.
	ProxyFaults []ProxyFault
}

// A Config is the configuration of a Postfix instance. It is immutable.
type Config struct {
	dir        string
	parameters map[string]string
	tableTypes []string
	interfaces []netip.Addr
	aliases    proxy.Aliases

	tableParser tableuse.Parser
	uses        func() []catalog.Use // computes its result at the first call

	ownSockets     bool            // see Source
	socketApproval *proxy.Approval // see Source
	fileFaults     []Problem       // that reading the files has revealed

	hasMasterCF  bool
	services     []*Service          // in the order of master.cf
	transports   map[string]*Service // the enabled services of type unix, by name
	master       *Service            // stands for master(8) itself
	queueManager *Service
	pickup       *Service

	// anyTransport stands for every transport that is not a stock service. It is nil if the transports are known.
	anyTransport *Service

	// stockProxymap is true if Postfix's own proxymap(8), which has no raft tables, answers the lookups with "proxy:".
	stockProxymap bool

	// externalProxymap is true if the proxymap service is not one of master.cf.
	externalProxymap bool
}

// Load builds a Config. Faults of the configuration become problems of the Config.
func Load(source Source) *Config {
	c := newConfig(source)
	c.hasMasterCF = source.MasterCF != ""
	if c.hasMasterCF {
		c.parseMasterCF(source.MasterCF)
		c.fileFaults = c.master.Faults()
	} else {
		c.assumeServices()
	}

	for _, service := range c.services {
		service.applyOptions(source.Expand)
	}
	c.link()
	c.check(source.ProxyFaults)
	return c
}

// newConfig returns a Config without services.
func newConfig(source Source) *Config {
	c := &Config{
		dir:        source.Dir,
		parameters: maps.Clone(source.Parameters),
		tableTypes: slices.Clone(source.TableTypes),
		interfaces: slices.Clone(source.Interfaces),
		aliases:    maps.Clone(source.Aliases),
		transports: make(map[string]*Service),

		ownSockets:     source.OwnSockets,
		socketApproval: source.SocketApproval,
	}
	c.master = c.newService("master", "", "master")
	c.uses = sync.OnceValue(func() []catalog.Use { return tableuse.Uses(c.ParameterSets()) })
	return c
}

// assumeServices adds the stock services, and lets every other transport exist too.
func (c *Config) assumeServices() {
	c.parseMasterCF(stockServices)
	c.anyTransport = c.newService("", TypeUnix, "smtp")
	for _, name := range slices.Sorted(maps.Keys(stockAgents)) {
		c.register(c.newService(name, TypeUnix, stockAgents[name]))
	}
}

// Unreadable returns the Config of an instance whose files Postfix itself refuses to read, for the given reason.
func Unreadable(dir, reason string) *Config {
	c := newConfig(Source{Dir: dir})
	c.master.addFatal("", "Postfix cannot read its configuration: "+reason, `correct the file, then run "postfix check"`)
	c.fileFaults = c.master.Faults()
	c.link()
	return c
}

// Dir returns the configuration directory.
func (c *Config) Dir() string {
	return c.dir
}

// Value returns the value of a parameter in main.cf, without the options of any service.
func (c *Config) Value(name string) string {
	return c.parameters[name]
}

// Parameters returns a copy of all main.cf parameters.
func (c *Config) Parameters() map[string]string {
	return maps.Clone(c.parameters)
}

// Services returns the services in the order of master.cf.
func (c *Config) Services() []*Service {
	return slices.Clone(c.services)
}

// HasMasterCF reports whether the services come from master.cf, as opposed to being assumed.
func (c *Config) HasMasterCF() bool {
	return c.hasMasterCF
}

// UsesOwnSockets reports whether the daemons reach the agent on a socket that master(8) does not manage.
func (c *Config) UsesOwnSockets() bool {
	return c.externalProxymap
}

// Master returns a Service that stands for master(8). If it cannot start, no service can.
func (c *Config) Master() *Service {
	return c.master
}

// QueueManager returns the qmgr(8) service. If master.cf lacks it, the Service has a fatal problem.
func (c *Config) QueueManager() *Service {
	return c.queueManager
}

// Pickup returns the pickup(8) service. If master.cf lacks it, the Service has a fatal problem.
func (c *Config) Pickup() *Service {
	return c.pickup
}

// Transport returns the service that delivers mail for a transport, or nil if master.cf has none.
func (c *Config) Transport(name string) *Service {
	service, ok := c.transports[name]
	if !ok {
		return c.anyTransport
	}
	return service
}

// link connects each service to the services that it calls.
func (c *Config) link() {
	c.queueManager = c.require(c.master, "queue_service_name", "qmgr", TypeUnix, TypeFIFO)
	c.pickup = c.require(c.master, "pickup_service_name", "pickup", TypeUnix, TypeFIFO)

	callers := append(c.Services(), c.master, c.queueManager, c.pickup)
	if c.anyTransport != nil {
		callers = append(callers, c.anyTransport)
	}
	for _, s := range callers {
		s.rewrite = c.require(s, "rewrite_service_name", "rewrite", TypeUnix)
		s.cleanup = c.require(s, "cleanup_service_name", "cleanup", TypeUnix)
		if s.command == "postscreen" {
			s.server = c.require(s, "smtpd_service_name", "smtpd", TypePass)
		}
	}
}

// require returns the service that a parameter of the caller names. If master.cf has no such service, it returns a
// substitute with a fatal problem.
func (c *Config) require(caller *Service, parameter, defaultName string, types ...string) *Service {
	name := cmp.Or(caller.Value(parameter), defaultName)
	for _, service := range c.services {
		if service.name == name && slices.Contains(types, service.typ) && !service.disabled {
			return service
		}
	}

	missing := c.newService(name, types[0], "")
	missing.rewrite = missing
	missing.cleanup = missing
	missing.addFatal(parameter, "master.cf has no enabled service "+missing.String(),
		"add the service to master.cf, or correct "+parameter)
	return missing
}
