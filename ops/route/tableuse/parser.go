package tableuse

// Which words of a value are tables depends on the syntax of its parameter. This file has one function for each syntax:
//
//	restrictions    smtpd_sender_restrictions = permit_mynetworks, check_sender_access hash:/a
//	match list      mydestination = example.com, !hash:/a
//	table list      virtual_alias_maps = hash:/a, hash:/b
//	unknown         any parameter that the catalog lacks, such as a variable of the site

import (
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/stamp"
	"postraft/ops/route/restriction"
)

// classesParameter lists the restriction classes. Each class is a parameter with restrictions.
const classesParameter = "smtpd_restriction_classes"

// Parameters maps names to expanded values. It has the parameters of main.cf, or those that one service of master.cf overrides.
type Parameters = map[string]string

// A Parser finds the tables in the parameters of one configuration. It is immutable.
type Parser struct {
	// restrictionLists has the rules for parsing each parameter with restrictions, by name. A class has the rules of its caller.
	restrictionLists map[string]restriction.List
}

// NewParser returns the parser for a configuration, given the parameters of main.cf and of each service.
func NewParser(configuration []Parameters) Parser {
	lists := map[string]restriction.List{}
	callers := callersByName(configuration)
	for _, parameters := range configuration {
		for _, class := range dict.Words(parameters[classesParameter]) {
			lists[class] = callers[class]
		}
	}
	for _, list := range restriction.Lists() {
		lists[list.Parameter] = list
	}
	return Parser{restrictionLists: lists}
}

// callersByName maps each word in the restrictions of smtpd(8) to the parameter that has it. For example:
//
//	smtpd_restriction_classes = strict
//	smtpd_sender_restrictions = strict
//	strict = hash:/a
//
// The caller of the class "strict" is smtpd_sender_restrictions, so its hash:/a is short for "check_sender_access hash:/a". If several
// parameters call a class, that shorthand has no single meaning, and the class gets the zero List.
func callersByName(configuration []Parameters) map[string]restriction.List {
	callers := map[string]restriction.List{}
	for _, list := range restriction.Lists() {
		for _, parameters := range configuration {
			for _, name := range dict.Words(parameters[list.Parameter]) {
				if earlier, exists := callers[name]; exists && earlier != list {
					callers[name] = restriction.List{}
				} else {
					callers[name] = list
				}
			}
		}
	}
	return callers
}

// RestrictionParameters returns the parameters with the restrictions of one smtpd(8), given the values that it sees.
func RestrictionParameters(valueOf func(parameter string) string) []string {
	var parameters []string
	for _, list := range restriction.Lists() {
		parameters = append(parameters, list.Parameter)
	}
	return append(parameters, dict.Words(valueOf(classesParameter))...)
}

// A syntax is the form of a parameter's value. The top of this file has an example of each.
type syntax int

const (
	unknownSyntax syntax = iota
	restrictionSyntax
	matchListSyntax
	tableListSyntax
)

// syntaxOf returns the syntax of a parameter. The catalog describes those parameters of Postfix that can have tables.
func (p Parser) syntaxOf(parameter string) syntax {
	if _, hasRestrictions := p.restrictionLists[parameter]; hasRestrictions {
		return restrictionSyntax
	}
	if isMatchList := catalog.Named(parameter).IsList; isMatchList {
		return matchListSyntax
	}
	if isInCatalog := catalog.Lists(parameter); isInCatalog {
		return tableListSyntax
	}
	return unknownSyntax
}

// Tables returns the tables in the value of a parameter, in order. It omits the restart stamp, which Postfix never searches, and can do
// without.
func (p Parser) Tables(parameter, value string) []Table {
	if parameter == stamp.RestartClass {
		return nil
	}

	// Each table gets a copy of use, which says where the table stands and whether Postfix writes to it.
	use := catalog.Use{Parameter: parameter, Write: catalog.Named(parameter).IsCache()}
	switch p.syntaxOf(parameter) {
	case restrictionSyntax:
		restrictions := p.restrictionLists[parameter].Parse(value)
		return inRestrictions(restrictions, use)
	case matchListSyntax:
		return inMatchList(value, use)
	case tableListSyntax:
		return inTableList(value, use)
	default:
		return inUnknownSyntax(value, use)
	}
}

// isReadByPostfix reports whether Postfix is known to open the tables in a parameter.
func (p Parser) isReadByPostfix(parameter string) bool {
	_, hasRestrictions := p.restrictionLists[parameter]
	return hasRestrictions || catalog.Lists(parameter)
}

// inRestrictions returns the access tables. The argument of check_policy_service has a colon too, but is the address of a server.
func inRestrictions(restrictions []restriction.Restriction, use catalog.Use) []Table {
	var tables []Table
	for _, r := range restrictions {
		switch {
		case r.TakesTable() && !r.LacksArgument():
			use.Restriction = r.Name
			tables = append(tables, newTable(withoutOptions(r.Argument), use))
		case strings.Contains(r.Spelling, ":"):
			// A table without a restriction has no meaning here, as in smtpd_data_restrictions. smtpd(8) opens it all the same.
			use.Restriction = ""
			tables = append(tables, newTable(withoutOptions(r.Spelling), use))
		}
	}
	return tables
}

// inMatchList skips the names, networks and files of a match list, and a comment at its end.
func inMatchList(value string, use catalog.Use) []Table {
	var tables []Table
	for _, pattern := range maincf.ParseMatchList(value) {
		if pattern.IsTable() {
			tables = append(tables, newTable(pattern.Text, use))
		}
	}
	return tables
}

// inTableList returns every word, because Postfix tries to open each. Even "#" starts no comment here.
func inTableList(value string, use catalog.Use) []Table {
	var tables []Table
	for _, word := range dict.Words(value) {
		tables = append(tables, newTable(word, use))
	}
	return tables
}

// inUnknownSyntax recognizes tables by their type, because a word such as smtp:[relay.example.com] has the same form.
func inUnknownSyntax(value string, use catalog.Use) []Table {
	var tables []Table
	for _, word := range dict.Words(value) {
		if table := newTable(word, use); table.HasKnownType() {
			tables = append(tables, table)
		}
	}
	return tables
}

// InText returns the tables in a text that is not the value of a particular parameter.
func InText(text string) []Table {
	return inUnknownSyntax(text, catalog.Use{})
}
