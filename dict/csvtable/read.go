package csvtable

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"postraft/dict"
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
	r, err := decode(r, opts.Encoding)
	if err != nil {
		return Report{}, err
	}
	start, r, err := peek(r, maxSampleSize)
	if err != nil {
		return Report{}, err
	}
	layout, err := inferLayout(start, opts)
	if err != nil {
		return Report{}, err
	}

	rows := &rowReader{opts: opts, layout: layout, found: found, emit: emit}
	rows.report.Columns = layout.describe()
	records := newScanner(r, layout.separator)
	for {
		rec, err := records.next()
		if err == io.EOF {
			return rows.report, nil
		}
		if err != nil {
			return Report{}, err
		}
		if err := rows.read(rec); err != nil {
			return Report{}, err
		}
	}
}

// A rowReader turns records into rows.
type rowReader struct {
	opts   Options
	layout *layout
	found  *dict.Diagnostics
	emit   func(Row)

	report Report
	keys   [][]byte // of the current record
	folded []byte   // memory for the current key
}

// read handles one record. It returns an error only if the reading cannot continue.
func (r *rowReader) read(rec record) error {
	if reason := r.skipReason(rec); reason != "" {
		r.report.skip(rec.line, reason)
		return nil
	}
	err := r.readRow(rec)
	switch {
	case err == nil:
	case errors.Is(err, errNotUTF8):
		return formatError(rec.line, `the CSV file is not UTF-8; a spreadsheet can save it as "CSV UTF-8"`,
			remedy("encoding", "windows-1252", "if it was saved on Western European or American Windows"),
			remedy("encoding", "NAME", "for another code page"))
	case errors.Is(err, dict.ErrBadSource):
		r.found.Refuse(rec.line, err)
	default:
		r.found.Warn(rec.line, "%v", err)
	}
	return nil
}

func (r *rowReader) skipReason(rec record) string {
	switch {
	case rec.skip != "":
		return rec.skip
	case r.layout.header.line > 0 && rec.line >= r.layout.header.line && r.equalsHeader(rec):
		return skipHeader // It is repeated in files that were concatenated.
	case rec.line <= r.layout.titleEnds:
		return skipTitle
	default:
		return ""
	}
}

func (r *rowReader) equalsHeader(rec record) bool {
	header := r.layout.header.cells
	if len(rec.cells) != len(header) {
		return false
	}
	for i, cell := range rec.cells {
		if string(cell) != header[i] {
			return false
		}
	}
	return true
}

// cell returns the cell of a field, or nil if the record has none.
func (r *rowReader) cell(rec record, field int) []byte {
	column := r.layout.columns[field]
	if column == noColumn || column >= len(rec.cells) {
		return nil
	}
	return rec.cells[column]
}

// readRow emits the rows of a record.
func (r *rowReader) readRow(rec record) error {
	if err := r.checkShape(rec); err != nil {
		return err
	}
	row := Row{Line: rec.line}
	key, isLiteral, err := decodeCell(r.cell(rec, keyField), r.opts.NoUTF8)
	if err != nil {
		return err
	}
	r.keys = append(r.keys[:0], key)
	if !isLiteral {
		if err := r.splitKeys(rec.line); err != nil {
			return err
		}
	}
	if len(r.keys) == 0 {
		return nil
	}
	row.Value, err = r.readValue(rec)
	if err != nil {
		return err
	}
	if err := r.readMetadata(rec, &row); err != nil {
		return err
	}

	for _, key := range r.keys {
		row.Key = key
		if !isLiteral && !r.opts.NoFold {
			r.folded = dict.AppendFoldAs(r.folded[:0], key, r.opts.NoUTF8)
			row.Key = r.folded
		}
		if err := dict.CheckEntry(row.Key, row.Value); err != nil {
			return err
		}
		r.emit(row)
	}
	return nil
}

// checkShape returns an error if a record has more cells than it should. Usually a list of recipients lacks its quotes.
func (r *rowReader) checkShape(rec record) error {
	if rec.problem != "" {
		return errors.New(rec.problem)
	}
	const advice = "put a value that contains the separator in quotes, or select the columns"
	if width := r.layout.width; width > 0 && len(rec.cells) > width && len(bytes.Join(rec.cells[width:], nil)) > 0 {
		return fmt.Errorf("the row has a cell after column %d: %s", width, advice)
	}

	isPositional := r.layout.header.line == 0 && r.opts.Columns == nil
	if note := r.cell(rec, noteField); isPositional && bytes.IndexByte(note, '@') >= 0 && !hasSpace(string(note)) {
		return fmt.Errorf("the third cell is an address, but would be taken as a note: %s", advice)
	}
	return nil
}

// splitKeys replaces the decoded cell in r.keys with the keys that it contains, and checks them.
func (r *rowReader) splitKeys(line int) error {
	if addresses, hasOthers, ok := splitProxyAddresses(r.keys[0]); ok {
		r.keys = append(r.keys[:0], addresses...)
		if hasOthers {
			r.report.skip(line, skipOtherAddress)
		}
	}
	for _, key := range r.keys {
		if err := checkKey(key); err != nil {
			return err
		}
	}
	return nil
}

func (r *rowReader) readValue(rec record) ([]byte, error) {
	cell := r.cell(rec, valueField)
	if len(cell) == 0 {
		if r.layout.value == nil {
			return nil, errors.New("the value is empty")
		}
		return r.layout.value, nil
	}
	value, isLiteral, err := decodeCell(cell, r.opts.NoUTF8)
	if err != nil || isLiteral {
		return value, err
	}
	if bytes.IndexByte(value, '\n') >= 0 {
		r.found.Note(rec.line, "the value has line breaks, which become spaces; if they are separate rows, close the quote")
	}
	return cleanValue(value)
}

func (r *rowReader) readMetadata(rec record, row *Row) error {
	note, _, err := decodeCell(r.cell(rec, noteField), r.opts.NoUTF8)
	if err != nil {
		return err
	}
	expires, _, err := decodeCell(r.cell(rec, expiresField), r.opts.NoUTF8)
	if err != nil {
		return err
	}
	row.Note = string(note)
	row.Expires = string(expires)
	return nil
}
