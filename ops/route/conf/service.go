package conf

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"postraft/dict/maincf"
)

// The types of services in master(5).
const (
	TypeInet     = "inet"
	TypeUnix     = "unix"
	TypeDatagram = "unix-dgram"
	TypeFIFO     = "fifo"
	TypePass     = "pass"
)

// stockServices are assumed without a master.cf.
const stockServices = `
smtp inet n - n - - smtpd
pickup unix n - n 60 1 pickup
cleanup unix n - n - 0 cleanup
qmgr unix n - n 300 1 qmgr
rewrite unix - - n - - trivial-rewrite
proxymap unix - - n - 1 postraft_proxymap --passthrough proxymap-local
proxywrite unix - - n - 1 postraft_proxymap --passthrough proxywrite-local
`

// stockAgents gives the daemon of each transport in an unmodified master.cf.
var stockAgents = map[string]string{
	"discard": "discard",
	"error":   "error",
	"lmtp":    "lmtp",
	"local":   "local",
	"relay":   "smtp",
	"retry":   "error",
	"smtp":    "smtp",
	"virtual": "virtual",
}

// A Service is one entry of master.cf, with the parameters that its daemon sees. It is immutable.
type Service struct {
	config *Config

	name      string
	typ       string
	command   string   // the name of the program, without its directory
	arguments []string // all words after the command
	options   []string // the name=value arguments of -o
	chrooted  bool
	disabled  bool // master_service_disable matches the service

	overrides    map[string]string // the parameters whose value differs from main.cf
	tables       []TableUse
	deferLookups []TableUse
	problems     []Problem          // those that do not depend on whether a table exists
	refusals     map[string]refusal // by table; only those that let the daemon start

	rewrite *Service
	cleanup *Service
	server  *Service // of postscreen(8) only
}

func (c *Config) newService(name, typ, command string) *Service {
	return &Service{
		config:   c,
		name:     name,
		typ:      typ,
		command:  command,
		refusals: make(map[string]refusal),
	}
}

// String returns the service in the form name/type, as "postconf -M" takes it.
func (s *Service) String() string {
	if s.typ == "" {
		return s.name
	}
	return s.name + "/" + s.typ
}

// Command returns the name of the daemon, such as "smtpd".
func (s *Service) Command() string {
	return s.command
}

// Value returns the expanded value of a parameter as the daemon sees it, or "" if there is no such parameter.
func (s *Service) Value(name string) string {
	value, ok := s.overrides[name]
	if ok {
		return value
	}
	return s.config.parameters[name]
}

// Overrides returns the parameters whose value differs from main.cf.
func (s *Service) Overrides() map[string]string {
	return maps.Clone(s.overrides)
}

// Rewrite returns the trivial-rewrite(8) service that the daemon uses.
func (s *Service) Rewrite() *Service {
	return s.rewrite
}

// Cleanup returns the cleanup(8) service to which the daemon submits messages.
func (s *Service) Cleanup() *Service {
	return s.cleanup
}

// Server returns the service that speaks SMTP with a client of s: the one to which postscreen(8) passes its clients, or
// else s itself.
func (s *Service) Server() *Service {
	return cmp.Or(s.server, s)
}

// Tables returns the tables that the daemon opens.
func (s *Service) Tables() []TableUse {
	return slices.Clone(s.tables)
}

// enabled reports whether a boolean parameter is "yes".
func (s *Service) enabled(name string) bool {
	return maincf.IsYes(s.Value(name))
}

// lookup is like Value, but also reports whether this version of Postfix has the parameter.
func (s *Service) lookup(name string) (value string, ok bool) {
	_, inMainCF := s.config.parameters[name]
	_, overridden := s.overrides[name]
	return s.Value(name), inMainCF || overridden
}

// hasOption reports whether master.cf gives the service a value for a parameter.
func (s *Service) hasOption(name string) bool {
	return slices.ContainsFunc(s.options, func(option string) bool {
		return strings.HasPrefix(option, name+"=")
	})
}

// applyOptions computes the parameters that the -o options change. See Source.Expand.
func (s *Service) applyOptions(expand func([]string) map[string]string) {
	s.overrides = make(map[string]string)
	for _, option := range s.options {
		name, value, _ := strings.Cut(option, "=")
		s.overrides[name] = value
	}

	if expand == nil || len(s.options) == 0 {
		return
	}

	// All parameters are expanded again, because others may refer to the overridden ones.
	for name, value := range expand(s.options) {
		_, isOption := s.overrides[name]
		if isOption || value != s.config.parameters[name] {
			s.overrides[name] = value
		}
	}
}

// parseMasterCF adds the services in the text of master.cf. A malformed entry is a fatal problem of master(8).
func (c *Config) parseMasterCF(text string) {
	master := maincf.ParseMaster("master.cf", text)
	for _, fault := range master.Faults {
		c.master.add(Problem{
			Kind:    InvalidConfig,
			Message: fmt.Sprintf("in line %d of master.cf, %v", fault.Line, fault.Err),
			Hint:    "give it the eight fields of master(5), or indent it if it continues the previous line",
			Line:    fault.Line,
			Fatal:   true,
		})
	}
	for _, entry := range master.Services {
		c.addService(entry)
	}
}

func (c *Config) addService(entry maincf.Service) {
	s := c.newService(entry.Name, entry.Type, path.Base(entry.Command))
	s.arguments = entry.Arguments
	for _, option := range entry.Options {
		s.options = append(s.options, option.Name+"="+option.Value)
	}
	isLegacy := c.parameters["compatibility_level"] == "0" // The default was "y" before Postfix 3.0.
	s.chrooted = entry.Chroot == "y" || (entry.Chroot == "-" && isLegacy)
	c.register(s)
}

// register adds a service. It replaces an earlier one of the same name and type.
func (c *Config) register(s *Service) {
	s.disabled = isDisabled(s, c.parameters["master_service_disable"])
	c.services = slices.DeleteFunc(c.services, func(earlier *Service) bool {
		return earlier.name == s.name && earlier.typ == s.typ
	})
	c.services = append(c.services, s)
	if s.typ == TypeUnix && !s.disabled {
		c.transports[s.name] = s
	}
}

// isDisabled reports whether a value of master_service_disable matches a service (match_service.c).
func isDisabled(s *Service, patterns string) bool {
	for _, pattern := range maincf.ParseMatchList(patterns) {
		for _, form := range []string{s.typ, s.String(), s.name + "." + s.typ} {
			if strings.EqualFold(pattern.Text, form) {
				return !pattern.IsNegated
			}
		}
	}
	return false
}
