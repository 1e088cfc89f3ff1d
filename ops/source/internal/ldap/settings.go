package ldap

// This file reads the settings of ldap_table(5) that describe Postfix's search, with the defaults that Postfix has. The search base and the
// filter may have placeholders for the lookup key: for ann@example.com, %s is the whole key, %u is "ann", and %d is "example.com".

import (
	"cmp"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/ops/source/internal/tablecf"
)

// queryFilter returns the filter with which Postfix looks up a key, in strict syntax.
func queryFilter(file *tablecf.File) string {
	return strictFilter(cmp.Or(file.Get("query_filter"), "(mailacceptinggeneralid=%s)"))
}

// scopeOf returns the setting "scope". Like Postfix, it uses the default for an unknown value.
func scopeOf(file *tablecf.File) int {
	switch strings.ToLower(file.Get("scope")) {
	case "one":
		return goldap.ScopeSingleLevel
	case "base":
		return goldap.ScopeBaseObject
	default:
		return goldap.ScopeWholeSubtree
	}
}

// sizeLimitSetting returns the name of the setting that limits the entries for one key. size_limit defaults to expansion_limit.
func sizeLimitSetting(file *tablecf.File) string {
	if file.Get("size_limit") == "" {
		return "expansion_limit"
	}
	return "size_limit"
}

// constantBase returns the part of search_base after its last placeholder, such as "o=mail" for "ou=users,dc=%d,o=mail". hasKey reports
// whether there is a placeholder.
func constantBase(file *tablecf.File) (base string, hasKey bool) {
	base = file.Get("search_base")
	masked := strings.ReplaceAll(base, "%%", "__") // A literal percent sign is no placeholder. The offsets stay the same.
	last := strings.LastIndexByte(masked, '%')
	hasKey = last >= 0
	if hasKey {
		_, base, _ = strings.Cut(base[last:], ",")
	}
	return strings.ReplaceAll(base, "%%", "%"), hasKey
}
