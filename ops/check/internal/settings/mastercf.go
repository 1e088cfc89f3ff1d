package settings

// This file reports the entries of master.cf with which a daemon cannot work. startup.go judges the entry itself. Here it is also compared
// with the host, which must have the program, the port and the account that the entry names.

import (
	"fmt"
	"net"
	"path"
	"slices"
	"strings"
	"sync"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// AuditMasterCF checks each entry of master.cf that master(8) would run. It reads the files of the instance, so it runs on their host.
func (c *Checker) AuditMasterCF() {
	files, err := postfix.ReadFiles(c.Config.Dir())
	if err != nil {
		return // AuditMainCF has reported it.
	}
	// AuditConfiguration has reported the entries that cannot be parsed.
	parsed := maincf.ParseMaster(files.MasterPath(), files.MasterCF)
	isOnHost := sync.OnceValue(c.isOnHost)
	for _, service := range parsed.Services {
		if effective, _ := parsed.Find(service.String()); effective.Line != service.Line || !c.isEnabled(service) {
			continue
		}
		found := startupFault(service, c.Config)
		if !found.exists() {
			if ofHost := c.hostFault(service); ofHost.exists() && isOnHost() {
				found = ofHost
			}
		}
		if found.exists() {
			at := maincf.Assignment{File: files.MasterPath(), Line: service.Line}
			c.reportInvalid(at, fmt.Sprintf("the service %s cannot work, because %s", service, found.why), found.hint)
		}
	}
}

// isEnabled reports whether master_service_disable leaves a service alone.
func (c *Checker) isEnabled(service maincf.Service) bool {
	if service.Type == conf.TypeUnix {
		return c.Config.Transport(service.Name) != nil
	}
	return slices.ContainsFunc(c.Config.UsedServices(), func(used *conf.Service) bool { return used.String() == service.String() })
}

// isOnHost reports whether Postfix runs with these files on this machine. An agent may be in another container, or be given a copy.
func (c *Checker) isOnHost() bool {
	if c.Site.Offline != nil {
		return c.Site.Offline.IsHost
	}
	loaded, err := mta.LoadOffline(c.Ctx, c.Config.Dir())
	return err == nil && loaded.IsHost && !c.Config.UsesOwnSockets()
}

// hostFault returns what an entry needs and this machine lacks.
func (c *Checker) hostFault(service maincf.Service) fault {
	daemons := c.Config.Value("daemon_directory")
	program := daemons + "/" + service.Command
	if fsutil.IsMissing(program) && !fsutil.IsMissing(daemons) {
		return fault{why: program + " does not exist", hint: "correct the name of the program, or install it"}
	}
	if service.Type == conf.TypeInet {
		port := service.Name[strings.LastIndexByte(service.Name, ':')+1:]
		if _, err := net.DefaultResolver.LookupPort(c.Ctx, "tcp", port); err != nil && c.Ctx.Err() == nil {
			return fault{why: fmt.Sprintf("%q is not a port, so Postfix cannot start", port), hint: "write a number, or a name from /etc/services"}
		}
	}

	// Distributions ship pipe(8) services for software that is not installed. They do no harm until mail is sent there.
	if user := commandUserOf(service); user != "" {
		account, err := mta.LookupAccount(c.Ctx, user)
		if err == nil && !account.Found && c.isReferredTo(service.Name) {
			return fault{why: "the account " + findings.Shorten(user) + " does not exist", hint: "create it, or correct user="}
		}
	}
	return fault{}
}

// commandUserOf returns the account under which pipe(8) or spawn(8) runs its command. It returns "" for any other daemon.
func commandUserOf(service maincf.Service) string {
	if daemon := path.Base(service.Command); daemon != "pipe" && daemon != "spawn" {
		return ""
	}
	for _, argument := range service.Arguments {
		if account, isUser := strings.CutPrefix(argument, "user="); isUser {
			user, _, _ := strings.Cut(account, ":")
			return user
		}
	}
	return ""
}

// isReferredTo reports whether a parameter or a transport table sends mail to a service, or a parameter names its socket.
func (c *Checker) isReferredTo(name string) bool {
	isTransport := func(value string) bool {
		transport, _, _ := strings.Cut(value, ":")
		return transport == name
	}
	settings := []map[string]string{c.Config.Parameters()}
	for _, service := range c.Config.UsedServices() {
		settings = append(settings, service.Overrides())
	}
	for _, values := range settings {
		for parameter, value := range values {
			namesTransport := strings.HasSuffix(parameter, "_transport") || parameter == "content_filter"
			if namesTransport && isTransport(value) || slices.Contains(dict.Words(value), "unix:private/"+name) {
				return true
			}
		}
	}

	for _, table := range c.TableNames() {
		if !c.Uses[table].HasRole(catalog.Transport, catalog.Delivery) || c.After(table) == nil {
			continue
		}
		for e := range model.EntriesOf(table, c.After(table)) {
			if isTransport(e.Value) {
				return true
			}
		}
	}
	return false
}
