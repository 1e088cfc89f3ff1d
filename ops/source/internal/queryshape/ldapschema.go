package queryshape

// An LDAP server publishes its schema, which has a description of each attribute (RFC 4512, section 4.1.2):
//
//	( 2.5.4.20 NAME 'telephoneNumber' EQUALITY telephoneNumberMatch SYNTAX 1.3.6.1.4.1.1466.115.121.1.50 )
//
// A fallback copy can predict the comparisons of an attribute with the lookup key only if the server stores that attribute, so that a search
// lists all its values, and compares it as a text. This one ignores hyphens, so the key "555-01" finds an entry with "55501".

import (
	"regexp"
	"slices"
	"strings"
)

// A Schema has the attributes of a server. The zero value means that the server does not show them.
type Schema struct {
	byName map[string]attributeType // by each name in lower case, and by OID
}

type attributeType struct {
	oid        string
	supertype  string // it inherits what it does not define; a search for the supertype also finds it
	equality   string // the matching rule
	syntax     string
	isComputed bool
}

// schemaWord matches a text in quotes, a parenthesis, or any other word of a description.
var schemaWord = regexp.MustCompile(`'[^']*'|[()]|[^\s()']+`)

// ParseSchema reads the values of the attribute "attributeTypes". It skips a description that it cannot read.
func ParseSchema(descriptions []string) Schema {
	schema := Schema{byName: map[string]attributeType{}}
	for _, description := range descriptions {
		words := schemaWord.FindAllString(strings.ToLower(description), -1)
		if len(words) < 2 {
			continue
		}
		syntax, _, _ := strings.Cut(firstAfter(words, "syntax"), "{") // A maximal length may follow it.
		usage := firstAfter(words, "usage")
		isOperational := usage != "" && usage != "userapplications"
		described := attributeType{
			oid:        words[1],
			supertype:  firstAfter(words, "sup"),
			equality:   firstAfter(words, "equality"),
			syntax:     syntax,
			isComputed: isOperational || slices.Contains(words, "no-user-modification") || slices.Contains(words, "collective"),
		}
		for _, name := range append(valuesAfter(words, "name"), described.oid) {
			schema.byName[name] = described
		}
	}
	return schema
}

// valuesAfter returns the word after a keyword, or the list in parentheses there, without quotes.
func valuesAfter(words []string, keyword string) []string {
	position := slices.Index(words, keyword)
	if position < 0 || position == len(words)-1 {
		return nil
	}
	following := words[position+1:]
	list := following[:1]
	if end := slices.Index(following, ")"); following[0] == "(" && end > 0 {
		list = following[1:end]
	}
	var values []string
	for _, word := range list {
		values = append(values, strings.Trim(word, "'"))
	}
	return values
}

func firstAfter(words []string, keyword string) string {
	if values := valuesAfter(words, keyword); len(values) > 0 {
		return values[0]
	}
	return ""
}

// lineage returns an attribute and its supertypes. It is empty for an attribute that the server does not know.
func (s Schema) lineage(attribute string) []attributeType {
	name, _, _ := strings.Cut(attribute, ";") // Options such as ";lang-de" make no difference.
	var types []attributeType
	for {
		described, isKnown := s.byName[name]
		if !isKnown || slices.Contains(types, described) {
			return types
		}
		types = append(types, described)
		name = described.supertype
	}
}

// matchingRuleOf returns the rule by which the server compares an attribute, or "" if the schema names none.
func (s Schema) matchingRuleOf(attribute string) string {
	for _, described := range s.lineage(attribute) {
		if described.equality != "" {
			return described.equality
		}
	}
	return ""
}

// isComputed reports whether the server derives an attribute from others. Some servers do not say so for the names that are listed here.
func (s Schema) isComputed(attribute string) bool {
	if slices.Contains([]string{"memberof", "ismemberof", "anr"}, attribute) {
		return true
	}
	return slices.ContainsFunc(s.lineage(attribute), func(t attributeType) bool { return t.isComputed })
}

// doubtAbout returns why a copy cannot tell which keys equal the values of an attribute, or "" if it can. An attribute that the server does
// not know matches no key (RFC 4511, section 4.5.1.7).
func (s Schema) doubtAbout(attribute string) string {
	if len(s.byName) == 0 {
		return "bind_dn may not read the schema of the server"
	}
	if s.isComputed(attribute) {
		return "its filter compares keys with " + attribute + ", which the server computes"
	}
	lineage := s.lineage(attribute)
	for name := range s.byName {
		isSearched := len(lineage) > 0 && slices.Contains(s.lineage(name), lineage[0]) // It is the attribute, or a subtype of it.
		if isSearched && !s.isComparedAsText(name) {
			return "its filter compares keys with " + attribute + ", which is not compared as a text"
		}
	}
	return ""
}

// isComparedAsText reports whether the matching rule of an attribute ignores at most case and spaces. Active Directory names no rules, so
// there the syntax decides.
func (s Schema) isComparedAsText(attribute string) bool {
	const standardSyntax = "1.3.6.1.4.1.1466.115.121.1."
	rules := []string{
		"caseignorematch", "caseexactmatch", "caseignoreia5match", "caseexactia5match", "octetstringmatch", "distinguishednamematch",
		"uniquemembermatch", "2.5.13.1", "2.5.13.2", "2.5.13.5", "2.5.13.17", "1.3.6.1.4.1.1466.109.114.1", "1.3.6.1.4.1.1466.109.114.2",
	}
	syntaxes := []string{standardSyntax + "12", standardSyntax + "15", standardSyntax + "26", "1.2.840.113556.1.4.905"}

	if rule := s.matchingRuleOf(attribute); rule != "" {
		return slices.Contains(rules, rule)
	}
	return slices.ContainsFunc(s.lineage(attribute), func(t attributeType) bool { return slices.Contains(syntaxes, t.syntax) })
}
