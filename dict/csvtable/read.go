package csvtable

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"slices"

	"postraft/dict"
	"postraft/dict/internal/charset"
)

// A Row is an entry with its metadata.
type Row struct {
	Line    int // where the row starts; Write ignores it
	Key     []byte
	Value   []byte
	Note    string // empty if there is none
	Expires string // as it is written in the file, without validation; empty if there is none
}

// Read calls emit for each entry of a CSV file, in the order of the file. The key is folded, and the entry passes
// dict.CheckEntry. Key and Value are valid only during the call. Read does not look for duplicate keys.
//
// Bad rows are reported to found. The error is one that ends the reading: an error of r, or a *dict.FormatError.
func Read(r io.Reader, opts Options, found *dict.Diagnostics, emit func(Row)) (Report, error) {
	text, err := charset.Decode(r, opts.Encoding)
	if err != nil {
		return Report{}, err
	}
	start, r, err := charset.Peek(text, maxSampleSize)
	if err != nil {
		return Report{}, err
	}
	layout, err := inferLayout(start, opts)
	if err != nil {
		return Report{}, explainNULs(start, err)
	}

	rows := &rowReader{
		opts:       opts,
		layout:     layout,
		unread:     newUnreadTracker(layout),
		found:      found,
		emit:       emit,
		needsASCII: text.WasUTF16 && layout.holdsAddresses(layout.columns[keyField]),
	}
	records := newScanner(r, layout.separator)
	for {
		rec, err := records.next()
		if err == io.EOF {
			return rows.finish()
		}
		if err != nil {
			return Report{}, err
		}
		if err := rows.read(rec); err != nil {
			return Report{}, err
		}
	}
}

type rowReader struct {
	opts   Options
	layout *layout
	unread *unreadTracker
	found  *dict.Diagnostics
	emit   func(Row)

	// needsASCII says that a row without any ASCII character is garbled; see errMixedEncodings.
	needsASCII bool

	report  Report
	hasKeys bool // some row has had a key, valid or not

	// These belong to the current record, and are kept for their memory.
	keys   [][]byte
	folded []byte // holds the keys that were folded
	values [][]byte
}

func (r *rowReader) finish() (Report, error) {
	// A column that is empty in every row is the wrong one, or the export has failed to fill it.
	lacksAddress := func(skip Skip) bool { return skip.Reason == skipNoAddress }
	if !r.hasKeys && slices.ContainsFunc(r.report.Skipped, lacksAddress) {
		cause := "no row of the CSV file has a key in " + r.layout.describeColumn(r.layout.columns[keyField].first())
		return Report{}, formatError(0, cause, remedy("columns", "KEY,VALUE", "to select other columns"))
	}
	r.report.Columns = r.layout.describe(len(r.unread.contents))
	r.report.Unread = r.unread.describe()
	r.report.HasDefaultValue = r.opts.Value == "" && len(r.layout.columns[valueField]) == 0
	return r.report, nil
}

// read handles one record. It returns an error only if the reading cannot continue.
func (r *rowReader) read(rec record) error {
	if reason := r.layout.skipReason(rec); reason != "" {
		r.report.skip(rec.line, reason)
		return nil
	}
	err := r.layout.checkRecord(rec, r.unread)
	if _, needsOption := errors.AsType[*dict.FormatError](err); needsOption {
		return err
	}
	if err == nil {
		err = r.readRow(rec)
	}
	if errors.Is(err, errNotUTF8) {
		return formatError(rec.line, `the CSV file is not UTF-8; a spreadsheet can save it as "CSV UTF-8"`,
			remedy("encoding", "windows-1252", "if it was saved on Western European or American Windows"),
			remedy("encoding", "NAME", "for another code page"))
	}
	if err != nil {
		reportRow(r.found, rec.line, err)
	}
	return nil
}

// reportRow reports a bad row. One that exceeds a limit of the table cannot be skipped.
func reportRow(found *dict.Diagnostics, line int, err error) {
	if errors.Is(err, dict.ErrBadSource) {
		found.Refuse(line, err)
	} else {
		found.Warn(line, "%v", err)
	}
}

func (l *layout) skipReason(rec record) string {
	switch {
	case rec.skip != "":
		return rec.skip
	case l.header.line > 0 && rec.line >= l.header.line && l.equalsHeader(rec):
		return skipHeader // It is repeated in files that were concatenated.
	case rec.line <= l.titleEnds:
		return skipTitle
	default:
		return ""
	}
}

func (l *layout) equalsHeader(rec record) bool {
	return slices.EqualFunc(rec.cells, l.header.cells, func(cell []byte, name string) bool { return string(cell) == name })
}

func (r *rowReader) readRow(rec record) error {
	if r.needsASCII && mayBeGarbled(rec) {
		return errMixedEncodings
	}
	if r.layout.lacks(rec, keyField) {
		return r.skipKeyless(rec)
	}
	r.hasKeys = true
	if err := r.readKeys(rec); err != nil {
		return err
	}
	if len(r.keys) == 0 {
		return nil
	}
	value, err := r.readValue(rec)
	if err != nil {
		return err
	}
	note, err := r.readText(rec, noteField)
	if err != nil {
		return err
	}
	expires, err := r.readText(rec, expiresField)
	if err != nil {
		return err
	}

	for _, key := range r.keys {
		if err := dict.CheckEntry(key, value); err != nil {
			return err
		}
		r.emit(Row{Line: rec.line, Key: key, Value: value, Note: note, Expires: expires})
	}
	return nil
}

