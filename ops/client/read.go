package client

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"strconv"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/route"
	"postraft/ops/tables"
)

// Limits of one request sent by Lookup. The last key of a request may exceed the byte limit.
const (
	maxLookupKeys  = 2000
	maxLookupBytes = 256 << 10
)

// Tables describes all tables that the caller may read.
func (c *Client) Tables(ctx context.Context) ([]fsm.TableInfo, error) {
	return call[[]fsm.TableInfo](ctx, c, request{path: apiPath("tables")})
}

// Purposes says what each table is for.
func (c *Client) Purposes(ctx context.Context) ([]api.TablePurpose, error) {
	return call[[]api.TablePurpose](ctx, c, request{path: apiPath("purposes")})
}

// Purpose says what one table is for, even if it does not exist.
func (c *Client) Purpose(ctx context.Context, table string) (api.TablePurpose, error) {
	purposes, err := call[[]api.TablePurpose](ctx, c, request{path: apiPath("purposes"), query: url.Values{"table": {table}}})
	if err != nil {
		return api.TablePurpose{}, err
	}
	for _, purpose := range purposes {
		if purpose.Table == table {
			return purpose, nil
		}
	}
	return api.TablePurpose{Table: table}, nil
}

// Table describes one table. If it does not exist, the error has the kind api.NotFound.
func (c *Client) Table(ctx context.Context, name string) (fsm.TableInfo, error) {
	return call[fsm.TableInfo](ctx, c, request{path: apiPath("tables", name)})
}

// TableUses reports which Postfix services on which relays have recently used a table.
func (c *Client) TableUses(ctx context.Context, table string) (api.TableUses, error) {
	return call[api.TableUses](ctx, c, request{path: apiPath("tables", table, "uses")})
}

// Export writes a table to w as source text. After an error, the text is incomplete.
func (c *Client) Export(ctx context.Context, table string, w io.Writer) error {
	return c.download(ctx, request{path: apiPath("tables", table), mediaType: "text/plain"}, w)
}

// ExportWithNotes is Export with each note as a comment above its entry.
func (c *Client) ExportWithNotes(ctx context.Context, table string, w io.Writer) error {
	req := request{path: apiPath("tables", table), query: url.Values{"notes": {"true"}}, mediaType: "text/plain"}
	return c.download(ctx, req, w)
}

// Get looks up a key. A missing key is not an error; see Explanation.Found. Unless exact is set, the
// key is folded as Postfix folds it. With consistent, Get fails if there is no leader, instead of
// returning a value that may be stale.
func (c *Client) Get(ctx context.Context, table string, key []byte, exact, consistent bool) (tables.Explanation, error) {
	query := url.Values{
		"explain":    {""},
		"exact":      {strconv.FormatBool(exact)},
		"consistent": {strconv.FormatBool(consistent)},
	}
	path := entryPath(table, key, query)
	return call[tables.Explanation](ctx, c, request{path: path, query: query})
}

// Lookup returns the values of many keys, in the order of the keys. It does not fold them.
func (c *Client) Lookup(ctx context.Context, table string, keys [][]byte) ([]api.Value, error) {
	values := make([]api.Value, 0, len(keys))
	for len(values) < len(keys) {
		batch := firstLookupBatch(keys[len(values):])
		req := request{method: http.MethodPost, path: apiPath("tables", table, "entries"), document: batch}
		if len(values) > 0 {
			// The first request has already waited for the newest changes.
			req.query = url.Values{"local": {""}}
		}

		batchValues, err := call[[]api.Value](ctx, c, req)
		if err != nil {
			return nil, err
		}
		if len(batchValues) != len(batch) {
			return nil, api.Errorf(api.Internal, "the agent returned %d values for %d keys", len(batchValues), len(batch))
		}
		values = append(values, batchValues...)
	}
	return values, nil
}

// firstLookupBatch returns the leading keys that fit into one request.
func firstLookupBatch(keys [][]byte) [][]byte {
	size := 0
	for i, key := range keys {
		if i == maxLookupKeys || size >= maxLookupBytes {
			return keys[:i]
		}
		size += len(key)
	}
	return keys
}

