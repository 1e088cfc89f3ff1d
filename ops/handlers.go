package ops

import (
	"bytes"
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"postraft/cluster"
	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/ops/keyring"
	"postraft/ops/tables"
)

//go:embed openapi.json
var openAPI []byte

// entriesType is the media type of an entry stream.
const entriesType = "application/vnd.postraft.entries"

// visible returns the tables that the caller may read, with the figures of the caller's entries.
func (c *call) visible(all []fsm.TableInfo) []fsm.TableInfo {
	list := slices.DeleteFunc(slices.Clone(all), func(t fsm.TableInfo) bool { return !c.token.sees(t.Name) })
	if c.token.hasDomains() {
		for i, t := range list {
			list[i] = c.node.PartInfo(c.node.FSM().State(), t)
		}
	}
	return list
}

// visibleStatus returns the status without what the caller may not know of other tables.
func (s *Server) visibleStatus(c *call) Status {
	status := s.Status()
	status.Tables = c.visible(status.Tables)
	return c.hideDetails(status)
}

// hideDetails takes out of a status what may name keys or values that the caller may not read. It leaves Tables as they are.
func (c *call) hideDetails(status Status) Status {
	if c.token != nil && len(c.token.Tables)+len(c.token.Domains) > 0 {
		status.Aliases, status.Mirrors, status.Warnings = []Alias{}, []MirrorState{}, slices.Clone(status.Warnings)
		for i, text := range status.Warnings {
			status.Warnings[i], _, _ = strings.Cut(text, ", since ") // the reason may have keys and values
		}
	}
	return status
}

func (s *Server) listTables(c *call) (any, error) {
	list, err := c.node.Tables(c.Context())
	return c.visible(list), err
}

// getTable describes a table, or sends its source text to a client that accepts text.
func (s *Server) getTable(c *call) (any, error) {
	state, err := c.node.State()
	if err != nil {
		return nil, err
	}
	list := state.Tables()
	i := slices.IndexFunc(list, func(t fsm.TableInfo) bool { return t.Name == c.table })
	if i < 0 {
		return nil, Errorf(NotFound, "there is no table %s", c.table).Advise("list the tables with: postraft table list")
	}
	info := c.node.PartInfo(state, list[i])
	c.w.Header().Set("ETag", strconv.Quote(info.Digest))
	if !strings.HasPrefix(c.Header.Get("Accept"), "text/plain") {
		return info, nil
	}
	c.w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	t, _ := state.Table(c.table)
	if t.Settings.NoUTF8 {
		c.w.Header().Set("Content-Type", "text/plain")
	}
	tables.WriteText(c.w, c.node.Part(c.table, t)) // an error means that the client has disconnected
	return written{}, nil
}

// importTable makes a table equal to the entry stream or the source text in the body.
func (s *Server) importTable(c *call) (any, error) {
	opts := c.importOptions()
	ctx, entries := c.entries()
	if err := cmp.Or(s.Sources.CheckWrite(c.table, opts.Force || opts.DryRun), c.node.Barrier(ctx)); err != nil {
		return nil, err
	}
	if c.Header.Get("Content-Type") != entriesType {
		typ, format := dict.SourceOptions{NoUTF8: opts.TakesBytes(c.node.SettingsOf(c.table))}.ForType(opts.Type)
		opts.Type = c.node.TypeOf(c.table, typ)
		content, _, err := pattern.Load(c.Body, opts.Type, format)
		if err != nil {
			return nil, Errorf(BadData, "%v", err).Advise("nothing was changed; correct the text")
		}
		entries, opts.MayBeEmpty = content.All(), !content.IsBlank()
	}
	result, err := c.node.Import(ctx, c.table, opts, entries)
	logImport(s.Logger, c.table, opts, result, err)
	if err == nil {
		c.setTableETag(result.Version)
	}
	return result, err
}

// importOptions returns the options in the query, see importQuery. A client can only choose among the ways of imports. With
// WayProxywrite, the history would hide the change. With WayRename, it would not count the memory of the former version.
func (c *call) importOptions() tables.ImportOptions {
	way, _ := strconv.ParseUint(c.query("way"), 10, 8)
	return tables.ImportOptions{Type: c.query("type"), Merge: c.flag("merge"), Accept: c.condition(),
		DryRun: c.flag("dry_run"), Force: c.flag("force"), MayBeEmpty: c.flag("may_be_empty"), Digest: c.query("digest"),
		NoUTF8: c.flag("no_utf8"), UTF8: c.flag("utf8"), Way: min(max(fsm.Way(way), fsm.WayImport), fsm.WayWatchFile)}
}

