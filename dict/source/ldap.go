package source

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/go-ldap/ldap/v3"

	"postraft/dict"
)

// readLDAP reads the entries that match dump_filter from the first server that accepts a connection. Each value of
// key_attribute is a key, and each value of the result attributes a value, as in ldap_table(5).
func readLDAP(ctx context.Context, f *file, add func(key, value []byte) error) error {
	for _, name := range []string{"special_result_attribute", "terminal_result_attribute"} {
		if f.settings[name] != "" {
			return errors.New(name + " cannot be followed")
		}
	}
	if strings.EqualFold(f.settings["bind"], "sasl") {
		return errors.New("bind = sasl cannot be used: want bind = simple, with bind_dn and bind_pw")
	}
	if f.settings["key_attribute"] == "" || strings.Contains(strings.ReplaceAll(f.settings["search_base"], "%%", ""), "%") {
		return errors.New("want key_attribute, and a search_base without a part of the key")
	}
	var failed error
	for _, server := range f.words("server_host", "localhost") {
		conn, err := f.dialLDAP(ctx, server)
		if err != nil {
			failed = errors.Join(failed, fmt.Errorf("%s: %w", server, err))
			continue
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		if err := f.newLDAPSearch(conn, add).readAll(); err != nil {
			return fmt.Errorf("%s: %w", server, err)
		}
		return nil
	}
	return failed
}

// ldapResults returns the attributes that have the values. Without special_result_attribute, each entry is a leaf.
func (f *file) ldapResults() []string {
	results, ok := f.settings["result_attribute"]
	if !ok {
		results = "maildrop"
	}
	return dict.Words(results + " " + f.settings["leaf_result_attribute"])
}

// ldapRequest returns a search for the result attributes. Like Postfix, it uses the default for an unknown scope or dereference.
func (f *file) ldapRequest(filter string) *ldap.SearchRequest {
	request := &ldap.SearchRequest{BaseDN: strings.ReplaceAll(f.settings["search_base"], "%%", "%"),
		Scope: ldap.ScopeWholeSubtree, Filter: strictFilter(filter), Attributes: f.ldapResults()}
	switch strings.ToLower(f.settings["scope"]) {
	case "one":
		request.Scope = ldap.ScopeSingleLevel
	case "base":
		request.Scope = ldap.ScopeBaseObject
	}
	if n, _ := strconv.Atoi(f.settings["dereference"]); n > 0 && n <= ldap.DerefAlways {
		request.DerefAliases = n
	}
	return request
}

// ldapRows returns a function that passes the keys and values of an entry to add.
func (f *file) ldapRows(add func(key, value []byte) error) func(*ldap.Entry) error {
	results := f.ldapResults()
	entries := f.newLimit("size_limit")
	if f.settings["size_limit"] == "" {
		entries = f.newLimit("expansion_limit")
	}
	return func(entry *ldap.Entry) error {
		values := attributeValues(entry, results...)
		for _, key := range f.ldapKeys(entry) {
			if f.domains.allows(key) {
				entries.count(key)
			}
			for _, value := range values {
				value, _, _ = bytes.Cut(value, []byte{0}) // Postfix reads a C string
				if err := add(key, value); err != nil {
					return err
				}
			}
		}
		return nil
	}
}

// ldapKeys returns the folded keys of an entry, each once.
func (f *file) ldapKeys(entry *ldap.Entry) (keys [][]byte) {
	for _, value := range attributeValues(entry, f.settings["key_attribute"]) {
		if key, ok := cutPrefixFold(squeezeBlanks(value), f.settings["key_prefix"]); ok {
			keys = append(keys, dict.Fold(key))
		}
	}
	slices.SortFunc(keys, bytes.Compare)
	return slices.CompactFunc(keys, bytes.Equal)
}

// squeezeBlanks returns what a server compares, see RFC 4518, section 2.6.1.
func squeezeBlanks(value []byte) []byte { return bytes.Join(bytes.Fields(value), []byte(" ")) }

// attributeValues returns the values of the named attributes, also of those with options, such as cn;lang-de for cn.
func attributeValues(entry *ldap.Entry, names ...string) (values [][]byte) {
	for _, attribute := range entry.Attributes {
		if slices.ContainsFunc(names, func(name string) bool {
			options, ok := cutPrefixFold([]byte(attribute.Name), name)
			return ok && (len(options) == 0 || options[0] == ';')
		}) {
			values = append(values, attribute.ByteValues...)
		}
	}
	return values
}

// cutPrefixFold removes a prefix in upper or lower case, such as that of SMTP:info@example.com in proxyAddresses of Active
// Directory. ok is false if there is none.
func cutPrefixFold(key []byte, prefix string) (rest []byte, ok bool) {
	if len(key) < len(prefix) || !bytes.EqualFold(key[:len(prefix)], []byte(prefix)) {
		return nil, false
	}
	return key[len(prefix):], true
}

// filterSpace matches the beginning or the end of a part of a filter, with white space. A value has its parentheses escaped.
var filterSpace = regexp.MustCompile(`(\()\s*([&|!]?)\s*|(\))\s+`)

// oldEscape matches a character that is escaped as in RFC 1960.
var oldEscape = regexp.MustCompile(`\\[()*\\]`)

// strictFilter returns a filter in the form of RFC 4515. Postfix's libldap also takes white space between the parts, a single
// condition without parentheses, and old escapes.
func strictFilter(filter string) string {
	if !strings.HasPrefix(filter, "(") {
		filter = "(" + filter + ")"
	}
	filter = oldEscape.ReplaceAllStringFunc(filter, func(s string) string { return ldap.EscapeFilter(s[1:]) })
	return filterSpace.ReplaceAllString(filter, "$1$2$3")
}
