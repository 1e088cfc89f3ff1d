package ops

import (
	"cmp"
	"context"
	"errors"
	"net/url"
	"slices"
	"strconv"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// checkReadable returns an error unless the caller may read all of the tables.
func (c *call) checkReadable(names []string) error {
	for _, name := range names {
		if err := cmp.Or(dict.CheckTableName(name), c.token.check(readTable, name)); err != nil {
			return err
		}
	}
	return nil
}

func (s *Server) find(c *call) (any, error) {
	limit, err := strconv.Atoi(cmp.Or(c.query("limit"), "100"))
	if err != nil || limit < 1 {
		return nil, Errorf(Usage, "limit: want a number from 1 to %d", maxPage)
	}
	return c.findEntries(tables.Search{Scope: tables.Scope{Tables: c.URL.Query()["table"]}, Text: c.query("text"),
		After: c.query("after"), Limit: min(limit, maxPage)})
}

// findEntries searches the entries that the caller may read.
func (c *call) findEntries(q tables.Search) (tables.Found, error) {
	if q.Text == "" {
		return tables.Found{}, Errorf(Usage, "the text to find is empty")
	}
	if err := c.checkReadable(q.Tables); err != nil {
		return tables.Found{}, err
	}
	c.key, q.Sees = []byte{}, c.token.seesKey // with a key, a missing table is told from a missing entry
	return c.node.Find(c.Context(), q)
}

func (s *Server) replace(c *call) (any, error) {
	var q tables.Replacement
	if err := c.decode(&q); err != nil {
		return nil, err
	}
	// Other endpoints have these in the query. To ignore them there would change what the caller did not mean.
	q.DryRun, q.Force = q.DryRun || c.flag("dry_run"), q.Force || c.flag("force")
	q.Tables = append(q.Tables, c.URL.Query()["table"]...)
	r, err := s.replaceRecipient(c, q, tableUsage{})
	if errors.Is(err, fsm.ErrTooMuch) {
		err = NobodyLeft(r)
	}
	return r, err
}

// NobodyLeft returns the error for a replacement that is refused.
func NobodyLeft(r tables.Replaced) error {
	return Errorf(BadData, "%s", r.Refused).Advise("nothing was changed; add another recipient, or delete such aliases with --force")
}

// replaceRecipient replaces or removes a recipient in the entries that the caller may change. It skips tables that follow a
// source or a file, unless q names them. It also skips those that usage knows to hold no aliases.
func (s *Server) replaceRecipient(c *call, q tables.Replacement, usage tableUsage) (tables.Replaced, error) {
	err := c.checkReadable(q.Tables)
	if c.token != nil && !c.token.Write && !q.DryRun {
		err = Errorf(Denied, "the token %s may only read", c.token.Name)
	}
	for _, name := range q.Tables {
		err = cmp.Or(err, s.Sources.CheckWrite(name, q.Force))
	}
	if err != nil {
		return tables.Replaced{}, err
	}
	c.warn(s.watchedWarnings(q.Tables...))
	c.key = []byte{} // see findEntries
	return c.node.Replace(c.Context(), q, c.token.seesKey, func(table string) string {
		switch {
		case slices.Contains(q.Tables, table):
		case s.Sources.CheckWrite(table, false) != nil:
			return "the table follows a source; change the address there"
		case s.watchedWarnings(table) != nil:
			return "the table follows a file; change the address there"
		}
		return usage.whyNoAliases(table)
	})
}

// Find calls emit for each entry whose key or value has text, in the tables with these names, or in all.
func (c *Client) Find(ctx context.Context, text string, names []string, emit func(tables.Hit) error) error {
	query := url.Values{"text": {text}, "table": names, "limit": {strconv.Itoa(maxPage)}}
	for {
		var page tables.Found
		if err := c.do(ctx, request{path: apiPath("find"), query: query, into: &page}); err != nil {
			return err
		}
		for _, hit := range page.Entries {
			if err := emit(hit); err != nil {
				return err
			}
		}
		if page.Next == "" {
			return nil
		}
		query.Set("after", page.Next)
		query.Set("local", "") // the first request has waited for the newest tables
	}
}

// Replace replaces or removes a recipient in the values of hash tables, in one step.
func (c *Client) Replace(ctx context.Context, q tables.Replacement) (r tables.Replaced, err error) {
	if fsm.Base64IfBinary([]byte(q.Old+" "+q.New)) != "" { // JSON would garble it
		return r, Errorf(BadData, "an address is not valid UTF-8")
	}
	send := request{method: "POST", path: apiPath("replace"), body: q, into: &r}
	if !q.DryRun {
		send.effect = changes
	}
	return r, c.do(ctx, send)
}
