package queryshape

// This file finds out how an LDAP search uses the lookup key. A fallback copy can infer answers if the search only asks whether attributes
// equal the key or a part of it, because it can read those attributes in advance:
//
//	(mail=%s)                 finds only the keys that some entry has in "mail"
//	(proxyAddresses=smtp:%s)  the same, after a prefix
//	(mail=*@%s)               finds only the domains of those addresses
//	(mail=%u*)                finds keys that no entry has, so the copy gets a doubt, and answers only the keys that it has asked
//
// The file also finds the paths of the filter: the attributes through which a key selects entries. (|(mail=%s)(uid=%u)) has the paths mail
// and uid. When the entry with the uid "ann" changes, the copy withdraws only the answers for keys that have a word of those attributes,
// such as "ann". A filter without paths, such as (!(mail=%s)), makes it withdraw all answers, which is always safe.

import (
	"regexp"
	"slices"
	"strings"
)

// These columns of an LDAP entry are no attributes.
const (
	DNColumn       = "(dn)"        // the whole DN
	DNValuesColumn = "(dn values)" // each value in the DN, such as example.com for o=example.com
)

// A parsedSearch is what the base and the filter of an LDAP search show.
type parsedSearch struct {
	Matching
	roles map[string]Role // by attribute, in lower case
	paths pathSet

	keyAttributes    []string // those that are compared with the key, in the filter or in the base
	testedAttributes []string // those that the filter compares with a constant, unless they are secret
	testsUnread      bool     // the filter tests something that a copy does not read, as in (userPassword=*)
	hasDomainInBase  bool     // a component of the base is exactly the domain of the key, as in o=%d
	followsChains    bool     // the filter has Active Directory's test for nested groups
}

// OfLDAP returns the shape of a search. The filter must have its outer parentheses. results are the attributes that it returns.
func OfLDAP(base, filter string, results []string) Shape {
	shape := newShape(markKey(base + filter))
	search := parsedSearch{Matching: newMatching(shape.marked), roles: map[string]Role{}}

	paths, rest := search.readFilter(markKey(filter))
	search.paths = paths
	if strings.TrimSpace(rest) != "" {
		search.doubt(unreadFilterDoubt)
	}
	search.readBase(markKey(base))
	for _, attribute := range results {
		search.addRole(strings.ToLower(attribute), Watched)
		shape.Returned = append(shape.Returned, strings.ToLower(attribute))
	}
	shape.HasSecretValues = slices.ContainsFunc(results, IsSecret)

	shape.search = search
	shape.Columns = search.roles
	shape.HasKeyInDN = HasKey(base)
	return shape
}

// RequiresKeyAttribute reports whether an entry can match the filter only if it has an attribute that is compared with the key.
func (s Shape) RequiresKeyAttribute() bool {
	return s.search.paths.isKnown()
}

// TestedAttributes returns the attributes that the filter compares with a constant, and that a fallback copy reads.
func (s Shape) TestedAttributes() []string {
	return s.search.testedAttributes
}

const unreadFilterDoubt = "its filter is not understood"

// readBase records the components of a search base that contain the key, as in "ou=users,o=%d,dc=mail".
func (s *parsedSearch) readBase(base string) {
	for component := range strings.SplitSeq(base, ",") {
		if !hasKeyMark(component) {
			continue
		}
		attribute, value, _ := strings.Cut(component, "=")
		if hasKeyMark(attribute) {
			s.doubt("its search base has the key outside a value")
		}
		s.keyAttributes = append(s.keyAttributes, strings.ToLower(strings.TrimSpace(attribute)))
		s.hasDomainInBase = s.hasDomainInBase || value == domainMark
		s.addRole(DNValuesColumn, Name)
		s.addComparedText(value)
	}
}

// readFilter records the filter with which a text begins. It returns the paths to the entries that match, and the rest of the text.
func (s *parsedSearch) readFilter(text string) (paths pathSet, rest string) {
	body, isFilter := strings.CutPrefix(strings.TrimSpace(text), "(")
	body = strings.TrimSpace(body)
	if !isFilter || body == "" {
		s.doubt(unreadFilterDoubt)
		return pathSet{}, ""
	}

	var operands []pathSet
	switch body[0] {
	case '&': // An entry must match all operands, so the paths of one are enough.
		operands, rest = s.readOperands(body[1:])
		return narrowestOf(operands...), rest
	case '|': // An entry may match through any operand.
		operands, rest = s.readOperands(body[1:])
		return unionOf(operands...), rest
	case '!': // An entry matches the keys that it does not have.
		_, rest = s.readOperands(body[1:])
		return pathSet{}, rest
	default:
		condition, rest, _ := strings.Cut(body, ")")
		return s.readCondition(condition), rest
	}
}