// logImport logs an import that changed the table or was refused.
func logImport(log *slog.Logger, table string, opts tables.ImportOptions, r tables.ImportResult, err error) {
	log = log.With("table", table, "way", cmp.Or(opts.Way, fsm.WayImport).String())
	switch {
	case err != nil:
		if kind := Classify(err).Kind; kind == BadData || kind == Refused {
			log.Warn("import refused", "err", err)
		}
	case !opts.DryRun && r.Added+r.Changed+r.Removed > 0:
		log.Info("table imported", "added", r.Added, "changed", r.Changed, "removed", r.Removed,
			"entries", r.Added+r.Changed+r.Unchanged)
	}
}

// diff sends the changes that an import of the entry stream in the body would make.
func (s *Server) diff(c *call) (any, error) {
	ctx, entries := c.entries()
	changes, err := c.node.Diff(ctx, c.table, entries)
	if err != nil {
		return nil, err
	}
	fsm.WriteChanges(c.w, changes) // an error means that the client has disconnected
	return written{}, nil
}

// entries returns the entries in the stream. If the stream ends too early or has a bad entry, the context ends before the
// iterator does, so that the caller can tell that entries are missing.
func (c *call) entries() (context.Context, iter.Seq2[[]byte, []byte]) {
	ctx, cancel := context.WithCancelCause(c.Context())
	return ctx, func(yield func(key, value []byte) bool) {
		errEnough := errors.New("enough")
		err := fsm.ReadChanges(c.Body, func(change fsm.Change) error {
			if err := dict.CheckEntry(change.Key, change.New); err != nil {
				return err
			}
			if ctx.Err() != nil || !yield(change.Key, change.New) {
				return errEnough
			}
			return nil
		})
		if err != nil && err != errEnough {
			cancel(err)
		}
	}
}

// maxPage is how many entries a page has at most.
const maxPage = 1000

// listEntries sends an entry stream, or a page of entries in JSON.
func (s *Server) listEntries(c *call) (any, error) {
	prefix := []byte(c.query("prefix"))
	if c.Header.Get("Accept") == entriesType {
		entries, err := c.node.Entries(c.table, prefix)
		if err != nil {
			return nil, err
		}
		fsm.WriteChanges(c.w, fsm.Additions(entries)) // an error means that the client has disconnected
		return written{}, nil
	}
	limit, err := strconv.Atoi(cmp.Or(c.query("limit"), "100"))
	if err != nil || limit < 1 {
		return nil, Errorf(Usage, "limit: want a number from 1 to %d", maxPage)
	}
	return c.node.Page(c.table, prefix, []byte(c.query("after")), min(limit, maxPage))
}

// Value is the result of a lookup.
type Value struct {
	Found bool   `json:"found"`
	Value []byte `json:"value"`
}

// lookup returns the values of many keys.
func (s *Server) lookup(c *call) (any, error) {
	var keys [][]byte
	if err := c.decode(&keys); err != nil {
		return nil, err
	}
	c.key = []byte{}
	table, values := c.node.Table(c.table, fsm.WayUnknown), make([]Value, len(keys))
	for i, key := range keys {
		if c.Context().Err() != nil {
			return nil, context.Cause(c.Context())
		}
		err := c.token.checkKey(c.table, key)
		if err != nil {
			return nil, err
		}
		if values[i].Value, values[i].Found, err = table.Lookup(key); err != nil {
			return nil, fmt.Errorf("table %s: %w", c.table, err)
		}
	}
	return values, nil
}

// get looks up a key. With the parameter explain, it also answers if there is none.
func (s *Server) get(c *call) (any, error) {
	e, err := c.node.Explain(c.table, c.key, c.flag("exact"))
	if err != nil {
		return nil, err
	}
	if !e.Found && !c.flag("explain") {
		return nil, cmp.Or(checkKeyLength(c.key), c.noEntry())
	}
	c.w.Header().Set("ETag", etag([]byte(e.Value)))
	return e, nil
}

