package client

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"unicode/utf8"

	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/tables"
)

// Put writes one entry. The agent folds the key to lower case, as Postfix does before it looks the key up.
//
// force allows a change to a table that is filled from a source or a watched file, although the next
// import will overwrite it. It also overrides the policy of a table that refuses changes with problems.
// It has the same meaning for the other methods that change entries.
func (c *Client) Put(ctx context.Context, table string, key, value []byte, force bool) error {
	return c.PutWithDetails(ctx, table, key, value, api.EntryDetails{}, force)
}

// PutWithDetails is [Client.Put] for an entry with a note or an expiry.
func (c *Client) PutWithDetails(ctx context.Context, table string, key, value []byte, details api.EntryDetails, force bool) error {
	req := entryRequest(http.MethodPut, table, key, force)
	req.query.Del("exact") // Only the agent knows whether the table folds its keys as UTF-8.
	return c.put(ctx, req, value, details)
}

// PutExact is like [Client.PutWithDetails], but writes the key as it is. Postfix usually cannot find a key with capital letters.
func (c *Client) PutExact(ctx context.Context, table string, key, value []byte, details api.EntryDetails, force bool) error {
	return c.put(ctx, entryRequest(http.MethodPut, table, key, force), value, details)
}

func (c *Client) put(ctx context.Context, req request, value []byte, details api.EntryDetails) error {
	// JSON would silently turn invalid bytes into replacement characters.
	if details.Note != nil && !utf8.ValidString(*details.Note) {
		return api.Errorf(api.BadData, "the note is not valid UTF-8")
	}
	req.document = struct {
		Value       string `json:"value"`
		ValueBase64 string `json:"value_base64,omitempty"`
		api.EntryDetails
	}{
		Value:        string(value),
		ValueBase64:  fsm.Base64IfBinary(value),
		EntryDetails: details,
	}
	return c.change(ctx, req)
}

// A MemberEdit names the recipients to add to an alias, and those to remove from it.
type MemberEdit struct {
	Add    []string `json:"add,omitempty"`
	Remove []string `json:"remove,omitempty"`
}

// EditMembers changes the recipients of one alias, and keeps the others as they are written. The error has the kind api.NotFound if
// there is no such alias. It does not fold the key, so pass the result of [dict.Fold] to reach the alias that Postfix uses.
func (c *Client) EditMembers(ctx context.Context, table string, key []byte, edit MemberEdit, force bool) error {
	// JSON would silently turn invalid bytes into replacement characters.
	for _, address := range slices.Concat(edit.Add, edit.Remove) {
		if !utf8.ValidString(address) {
			return api.Errorf(api.BadData, "an address is not valid UTF-8")
		}
	}
	req := entryRequest(http.MethodPatch, table, key, force)
	req.document = edit
	return c.change(ctx, req)
}

// Delete deletes one entry, and reports whether it existed. It does not fold the key, so pass the result of [dict.Fold] to delete the
// entry that Postfix uses.
func (c *Client) Delete(ctx context.Context, table string, key []byte, force bool) (found bool, err error) {
	return c.delete(ctx, entryRequest(http.MethodDelete, table, key, force))
}

// DeleteTemporary ends the temporary value of an entry early, and reports whether there was one. A permanent value returns.
// It does not fold the key, so pass the result of [dict.Fold] to reach the entry that Postfix uses.
func (c *Client) DeleteTemporary(ctx context.Context, table string, key []byte, force bool) (found bool, err error) {
	req := entryRequest(http.MethodDelete, table, key, force)
	req.query.Set("temporary", "true")
	return c.delete(ctx, req)
}

func (c *Client) delete(ctx context.Context, req request) (found bool, err error) {
	err = c.change(ctx, req)
	if api.HasKind(err, api.NotFound) {
		if advice := api.Classify(err).Next; advice != "" && c.Warn != nil {
			c.Warn(advice) // A relay that has not answered may have the key in its cache.
		}
		return false, nil
	}
	if err != nil {
		return false, err
	}
	return true, nil
}

// change sends a request whose reply is an api.ChangeReply.
func (c *Client) change(ctx context.Context, req request) error {
	reply, err := call[struct{ Changed bool }](ctx, c, req)
	c.lastChanged.Store(err == nil && reply.Changed)
	return err
}

// Changed reports whether the last Put, Delete or AlterTable through this client, or a variant of these, has changed anything.
func (c *Client) Changed() bool {
	return c.lastChanged.Load()
}