// readOperands reads filters up to the parenthesis that closes their list. It returns the paths of each, and the text after the list.
func (s *parsedSearch) readOperands(text string) (operands []pathSet, rest string) {
	rest = strings.TrimSpace(text)
	for strings.HasPrefix(rest, "(") {
		paths, after := s.readFilter(rest)
		operands = append(operands, paths)
		rest = strings.TrimSpace(after)
	}
	return operands, strings.TrimPrefix(rest, ")")
}

// ldapCondition matches the inside of a filter such as (mail=%s), and captures the attribute, the operator and the value. The operator of
// an extensible match includes its rule, as in ":1.2.3:=".
var ldapCondition = regexp.MustCompile(`^([\w.;-]*)\s*([~<>]?=|:[\w.:-]*=)(.*)$`)

// inChainRule is the matching rule with which Active Directory follows nested groups.
const inChainRule = "1.2.840.113556.1.4.1941"

// readCondition records a filter such as (mail=%s), without its parentheses, and returns its path if it has one.
func (s *parsedSearch) readCondition(condition string) pathSet {
	match := ldapCondition.FindStringSubmatch(condition)
	if match == nil {
		s.doubt(unreadFilterDoubt)
		return pathSet{}
	}
	attribute, operator, value := strings.ToLower(match[1]), match[2], match[3]
	s.followsChains = s.followsChains || strings.Contains(operator, inChainRule)
	if !hasKeyMark(value) { // (objectClass=person)
		s.addTestedAttribute(attribute)
		return pathSet{}
	}

	s.addKeyAttribute(attribute, value)
	compared := withoutAnyLocalPart(value)
	if operator != "=" || strings.Contains(compared, "*") { // (mail>=%s), or (mail=%u*)
		s.doubt(PatternDoubt)
		return pathSet{}
	}
	s.addComparedText(compared)
	return equalityPath(attribute, value)
}

// withoutAnyLocalPart turns the value of (mail=*@%d) into "@%d". That wildcard only asks for equality with the domain of an address.
func withoutAnyLocalPart(value string) string {
	if strings.HasPrefix(value, "*@") {
		return value[1:]
	}
	return value
}

// equalityPath returns the path of a filter such as (mail=%s). There is none if the copy cannot find the key among the words of the
// attribute: because it never reads a password, or because the key is glued into a longer word, as in (cn=list-%u).
func equalityPath(attribute, value string) pathSet {
	compared := withoutAnyLocalPart(value)
	if gluedMark.MatchString(compared) || IsSecret(attribute) {
		return pathSet{}
	}
	path := Path{Column: attribute, HasLocalPart: takesLocalPartFromKey(value)}
	return pathSet{paths: []Path{path}, breadth: breadthOf(compared)}
}

// passwordState matches the end of a name that describes a password without containing it, such as pwdAccountLockedTime or pwdLastSet.
var passwordState = regexp.MustCompile(`(time|lastset|reset|count|change|expired|expiration)$`)

// addTestedAttribute records that an attribute is compared with a constant. A copy reads it, unless it is a password.
func (s *parsedSearch) addTestedAttribute(attribute string) {
	if attribute == "" || IsSecret(attribute) && !passwordState.MatchString(attribute) {
		s.testsUnread = true
		return
	}
	s.roles[attribute] |= Watched
	s.testedAttributes = append(s.testedAttributes, attribute)
}

// addKeyAttribute records that an attribute is compared with a value which contains the key.
func (s *parsedSearch) addKeyAttribute(attribute, value string) {
	if IsSecret(attribute) {
		s.doubt(secretDoubt(attribute))
	}
	s.keyAttributes = append(s.keyAttributes, attribute)
	switch value {
	case localPartMark: // (uid=%u)
		s.addRole(attribute, Name|LocalPart)
	case domainMark: // (dc=%d)
		s.addRole(attribute, Name|Domain)
	default:
		s.addRole(attribute, Name)
	}
}

// addRole makes a copy read an attribute, unless that is a password. An extensible match may name no attribute at all.
func (s *parsedSearch) addRole(attribute string, role Role) {
	if attribute != "" && !IsSecret(attribute) {
		s.roles[attribute] |= role | Watched
	}
}
