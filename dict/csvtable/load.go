package csvtable

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"

	"postraft/dict"
	"postraft/dict/budget"
)

// Load returns the content of a CSV file. Rows without an expiry are the entries. The notes and the rows with an expiry are its
// annotations. As in dict.LoadSource, the error for bad rows and conflicting keys is a *dict.SourceError.
func Load(r io.Reader, opts Options) (*dict.Source, Report, error) {
	l := &loader{
		opts:      opts,
		builder:   dict.NewSourceBuilder(opts.Memory),
		found:     &dict.Diagnostics{Lenient: opts.Lenient},
		held:      opts.Memory.NewInput(),
		temporary: map[string]entry{},
	}
	report, err := Read(opts.Memory.Reader(r, 0), opts, l.found, l.addRow)
	if err == nil {
		err = l.addHeldRows(&report)
	}
	if l.refusal != nil {
		return nil, Report{}, l.refusal
	}
	if refusal := l.builder.Finish(); refusal != nil {
		return nil, Report{}, refusal
	}
	if err != nil {
		return nil, Report{}, err
	}
	for _, skip := range report.Skipped {
		l.builder.MayBeEmpty = l.builder.MayBeEmpty || skip.Reason == skipHeader || skip.Reason == skipComment
	}

	badRows := countErrors(l.found)
	source := l.builder.Build(l.found)
	l.hasConflicts = l.hasConflicts || countErrors(l.found) > badRows
	report.Warnings, err = l.found.Result()
	if err != nil && l.hasConflicts && l.hasAddresses {
		return nil, report, &conflictError{badRows: err}
	}
	if err != nil {
		return nil, report, err
	}
	if source.Len() == 0 && len(source.Annotations()) == 0 && len(report.Warnings) > 0 {
		first := report.Warnings[0]
		return nil, Report{}, formatError(first.Line, "no row of the CSV file is usable: "+first.Text,
			remedy("columns", "KEY,VALUE", "to select other columns"))
	}
	return source, report, nil
}

func countErrors(found *dict.Diagnostics) int {
	_, err := found.Result()
	if badRows, ok := errors.AsType[*dict.SourceError](err); ok {
		return badRows.Count
	}
	return 0
}

// A conflictError reports keys with several values, which may be the members of groups. It is both a *dict.SourceError, and a
// *dict.FormatError with the option that joins them.
type conflictError struct {
	badRows error
}

func (e *conflictError) Error() string {
	return e.badRows.Error()
}

func (e *conflictError) Unwrap() []error {
	join := remedy("duplicates", string(JoinDuplicates), "if each row has one member of a group; otherwise correct these rows")
	return []error{e.badRows, formatError(0, e.Error(), join)}
}

// A loader sorts rows into entries and annotations.
type loader struct {
	opts    Options
	builder *dict.SourceBuilder
	found   *dict.Diagnostics

	// These cannot be stored before the end of the file: the last date may decide how to read the first, and the last row may add
	// a member to any group.
	datedRows []Row
	groups    groups
	held      budget.Input // their memory
	refusal   error        // of the memory budget

	temporary    map[string]entry // the first temporary entry of each key
	hasAddresses bool             // some value has a mail address
	hasConflicts bool             // some key has two values
}

func (l *loader) addRow(row Row) {
	row.Note = dict.CleanNote(row.Note)
	if err := dict.CheckNote(row.Note); err != nil {
		l.found.Warn(row.Line, "%v", err)
		return
	}
	l.hasAddresses = l.hasAddresses || bytes.IndexByte(row.Value, '@') >= 0

	if row.Expires == "" || strings.EqualFold(row.Expires, "never") {
		l.add(entry{line: row.Line, key: row.Key, value: row.Value, note: row.Note})
		return
	}
	if l.reserve(len(row.Key) + len(row.Value) + len(row.Note) + len(row.Expires)) {
		row.Key = bytes.Clone(row.Key)
		row.Value = bytes.Clone(row.Value)
		l.datedRows = append(l.datedRows, row)
	}
}

// reserve reports whether the memory budget has room to hold a row with that many bytes of text.
func (l *loader) reserve(size int) bool {
	const overhead = 128
	if l.refusal == nil {
		l.refusal = l.held.Add(size + overhead)
	}
	return l.refusal == nil
}

// addHeldRows stores the rows with an expiry and the groups.
func (l *loader) addHeldRows(report *Report) error {
	order, err := decideOrder(l.datedRows, l.opts.Dates)
	if err != nil {
		return err
	}
	now := sync.OnceValue(l.opts.now)
	for _, row := range l.datedRows {
		expires, err := parseExpiry(row.Expires, order, now())
		_, durationErr := dict.ParseDuration(row.Expires)
		switch {
		case l.opts.NoDurations && durationErr == nil:
			l.found.Warn(row.Line, "the expiry %.40q would start again with each run; write a date such as 2030-01-31", row.Expires)
		case errors.Is(err, dict.ErrExpired):
			report.skip(row.Line, skipExpired)
		case err != nil:
			l.found.Warn(row.Line, "%v", err)
		default:
			l.add(entry{line: row.Line, key: row.Key, value: row.Value, note: row.Note, expires: expires})
		}
	}
	for _, group := range l.groups.entries {
		l.store(group)
	}
	report.TemporaryDigest = l.temporaryDigest()
	return nil
}

func (l *loader) temporaryDigest() []byte {
	if len(l.datedRows) == 0 {
		return nil
	}
	digest := sha256.New()
	fmt.Fprintf(digest, "%s%s", l.opts.Dates, l.opts.Duplicates)
	for _, row := range l.datedRows {
		fmt.Fprintf(digest, "%q %q %q %q\n", row.Key, row.Value, row.Note, row.Expires)
	}
	return digest.Sum(nil)
}

func (l *loader) add(e entry) {
	if l.opts.Duplicates != JoinDuplicates {
		l.store(e)
		return
	}
	if !l.reserve(2*len(e.key) + 2*len(e.value) + len(e.note)) {
		return
	}
	if err := l.groups.add(e); err != nil {
		reportRow(l.found, e.line, err)
	}
}

func (l *loader) store(e entry) {
	if e.expires.IsZero() {
		l.builder.Add(e.line, e.key, e.value)
		if e.note != "" {
			l.builder.Annotate(dict.Annotation{Key: e.key, Note: e.note})
		}
		return
	}

	first, isRepeated := l.temporary[string(e.key)]
	switch {
	case !isRepeated:
		l.temporary[string(e.key)] = e
		l.builder.Annotate(dict.Annotation{Key: e.key, Note: e.note, Value: e.value, Expires: e.expires})
	case !bytes.Equal(first.value, e.value):
		l.hasConflicts = true
		l.found.Warn(e.line, "key %.60q has a different temporary value on line %d", e.key, first.line)
	}
}
