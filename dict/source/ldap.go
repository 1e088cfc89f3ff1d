package source

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"strings"

	"github.com/go-ldap/ldap/v3"
)

// pageSize is how many entries an LDAP server returns at a time. Active Directory returns at most 1000.
const pageSize = 1000

// readLDAP reads the entries that match dump_filter from the first server that accepts a connection. Each value of
// key_attribute is a key, and each value of the result attributes a value, as in ldap_table(5).
func readLDAP(ctx context.Context, f *file, add func(key, value []byte) error) error {
	for _, name := range []string{"special_result_attribute", "terminal_result_attribute"} {
		if f.settings[name] != "" {
			return errors.New(name + " cannot be followed")
		}
	}
	if f.settings["bind"] == "sasl" {
		return errors.New("bind = sasl cannot be used")
	}
	if f.settings["key_attribute"] == "" || strings.Contains(f.settings["search_base"], "%") {
		return errors.New("want key_attribute, and a search_base without %")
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
		if err := f.searchLDAP(conn, add); err != nil {
			return fmt.Errorf("%s: %w", server, err)
		}
		return nil
	}
	return failed
}

// dialLDAP connects to a server, which is a host or a URL, and binds.
func (f *file) dialLDAP(ctx context.Context, server string) (*ldap.Conn, error) {
	if !strings.Contains(server, "://") {
		if _, _, err := net.SplitHostPort(server); err != nil {
			server = net.JoinHostPort(server, cmp.Or(f.settings["server_port"], "389"))
		}
		server = "ldap://" + server
	}
	address, err := url.Parse(server)
	if err != nil {
		return nil, err
	}
	config, err := f.tls("tls_ca_cert_file", "tls_cert", "tls_key", address.Hostname(), f.isYes("tls_require_cert"))
	if err != nil {
		return nil, err
	}
	conn, err := ldap.DialURL(server, ldap.DialWithDialer(&net.Dialer{Timeout: connectTimeout}), ldap.DialWithTLSConfig(config))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // StartTLS and Bind have no limit of their own
	if f.isYes("start_tls") {
		err = conn.StartTLS(config)
	}
	if bind := f.settings["bind"]; err == nil && bind != "no" && bind != "none" && f.settings["bind_dn"] != "" {
		err = conn.Bind(f.settings["bind_dn"], f.settings["bind_pw"])
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// searchLDAP reads all pages of the result.
func (f *file) searchLDAP(conn *ldap.Conn, add func(key, value []byte) error) error {
	key, results := f.settings["key_attribute"], f.words("result_attribute", "maildrop")
	results = append(results, f.words("leaf_result_attribute", "")...)
	scope, ok := map[string]int{"": ldap.ScopeWholeSubtree, "sub": ldap.ScopeWholeSubtree, "one": ldap.ScopeSingleLevel,
		"base": ldap.ScopeBaseObject}[f.settings["scope"]]
	if !ok {
		return errors.New("want scope = sub, one or base")
	}
	page := ldap.NewControlPaging(pageSize)
	for {
		found, err := conn.Search(ldap.NewSearchRequest(f.settings["search_base"], scope, ldap.NeverDerefAliases, 0, 0, false,
			strictFilter(f.settings["dump_filter"]), append([]string{key}, results...), []ldap.Control{page}))
		if err != nil {
			return err
		}
		for _, entry := range found.Entries {
			for _, k := range entry.GetEqualFoldRawAttributeValues(key) {
				k = bytes.Join(bytes.Fields(k), []byte(" ")) // what a server compares, see RFC 4518, section 2.6.1
				k, ok := cutPrefixFold(k, f.settings["key_prefix"])
				if !ok {
					continue
				}
				for _, result := range results {
					for _, value := range entry.GetEqualFoldRawAttributeValues(result) {
						if err := add(k, value); err != nil {
							return err
						}
					}
				}
			}
		}
		next, _ := ldap.FindControl(found.Controls, ldap.ControlTypePaging).(*ldap.ControlPaging)
		if next == nil || len(next.Cookie) == 0 {
			return nil
		}
		page.SetCookie(next.Cookie)
	}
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

// strictFilter returns a filter in the form of RFC 4515. Postfix's libldap also takes white space between the parts, and a single
// condition without parentheses.
func strictFilter(filter string) string {
	if !strings.HasPrefix(filter, "(") {
		filter = "(" + filter + ")"
	}
	return filterSpace.ReplaceAllString(filter, "$1$2$3")
}
