package queryshape

import (
	"regexp"
	"strings"
)

// ldapCondition matches a condition of a filter, and captures the attribute, the operator and the value.
var ldapCondition = regexp.MustCompile(`\(([^()=:~<>]*)([^()=]*=)([^()]*)\)`)

// OfLDAP returns the shape of a search. The filter must have its outer parentheses. results are the attributes that it returns.
func OfLDAP(base, filter string, results []string) Shape {
	shape := Shape{Columns: map[string]Role{}, CanQuote: true}
	shape.notePlaceholders(base + filter)
	for _, component := range strings.Split(markKey(base), ",") {
		if _, value, _ := strings.Cut(component, "="); strings.Contains(value, keyMark) {
			shape.HasKeyInDN = true
			shape.noteOperand(value)
		}
	}

	for _, match := range ldapCondition.FindAllStringSubmatch(markKey(filter), -1) {
		attribute := strings.ToLower(strings.TrimSpace(match[1]))
		operator := match[2]
		value := match[3]
		if !strings.Contains(value, keyMark) {
			shape.addColumn(attribute, Watched)
			continue
		}
		shape.addColumn(attribute, Name|Key)

		// The value *@example.com asks for equality with the domain of an address.
		if domain, isSuffix := strings.CutPrefix(value, "*@"); isSuffix {
			value = "@" + domain
		}
		if operator != "=" || strings.Contains(value, "*") {
			shape.doubt(PatternDoubt)
		}
		shape.noteOperand(value)
	}
	delete(shape.Columns, "") // An extensible match may name no attribute.

	for _, attribute := range results {
		shape.addColumn(strings.ToLower(attribute), Watched)
		shape.HasSecretValues = shape.HasSecretValues || IsSecret(attribute)
	}
	return shape
}
