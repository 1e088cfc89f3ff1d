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
	"postraft/ops/route/restriction"
)

// classesParameter lists the restriction classes. Each class is a parameter with restrictions.
const classesParameter = "smtpd_restriction_classes"

// Parameters maps names to expanded values. It has the parameters of main.cf, or those that one service of master.cf overrides.
type Parameters = map[string]string

// A Parser finds the tables in the parameters of one configuration. It is immutable.
type Parser struct {
	// restrictionLists has the syntax of each parameter that contains restrictions.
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

// callersByName returns the list of smtpd(8) that invokes each restriction or class. A name that occurs in several gets the zero List.
//
// A class needs this for a table without a restriction before it. Such a table means check_client_access if smtpd_client_restrictions
// invokes the class, and check_sender_access if smtpd_sender_restrictions does. In the zero List, its meaning is unknown.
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

// Tables returns the tables in the value of a parameter, in order.
func (p Parser) Tables(parameter, value string) []Table {
	place := catalog.Use{Parameter: parameter, Write: catalog.Named(parameter).IsCache()}
	list, hasRestrictions := p.restrictionLists[parameter]
	switch {
	case hasRestrictions:
		return inRestrictions(list.Parse(value), place)
	case catalog.Named(parameter).IsList:
		return inMatchList(value, place)
	case catalog.Lists(parameter):
		return inTableList(value, place)
	default:
		return inUnknownSyntax(value, place)
	}
}

// isReadByPostfix reports whether Postfix is known to open the tables in a parameter.
func (p Parser) isReadByPostfix(parameter string) bool {
	_, hasRestrictions := p.restrictionLists[parameter]
	return hasRestrictions || catalog.Lists(parameter)
}

// inRestrictions returns the access tables. The argument of check_policy_service has a colon too, but is the address of a server.
func inRestrictions(restrictions []restriction.Restriction, place catalog.Use) []Table {
	var tables []Table
	for _, r := range restrictions {
		switch {
		case r.TakesTable() && !r.LacksArgument():
			place.Restriction = r.Name
			tables = append(tables, newTable(withoutOptions(r.Argument), place))
		case strings.Contains(r.Spelling, ":"):
			// No restriction precedes this table, and the list implies none. smtpd(8) opens it nevertheless (smtpd_check_parse).
			place.Restriction = ""
			tables = append(tables, newTable(withoutOptions(r.Spelling), place))
		}
	}
	return tables
}

// inMatchList skips the names, networks and files of a match list, and a comment at its end.
func inMatchList(value string, place catalog.Use) []Table {
	var tables []Table
	for _, pattern := range maincf.ParseMatchList(value) {
		if pattern.IsTable() {
			tables = append(tables, newTable(pattern.Text, place))
		}
	}
	return tables
}

// inTableList returns every word, because Postfix tries to open each. Even "#" starts no comment here.
func inTableList(value string, place catalog.Use) []Table {
	var tables []Table
	for _, word := range dict.Words(value) {
		tables = append(tables, newTable(word, place))
	}
	return tables
}

// inUnknownSyntax recognizes tables by their type, because a word such as smtp:[relay.example.com] has the same form.
func inUnknownSyntax(value string, place catalog.Use) []Table {
	var tables []Table
	for _, word := range dict.Words(value) {
		if table := newTable(word, place); table.HasKnownType() {
			tables = append(tables, table)
		}
	}
	return tables
}

// InText returns the tables in a text that is not the value of a particular parameter.
func InText(text string) []Table {
	return inUnknownSyntax(text, catalog.Use{})
}