func entryRequest(method, table string, key []byte, force bool) request {
	query := url.Values{"exact": {""}, "force": {strconv.FormatBool(force)}}
	path := entryPath(table, key, query)
	return request{
		method: method,
		path:   path,
		query:  query,
		effect: changesTables,
	}
}

// Batch makes several changes atomically, and returns the raft index of the batch. The agent folds the keys.
func (c *Client) Batch(ctx context.Context, changes []api.BatchChange) (index uint64, err error) {
	req := request{
		method:   http.MethodPost,
		path:     apiPath("batch"),
		effect:   changesTables,
		document: api.BatchRequest{Changes: changes},
	}
	reply, err := call[api.BatchReply](ctx, c, req)
	if err != nil {
		return 0, err
	}
	return reply.Index, nil
}

// Replace atomically replaces or removes a recipient in the values of hash tables.
func (c *Client) Replace(ctx context.Context, replacement tables.Replacement) (tables.Replaced, error) {
	// JSON would silently turn invalid bytes into replacement characters.
	if !utf8.ValidString(replacement.Old) || !utf8.ValidString(replacement.New) {
		return tables.Replaced{}, api.Errorf(api.BadData, "an address is not valid UTF-8")
	}
	req := request{method: http.MethodPost, path: apiPath("replace"), isDryRun: replacement.DryRun}
	if !replacement.DryRun {
		req.effect = changesTables
	}
	req.document = replacement
	return call[tables.Replaced](ctx, c, req)
}

// Undo reverts the change of one entry at a raft index, or its newest change if index is 0. It
// returns the reverted change, and fails with the kind api.Changed if the entry was modified since.
// It does not fold the key, so pass the result of [dict.Fold] to reach the entry that Postfix uses.
func (c *Client) Undo(ctx context.Context, table string, key []byte, index uint64, force bool) (tables.Event, error) {
	return call[tables.Event](ctx, c, request{
		method: http.MethodPost,
		path:   apiPath("tables", table, "undo"),
		query: url.Values{
			"key":   {string(key)},
			"exact": {""},
			"index": {formatUint(index)},
			"force": {strconv.FormatBool(force)},
		},
		effect: changesTables,
	})
}

// UndoStep atomically reverts everything that was changed at a raft index. It fails with the kind
// api.Changed if any of the entries was modified since.
func (c *Client) UndoStep(ctx context.Context, index uint64, force bool) (tables.Undone, error) {
	return c.UndoChange(ctx, index, false, force)
}

// UndoChange is UndoStep with the choice to keep the entries that were modified since, and to revert the rest.
func (c *Client) UndoChange(ctx context.Context, index uint64, keepModified, force bool) (tables.Undone, error) {
	return call[tables.Undone](ctx, c, request{
		method: http.MethodPost,
		path:   apiPath("undo"),
		query: url.Values{
			"index":         {formatUint(index)},
			"keep_modified": {strconv.FormatBool(keepModified)},
			"force":         {strconv.FormatBool(force)},
		},
		effect: changesTables,
	})
}

// RestoreVersion replaces the content of a table with its content as of a raft index. With dryRun,
// it only counts what would change.
func (c *Client) RestoreVersion(ctx context.Context, table string, index uint64, dryRun, force bool) (tables.ImportResult, error) {
	return call[tables.ImportResult](ctx, c, request{
		method: http.MethodPost,
		path:   apiPath("tables", table, "restore"),
		query: url.Values{
			"index":   {formatUint(index)},
			"dry_run": {strconv.FormatBool(dryRun)},
			"force":   {strconv.FormatBool(force)},
		},
		effect: changesTables,
	})
}

// ChangeTable creates, configures, renames or drops a table. The command is an *fsm.Create,
// *fsm.Set, *fsm.Rename or *fsm.Drop.
func (c *Client) ChangeTable(ctx context.Context, command fsm.Body) error {
	return c.AlterTable(ctx, command, false)
}

// AlterTable is ChangeTable with the choice to force the change.
func (c *Client) AlterTable(ctx context.Context, command fsm.Body, force bool) error {
	return c.change(ctx, request{
		method: http.MethodPost,
		path:   apiPath("commands"),
		query:  url.Values{"force": {strconv.FormatBool(force)}},
		body:   fsm.EncodeCommand(&fsm.Command{Body: command}),
		effect: changesTables,
	})
}
