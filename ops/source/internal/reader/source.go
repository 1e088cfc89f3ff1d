package reader

// Reading a source has two steps. readSource runs within the snapshot, which holds locks on its tables. completeSource does the rest
// afterwards.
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
	"postraft/dict/mailaddr"
	"postraft/ops/source/internal/conn"
	"postraft/ops/source/internal/tablecf"
)

// A sourceSink takes the rows of one source. It implements conn.Sink.
type sourceSink struct {
	table     *Table
	format    tablecf.Format
	domains   *tablecf.Domains
	expansion *tablecf.Limit

	store        func(key, value []byte) error // valid only while the driver runs
	entries      *dict.Source                  // the keys and values that have been stored, once the driver has finished
	replacements map[string][]byte             // the values that replace the stored ones, by folded key; an empty one deletes its key
	spellings    map[string]string             // the keys that some row spells with capitals, by folded key; see capitals.go
	unfoldedKeys map[string][]string           // the keys such as groß@ with which Postfix may query the server, by folded key (gross@)
	folded       []byte                        // the buffer of NoteSpelling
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

	summary := contentHistory{rows: t.sink.entries.Len(), readTime: time.Since(start)}
	// Only fallback copies need the checksum: a change of a source may tell them that their own answers have changed.
	hasCopies := len(a.copies) > 0 || len(a.history.copies) > 0
	if hasCopies {
		summary.checksum = checksumOf(t.sink.entries)
	}
	a.recordReading(a.history.sources, t.Name, summary)
	return nil
}

// dumpWith runs the query with the settings in work, and sets t.sink.
func (a *attempt) dumpWith(ctx context.Context, t *task, work conn.Work) error {
	domains, err := tablecf.ParseDomains(t.File)
	if err != nil {
		t.Notes.Notice("domain has no effect: %v", err)
	}
	s := &sourceSink{
		table:        &t.Table,
		format:       t.Format(),
		domains:      domains,
		expansion:    tablecf.NewLimit(t.File, "expansion_limit", t.Notes),
		replacements: map[string][]byte{},
		spellings:    map[string]string{},
		unfoldedKeys: map[string][]string{},
	}
	t.Rows.Store(0)
	s.entries, err = dict.LoadRowsWithin(t.Memory, func(store func(key, value []byte) error) error {
		s.store = store
		return a.query(ctx, func(ctx context.Context) error {
			return a.connection.Table(work).Dump(ctx, s)
		})
	})
	if err != nil {
		return err
	}
	t.sink = s
	return nil
}

// completeSource sets the outcome of a source that has been read. It may run postmap(1), which must not prolong the locks.
func (a *attempt) completeSource(ctx context.Context, t *task) {
	entries, err := t.sink.finalEntries(ctx, a.request.Find)
	if err != nil {
		t.outcome = Outcome{Err: err}
		return
	}
	t.sink = nil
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
func (s *sourceSink) Wants(key []byte) bool {
	return s.domains.MayAllow(key)
}

// Add implements conn.Sink.
func (s *sourceSink) Add(key, value []byte) error {
	s.table.Rows.Add(1)
	value, err := s.formatValue(key, value)
	if err != nil {
		return err
	}
	if len(value) > 0 {
		s.expansion.Count(key)
		s.NoteSpelling(key)
	}
	// An empty row is passed on too, so that errors have the right row number.
	return s.store(key, value)
}

// NoteSpelling implements conn.Sink.
func (s *sourceSink) NoteSpelling(key []byte) {
	if !s.table.ReplacesLookup {
		return
	}
	s.folded = dict.AppendFold(s.folded[:0], key)
	if bytes.Equal(key, s.folded) {
		return
	}
	folded := string(s.folded)
	queried := s.queriedKey(key)
	if queried != string(key) {
		s.spellings[folded] = string(key)
	}
	if queried != folded && !slices.Contains(s.unfoldedKeys[folded], queried) {
		s.unfoldedKeys[folded] = append(s.unfoldedKeys[folded], queried)
	}
}

// queriedKey folds a key as Postfix does before it queries the server.
func (s *sourceSink) queriedKey(key []byte) string {
	return string(dict.AppendFoldAs(nil, key, s.table.MayFoldOnlyASCII))
}

// Replace implements conn.Sink. The LDAP driver calls it for a key that several entries share, once it has learned in which order Postfix
// gets their values. The rows have been stored by then, so finalEntries applies the replacements.
func (s *sourceSink) Replace(key string, values [][]byte) error {
	formatted, err := s.formatValues(key, values)
	if err != nil || len(formatted) == 0 {
		return err
	}
	s.replacements[key] = formatted
	return s.table.Memory.Check(int64(len(formatted)))
}

// formatValues returns the answer that Postfix makes of the raw values of a key.
func (s *sourceSink) formatValues(key string, values [][]byte) ([]byte, error) {
	var formatted [][]byte
	for _, value := range values {
		value, err := s.formatValue([]byte(key), value)
		if err != nil {
			return nil, err
		}
		if len(value) > 0 {
			formatted = append(formatted, value)
		}
	}
	return bytes.Join(formatted, []byte(",")), nil
}

// formatValue applies result_format. The result is empty if Postfix would not return the value for this key.
func (s *sourceSink) formatValue(key, value []byte) ([]byte, error) {
	if len(key) == 0 || len(value) == 0 || !s.Wants(key) {
		return nil, nil
	}
	if s.format == tablecf.Unformatted {
		return value, nil
	}
	return s.format.Apply(s.queriedKey(key), string(value))
}

// finalEntries applies what is known only after the last row: the replacements, and the tables in the setting "domain".
func (s *sourceSink) finalEntries(ctx context.Context, find tablecf.Finder) (*dict.Source, error) {
	filtersDomains := s.domains.HasTables()
	if filtersDomains {
		if err := s.domains.Resolve(ctx, find, domainsOf(s.entries)); err != nil {
			s.table.Notes.Notice("domain has no effect: %v", err)
			filtersDomains = false
		}
	}
	if !filtersDomains && len(s.replacements) == 0 {
		return s.entries, nil
	}

	return dict.LoadRowsWithin(s.table.Memory, func(store func(key, value []byte) error) error {
		for key, value := range s.entries.All() {
			if filtersDomains && !s.domains.Allows(key) {
				continue
			}
			if replacement, ok := s.replacements[string(key)]; ok {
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
		if user, domain, hasAt := mailaddr.Cut(key); hasAt && len(user) > 0 && !domains[string(domain)] {
			domains[string(domain)] = true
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