// skipKeyless skips a row without a key, such as that of an account without a mailbox. It fails if the key may have been lost instead.
func (r *rowReader) skipKeyless(rec record) error {
	if !r.layout.lacks(rec, valueField) {
		return errEmptyKey
	}
	if len(rec.cells) < r.layout.fullWidth {
		return fmt.Errorf("%w, and the row has only %d of %d cells: the file may be cut off", errEmptyKey, len(rec.cells), r.layout.fullWidth)
	}
	r.report.skip(rec.line, skipNoAddress)
	return nil
}

// lacks reports whether a record has nothing in the columns of a field.
func (l *layout) lacks(rec record, field int) bool {
	columns := l.columns[field]
	for column := range columns.within(len(rec.cells)) {
		if !isBlank(rec.cells[column], columns) {
			return false
		}
	}
	return true
}

// isBlank reports whether a cell adds nothing to a field with these columns.
func isBlank(cell []byte, columns columnSet) bool {
	return len(cell) == 0 || columns.isSeveral() && isPlaceholder(cell)
}

// readKeys sets r.keys to the distinct keys of a record. There are none if it has only addresses that are not for mail.
func (r *rowReader) readKeys(rec record) error {
	r.keys = r.keys[:0]
	r.folded = r.folded[:0]
	columns := r.layout.columns[keyField]
	for column := range columns.within(len(rec.cells)) {
		if isBlank(rec.cells[column], columns) {
			continue
		}
		if err := r.addKeys(rec.line, rec.cells[column]); err != nil {
			return err
		}
	}
	// The primary address is usually among the proxy addresses too.
	slices.SortFunc(r.keys, bytes.Compare)
	r.keys = slices.CompactFunc(r.keys, bytes.Equal)
	return nil
}

func (r *rowReader) addKeys(line int, cell []byte) error {
	text, isLiteral, err := decodeCell(cell, r.opts.NoUTF8)
	if err != nil {
		return err
	}
	if isLiteral {
		r.keys = append(r.keys, text)
		return nil
	}

	keys, hasOthers, err := r.layout.appendKeys(r.keys, text)
	if err != nil {
		return err
	}
	if hasOthers {
		r.report.skip(line, skipOtherAddress)
	}
	for i := len(r.keys); i < len(keys) && !r.opts.NoFold; i++ {
		start := len(r.folded)
		r.folded = dict.AppendFoldAs(r.folded, keys[i], r.opts.NoUTF8)
		keys[i] = r.folded[start:]
	}
	r.keys = keys
	return nil
}

// appendKeys appends the keys in a decoded cell, and checks them. hasOthers says that it also has addresses that are not for mail.
func (l *layout) appendKeys(keys [][]byte, cell []byte) (all [][]byte, hasOthers bool, err error) {
	addresses, hasOthers, isList := splitTypedList(cell)
	if !isList && l.hasKeyLists && !isOrdinary(cell) {
		addresses, isList = splitPlainList(cell)
	}
	if err := checkExportFailure(cell); err != nil {
		return nil, false, err
	}
	if isList {
		all = append(keys, addresses...)
	} else {
		all = append(keys, cell)
	}
	for _, key := range all[len(keys):] {
		if err := checkKey(key); err != nil {
			return nil, false, err
		}
	}
	return all, hasOthers, nil
}

func (r *rowReader) readValue(rec record) ([]byte, error) {
	r.values = r.values[:0]
	columns := r.layout.columns[valueField]
	for column := range columns.within(len(rec.cells)) {
		if isBlank(rec.cells[column], columns) {
			continue
		}
		value, err := r.readValueCell(rec.line, rec.cells[column])
		if err != nil {
			return nil, err
		}
		r.values = append(r.values, value)
	}

	switch {
	case len(r.values) > 0:
		return joinValues(r.values)
	case r.layout.value != nil:
		return r.layout.value, nil
	default:
		return nil, errors.New("the value is empty")
	}
}

func (r *rowReader) readValueCell(line int, cell []byte) ([]byte, error) {
	text, isLiteral, err := decodeCell(cell, r.opts.NoUTF8)
	if err != nil || isLiteral {
		return text, err
	}
	if bytes.IndexByte(text, '\n') >= 0 {
		r.found.Note(line, "the value has line breaks, which become spaces; if they are separate rows, close the quote")
	}
	value, hasOthers, err := cleanValue(text)
	if hasOthers {
		r.report.skip(line, skipOtherAddress)
	}
	return value, err
}

// readText returns the note or the expiry of a record, or "" if it has none.
func (r *rowReader) readText(rec record, field int) (string, error) {
	column := r.layout.columns[field].first()
	if column == noColumn || column >= len(rec.cells) {
		return "", nil
	}
	text, _, err := decodeCell(rec.cells[column], r.opts.NoUTF8)
	return string(text), err
}
