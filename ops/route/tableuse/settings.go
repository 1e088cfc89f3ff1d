package tableuse

// This file finds the uses of tables in a whole configuration. It searches all parameters, and not only those of the catalog, so that a
// parameter of a newer Postfix is noticed. Two kinds of parameter name tables without using them, and are left out:
//
//	proxy_read_maps = proxy:hash:/a      an approval
//	my_aliases = proxy:hash:/a           a variable, given virtual_alias_maps = $my_aliases

import (
	"maps"
	"slices"
	"strings"

	"postraft/ops/postfix/catalog"
)

// A Setting is a parameter that uses tables, either in main.cf or for one service of master.cf.
type Setting struct {
	Parameter string
	Tables    []Table // at least one
}

// Uses returns each use of a table in a configuration once, in the order of Settings. A compound table and its members all have a use.
func Uses(configuration []Parameters) []catalog.Use {
	var uses []catalog.Use
	isListed := map[catalog.Use]bool{}
	for _, setting := range Settings(configuration) {
		for _, table := range Flatten(setting.Tables) {
			if !isListed[table.Use] {
				isListed[table.Use] = true
				uses = append(uses, table.Use)
			}
		}
	}
	return uses
}

// Settings returns the settings that use tables, given the parameters of main.cf and of each service. It keeps the order of the
// configuration, and sorts the settings of each of its elements by name.
func Settings(configuration []Parameters) []Setting {
	parser := NewParser(configuration)
	var settings []Setting
	for _, parameters := range configuration {
		settings = append(settings, parser.settingsIn(parameters)...)
	}

	isOpened := parser.openedTables(settings)
	return slices.DeleteFunc(settings, func(setting Setting) bool { return parser.isVariable(setting, isOpened) })
}

// settingsIn returns the parameters that name tables, except for the approvals.
func (p Parser) settingsIn(parameters Parameters) []Setting {
	var settings []Setting
	for _, name := range slices.Sorted(maps.Keys(parameters)) {
		value := parameters[name]
		if !strings.Contains(value, ":") || catalog.OnlyApproves(name) {
			continue
		}
		if tables := p.Tables(name, value); len(tables) > 0 {
			settings = append(settings, Setting{Parameter: name, Tables: tables})
		}
	}
	return settings
}

// openedTables returns the set of the tables in those settings that Postfix is known to read.
func (p Parser) openedTables(settings []Setting) map[string]bool {
	isOpened := map[string]bool{}
	for _, setting := range settings {
		if !p.isReadByPostfix(setting.Parameter) {
			continue
		}
		for _, table := range Flatten(setting.Tables) {
			isOpened[table.Use.Table] = true
		}
	}
	return isOpened
}

// isVariable reports whether a setting only supplies text to others. The expanded values no longer show references such as $my_aliases.
// So an unknown parameter counts as a variable if each of its tables also occurs in a known one.
func (p Parser) isVariable(setting Setting, isOpened map[string]bool) bool {
	if p.isReadByPostfix(setting.Parameter) {
		return false
	}
	for _, table := range Flatten(setting.Tables) {
		if !isOpened[table.Use.Table] {
			return false
		}
	}
	return true
}
