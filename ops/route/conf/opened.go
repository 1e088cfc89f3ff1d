package conf

// Package tableuse says which tables a parameter has. This file adds which daemon opens them. That depends on the parameters that the
// program reads, on the options of its service, and on the version of Postfix.

import (
	"fmt"
	"iter"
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

// DeferLookups returns the places in which the daemon makes the defer lookup (package stale). Tables leaves them out.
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

// TablesIn returns the tables in a parameter of main.cf.
func (c *Config) TablesIn(parameter string) []tableuse.Table {
	return c.tableParser.Tables(parameter, c.Value(parameter))
}

// findTables records the tables that the daemon opens.
func (s *Service) findTables() {
	for _, name := range s.tableParameters() {
		for _, table := range s.config.tableParser.Tables(name, s.Value(name)) {
			s.addTable(table)
		}
	}
}

// tableParameters returns the parameters whose tables the daemon opens. It is limited to those that a Profile has, so that all nodes
// get the same result.
func (s *Service) tableParameters() []string {
	var names []string
	for _, name := range catalog.OpenedBy(s.command) {
		if parameter.IsModelled(name) && s.hasFeatureOf(name) {
			names = append(names, name)
		}
	}
	if s.command == "smtpd" {
		names = append(names, tableuse.RestrictionParameters(s.Value)...)
	}
	return names
}

// hasFeatureOf reports whether the feature that reads a parameter is available and enabled.
func (s *Service) hasFeatureOf(parameter string) bool {
	if client, isPasswords := strings.CutSuffix(parameter, "_sasl_password_maps"); isPasswords {
		return s.enabled(client + "_sasl_auth_enable")
	}
	if parameter == "smtpd_reject_filter_maps" {
		return s.FiltersRejections()
	}
	return true
}

// addTable records a table under the name with which the daemon opens it, including any mistake in that name.
func (s *Service) addTable(table tableuse.Table) {
	use := table.Use
	use.Table = s.Unwrap(table.Word)
	typ, name, _ := strings.Cut(use.Table, ":")
	switch {
	case typ == "" || name == "":
		s.addMalformedTable(use)
	case typ == "proxy" && dict.IsDeferLookup(use.Table):
		// The defer lookup has no entries, so it is listed apart from the tables. Without "proxy:", it is a mistake like any other.
		s.deferLookups = append(s.deferLookups, use)
	case dict.CompoundMembers(use.Table) != nil:
		// The daemon opens each member itself. With "proxy:" before the compound table, proxymap(8) would do that.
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
