package ldap

import (
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"
)

// isURL reports whether the value of a special result attribute is a URL, as opposed to a DN.
func isURL(reference string) bool {
	scheme, _, found := strings.Cut(reference, "://")
	return found && slices.Contains([]string{"ldap", "ldaps", "ldapi"}, strings.ToLower(scheme))
}

// parseURL returns the query in a URL of the form ldap://HOST/BASE?ATTRIBUTES?SCOPE?FILTER; see RFC 4516. Like Postfix, it
// ignores the host, and requests only attributes that are among the wanted ones.
func parseURL(reference string, wanted []string) (search, error) {
	_, afterScheme, _ := strings.Cut(reference, "://")
	_, afterHost, _ := strings.Cut(afterScheme, "/")

	var fields [5]string // The last one has the extensions.
	parts := strings.Split(afterHost, "?")
	if len(parts) > len(fields) {
		return search{}, errors.New("the URL has too many question marks")
	}
	for i, part := range parts {
		var err error
		fields[i], err = url.PathUnescape(part)
		if err != nil {
			return search{}, err
		}
	}
	base, attributes, scope, filter := fields[0], fields[1], fields[2], fields[3]

	query := entrySearch(base, wanted...)
	if attributes != "" {
		query.attributes = commonAttributes(strings.Split(attributes, ","), wanted)
	}
	if filter != "" {
		query.filter = strictFilter(filter)
	}
	switch strings.ToLower(scope) {
	case "", "base":
	case "one", "onelevel":
		query.scope = goldap.ScopeSingleLevel
	case "sub", "subtree":
		query.scope = goldap.ScopeWholeSubtree
	case "children", "subord", "subordinate":
		query.scope = goldap.ScopeChildren
	default:
		return search{}, fmt.Errorf("the URL has the unknown scope %q", scope)
	}
	return query, nil
}

// commonAttributes returns the attributes that are in both lists. If two differ only in options, it takes the more specific.
func commonAttributes(offered, wanted []string) []string {
	var common []string
	for _, offer := range offered {
		for _, want := range wanted {
			if hasAttributeName(want, offer) {
				common = append(common, want)
			} else if hasAttributeName(offer, want) {
				common = append(common, offer)
			}
		}
	}
	return common
}
