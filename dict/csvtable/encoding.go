package csvtable

// A file that is read in the wrong encoding can still give valid keys, and the import would then delete the real ones. This file
// refuses the two cases that involve UTF-16.
//
// UTF-16 without a byte order mark is read as UTF-8, so its cells have a NUL byte after each letter. The user must name the encoding.
//
// Lines that a shell appends to a file in UTF-16 are read as UTF-16, two bytes to a character. The line "team@example.com" and all
// that follow it then become one key, "整浡敀慸灭敬挮浯".

import (
	"bytes"
	"errors"
	"io"
	"regexp"
	"slices"
	"unicode/utf8"

	"postraft/dict"
	"postraft/dict/internal/charset"
	"postraft/dict/internal/colname"
)

const byteOrderMark = "\ufeff"

// nulInsideCell does not match the NUL bytes that pad a cell of a fixed-width export.
var nulInsideCell = regexp.MustCompile(`[\w@.]\x00+[\w@.]`)

// explainNULs replaces the error for a file whose layout is unclear, if the start of that file has NUL bytes inside its cells.
func explainNULs(start []byte, layoutErr error) error {
	if !nulInsideCell.Match(start) {
		return layoutErr
	}
	remedies := []dict.Remedy{
		remedy("encoding", "utf-16le", "if it is little-endian UTF-16, as on Windows"),
		remedy("encoding", "utf-16be", "if it is big-endian UTF-16"),
	}
	if start[0] == 0 {
		slices.Reverse(remedies) // The more likely one comes first.
	}
	return formatError(0, "the CSV file has NUL bytes inside its cells, as UTF-16 without a byte order mark has", remedies...)
}

var errMixedEncodings = errors.New("the key has no ASCII character, so this line was probably added to the UTF-16 file in another " +
	`encoding: add it again in an editor, or save the file as "CSV UTF-8" if the key is right`)

// mayBeGarbled reports whether a record has no ASCII character at all, not even a separator.
func mayBeGarbled(rec record) bool {
	isASCII := func(c byte) bool { return c < utf8.RuneSelf }
	return len(rec.cells) == 1 && !slices.ContainsFunc(rec.cells[0], isASCII)
}

// holdsAddresses reports whether columns are meant for addresses, each of which has at least an ASCII "@" or dot. A column of local
// names, such as "иван", is not.
func (s sheet) holdsAddresses(columns columnSet) bool {
	addresses, names := 0, 0
	for _, row := range s.data {
		for column := range columns.within(len(row.cells)) {
			if isAddressCell(row.cells[column]) {
				addresses++
			} else if row.cells[column] != "" {
				names++
			}
		}
	}
	// All lines that were appended to a bare header form a single name.
	return addresses >= names || names == 1 && s.hasRole(columns.first(), colname.Address, colname.Secondary)
}

// ToUTF8 decodes a file as Read does, for a person who is to edit it before the import. The encoding may be empty.
//
// Read cannot tell that the result was UTF-16, so ToUTF8 itself refuses lines that were added in another encoding.
func ToUTF8(file []byte, encoding string) ([]byte, error) {
	decoded, err := charset.Decode(bytes.NewReader(file), encoding)
	if err != nil {
		return nil, err
	}
	text, err := io.ReadAll(decoded)
	if err != nil {
		return nil, err
	}
	if decoded.WasUTF16 {
		if err := checkOneEncoding(text); err != nil {
			return nil, err
		}
	}
	return text, nil
}

// checkOneEncoding looks for lines in another encoding before the columns are chosen. Their separators are garbled too, so they are
// in the first column.
func checkOneEncoding(text []byte) error {
	start := text[:min(len(text), maxSampleSize)]
	separator, _ := detectSeparator(start) // Even a doubtful separator ends the first cell.
	divided := guessSheet(start, Options{Separator: separator})
	if !divided.holdsAddresses(only(0)) {
		return nil
	}
	records := newScanner(bytes.NewReader(text), separator)
	for {
		rec, err := records.next()
		if err != nil {
			return nil // This is the end, or a mistake that the import reports.
		}
		isAppended := rec.line > max(divided.titleEnds, 1) // The first line may be a header in any language.
		if rec.skip == "" && isAppended && mayBeGarbled(rec) {
			return formatError(rec.line, errMixedEncodings.Error())
		}
	}
}
