package queryshape

import (
	"regexp"
	"strings"
)

// These columns of an LDAP entry are no attributes.
const (
	DNColumn       = "(dn)"        // the whole DN
	DNValuesColumn = "(dn values)" // each value in the DN, such as example.com for o=example.com
)

// maxGroupDepth is the number of levels of nested groups through which a changed member withdraws the answer for a group.
const maxGroupDepth = 4

// ldapCondition matches the inside of a filter such as (mail=%s), and captures the attribute, the operator and the value.
var ldapCondition = regexp.MustCompile(`^([^=:~<>]*)([^=]*=)(.*)$`)

// OfLDAP returns the shape of a search. The filter must have its outer parentheses. results are the attributes that it returns.
func OfLDAP(base, filter string, results []string) Shape {
	shape := Shape{Columns: map[string]Role{}}
	shape.notePlaceholders(base + filter)
	shape.ldapPaths, _ = shape.readFilter(filter)
	for _, component := range strings.Split(base, ",") {
		_, value, _ := strings.Cut(component, "=")
		if verbsIn(value) == "" {
			continue
		}
		shape.HasKeyInDN = true
		shape.hasDNGate = shape.hasDNGate || value == "%d"
		shape.Columns[DNValuesColumn] = Name | Key | Watched
		shape.noteOperand(markKey(value))
	}
	delete(shape.Columns, "") // An extensible match may name no attribute.

	for _, attribute := range results {
		shape.addColumn(strings.ToLower(attribute), Watched)
		shape.HasSecretValues = shape.HasSecretValues || IsSecret(attribute)
	}
	return shape
}

// readFilter records the filter with which a text begins. It returns the paths to the entries that match, and the rest of the text.
func (s *Shape) readFilter(text string) (found pathSet, rest string) {
	_, text, _ = strings.Cut(text, "(")
	text = strings.TrimSpace(text)
	if text == "" || !strings.Contains("&|!", text[:1]) {
		condition, rest, _ := strings.Cut(text, ")")
		return s.readLDAPCondition(condition), rest
	}

	operator := text[0]
	rest = strings.TrimSpace(text[1:])
	var operands []pathSet
	for strings.HasPrefix(rest, "(") {
		var next pathSet
		next, rest = s.readFilter(rest)
		rest = strings.TrimSpace(rest)
		operands = append(operands, next)
	}
	switch operator {
	case '&':
		found = narrowestOf(operands...)
	case '|':
		found = unionOf(operands...)
	}
	return found, strings.TrimPrefix(rest, ")")
}

func (s *Shape) readLDAPCondition(condition string) pathSet {
	match := ldapCondition.FindStringSubmatch(condition)
	if match == nil {
		return pathSet{}
	}
	attribute := strings.ToLower(strings.TrimSpace(match[1]))
	operator := match[2]
	value := operand{text: markKey(match[3]), verbs: verbsIn(match[3])}
	if value.verbs == "" {
		s.addColumn(attribute, Watched)
		return pathSet{}
	}
	switch match[3] {
	case "%u":
		s.addColumn(attribute, Name|Key|LocalPart)
	case "%d":
		s.addColumn(attribute, Name|Key|Domain)
	default:
		s.addColumn(attribute, Name|Key)
	}

	// The value *@example.com asks for equality with the domain of an address.
	path := Path{Column: attribute, HasLocalPart: value.suppliesLocalPart()}
	if domain, isSuffix := strings.CutPrefix(value.text, "*@"); isSuffix {
		value.text = "@" + domain
	}
	isEquality := operator == "=" && !strings.Contains(value.text, "*")
	if !isEquality {
		s.doubt(PatternDoubt)
	}
	s.noteOperand(value.text)
	if !isEquality || gluesWords.MatchString(value.text) || IsSecret(attribute) {
		return pathSet{}
	}
	return pathSet{paths: []Path{path}, breadth: value.breadth()}
}

// RequiresKeyAttribute reports whether an entry can match the filter only if it has an attribute that is compared with the key.
func (s Shape) RequiresKeyAttribute() bool {
	return s.ldapPaths.isKnown()
}

// LDAPTables names the sets of entries that a search depends on.
type LDAPTables struct {
	Entries string // those that the filter may find
	Members string // those that a group may refer to; empty without special_result_attribute

	MemberAttributes []string // special_result_attribute
}

// PlanLDAP returns the plan for a shape from OfLDAP.
func (s Shape) PlanLDAP(tables LDAPTables) Plan {
	columns := map[string]Role{DNColumn: Watched}
	for name, role := range s.Columns {
		if role != Watched || !s.HasSecretValues {
			columns[name] = role
		}
	}
	for _, attribute := range tables.MemberAttributes {
		columns[strings.ToLower(attribute)] |= Watched
	}

	plan := Plan{Uses: []Use{{Table: tables.Entries, Columns: columns, Paths: s.ldapPaths.paths}}}
	if s.hasDNGate {
		plan.Gate = &Column{Table: tables.Entries, Name: DNValuesColumn}
	}
	if tables.Members == "" {
		return plan
	}

	// A member may be outside the search base, or be selected by a URL.
	plan.IsVolatile = true
	memberColumns := map[string]Role{}
	for name := range columns {
		memberColumns[name] = Watched
	}
	for depth := range maxGroupDepth {
		members := Use{Table: tables.Members, Columns: memberColumns}
		for _, attribute := range tables.MemberAttributes {
			members.Paths = append(members.Paths, Path{Column: DNColumn, Parent: depth, ParentColumn: strings.ToLower(attribute)})
		}
		plan.Uses = append(plan.Uses, members)
	}
	return plan
}
