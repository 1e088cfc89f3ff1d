package conf

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/route/tableuse"
)

// A ProblemKind classifies a Problem.
type ProblemKind string

// The kinds of problems.
const (
	MissingTable    ProblemKind = "missing-table"    // the table does not exist, so every lookup in it fails
	UnapprovedTable ProblemKind = "unapproved-table" // the proxymap service refuses the table; fatal before Postfix 3.11
	UnusableTable   ProblemKind = "unusable-table"   // the daemon cannot use a table of this type
	InvalidConfig   ProblemKind = "invalid-config"   // any other fault of main.cf or master.cf
)

// A Problem is a fault of the configuration.
type Problem struct {
	Kind      ProblemKind `json:"kind"`
	Service   string      `json:"service,omitempty"`   // the name/type of the first service that is affected
	Parameter string      `json:"parameter,omitempty"` // the main.cf parameter at fault, if there is one
	Table     string      `json:"table,omitempty"`     // as written in main.cf
	Message   string      `json:"message"`             // a clause that says what is wrong
	Hint      string      `json:"hint"`                // a clause that says what to do

	// Fault is the end of Message if that is about a table, as in "does not exist".
	Fault string `json:"-"`

	// HintedTable is the table that Hint names, without "proxy:". It is empty if the same Hint would fit any table.
	HintedTable string `json:"-"`

	// Line is the number of a malformed line in master.cf, or 0.
	Line int `json:"line,omitempty"`

	// Fatal is true if the service cannot start. Other problems affect only the mail that reaches the faulty setting.
	Fatal bool `json:"fatal"`
}

// IsSerious reports whether a problem matters even if it concerns no raft table. Many working sites have the NIS table from the default of
// alias_maps, and a server that is missing may only be restarting.
func (p Problem) IsSerious() bool {
	typ, _, _ := strings.Cut(dict.TrimProxy(p.Table), ":")
	return p.Fatal || typ != "nis" && (typ != "socketmap" || p.Kind != MissingTable)
}

// ExistsFunc reports whether a table exists. It receives the table as the daemon opens it, with or without "proxy:", and
// never a unionmap or pipemap. It must return true when it cannot tell. A nil ExistsFunc means that all tables exist.
type ExistsFunc func(table string) bool

// UsedServices returns the services that can handle mail.
//
// It leaves out a local(8) or virtual(8) service that no parameter routes mail to. The stock master.cf has both, and many
// sites that work would not satisfy them.
func (c *Config) UsedServices() []*Service {
	return slices.DeleteFunc(c.Services(), func(service *Service) bool { return service.disabled || !c.isUsed(service) })
}

// Check returns the problems of UsedServices, without duplicates.
func (c *Config) Check(exists ExistsFunc) []Problem {
	problems := c.master.Check(exists)
	for _, service := range c.UsedServices() {
		for _, s := range append([]*Service{service}, service.dependencies()...) {
			problems = AddProblems(problems, s.Check(exists))
		}
	}
	return problems
}

// Faults returns the problems of one service, except those that merely make lookups in a table fail.
func (s *Service) Faults() []Problem {
	return slices.Clone(s.problems)
}

// Check returns all problems of one service.
func (s *Service) Check(exists ExistsFunc) []Problem {
	problems := s.Faults()
	for _, use := range s.tables {
		problem := s.CheckTable(use, exists)
		if problem != nil {
			problems = append(problems, *problem)
		}
	}
	return problems
}

// AddProblems appends to a list those of the other problems that it does not have, possibly for another service.
func AddProblems(list, others []Problem) []Problem {
	for _, other := range others {
		isDuplicate := slices.ContainsFunc(list, func(p Problem) bool {
			return p.Message == other.Message
		})
		if !isDuplicate {
			list = append(list, other)
		}
	}
	return list
}

// dependencies returns the other services without which the daemon cannot process a message.
func (s *Service) dependencies() []*Service {
	switch s.command {
	case "postscreen":
		return []*Service{s.server}
	case "smtpd", "pickup":
		return []*Service{s.rewrite, s.cleanup, s.config.queueManager}
	default:
		return nil
	}
}

// isUsed reports whether mail can reach a service, as far as the parameters tell.
func (c *Config) isUsed(s *Service) bool {
	if s.command != "local" && s.command != "virtual" {
		return true
	}
	domainsByTransport := map[string]string{
		"local_transport":   "mydestination",
		"virtual_transport": "virtual_mailbox_domains",
	}
	for parameter, domains := range domainsByTransport {
		transport, _, _ := strings.Cut(c.Value(parameter), ":")
		if transport == s.name && c.Value(domains) != "" {
			return true
		}
	}
	return false
}

// check finds the problems of all services that do not depend on whether a table exists.
func (c *Config) check(proxyFaults []ProxyFault) {
	readProxy := c.findProxy("proxymap_service_name", "proxymap", "proxy_read_maps")
	writeProxy := c.findProxy("proxywrite_service_name", "proxywrite", "proxy_write_maps")
	c.stockProxymap = readProxy.isStock
	c.externalProxymap = c.transports[readProxy.name] == nil && !readProxy.missing

	c.tableParser = tableuse.NewParser(c.ParameterSets())
	c.master.checkSettings()
	for _, fault := range proxyFaults {
		c.master.add(fault.problem())
	}
	for _, s := range c.services {
		s.checkSettings()
		s.findTables()
		for _, use := range s.tables {
			s.applyProxyFaults(use, proxyFaults)
			if use.Write {
				s.checkApproval(use, writeProxy)
			} else {
				s.checkApproval(use, readProxy)
			}
		}
	}
}

// addFatal records a setting with which the daemon does not start.
func (s *Service) addFatal(parameter, message, hint string) {
	s.add(Problem{
		Kind:      InvalidConfig,
		Parameter: parameter,
		Message:   message,
		Hint:      hint,
		Fatal:     true,
	})
}

func (s *Service) addBadValue(parameter, want string) {
	message := fmt.Sprintf("%q is not a valid value of %s", s.Value(parameter), parameter)
	s.addFatal(parameter, message, "use "+want)
}

func (s *Service) add(problem Problem) {
	problem.Service = s.String()
	s.problems = AddProblems(s.problems, []Problem{problem})
}
