package ops

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/url"
	"strconv"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/tables"
)

// foldedKey returns the key of the request as the table has it.
func (c *call) foldedKey() []byte {
	if c.flag("exact") || c.key == nil {
		return c.key
	}
	return c.node.Fold(c.table, c.key)
}

// checkKey returns an error if the request names a table and a key that the caller may not read.
func (c *call) checkKey() error {
	if c.table == "" || len(c.key) == 0 {
		return nil
	}
	return c.token.checkKey(c.table, c.key)
}

func (s *Server) history(c *call) (any, error) { return c.node.History(c.table, c.foldedKey()) }

// listChanges sends the changes of the tables that the caller may read. It encodes one at a time, because there may be many.
func (s *Server) listChanges(c *call) (any, error) {
	filter, err := c.filter()
	if err != nil {
		return nil, err
	}
	list, err := c.node.Changes(filter, c.token.sees)
	if err != nil {
		return nil, err
	}
	c.w.Header().Set("Content-Type", "application/json")
	out := json.NewEncoder(c.w)
	io.WriteString(c.w, "[")
	for i, change := range list {
		if i > 0 {
			io.WriteString(c.w, ",")
		}
		if out.Encode(change) != nil {
			return written{}, nil // the client has disconnected
		}
	}
	io.WriteString(c.w, "]\n")
	return written{}, nil
}

// filter returns the filter in the query, see Client.Changes.
func (c *call) filter() (f tables.Filter, err error) {
	if c.table = c.query("table"); c.table != "" {
		if err := cmp.Or(dict.CheckTableName(c.table), c.token.check(readTable, c.table), c.checkKey()); err != nil {
			return f, err
		}
	} else if c.key != nil {
		return f, Errorf(Usage, "key: needs the parameter table")
	}
	limit, err := strconv.ParseUint(cmp.Or(c.query("limit"), "0"), 10, 0)
	if err != nil {
		return f, Errorf(Usage, "limit: want a number")
	}
	f = tables.Filter{Table: c.table, Key: c.foldedKey(), By: c.query("by"), NoCaches: c.flag("no_caches"), Limit: uint(limit)}
	if f.Since, err = dict.ParseDuration(cmp.Or(c.query("since"), "0s")); err != nil {
		return f, Errorf(Usage, "since: %v", err)
	}
	return f, nil
}

// undo puts back what one change of an entry has replaced.
func (s *Server) undo(c *call) (any, error) {
	index, err := strconv.ParseUint(cmp.Or(c.query("index"), "0"), 10, 64)
	if err != nil || c.key == nil {
		return nil, Errorf(Usage, "want the parameter key, and as index a number or nothing")
	}
	if err := cmp.Or(c.refuseDryRun(), s.Sources.CheckWrite(c.table, c.flag("force"))); err != nil {
		return nil, err
	}
	c.warn(s.watchedWarnings(c.table))
	undone, err := c.node.Undo(c.Context(), c.table, c.foldedKey(), index)
	switch {
	case errors.Is(err, tables.ErrNoChange):
		err = Errorf(NotFound, "%v", err).Advise("see: postraft history %s KEY", c.table)
	case errors.Is(err, tables.ErrChanged):
		err = Classify(err).Advise("nothing was undone")
	}
	return undone, err
}

// Changes returns the changes that a filter chooses, newest first. It does not fold the key.
func (c *Client) Changes(ctx context.Context, f tables.Filter) (list []fsm.TableRecord, err error) {
	query := url.Values{"table": {f.Table}, "by": {f.By}, "since": {dict.FormatDuration(f.Since)}, "exact": {""},
		"no_caches": {strconv.FormatBool(f.NoCaches)}, "limit": {strconv.FormatUint(uint64(f.Limit), 10)}}
	if f.Key != nil {
		query.Set("key", string(f.Key))
	}
	return list, c.do(ctx, request{path: apiPath("history"), query: query, into: &list})
}

// Undo is tables.Node.Undo. If the table follows a source, it needs force.
func (c *Client) Undo(ctx context.Context, table string, key []byte, index uint64, force bool) (undone tables.Event, err error) {
	return undone, c.do(ctx, request{method: "POST", path: apiPath("tables", table, "undo"), into: &undone, effect: changes,
		query: url.Values{"key": {string(key)}, "exact": {""}, "index": {strconv.FormatUint(index, 10)},
			"force": {strconv.FormatBool(force)}}})
}
