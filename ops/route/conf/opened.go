package conf

// Each daemon of Postfix opens only some of the tables in main.cf. For example, cleanup(8) opens those in header_checks, and smtpd(8) does
// not. This file finds the tables of each service in master.cf:
//
//  1. List the parameters that the service's program reads (tableParameters).
//  2. Find the tables in their values, which the service may override with -o (findTables).
//  3. Record each table in the Service, or record that its name keeps the daemon from starting (addTable).

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/parameter"
	"postraft/ops/route/tableuse"
)

// TablesOf yields each table that some services open, with its service.
func TablesOf(services []*Service) iter.Seq2[*Service, TableUse] {
	return func(yield func(*Service, TableUse) bool) {
		for _, service := range services {
			for _, use := range service.tables {
				if !yield(service, use) {
					return
				}
			}
		}
	}
}

// DeferLookups returns the places in which the daemon makes the defer lookup. That lookup is written like a table, but has no entries: it
// only turns a rejection into a temporary one while the tables may be outdated. So Tables leaves it out.
func (s *Service) DeferLookups() []TableUse {
	return s.deferLookups
}

// ParameterSets returns the parameters of main.cf, followed by the overrides of each service. The caller must not modify the maps.
func (c *Config) ParameterSets() []tableuse.Parameters {
	sets := []tableuse.Parameters{c.parameters}
	for _, service := range c.services {
		sets = append(sets, service.overrides)
	}
	return sets
}

// Uses returns each use of a table in main.cf and in the options of master.cf, without duplicates.
func (c *Config) Uses() []catalog.Use {
	return slices.Clone(c.uses())
}

// TablesIn returns the tables in a parameter of main.cf.
func (c *Config) TablesIn(name string) []tableuse.Table {
	return c.tableParser.Tables(name, c.Value(name))
}

// findTables records the tables that the daemon opens.
func (s *Service) findTables() {
	for _, name := range s.tableParameters() {
		for _, table := range s.config.tableParser.Tables(name, s.Value(name)) {
			s.addTable(table)
		}
	}
}

// tableParameters returns the names of the parameters whose tables the daemon opens.
func (s *Service) tableParameters() []string {
	var names []string
	for _, name := range catalog.OpenedBy(s.command) {
		// The nodes of a cluster exchange only the modelled parameters. With any other, they would get different results for one relay.
		if parameter.IsModelled(name) && s.isFeatureEnabled(name) {
			names = append(names, name)
		}
	}
	if s.command == "smtpd" {
		names = append(names, tableuse.RestrictionParameters(s.Value)...)
	}
	return names
}

// isFeatureEnabled reports whether the feature that a parameter belongs to is on. Postfix opens its tables only then. For example,
// smtp_sasl_password_maps needs "smtp_sasl_auth_enable = yes". Most parameters belong to no optional feature.
func (s *Service) isFeatureEnabled(name string) bool {
	if client, isPasswords := strings.CutSuffix(name, "_sasl_password_maps"); isPasswords {
		return s.enabled(client + "_sasl_auth_enable")
	}
	if name == "smtpd_reject_filter_maps" {
		return s.FiltersRejections() // This needs Postfix 3.11.
	}
	return true
}

// addTable records a table under the name with which the daemon opens it, including any mistake in that name.
func (s *Service) addTable(table tableuse.Table) {
	use := table.Use
	use.Table = s.Unwrap(table.Word) // This turns debug:hash:/a into hash:/a, if the version of Postfix knows "debug:".
	typ, name, _ := strings.Cut(use.Table, ":")
	switch {
	case typ == "" || name == "":
		s.addMalformedTable(use)
	case typ == "proxy" && dict.IsDeferLookup(use.Table):
		// The defer lookup works only through "proxy:". Without that prefix, it is recorded as an ordinary table.
		s.deferLookups = append(s.deferLookups, use)
	case dict.CompoundMembers(use.Table) != nil:
		// For unionmap:{hash:/a, hash:/b}, the daemon opens both members. With "proxy:" before it, the default case applies instead.
		for _, member := range table.Members {
			s.addTable(member)
		}
	default:
		s.tables = append(s.tables, use)
	}
}

// addMalformedTable records that the daemon does not start, because a word lacks the type or the name of a table.
func (s *Service) addMalformedTable(use TableUse) {
	message := fmt.Sprintf("%q in %s is not of the form type:name", use.Table, use.Parameter)
	hint := "write the type before the name, and keep comments on lines of their own"
	if strings.HasPrefix(use.Table, "::") {
		hint = "put an IPv6 address into brackets, as in [::1]/128"
	}
	s.addFatal(use.Parameter, message, hint)
}
