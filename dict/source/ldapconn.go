package source

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/go-ldap/ldap/v3"
)

// An ldapConn is a connection to an LDAP server. Its methods search and searchAll are safe for concurrent use.
type ldapConn struct {
	file *file
	conn *ldap.Conn

	selections map[attributePair]bool // the results of selects

	pagingMu sync.Mutex // held during a paged search by searchAll; slapd allows only one per connection
}

// An ldapQuery describes a search.
type ldapQuery struct {
	base       string
	scope      int
	filter     string
	attributes []string
	sizeLimit  int // 0 leaves it to the server
}

// entryQuery returns the query for attributes of a single entry.
func entryQuery(dn string, attributes ...string) ldapQuery {
	return ldapQuery{
		base:       dn,
		scope:      ldap.ScopeBaseObject,
		filter:     anyEntry,
		attributes: attributes,
	}
}

// and returns the query for those of its entries that also meet the given filters.
func (q ldapQuery) and(filters string) ldapQuery {
	q.filter = "(&" + q.filter + filters + ")"
	return q
}

// ldapScope returns the setting "scope". Like Postfix, it uses the default for an unknown value.
func (f *file) ldapScope() int {
	switch strings.ToLower(f.settings["scope"]) {
	case "one":
		return ldap.ScopeSingleLevel
	case "base":
		return ldap.ScopeBaseObject
	default:
		return ldap.ScopeWholeSubtree
	}
}

// search returns entries with all values of their attributes. If the error isServerLimit, the result has the entries that the
// server has sent until then.
func (c *ldapConn) search(query ldapQuery, controls ...ldap.Control) (*ldap.SearchResult, error) {
	result, searchErr := c.send(query, controls...)
	if searchErr != nil && !isServerLimit(searchErr) {
		return nil, searchErr
	}
	if len(result.Referrals) > 0 && c.file.isYes("chase_referrals") {
		c.file.notice(referralsNotChased)
	}
	for _, entry := range result.Entries {
		if err := c.completeRanges(entry); err != nil {
			return nil, err
		}
	}
	return result, searchErr
}

// searchAll returns all entries of a query. It uses pages only if it has to, because slapd may order a paged result differently
// from the one that Postfix gets. If the server limits pages too, entries without any of the query's attributes may be left out.
// With errIncomplete, it returns the entries that it could get.
func (c *ldapConn) searchAll(query ldapQuery) ([]*ldap.Entry, error) {
	result, err := c.search(query)
	if err == nil {
		return result.Entries, nil
	}
	if !isServerLimit(err) {
		return nil, err
	}

	c.pagingMu.Lock()
	defer c.pagingMu.Unlock()
	var entries []*ldap.Entry
	err = c.scan(query, query.attributes, func(entry *ldap.Entry) error {
		entries = append(entries, entry)
		return nil
	})
	return entries, err
}

// send performs a single search request.
func (c *ldapConn) send(query ldapQuery, controls ...ldap.Control) (*ldap.SearchResult, error) {
	request := &ldap.SearchRequest{
		BaseDN:     query.base,
		Scope:      query.scope,
		Filter:     query.filter,
		Attributes: query.attributes,
		SizeLimit:  query.sizeLimit,
		Controls:   controls,
	}
	dereference, err := strconv.Atoi(c.file.settings["dereference"])
	if err == nil && dereference > 0 && dereference <= ldap.DerefAlways {
		request.DerefAliases = dereference
	}
	result, err := c.conn.Search(request)
	if err == nil || isServerLimit(err) {
		c.file.received.Add(1)
	}
	return result, err
}

// isServerLimit reports whether a server has refused to return so many entries, or to return them in pages.
func isServerLimit(err error) bool {
	return ldap.IsErrorAnyOf(err, ldap.LDAPResultSizeLimitExceeded, ldap.LDAPResultAdminLimitExceeded)
}

// rangeOption matches the name under which Active Directory returns a part of the values of a large attribute, such as
// member;range=0-1499. The last part ends with "*".
var rangeOption = regexp.MustCompile(`(?i)^(.+);range=(\d+)-(\d+|\*)$`)

// completeRanges replaces each ranged attribute of an entry with a plain one that has all values.
func (c *ldapConn) completeRanges(entry *ldap.Entry) error {
	for i, attribute := range entry.Attributes {
		if !strings.Contains(attribute.Name, "=") {
			continue
		}
		match := rangeOption.FindStringSubmatch(attribute.Name)
		if match == nil || match[2] != "0" {
			continue
		}
		values, err := c.readRanges(entry, match[1])
		if err != nil {
			return err
		}
		entry.Attributes[i] = &ldap.EntryAttribute{Name: match[1], ByteValues: values}
		c.file.remark("the server returns %s of %s in ranges: postraft reads all %d values, Postfix only the first range",
			match[1], entry.DN, len(values))
	}
	entry.Attributes = slices.DeleteFunc(entry.Attributes, func(attribute *ldap.EntryAttribute) bool {
		return strings.Contains(attribute.Name, "=") && rangeOption.MatchString(attribute.Name)
	})
	return nil
}

