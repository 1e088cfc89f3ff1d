package csvtable

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"strings"
	"sync"
	"time"

	"postraft/dict"
)

// Load returns the content of a CSV file. Rows without an expiry are the entries. The notes and the rows with an expiry are its
// annotations. As in dict.LoadSource, the error for bad rows and conflicting keys is a *dict.SourceError.
func Load(r io.Reader, opts Options) (*dict.Source, Report, error) {
	l := &loader{
		builder:       dict.NewSourceBuilder(opts.Memory),
		found:         &dict.Diagnostics{Lenient: opts.Lenient},
		now:           sync.OnceValue(opts.now),
		temporaryRows: map[string]temporaryRow{},
	}
	report, err := Read(opts.Memory.Reader(r, 0), opts, l.found, l.add)
	if refusal := l.builder.Finish(); refusal != nil {
		return nil, Report{}, refusal
	}
	if err != nil {
		return nil, Report{}, err
	}
	if l.temporaryHash != nil {
		report.TemporaryDigest = l.temporaryHash.Sum(nil)
	}
	if l.expired.Count > 0 {
		report.Skipped = append(report.Skipped, l.expired)
	}
	for _, skip := range report.Skipped {
		l.builder.MayBeEmpty = l.builder.MayBeEmpty || skip.Reason == skipHeader || skip.Reason == skipComment
	}

	source := l.builder.Build(l.found)
	report.Warnings, err = l.found.Result()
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

// A loader sorts rows into entries and annotations.
type loader struct {
	builder *dict.SourceBuilder
	found   *dict.Diagnostics
	now     func() time.Time // what durations count from

	temporaryRows map[string]temporaryRow // the first one of each key
	temporaryHash hash.Hash               // see Report.TemporaryDigest
	expired       Skip
}

// A temporaryRow is what a repetition of a row with an expiry must agree with.
type temporaryRow struct {
	line  int
	value string
}

func (l *loader) add(row Row) {
	note := dict.CleanNote(row.Note)
	if err := dict.CheckNote(note); err != nil {
		l.found.Warn(row.Line, "%v", err)
		return
	}
	if row.Expires != "" && !strings.EqualFold(row.Expires, "never") {
		l.addTemporary(row, note)
		return
	}
	l.builder.Add(row.Line, row.Key, row.Value)
	if note != "" {
		l.builder.Annotate(dict.Annotation{Key: row.Key, Note: note})
	}
}

func (l *loader) addTemporary(row Row, note string) {
	if l.temporaryHash == nil {
		l.temporaryHash = sha256.New()
	}
	fmt.Fprintf(l.temporaryHash, "%q %q %q %q\n", row.Key, row.Value, note, row.Expires)

	expires, err := dict.ParseExpiry(row.Expires, l.now())
	first, isRepeated := l.temporaryRows[string(row.Key)]
	switch {
	case errors.Is(err, dict.ErrExpired):
		l.expired.Reason = "expired"
		l.expired.add(row.Line)
	case err != nil:
		l.found.Warn(row.Line, "%v", err)
	case !isRepeated:
		l.temporaryRows[string(row.Key)] = temporaryRow{line: row.Line, value: string(row.Value)}
		l.builder.Annotate(dict.Annotation{Key: row.Key, Note: note, Value: row.Value, Expires: expires})
	case first.value != string(row.Value):
		l.found.Warn(row.Line, "key %.60q has a different temporary value on line %d", row.Key, first.line)
	}
}
