package apiv1

import (
	"net/http"
	"strconv"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/server/gate"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// maxMemberEdits limits the addresses of editMembers, because each one to remove takes a pass over the alias.
const maxMemberEdits = 100

// listEntries sends one page of a table as JSON, or all entries as a stream if the client accepts that.
func listEntries(r *gate.Request) error {
	prefix := []byte(r.Query("prefix"))
	r.Writer.Header().Set("Vary", "Accept")
	if negotiate(r, jsonMediaType, api.EntriesMediaType) == api.EntriesMediaType {
		return streamEntries(r, prefix)
	}

	limit, err := pageSize(r)
	if err != nil {
		return err
	}
	// The additional entry shows whether another page follows.
	page, err := r.Session.Page(r.Table, prefix, []byte(r.Query("after")), limit+1)
	if err != nil {
		return err
	}
	if len(page) > limit {
		page = page[:limit]
		linkToNextPage(r, afterEntry(page[limit-1]))
	}
	return writeResource(r, page)
}

// streamEntries sends all entries with a prefix, and their notes and expiries if the query has "annotated".
func streamEntries(r *gate.Request, prefix []byte) error {
	if r.Flag("annotated") {
		items, err := r.Session.Items(r.Table, prefix)
		if err != nil {
			return err
		}
		api.WriteItems(r.Writer, items)
		return nil
	}
	entries, err := r.Session.Entries(r.Table, prefix)
	if err != nil {
		return err
	}
	fsm.WriteChanges(r.Writer, fsm.Additions(entries))
	return nil
}

// lookUpKeys returns the values for the base64-encoded keys in the body.
func lookUpKeys(r *gate.Request) ([]api.Value, error) {
	keys, err := gate.DecodeJSON[[][]byte](r)
	if err != nil {
		return nil, err
	}
	return r.Session.Lookup(r.Context(), r.Table, keys)
}

// getEntry looks up one key. A missing key is an error, unless the query asks to explain the lookup.
func getEntry(r *gate.Request) (tables.Explanation, error) {
	lookup, err := r.Session.Get(r.Table, r.Key, r.Flag("exact"))
	if err != nil {
		return tables.Explanation{}, err
	}
	if !lookup.Found && !r.Flag("explain") {
		if err := checkKeyLength(r.Key); err != nil {
			return tables.Explanation{}, err
		}
		return tables.Explanation{}, entryNotFound(r)
	}
	etag := strconv.Quote(lookup.Tag)
	if !lookup.Found {
		etag = api.EntryETag([]byte{})
	}
	r.Writer.Header().Set("ETag", etag)
	return lookup, nil
}

// PutBody is the body of putEntry. It accepts the key fields too, so that an entry can be sent back as it was
// received, but the key in the path counts.
type PutBody struct {
	fsm.Entry

	// Value shadows Entry.Value, to tell a missing value from an empty one.
	Value *string `json:"value"`

	// These shadow the fields of Entry too; see api.EntryDetails.
	Note    *string `json:"note"`
	Expires string  `json:"expires"`

	KeepTemporary bool `json:"keep_temporary"` // see tables.Details
}

// value returns the bytes to store. ok is false if the body has no value.
func (b PutBody) value() (value []byte, ok bool) {
	if b.Value != nil {
		return fsm.ToBytes(*b.Value, b.ValueBase64), true
	}
	value = fsm.ToBytes("", b.ValueBase64)
	return value, len(value) > 0
}

func putEntry(r *gate.Request) error {
	body, err := gate.DecodeJSON[PutBody](r)
	if err != nil {
		return err
	}
	value, ok := body.value()
	if !ok {
		return api.Errorf(api.Usage, `want {"value": "..."}, or valid base64 in value_base64`)
	}
	details, err := parseDetails(r, api.EntryDetails{Note: body.Note, Expires: body.Expires})
	if err != nil {
		return err
	}
	details.KeepTemporary = body.KeepTemporary
	result, err := submitForEntry(r, &tables.WriteEntry{Table: r.Table, Key: r.FoldedKey(), Value: value, Details: details})
	if err != nil {
		return err
	}
	writeEntryReply(r, result)
	return nil
}

// MembersBody is the body of editMembers.
type MembersBody struct {
	Add    []string `json:"add"`
	Remove []string `json:"remove"`
}

func editMembers(r *gate.Request) error {
	body, err := gate.DecodeJSON[MembersBody](r)
	if err != nil {
		return err
	}
	if len(body.Add)+len(body.Remove) > maxMemberEdits {
		return api.Errorf(api.Usage, "want at most %d addresses; to change more, put the whole value", maxMemberEdits)
	}
	result, err := submitForEntry(r, &tables.EditMembers{Table: r.Table, Key: r.FoldedKey(), Add: body.Add, Remove: body.Remove})
	if err != nil {
		return err
	}
	if !result.Found {
		return entryNotFound(r)
	}
	writeEntryReply(r, result)
	return nil
}

// parseDetails resolves the expiry of an entry by the time on which the voters agree.
func parseDetails(r *gate.Request, details api.EntryDetails) (tables.Details, error) {
	if details.Expires != "" {
		if err := r.Session.WaitForTime(r.Context()); err != nil {
			return tables.Details{}, err
		}
	}
	return parseDetailsAt(details, r.Session.Now())
}

// parseDetailsAt validates the optional fields of an entry, and returns them for the write path.
func parseDetailsAt(fields api.EntryDetails, now time.Time) (tables.Details, error) {
	var details tables.Details
	if fields.Note != nil {
		details.Note = new(dict.CleanNote(*fields.Note))
	}
	if fields.Expires == "" {
		return details, nil
	}
	var err error
	details.Expires, err = dict.ParseExpiry(fields.Expires, now)
	if err != nil {
		return tables.Details{}, api.Errorf(api.Usage, "%v", err)
	}
	return details, nil
}

// deleteEntry deletes one entry, or only its temporary value. A missing entry is an error, unless a precondition has allowed for that.
func deleteEntry(r *gate.Request) error {
	details := tables.Details{OnlyTemporary: r.Flag("temporary")}
	result, err := submitForEntry(r, &tables.WriteEntry{Table: r.Table, Key: r.FoldedKey(), Details: details})
	if err != nil {
		return err
	}
	if _, isConditional := preconditionOf(r); !result.Found && !isConditional {
		return nothingToDelete(r, result.Warnings)
	}
	writeChangeReply(r, result)
	return nil
}

// nothingToDelete returns the error for a deletion that has found no entry. Its advice names the relays that could not be asked whether
// they have the key in a cache.
func nothingToDelete(r *gate.Request, warnings []api.Warning) error {
	for _, warning := range warnings {
		if warning.Kind == api.WarnUnreachable {
			return entryNotFound(r).Advise("%s", warning)
		}
	}
	return entryNotFound(r)
}

// submitForEntry submits an operation on the request's entry, subject to its If-Match and If-None-Match headers.
func submitForEntry(r *gate.Request, op tables.Operation) (service.Result, error) {
	key := r.FoldedKey()
	if err := checkKeyLength(key); err != nil {
		return service.Result{}, err
	}
	opts := writeOptions(r)
	if condition, ok := preconditionOf(r); ok {
		opts.If = tables.IfEntry(r.Table, key, func(item dict.Item) bool { return condition.holdsFor(fsm.TagOf(item)) })
	}

	result, err := r.Session.Submit(r.Context(), op, opts)
	if err != nil {
		return service.Result{}, err
	}
	r.SetWarnings(result.Warnings)
	return result, nil
}

// writeEntryReply answers a write with the new ETag of its entry.
func writeEntryReply(r *gate.Request, result service.Result) {
	if !r.Flag("dry_run") {
		r.Writer.Header().Set("ETag", strconv.Quote(result.Tag))
	}
	writeChangeReply(r, result)
}

// checkKeyLength rejects a key that is too long with the status 400. The usual 422 is about the body, and the key
// is in the path.
func checkKeyLength(key []byte) error {
	if len(key) <= dict.MaxKeyLen {
		return nil
	}
	return gate.WithStatus(dict.CheckEntry(key, nil), http.StatusBadRequest)
}

func entryNotFound(r *gate.Request) *api.Error {
	return api.Errorf(api.NotFound, "table %s has no entry for %q", r.Table, r.Key)
}

// findEntries returns one page of the entries whose key or value contains a text.
func findEntries(r *gate.Request) (tables.Found, error) {
	limit, err := pageSize(r)
	if err != nil {
		return tables.Found{}, err
	}
	found, err := r.Session.Find(r.Context(), tables.Search{
		Scope: tables.Scope{Tables: r.URL.Query()["table"]},
		Text:  r.Query("text"),
		After: r.Query("after"),
		Limit: limit,
	})
	if err != nil {
		return tables.Found{}, err
	}
	if found.Next != "" {
		linkToNextPage(r, found.Next)
	}
	return found, nil
}
