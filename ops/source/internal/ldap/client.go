package ldap

import (
	"context"
	"strconv"
	"sync"
	"sync/atomic"

	goldap "github.com/go-ldap/ldap/v3"
	"golang.org/x/sync/errgroup"

	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/dberr"
	"postraft/ops/source/internal/tablecf"
)

// A client makes the searches of one table on a session. It implements conn.TableReader. Its methods find and findAll are safe for
// concurrent use.
type client struct {
	session  *session
	file     *tablecf.File
	notes    *tablecf.Notes
	received *atomic.Int64 // see conn.Work

	selections map[attributePair]bool // the results of selects

	pagingMu sync.Mutex // held during a paged search by findAll; slapd allows only one per connection
}

type search struct {
	base       string
	scope      int
	filter     string
	attributes []string
	sizeLimit  int // 0 leaves it to the server
}

func entrySearch(dn string, attributes ...string) search {
	return search{
		base:       dn,
		scope:      goldap.ScopeBaseObject,
		filter:     anyEntry,
		attributes: attributes,
	}
}

// and returns the search for those of its entries that also meet the given filters.
func (q search) and(filters string) search {
	q.filter = "(&" + q.filter + filters + ")"
	return q
}

// find returns entries with all values of their attributes. If the error isServerLimit, the result has the entries that the
// server has sent until then.
func (c *client) find(query search, controls ...goldap.Control) (*goldap.SearchResult, error) {
	result, searchErr := c.send(query, controls...)
	if searchErr != nil && !isServerLimit(searchErr) {
		return nil, searchErr
	}
	if len(result.Referrals) > 0 && c.file.IsYes("chase_referrals") {
		c.notes.Notice(referralsNotChased)
	}
	for _, entry := range result.Entries {
		if err := c.completeRanges(entry); err != nil {
			return nil, err
		}
	}
	return result, searchErr
}

// findAll returns all entries of a query. It uses pages only if it has to, because slapd may order a paged result differently
// from the one that Postfix gets. If the server limits pages too, entries without any of the query's attributes may be left out.
// With errIncomplete, it returns the entries that it could get.
func (c *client) findAll(query search) ([]*goldap.Entry, error) {
	result, err := c.find(query)
	if err == nil {
		return result.Entries, nil
	}
	if !isServerLimit(err) {
		return nil, err
	}

	c.pagingMu.Lock()
	defer c.pagingMu.Unlock()
	var entries []*goldap.Entry
	err = c.scan(query, query.attributes, func(entry *goldap.Entry) error {
		entries = append(entries, entry)
		return nil
	})
	return entries, err
}

func (c *client) send(query search, controls ...goldap.Control) (*goldap.SearchResult, error) {
	request := &goldap.SearchRequest{
		BaseDN:       query.base,
		Scope:        query.scope,
		Filter:       query.filter,
		Attributes:   query.attributes,
		SizeLimit:    query.sizeLimit,
		TimeLimit:    c.session.timeLimit,
		Controls:     controls,
		DerefAliases: dereferenceOf(c.file),
	}
	result, err := c.session.conn.Search(request)
	if err == nil || isServerLimit(err) {
		c.received.Add(1)
	}
	if goldap.IsErrorWithCode(err, goldap.LDAPResultInsufficientAccessRights) {
		return result, dberr.WithKind(conn.ErrNoPrivilege, err)
	}
	return result, err
}

// dereferenceOf returns the setting "dereference". Like Postfix, it uses the default for an unknown value.
func dereferenceOf(file *tablecf.File) int {
	dereference, err := strconv.Atoi(file.Get("dereference"))
	if err != nil || dereference < 0 || dereference > goldap.DerefAlways {
		return goldap.NeverDerefAliases
	}
	return dereference
}

// isDenied reports whether a server has answered a search by saying that it has nothing there for this account.
func isDenied(err error) bool {
	return goldap.IsErrorAnyOf(err, goldap.LDAPResultNoSuchObject, goldap.LDAPResultInsufficientAccessRights,
		goldap.LDAPResultUnwillingToPerform, goldap.LDAPResultReferral, goldap.LDAPResultInvalidDNSyntax)
}

// isServerLimit reports whether a server has refused to return so many entries, or to return them in pages.
func isServerLimit(err error) bool {
	return goldap.IsErrorAnyOf(err, goldap.LDAPResultSizeLimitExceeded, goldap.LDAPResultAdminLimitExceeded)
}

// concurrentSearches is the number of small searches that are in flight on one connection, to hide the network's latency.
const concurrentSearches = 8

// searchEach calls searchOne for each key or reference, and returns the results in the same order. After an error, it skips the calls
// that remain.
func searchEach(names []string, searchOne func(name string) ([]*entryResult, error)) ([][]*entryResult, error) {
	found := make([][]*entryResult, len(names))
	searches, ctx := errgroup.WithContext(context.Background())
	searches.SetLimit(concurrentSearches)
	for i := 0; i < len(names) && ctx.Err() == nil; i++ {
		searches.Go(func() (err error) {
			found[i], err = searchOne(names[i])
			return err
		})
	}
	err := searches.Wait()
	return found, err
}
