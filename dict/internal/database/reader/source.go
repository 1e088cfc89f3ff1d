package reader

// A source is a table whose entries can all be listed with one query, such as SELECT address, goto FROM alias. Reading it has two steps.
// readSource runs within the snapshot, which is the transaction that shows all tables of a database at one moment, and holds locks on them.
// completeSource does the rest afterwards.
//
// The driver supplies keys and raw values. The settings that all kinds of table have are applied here, as Postfix applies them to a lookup:
//
//	domain           keys in other domains are left out
//	result_format    formats each value
//	expansion_limit  causes a notice if a key has more values

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"postraft/dict"
	"postraft/dict/internal/database/conn"
	"postraft/dict/internal/database/settings"
)

// A dump takes the rows of one source. It implements conn.Sink.
type dump struct {
	table     *Table
	format    settings.Format
	domains   *settings.Domains
	expansion *settings.Limit

	store        func(key, value []byte) error // valid only while the driver runs
	entries      *dict.Source                  // the keys and values that have been stored, once the driver has finished
	replacements map[string][]byte             // the values from Replace, by folded key
}

// readSource runs the query of a source. completeSource turns the result into its outcome.
func (a *attempt) readSource(ctx context.Context, t *task) error {
	start := time.Now()
	work := t.work(a.connection)
	err := a.dumpWith(ctx, t, work)
	if repeat, ok := errors.AsType[*conn.RepeatError](err); ok {
		work.File = repeat.File // The driver asks for other settings, such as another encoding.
		err = a.dumpWith(ctx, t, work)
	}
	if err != nil {
		return err
	}

	summary := contentHistory{rows: t.dump.entries.Len(), readTime: time.Since(start)}
	// Only fallback copies need the checksum: a change of a source may tell them that their own answers have changed.
	hasCopies := len(a.copies) > 0 || len(a.history.copies) > 0
	if hasCopies {
		summary.checksum = checksumOf(t.dump.entries)
	}
	hasShrunk := a.history.record(a.history.sources, t.Name, summary)
	if hasShrunk {
		a.hasShrunk = true
	}
	return nil
}

// dumpWith runs the query with the settings in work, and sets t.dump.
func (a *attempt) dumpWith(ctx context.Context, t *task, work conn.Work) error {
	domains, err := settings.ParseDomains(t.File)
	if err != nil {
		t.Notes.Notice("domain has no effect: %v", err)
	}
	d := &dump{
		table:        &t.Table,
		format:       t.Format(),
		domains:      domains,
		expansion:    settings.NewLimit(t.File, "expansion_limit", t.Notes),
		replacements: map[string][]byte{},
	}
	t.Rows.Store(0)
	d.entries, err = dict.LoadRowsWithin(t.Memory, func(store func(key, value []byte) error) error {
		d.store = store
		return a.query(ctx, func(ctx context.Context) error {
			return a.connection.Table(work).Dump(ctx, d)
		})
	})
	if err != nil {
		return err
	}
	t.dump = d
	return nil
}

// completeSource sets the outcome of a source that has been read. It may run postmap(1), which must not prolong the locks.
func (a *attempt) completeSource(ctx context.Context, t *task) {
	entries, err := t.dump.finalEntries(ctx, a.request.Find)
	if err != nil {
		t.outcome = Outcome{Err: err}
		return
	}
	t.dump = nil
	aboutAnswers := t.Notes.Notices()
	aboutConnection := a.connection.LoginNotes.Notices()
	t.outcome.Reading = &Reading{
		Content:    entries,
		Host:       a.connection.Address(),
		Notices:    slices.Concat(aboutAnswers, aboutConnection),
		Deviations: aboutAnswers,
		Remarks:    t.Notes.Remarks(),
	}
}

// Wants implements conn.Sink.
func (d *dump) Wants(key []byte) bool {
	return d.domains.MayAllow(key)
}

// Add implements conn.Sink.
func (d *dump) Add(key, value []byte) error {
	d.table.Rows.Add(1)
	value, err := d.formatValue(key, value)
	if err != nil {
		return err
	}
	if len(value) > 0 {
		d.expansion.Count(key)
	}
	// An empty row is passed on too, so that errors have the right row number.
	return d.store(key, value)
}

// Replace implements conn.Sink.
func (d *dump) Replace(key string, values [][]byte) error {
	var formatted [][]byte
	for _, value := range values {
		value, err := d.formatValue([]byte(key), value)
		if err != nil {
			return err
		}
		if len(value) > 0 {
			formatted = append(formatted, value)
		}
	}
	if len(formatted) == 0 {
		return nil
	}
	d.replacements[key] = bytes.Join(formatted, []byte(","))
	return d.table.Memory.Check(int64(len(d.replacements[key])))
}

// formatValue applies result_format. The result is empty if Postfix would not return the value for this key.
func (d *dump) formatValue(key, value []byte) ([]byte, error) {
	if len(key) == 0 || len(value) == 0 || !d.Wants(key) {
		return nil, nil
	}
	if d.format == settings.Unformatted {
		return value, nil
	}
	// Postfix folds the key before it queries the server.
	return d.format.Apply(string(dict.Fold(key)), string(value))
}

// finalEntries applies what is known only after the last row: the replacements, and the tables in the setting "domain".
func (d *dump) finalEntries(ctx context.Context, find settings.Finder) (*dict.Source, error) {
	filtersDomains := d.domains.HasTables()
	if filtersDomains {
		if err := d.domains.Resolve(ctx, find, domainsOf(d.entries)); err != nil {
			d.table.Notes.Notice("domain has no effect: %v", err)
			filtersDomains = false
		}
	}
	if !filtersDomains && len(d.replacements) == 0 {
		return d.entries, nil
	}

	return dict.LoadRowsWithin(d.table.Memory, func(store func(key, value []byte) error) error {
		for key, value := range d.entries.All() {
			if filtersDomains && !d.domains.Allows(key) {
				continue
			}
			if replacement, ok := d.replacements[string(key)]; ok {
				value = replacement
			}
			if err := store(key, value); err != nil {
				return err
			}
		}
		return nil
	})
}

// domainsOf returns the distinct domains of the keys that are addresses.
func domainsOf(entries dict.Content) []string {
	domains := map[string]bool{}
	for key := range entries.All() {
		if at := bytes.LastIndexByte(key, '@'); at > 0 && !domains[string(key[at+1:])] {
			domains[string(key[at+1:])] = true
		}
	}
	return slices.Collect(maps.Keys(domains))
}

// checksumOf returns a checksum of some entries. It ignores the order of the values of a key, which some servers vary.
func checksumOf(entries dict.Content) uint64 {
	var sum uint64
	for key, values := range entries.All() {
		factor := xxh3.Hash(key) | 1 // An odd factor loses no bit of the value's hash.
		for value := range bytes.SplitSeq(values, []byte(",")) {
			sum += factor * xxh3.Hash(value)
		}
	}
	return sum
}