// readRanges returns the values in all ranges of an attribute. It fetches the ranges that the entry lacks.
func (c *ldapConn) readRanges(entry *ldap.Entry, name string) ([][]byte, error) {
	var values [][]byte
	for start := 0; ; {
		part, end := findRange(entry, name, start)
		if part == nil {
			result, err := c.send(entryQuery(entry.DN, fmt.Sprintf("%s;range=%d-*", name, start)))
			if err != nil {
				return nil, fmt.Errorf("read the range of %s from value %d: %w", name, start, err)
			}
			for _, fetched := range result.Entries {
				part, end = findRange(fetched, name, start)
			}
		}
		if part == nil {
			return nil, fmt.Errorf("the server does not return the range of %s from value %d", name, start)
		}

		values = append(values, part.ByteValues...)
		if end == "*" {
			return values, nil
		}
		last, err := strconv.Atoi(end)
		if err != nil || last < start || len(part.ByteValues) == 0 {
			return nil, fmt.Errorf("the server returns an invalid range: %s", part.Name)
		}
		start = last + 1
	}
}

// findRange returns the range of an attribute that begins at an index, and its upper bound. It returns nil if there is none.
func findRange(entry *ldap.Entry, name string, start int) (part *ldap.EntryAttribute, end string) {
	for _, attribute := range entry.Attributes {
		match := rangeOption.FindStringSubmatch(attribute.Name)
		if match != nil && strings.EqualFold(match[1], name) && match[2] == strconv.Itoa(start) {
			return attribute, match[3]
		}
	}
	return nil, ""
}

// An attributePair consists of an attribute as it is written in a filter, and one as the server has returned it.
type attributePair struct {
	requested string
	returned  string
}

// filterValues returns the values of an entry that the server compares when a filter names the given attribute.
func (c *ldapConn) filterValues(entry *ldap.Entry, name string) ([][]byte, error) {
	var values [][]byte
	for _, attribute := range entry.Attributes {
		selected, err := c.selects(entry.DN, attributePair{requested: name, returned: attribute.Name})
		if err != nil {
			return nil, err
		}
		if selected {
			values = append(values, attribute.ByteValues...)
		}
	}
	return values, nil
}

// selects reports whether the requested attribute stands for the returned one, which the entry with the given DN has.
//
// A server returns an attribute under its primary name, but a filter may use a synonym, an OID or a supertype: rfc822Mailbox
// stands for mail, and name for cn. The schema is often not readable, so selects requests the attribute and sees what comes back.
func (c *ldapConn) selects(dn string, pair attributePair) (bool, error) {
	if hasAttributeName(pair.returned, pair.requested) {
		return true, nil
	}
	if selected, known := c.selections[pair]; known {
		return selected, nil
	}

	result, err := c.send(entryQuery(dn, pair.requested))
	if err != nil {
		return false, fmt.Errorf("read attribute %s of an entry: %w", pair.requested, err)
	}
	selected := false
	for _, entry := range result.Entries {
		for _, attribute := range entry.Attributes {
			name := rangeOption.ReplaceAllString(attribute.Name, "$1")
			selected = selected || strings.EqualFold(name, pair.returned)
		}
	}
	if c.selections == nil {
		c.selections = map[attributePair]bool{}
	}
	c.selections[pair] = selected
	return selected, nil
}

// hasAttributeName reports whether an attribute description is the given name, possibly with options, as in cn;lang-de.
func hasAttributeName(description, name string) bool {
	if len(description) < len(name) || !strings.EqualFold(description[:len(name)], name) {
		return false
	}
	return len(description) == len(name) || description[len(name)] == ';'
}

// concurrentSearches is the number of small searches that are in flight on one connection, to hide the network's latency.
const concurrentSearches = 8

// searchConcurrently calls search with each index below count. After an error, it skips some of the remaining calls.
func searchConcurrently(count int, search func(index int) error) error {
	errs := make([]error, min(count, concurrentSearches))
	var workers sync.WaitGroup
	for worker := range errs {
		workers.Go(func() {
			for index := worker; index < count && errs[worker] == nil; index += len(errs) {
				errs[worker] = search(index)
			}
		})
	}
	workers.Wait()

	// The workers usually fail for the same reason, so one error is enough.
	for _, err := range errs {
		if err != nil {
			return err
		}
	}
	return nil
}
