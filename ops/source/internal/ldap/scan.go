package ldap

// A server limits the size of a result. Active Directory limits each page, so it is enough to ask for pages. slapd counts all pages together,
// so this file then splits the search by the first characters of an attribute: (mail=a*), (mail=b*), and further down to (mail=an*) if a
// part is still too large.

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	goldap "github.com/go-ldap/ldap/v3"
)

const (
	// maxPageSize is the number of entries that a server is asked to return at a time. Active Directory allows at most 1000.
	maxPageSize = 1000

	// maxRemembered is the number of DNs that a paged search keeps, in case it must continue by prefixes.
	maxRemembered = 10_000
)

// A scanner visits each entry of a search once, even if the server limits the size of results.
type scanner struct {
	client  *client
	query   search
	visit   func(*goldap.Entry) error
	visited map[string]bool // by DN; nil once the pages have had more than maxRemembered entries
}

// scan calls visit for each entry of a query. If it must split the query, it uses the keyAttributes, which the query must request.
// Entries without any of them may then be left out.
func (c *client) scan(query search, keyAttributes []string, visit func(*goldap.Entry) error) error {
	s := &scanner{
		client:  c,
		query:   query,
		visit:   visit,
		visited: map[string]bool{},
	}
	err := s.readPages()
	if !isServerLimit(err) {
		return err
	}
	if s.visited == nil || len(keyAttributes) == 0 {
		return withLimitAdvice(err)
	}

	// A filter that combined the attributes would be undefined, and find nothing, if one of them had no substring rule.
	for _, attribute := range keyAttributes {
		if _, err := s.readPrefix(attribute, ""); err != nil {
			return err
		}
	}
	return nil
}

// readPages reads the query with the paged results control of RFC 2696.
//
// slapd refuses a page that is larger than its size.pr instead of shortening it, and does not tell that limit. So readPages halves the
// size until the server accepts the first page.
func (s *scanner) readPages() error {
	paging := goldap.NewControlPaging(maxPageSize)
	for {
		result, err := s.find(s.query, paging)
		isFirstPageRefused := goldap.IsErrorWithCode(err, goldap.LDAPResultAdminLimitExceeded) && len(s.visited) == 0 && len(paging.Cookie) == 0
		if isFirstPageRefused && paging.PagingSize > 1 {
			paging.PagingSize /= 2
			continue
		}
		if err != nil {
			return err
		}
		next, ok := goldap.FindControl(result.Controls, goldap.ControlTypePaging).(*goldap.ControlPaging)
		if !ok || len(next.Cookie) == 0 {
			return nil
		}
		paging.SetCookie(next.Cookie)
		if len(s.visited) > maxRemembered {
			s.visited = nil
		}
	}
}

// readPrefix reads the entries in which a value of the attribute has the prefix, and reports whether there are any. If the
// server truncates the result, it reads the longer prefixes that occur in the result, and then the entries with none of those.
func (s *scanner) readPrefix(attribute, prefix string) (found bool, err error) {
	var done []string
	query := s.query.and(prefixFilter(attribute, prefix))
	for {
		result, searchErr := s.find(query)
		if searchErr == nil {
			return len(result.Entries) > 0 || len(done) > 0, nil
		}
		if !isServerLimit(searchErr) {
			return false, searchErr
		}

		prefixes, err := s.longerPrefixes(result.Entries, attribute, prefix)
		if err != nil {
			return false, err
		}
		prefixes = slices.DeleteFunc(prefixes, func(longer string) bool { return slices.Contains(done, longer) })
		if len(prefixes) == 0 {
			return false, withLimitAdvice(searchErr)
		}
		for _, longer := range prefixes {
			found, err := s.readPrefix(attribute, longer)
			if err != nil {
				return false, err
			}
			if !found {
				// The server cannot match substrings, so it would not find the remaining entries either.
				return false, withLimitAdvice(searchErr)
			}
			done = append(done, longer)
		}

		exclusions := ""
		for _, longer := range done {
			exclusions += "(!" + prefixFilter(attribute, longer) + ")"
		}
		query = s.query.and(prefixFilter(attribute, prefix) + exclusions)
	}
}

func prefixFilter(attribute, prefix string) string {
	return "(" + attribute + "=" + goldap.EscapeFilter(prefix) + "*)"
}

// longerPrefixes returns the distinct prefixes of an attribute's values that extend the given one by a character.
func (s *scanner) longerPrefixes(entries []*goldap.Entry, attribute, prefix string) ([]string, error) {
	var prefixes []string
	for _, entry := range entries {
		values, err := s.client.filterValues(entry, attribute)
		if err != nil {
			return nil, err
		}
		for _, value := range values {
			value = squeezeBlanks(value)
			rest, _ := cutPrefixFold(value, prefix)
			if len(rest) == 0 {
				continue
			}
			_, size := utf8.DecodeRune(rest)
			longer := string(value[:len(prefix)+size])
			if !slices.ContainsFunc(prefixes, func(known string) bool { return strings.EqualFold(known, longer) }) {
				prefixes = append(prefixes, longer)
			}
		}
	}
	return prefixes, nil
}

// find is like client.find, and visits the entries that are new.
func (s *scanner) find(query search, controls ...goldap.Control) (*goldap.SearchResult, error) {
	result, searchErr := s.client.find(query, controls...)
	if result == nil {
		return nil, searchErr
	}
	for _, entry := range result.Entries {
		if s.visited[entry.DN] {
			continue
		}
		if s.visited != nil {
			s.visited[entry.DN] = true
		}
		if err := s.visit(entry); err != nil {
			return nil, err
		}
	}
	return result, searchErr
}

// errIncomplete means that no way around a limit of the server has worked.
var errIncomplete = errors.New("the server does not return all entries")

const limitAdvice = `remove its size limit for bind_dn, in slapd with limits dn.exact="BIND_DN" size.prtotal=unlimited`

// withLimitAdvice explains a server limit. It does not wrap the error, because callers must not try to work around it again.
func withLimitAdvice(err error) error {
	return fmt.Errorf("%w (%v): %s", errIncomplete, err, limitAdvice)
}
