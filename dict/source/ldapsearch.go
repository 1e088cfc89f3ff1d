package source

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/go-ldap/ldap/v3"
)

const (
	pageSize      = 1000   // entries that a server returns at a time; Active Directory returns at most 1000
	maxRemembered = 10_000 // DNs that a search by pages keeps, so that it can go on in parts at the server's size limit
)

// An ldapSearch reads all entries that match dump_filter, each once.
type ldapSearch struct {
	file  *file
	conn  *ldap.Conn
	add   func(*ldap.Entry) error
	added map[string]bool // by DN; nil once the pages had more than maxRemembered
}

func (f *file) newLDAPSearch(conn *ldap.Conn, add func(key, value []byte) error) *ldapSearch {
	return &ldapSearch{file: f, conn: conn, add: f.ldapRows(add), added: map[string]bool{}}
}

// readAll reads page by page. slapd's size limit counts all pages together, so at a limit readAll goes on in parts.
func (s *ldapSearch) readAll() error {
	page := ldap.NewControlPaging(pageSize)
	for {
		found, err := s.search("", page)
		switch {
		case isServerLimit(err) && s.added == nil:
			return withLimitAdvice(err)
		case isServerLimit(err):
			_, err = s.readPart("")
			return err
		case err != nil:
			return err
		}
		next, _ := ldap.FindControl(found.Controls, ldap.ControlTypePaging).(*ldap.ControlPaging)
		if next == nil || len(next.Cookie) == 0 {
			return nil
		}
		page.SetCookie(next.Cookie)
		if len(s.added) > maxRemembered {
			s.added = nil
		}
	}
}

// readPart reads the entries with a key that begins with prefix, and reports whether there are any. If the server cuts the result
// short, readPart reads the longer prefixes that the result shows, and then asks for the entries that have none of these.
func (s *ldapSearch) readPart(prefix string) (bool, error) {
	var done []string
	for conditions := s.beginsWith(prefix); ; {
		found, cut := s.search(conditions)
		if !isServerLimit(cut) {
			return cut == nil && len(found.Entries)+len(done) > 0, cut
		}
		parts := s.longerPrefixes(found.Entries, prefix, done)
		if len(parts) == 0 {
			return false, withLimitAdvice(cut)
		}
		for _, part := range parts {
			if hasEntries, err := s.readPart(part); err != nil {
				return false, err
			} else if !hasEntries { // the server cannot match substrings, so it would find nothing for the rest either
				return false, withLimitAdvice(cut)
			}
			conditions += "(!" + s.beginsWith(part) + ")"
		}
		done = append(done, parts...)
	}
}

func (s *ldapSearch) beginsWith(prefix string) string {
	return "(" + s.file.settings["key_attribute"] + "=" + ldap.EscapeFilter(prefix) + "*)"
}

// longerPrefixes returns the beginnings of the entries' keys that are one character longer than prefix, except those in done.
func (s *ldapSearch) longerPrefixes(entries []*ldap.Entry, prefix string, done []string) (parts []string) {
	for _, entry := range entries {
		for _, key := range attributeValues(entry, s.file.settings["key_attribute"]) {
			key = squeezeBlanks(key)
			rest, _ := cutPrefixFold(key, prefix)
			if len(rest) == 0 {
				continue
			}
			_, size := utf8.DecodeRune(rest)
			part := string(key[:len(prefix)+size])
			if !slices.Contains(done, part) && !slices.ContainsFunc(parts, func(p string) bool { return strings.EqualFold(p, part) }) {
				parts = append(parts, part)
			}
		}
	}
	return parts
}

// search adds the entries that also meet the conditions. At a limit of the server, it returns a result and an error.
func (s *ldapSearch) search(conditions string, controls ...ldap.Control) (*ldap.SearchResult, error) {
	request := s.file.ldapRequest(s.file.settings["dump_filter"])
	request.Attributes, request.Controls = append(request.Attributes, s.file.settings["key_attribute"]), controls
	if conditions != "" {
		request.Filter = "(&" + request.Filter + conditions + ")"
	}
	found, err := s.conn.Search(request)
	if err != nil && !isServerLimit(err) {
		return nil, err
	}
	if len(found.Referrals) > 0 && s.file.isYes("chase_referrals") {
		s.file.notice("chase_referrals has no effect: the entries behind a referral are missing, and need a table of their own")
	}
	for _, entry := range found.Entries {
		if s.added[entry.DN] {
			continue
		}
		if s.added != nil {
			s.added[entry.DN] = true
		}
		if err := s.add(entry); err != nil {
			return nil, err
		}
	}
	return found, err
}

// isServerLimit reports whether a server has refused so many entries, or such pages.
func isServerLimit(err error) bool {
	return ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded, ldap.LDAPResultAdminLimitExceeded)
}

func withLimitAdvice(err error) error {
	return fmt.Errorf(`the server does not return all entries (%w): lift its limit for bind_dn, in slapd with `+
		`limits dn.exact="BIND_DN" size.prtotal=unlimited`, err)
}