// put writes an entry, whose value is in the body.
func (s *Server) put(c *call) (any, error) {
	var e struct {
		fsm.Entry
		Value *string `json:"value"`
	}
	if err := c.decode(&e); err != nil {
		return nil, err
	}
	value := fsm.ToBytes(*cmp.Or(e.Value, new(string)), e.ValueBase64)
	if e.Value == nil && len(value) == 0 {
		return nil, Errorf(Usage, `want {"value": "..."}, or valid base64 in value_base64`)
	}
	if err := s.changeEntry(c, value); err != nil {
		return nil, err
	}
	c.w.Header().Set("ETag", etag(value))
	return nil, nil
}

func (s *Server) delete(c *call) (any, error) { return nil, s.changeEntry(c, nil) }

func (c *call) noEntry() error {
	return Errorf(NotFound, "table %s has no entry for %q", c.table, c.key)
}

func checkKeyLength(key []byte) error {
	if len(key) > dict.MaxKeyLen {
		return Classify(dict.CheckEntry(key, nil)).withStatus(http.StatusBadRequest)
	}
	return nil
}

// changeEntry updates an entry, or deletes it if value is nil, if it is what the headers If-Match and If-None-Match say.
func (s *Server) changeEntry(c *call, value []byte) error {
	if err := s.Sources.CheckWrite(c.table, c.flag("force")); err != nil {
		return err
	}
	c.warn(s.watchedWarnings(c.table))
	key := c.foldedKey()
	if err := cmp.Or(c.token.checkKey(c.table, key), checkKeyLength(key), dict.CheckEntry(key, value)); err != nil {
		return err
	}
	if value != nil {
		if err := dict.CheckUseful(key, value); err != nil {
			return err
		}
	}
	table := c.node.Table(c.table, fsm.WayCommand)
	switch accept := c.condition(); {
	case accept != nil:
		return table.ChangeIf(c.Context(), key, value, func(now []byte) bool { return accept(etag(now)) })
	case value != nil:
		return table.Update(c.Context(), key, value)
	}
	found, err := table.Delete(c.Context(), key)
	if err == nil && !found {
		err = c.noEntry()
	}
	return err
}

// A watchLine is one line of the reply to a watch. It has one of the fields.
type watchLine struct {
	Event *tables.Event `json:"event,omitempty"`
	At    uint64        `json:"at,omitempty"`    // all changes up to this index were sent
	Error *Error        `json:"error,omitempty"` // why the watch ends
}

// watch sends the changes of a table, until the client disconnects or the server shuts down.
func (s *Server) watch(c *call) (any, error) {
	var from *uint64
	if index, err := strconv.ParseUint(c.query("from"), 10, 64); err == nil {
		from = &index
	}
	ctx, cancel := context.WithCancelCause(c.Context())
	defer cancel(nil)
	defer context.AfterFunc(s.running, func() { cancel(Errorf(Retry, "the agent is stopping")) })()
	sent := false
	out := json.NewEncoder(c.w)
	send := func(line watchLine) error {
		if _, err := s.findToken(c.Request); err != nil && c.token != nil && line.Error == nil {
			return err // it was revoked meanwhile, or has expired
		}
		sent = true
		if err := out.Encode(line); err != nil {
			return err
		}
		return http.NewResponseController(c.w).Flush()
	}
	err := c.node.Watch(ctx, c.table, from, func(e tables.Event) error { return send(watchLine{Event: &e}) },
		func(at uint64) error { return send(watchLine{At: at}) })
	if !sent {
		return nil, err
	}
	send(watchLine{Error: Classify(err)}) // the client may have disconnected
	return written{}, nil
}

// changeTable applies a command of package fsm that changes a table as a whole.
func (s *Server) changeTable(c *call) (any, error) {
	command, err := fsm.DecodeCommand(bytes.Clone(c.body))
	if err != nil {
		return nil, Errorf(BadData, "%v", err)
	}
	return nil, s.Node.ChangeTable(c.Context(), command.Body)
}

func (s *Server) join(c *call) (any, error) {
	err := s.Node.Join(c.Context(), c.URL.Query()["address"])
	if err == nil || errors.Is(err, cluster.ErrRefused) {
		return nil, err
	}
	return nil, Errorf(Retry, "%v", err).Advise("check the address, and that both nodes have the same secret")
}

// keyring makes all members do something with their secrets. It returns the secrets that each has then. Secrets are identified by
// fingerprints, and are never sent.
func (s *Server) keyring(c *call) (any, error) {
	return keyring.Order(c.Context(), s.Node.Node, c.query("do"), c.query("fingerprint")), nil
}

func (s *Server) saveSnapshot(c *call) (any, error) {
	return written{}, s.Node.SaveSnapshot(c.Context(), c.w)
}