// Entries calls emit for each entry whose key starts with prefix, in key order. The slices are valid
// only during the call. After an error, entries may be missing. It does not fold the prefix.
func (c *Client) Entries(ctx context.Context, table string, prefix []byte, emit func(key, value []byte) error) error {
	req := request{
		path:      apiPath("tables", table, "entries"),
		query:     url.Values{"prefix": {string(prefix)}},
		mediaType: api.EntriesMediaType,
	}
	return c.stream(ctx, req, func(body io.Reader) error {
		return fsm.ReadChanges(body, func(change fsm.Change) error {
			return emit(change.Key, change.New)
		})
	})
}

// Items is Entries with the notes and the expiries. It does not fold the prefix.
func (c *Client) Items(ctx context.Context, table string, prefix []byte, emit func(key []byte, item dict.Item) error) error {
	req := request{
		path:      apiPath("tables", table, "entries"),
		query:     url.Values{"prefix": {string(prefix)}, "annotated": {"true"}},
		mediaType: api.EntriesMediaType,
	}
	return c.stream(ctx, req, func(body io.Reader) error {
		return api.ReadItems(body, emit)
	})
}

// Find calls emit for each entry whose key, value or note contains text, ignoring case. It searches the
// named tables, or all tables if names is empty.
func (c *Client) Find(ctx context.Context, text string, names []string, emit func(tables.Hit) error) error {
	query := url.Values{
		"text":  {text},
		"table": names,
		"limit": {strconv.Itoa(api.MaxPageSize)},
	}
	for {
		page, err := call[tables.Found](ctx, c, request{path: apiPath("find"), query: query})
		if err != nil {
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
		query.Set("local", "") // the first request has already waited for the newest changes
	}
}

// History returns the previous versions of a table and, if key is not nil, the changes of that key.
// It does not fold the key.
func (c *Client) History(ctx context.Context, table string, key []byte) (tables.History, error) {
	query := url.Values{"exact": {""}}
	if key != nil {
		query.Set("key", string(key))
	}
	return call[tables.History](ctx, c, request{path: apiPath("tables", table, "history"), query: query})
}

// Changes returns the changes that match a filter, newest first. It does not fold the filter's key.
func (c *Client) Changes(ctx context.Context, filter tables.Filter) ([]fsm.TableRecord, error) {
	query := url.Values{
		"table":     {filter.Table},
		"by":        {filter.By},
		"since":     {dict.FormatDuration(filter.Since)},
		"no_caches": {strconv.FormatBool(filter.NoCaches)},
		"limit":     {formatUint(uint64(filter.Limit))},
		"exact":     {""},
	}
	if filter.Except != "" {
		query.Set("except", filter.Except)
	}
	if filter.ExpandRestores {
		query.Set("expand_restores", "true")
	}
	if filter.Key != nil {
		query.Set("key", string(filter.Key))
	}
	return call[[]fsm.TableRecord](ctx, c, request{path: apiPath("history"), query: query})
}

// Route reports what a relay's Postfix would do with a message.
func (c *Client) Route(ctx context.Context, mail route.Mail) (route.Result, error) {
	query := url.Values{
		"address": {mail.To},
		"from":    {mail.From},
		"client":  {mail.Client},
	}
	options := map[string]string{
		"helo":       mail.Helo,
		"login":      mail.Login,
		"service":    mail.Service,
		"config_dir": mail.ConfigDir,
		"on":         mail.Node,
	}
	for name, value := range options {
		if value != "" {
			query.Set(name, value)
		}
	}
	return call[route.Result](ctx, c, request{path: apiPath("route"), query: query})
}

// Relays groups the relays by their Postfix configuration.
func (c *Client) Relays(ctx context.Context) (api.Relays, error) {
	return call[api.Relays](ctx, c, request{path: apiPath("relays")})
}

// Check returns the problems of the named tables, or of the whole site if there are no names.
func (c *Client) Check(ctx context.Context, tables []string) (api.Review, error) {
	return call[api.Review](ctx, c, request{path: apiPath("check"), query: url.Values{"table": tables}})
}
