package observe

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/ops/postfix/frontend"
	"postraft/proxy/master"
)

// A migration changes two kinds of services in master.cf. The proxymap services get the front end, which is the program that connects
// them to the agent. The delivery agents local(8) and virtual(8) get overrides, because they refuse proxied tables.

// CommandColumn is the index of the command among the fields of a service.
const CommandColumn = 7

// A Service is a line of master.cf.
type Service struct {
	Name   string // name/type
	Fields []string
}

// Command returns the name of the daemon, without its directory.
func (s Service) Command() string {
	if len(s.Fields) <= CommandColumn {
		return ""
	}
	return filepath.Base(s.Fields[CommandColumn])
}

// Option returns the value of a long option of the front end, or "".
func (s Service) Option(name string) string {
	for i, field := range s.Fields {
		if value, ok := strings.CutPrefix(field, name+"="); ok {
			return value
		}
		if field == name && i+1 < len(s.Fields) {
			return s.Fields[i+1]
		}
	}
	return ""
}

// IsFrontEnd reports whether the service runs postraft's front end.
func (s Service) IsFrontEnd() bool {
	return frontend.IsProgram(s.Command())
}

// RecipientList returns the parameter that a delivery agent shares with smtpd(8), or "" if the service is no such agent.
func (s Service) RecipientList() string {
	switch s.Command() {
	case "local":
		return "alias_maps"
	case "virtual":
		return "virtual_mailbox_maps"
	default:
		return ""
	}
}

// Service returns the service with this name/type. Like master(8), it takes the last of several.
func (s *Settings) Service(name string) (Service, bool) {
	for _, v := range slices.Backward(s.Services) {
		if v.Name == name {
			return v, true
		}
	}
	return Service{}, false
}

// Proxymap returns the service for lookups with "proxy:", or the zero value if there is none.
func (s *Settings) Proxymap() Service {
	service, _ := s.Service(s.Value("proxymap_service_name") + "/unix")
	return service
}

// Overrides returns the -o options of a service of the type unix, each as name=value.
func (s *Settings) Overrides(service string) (options []string) {
	for _, parameter := range s.Parameters {
		if parameter.Service == service+"/unix" {
			options = append(options, parameter.Name+"="+parameter.Raw)
		}
	}
	return options
}

// ProxymapServices returns the names of the services of proxymap(8): the one that reads, and the one that also writes.
func (s *Settings) ProxymapServices() []string {
	return []string{s.Value("proxymap_service_name"), s.Value("proxywrite_service_name")}
}

// DaemonPath returns the path of a program that master.cf can name.
func (s *Settings) DaemonPath(name string) string {
	return filepath.Join(s.Value("daemon_directory"), name)
}

// HasDaemon reports whether such a program is installed.
func (s *Settings) HasDaemon(name string) bool {
	_, err := os.Stat(s.DaemonPath(name))
	return err == nil
}

// FrontEndProgram returns the command for new lines of master.cf. An installation by hand may have only the former name.
func (s *Settings) FrontEndProgram() string {
	if !s.HasDaemon(master.Program) && s.HasDaemon(master.FormerProgram) {
		return master.FormerProgram
	}
	return master.Program
}

// IsChrooted reports whether the daemon of a service runs in the chroot jail, which is the queue directory.
func (s *Settings) IsChrooted(service Service) bool {
	const chrootColumn = 4
	if len(service.Fields) <= chrootColumn {
		return false
	}
	chroot := service.Fields[chrootColumn]
	return chroot == "y" || chroot == "-" && s.Value("compatibility_level") == "0" // The default was "y" before Postfix 3.0.
}

// ProxymapServiceOf returns the name of the service that the daemon of another service asks for its tables with "proxy:".
func (s *Settings) ProxymapServiceOf(service Service) string {
	return cmp.Or(s.Value(service.Name+"/proxymap_service_name"), s.Value("proxymap_service_name"))
}
