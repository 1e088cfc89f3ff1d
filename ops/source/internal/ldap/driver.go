// Package ldap is the driver for the tables of ldap_table(5), on OpenLDAP, Active Directory and other directories. Its answers are those
// that Postfix gets, including the order of the values and the expansion of groups.
//
// postraft reads a table in one of two ways. For query_filter = (mail=%s):
//
//   - A lookup is Postfix's search for one key, such as (mail=ann@example.com). A fallback copy stores the results of many lookups for the
//     time when the server is down (lookup.go), and watches the entries from which they come (rows.go).
//   - A dump is one search for all keys, here (mail=*). It fills a source, which is a raft table with all entries (dump.go).
//
// driver.go describes a table from its file of settings alone, without contacting a server. login.go opens a session.
package ldap

// The settings of ldap_table(5) that describe Postfix's search are read here, with the defaults that Postfix has. The search base and the
// filter may have placeholders for the lookup key: for ann@example.com, %s is the whole key, %u is "ann", and %d is "example.com".

import (
	"fmt"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/queryshape"
	"postraft/ops/source/internal/tablecf"
)

const referralsNotChased = "chase_referrals has no effect: the entries behind a referral are missing, and need a table of their own"

// Driver implements conn.Driver. It has no state.
type Driver struct{}

// Traits sorts the settings of ldap_table(5) by their purpose. A setting that is in none of these lists causes a notice that postraft does
// not know it.
func (Driver) Traits() conn.Traits {
	return conn.Traits{
		Type:     "ldap",
		Account:  "bind_dn",
		Password: "bind_pw",
		Address:  []string{"server_host", "server_port"},
		Format:   []string{"result_format", "result_filter"}, // The second is an obsolete name of the first.
		Lookup:   []string{"query_filter"},
		Dump:     []string{"dump_filter", "key_attribute", "key_prefix"}, // These are postraft's own.
		Files:    []string{"tls_ca_cert_dir", "tls_ca_cert_file", "tls_cert", "tls_key", "tls_random_file"},
		Options: []string{
			"search_base", "scope", "dereference", "chase_referrals", "size_limit", "recursion_limit",
			"result_attribute", "special_result_attribute", "terminal_result_attribute", "leaf_result_attribute",
			"bind", "sasl_mechs", "sasl_realm", "sasl_authz_id", "sasl_minssf",
			"start_tls", "tls_require_cert", "tls_cipher_suite",
			"timeout", "version", "debuglevel", "cache", "cache_expiry", "cache_size",
		},

		// The replicas of a directory add up the failed logins of an account, so trying each of them could lock it.
		SharesFailedLogins: true,
	}
}

// Hosts returns the servers in the order of preference. Each is a name with an optional port, or a URL such as ldaps://dc1.example.com.
func (Driver) Hosts(file *tablecf.File) []string {
	return file.WordsOr("server_host", "localhost")
}

// HostNames returns the DNS name of one of those servers. An ldapi:// URL stands for a UNIX-domain socket, and has none.
func (Driver) HostNames(file *tablecf.File, host string) []string {
	scheme, address := splitServer(file, host)
	if scheme == socketScheme {
		return nil
	}
	return []string{hostName(address)}
}

// Describe returns the words that precede the list of hosts in a message.
func (Driver) Describe(*tablecf.File) string {
	return "the LDAP server"
}

// UsesAmbientCredentials reports whether a server may admit the agent by its system user, instead of by bind_dn and bind_pw. A server can
// see that user only on a UNIX-domain socket.
func (d Driver) UsesAmbientCredentials(file *tablecf.File) bool {
	for _, host := range d.Hosts(file) {
		if scheme, _ := splitServer(file, host); scheme == socketScheme {
			return true
		}
	}
	return false
}

// Lookup describes Postfix's search for one key. It never fails, because each of its settings has a default.
func (Driver) Lookup(file *tablecf.File) (conn.Lookup, error) {
	base := file.Get("search_base")
	filter := queryFilter(file)
	attributes := resultAttributesOf(file)

	// These settings can change an answer. A fallback copy stores their digest, and is filled again when that differs. So changing the
	// order or the spelling of this list would discard all existing copies.
	definition := []string{
		base,
		filter,
		fmt.Sprint(scopeOf(file), attributes),
		file.Get("dereference"),
		file.Get("size_limit"),
		file.Get("recursion_limit"),
	}
	return conn.Lookup{
		Text:         filter,
		Shape:        queryshape.OfLDAP(base, filter, attributes.all()),
		IsRepeatable: true, // A search never changes a directory.
		Definition:   definition,
	}, nil
}

// NoticeDeviations tells the operator about each setting with which Postfix may get other answers than postraft does.
func (Driver) NoticeDeviations(file *tablecf.File, notes *tablecf.Notes) {
	if file.IsYes("chase_referrals") {
		notes.Notice(referralsNotChased)
	}
}
