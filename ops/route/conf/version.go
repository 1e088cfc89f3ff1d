package conf

import (
	"fmt"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/postfix/parameter"
	"postraft/proxy/postcmd"
)

func (s *Service) atLeast(major, minor int) bool {
	return postcmd.AtLeast(s.Value("mail_version"), major, minor)
}

// replacements lists the restrictions that Postfix 3.9 has removed, each with the one that it recommends instead.
var replacements = map[string]string{
	"check_relay_domains":     "reject_unauth_destination",
	"permit_naked_ip_address": "permit_mynetworks",
	"reject_maps_rbl":         "reject_rbl_client",
}

// Replacement returns the restriction to use instead of a lower-case one that this version of Postfix has removed, or ""
// for any other name. smtpd(8) starts with a removed restriction, but defers all mail that reaches it.
func (s *Service) Replacement(name string) string {
	replacement := replacements[name]
	if replacement == "" || !s.atLeast(3, 9) {
		return ""
	}
	return replacement
}

// nameInVersion returns the name under which this version of Postfix reads the parameter with a present name.
func (s *Service) nameInVersion(name string) string {
	return parameter.NameIn(s.Value("mail_version"), name)
}

// nameAsWritten returns the name under which the operator has set a parameter. That is its old name if the value comes from there.
func (s *Service) nameAsWritten(name string) string {
	oldName, isRenamed := parameter.OldName(name)
	if isRenamed && s.Value(name) != "" && s.Value(name) == s.Value(oldName) {
		return oldName
	}
	return name
}

// FiltersRejections reports whether the daemon passes its 4xx and 5xx replies through smtpd_reject_filter_maps.
func (s *Service) FiltersRejections() bool {
	return s.command == "smtpd" && s.atLeast(3, 11)
}

// Unwrap returns the table that answers the daemon's lookups in a table of main.cf. That is the result of dict.TrimDebug,
// unless this version of Postfix takes "debug" for an unknown type.
func (s *Service) Unwrap(table string) string {
	inner := dict.TrimDebug(table)
	if inner == table || !s.atLeast(3, 11) {
		return table
	}
	return inner
}

// Redirects reports whether Postfix opens the tables of a type as another type, which has other files. Postfix 3.11 can
// do that for hash and btree; see NON_BERKELEYDB_README.
func (c *Config) Redirects(typ string) bool {
	level := c.Value("non_bdb_migration_level")
	return dict.DatabaseTypeOf(typ).IsBerkeleyDB() && (strings.EqualFold(level, "enable-redirect") || c.Reindexes())
}

// Reindexes reports whether Postfix builds the missing file of a redirected table, if the Berkeley DB file exists.
func (c *Config) Reindexes() bool {
	return strings.EqualFold(c.Value("non_bdb_migration_level"), "enable-reindex")
}

// whyNotRedirected says why the redirection of a type fails (nbdb_map_leg_type). fault is empty if it may work.
func (c *Config) whyNotRedirected(typ string) (fault, hint string) {
	if c.Value("non_bdb_custom_mapping") != "" {
		return "", "" // Only a lookup can tell the new type.
	}
	parameter := dict.DatabaseTypeOf(typ).RedirectParameter
	target := c.Value(parameter)
	if !dict.DatabaseTypeOf(target).IsBerkeleyDB() && c.supports(target) {
		return "", ""
	}
	hint = fmt.Sprintf("set %s to %s, and install that type", parameter, strings.Join(dict.RedirectTargetTypes(), " or "))
	return fmt.Sprintf("cannot be redirected to the type %q", target), hint
}

// supports reports whether Postfix has, or may have, a type of tables.
func (c *Config) supports(typ string) bool {
	return c.tableTypes == nil || slices.Contains(c.tableTypes, typ)
}
