// Package ldap is the driver for the tables of ldap_table(5), on OpenLDAP, Active Directory and other directories.
//
// Its answers are those that Postfix gets, including the order of the values and the expansion of groups. dump.go lists all keys for a
// source. lookup.go searches for one key, and rows.go lists the entries that a fallback copy watches.
package ldap

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"

	goldap "github.com/go-ldap/ldap/v3"

	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/queryshape"
	"postraft/dict/internal/database/settings"
)

const referralsNotChased = "chase_referrals has no effect: the entries behind a referral are missing, and need a table of their own"

// derivedFilterComment takes the place of dump_filter in a file whose query_filter needs no help.
const derivedFilterComment = "# Without dump_filter, postraft lists the keys that query_filter finds."

// Driver implements conn.Driver.
type Driver struct{}

// Traits implements conn.Driver.
func (Driver) Traits() conn.Traits {
	return conn.Traits{
		Type:     "ldap",
		Account:  "bind_dn",
		Password: "bind_pw",
		Address:  []string{"server_host", "server_port"},
		Format:   []string{"result_format", "result_filter"},
		Lookup:   []string{"query_filter"},
		Dump:     []string{"dump_filter", "key_attribute", "key_prefix"},
		Plain: []string{
			"search_base", "scope", "dereference", "chase_referrals", "size_limit", "recursion_limit",
			"result_attribute", "special_result_attribute", "terminal_result_attribute", "leaf_result_attribute",
			"bind", "sasl_mechs", "sasl_realm", "sasl_authz_id", "sasl_minssf",
			"start_tls", "tls_require_cert", "tls_cipher_suite",
			"timeout", "version", "debuglevel", "cache", "cache_expiry", "cache_size",
		},
		Files:              []string{"tls_ca_cert_dir", "tls_ca_cert_file", "tls_cert", "tls_key", "tls_random_file"},
		SharesFailedLogins: true,
	}
}

// Hosts implements conn.Driver.
func (Driver) Hosts(file *settings.File) []string {
	return file.WordsOr("server_host", "localhost")
}

// HostNames implements conn.Driver.
func (Driver) HostNames(file *settings.File, host string) []string {
	scheme, address := splitServer(file, host)
	if scheme == socketScheme {
		return nil
	}
	return []string{hostName(address)}
}

// Describe implements conn.Driver.
func (Driver) Describe(*settings.File) string {
	return "the LDAP server"
}

// UsesProcessRights implements conn.Driver.
func (d Driver) UsesProcessRights(file *settings.File) bool {
	for _, host := range d.Hosts(file) {
		if scheme, _ := splitServer(file, host); scheme == socketScheme {
			return true
		}
	}
	return false
}

// Lookup implements conn.Driver.
func (Driver) Lookup(file *settings.File) (conn.Lookup, error) {
	base := file.Get("search_base")
	filter := queryFilter(file)
	attributes := resultAttributesOf(file)
	return conn.Lookup{
		Text:    filter,
		Shape:   queryshape.OfLDAP(base, filter, attributes.all()),
		IsPlain: true,
		Definition: []string{
			base,
			filter,
			fmt.Sprint(scopeOf(file), attributes),
			file.Get("dereference"),
			file.Get("size_limit"),
			file.Get("recursion_limit"),
		},
	}, nil
}

// Dump implements conn.Driver. A query_filter that compares attributes only with the whole key serves as its own dump.
func (Driver) Dump(file *settings.File) (conn.Dump, error) {
	filter := file.Get("dump_filter")
	if filter == "" {
		filter = file.Get("query_filter")
		if filter == "" || file.Get("key_attribute") != "" {
			return conn.Dump{}, errors.New("has no dump_filter, which selects all entries")
		}
		if _, err := parseQueryFilter(filter); err != nil {
			return conn.Dump{}, fmt.Errorf("has no dump_filter, and needs one because %w", err)
		}
	}
	return conn.Dump{
		IsPlain: true,
		Definition: []string{
			file.Get("search_base"),
			strconv.Itoa(scopeOf(file)),
			cmp.Or(file.Get("dereference"), "0"),
			strings.Join(strings.Fields(filter), " "),
			file.List("key_attribute"),
			file.Get("key_prefix"),
			fmt.Sprint(resultAttributesOf(file)),
		},
	}, nil
}

// DeriveDump implements conn.Driver. It spells out a filter with a single condition on the key, although Dump would not need that, because
// agents of earlier releases can then read the file too.
func (Driver) DeriveDump(file *settings.File) (lines string, err error) {
	parsed, err := parseQueryFilter(queryFilter(file))
	if err != nil {
		return "", err
	}
	leaves := parsed.leaves(hasKey, lacksKey)
	condition := leaves[0].key
	if len(leaves) > 1 || condition.suffix != "" || strings.TrimSpace(condition.prefix) != condition.prefix {
		return derivedFilterComment, nil
	}

	dump := parsed.render(func(*filter) string { return prefixFilter(condition.attribute, condition.prefix) })
	lines = "dump_filter = " + dump + "\nkey_attribute = " + condition.attribute
	if condition.prefix != "" {
		lines += "\nkey_prefix = " + condition.prefix
	}
	return lines, nil
}

// NoticeDeviations implements conn.Driver.
func (Driver) NoticeDeviations(file *settings.File, notes *settings.Notes) {
	if file.IsYes("chase_referrals") {
		notes.Notice(referralsNotChased)
	}
}

// queryFilter returns the filter with which Postfix looks up a key, in strict syntax.
func queryFilter(file *settings.File) string {
	return strictFilter(cmp.Or(file.Get("query_filter"), "(mailacceptinggeneralid=%s)"))
}

// scopeOf returns the setting "scope". Like Postfix, it uses the default for an unknown value.
func scopeOf(file *settings.File) int {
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
func sizeLimitSetting(file *settings.File) string {
	if file.Get("size_limit") == "" {
		return "expansion_limit"
	}
	return "size_limit"
}

// constantBase returns the part of search_base after its last placeholder, such as "o=mail" for "ou=users,dc=%d,o=mail". hasKey reports
// whether there is a placeholder.
func constantBase(file *settings.File) (base string, hasKey bool) {
	base = file.Get("search_base")
	masked := strings.ReplaceAll(base, "%%", "__") // A literal percent sign is no placeholder. The offsets stay the same.
	last := strings.LastIndexByte(masked, '%')
	hasKey = last >= 0
	if hasKey {
		_, base, _ = strings.Cut(base[last:], ",")
	}
	return strings.ReplaceAll(base, "%%", "%"), hasKey
}
