package csvtable

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"

	"postraft/dict"
)

// literalPrefix starts a cell that holds a Go string literal; see the package comment.
const literalPrefix = `postraft:"`

// formulaStarts has the characters with which a formula can start. Excel also accepts the full-width forms.
const formulaStarts = "=+-@＝＋－＠"

// errNotUTF8 means that the file has another encoding. Unlike other problems of a cell, it concerns all rows.
var errNotUTF8 = errors.New("the text is not UTF-8")

var errEmptyKey = errors.New("the key is empty")

// trimCell removes the white space around a cell, including no-break spaces and the NUL bytes that pad fixed-width exports.
func trimCell(cell []byte) []byte {
	isVisibleASCII := func(c byte) bool { return c > ' ' && c < utf8.RuneSelf }
	if len(cell) == 0 || isVisibleASCII(cell[0]) && isVisibleASCII(cell[len(cell)-1]) {
		return cell
	}
	return bytes.TrimFunc(cell, func(r rune) bool { return r == 0 || unicode.IsSpace(r) })
}

// isOrdinary reports whether a cell needs no cleaning: it is ASCII without control characters, spaces or the punctuation to which
// the functions in this file give a meaning. Most cells of a large table are.
func isOrdinary(cell []byte) bool {
	for _, c := range cell {
		if !ordinaryBytes[c] {
			return false
		}
	}
	return true
}

var ordinaryBytes = func() (ordinary [256]bool) {
	for c := byte('!'); c <= '~'; c++ {
		ordinary[c] = strings.IndexByte(`"',;:|`, c) < 0
	}
	return ordinary
}()

// looksLikeFormula reports whether a text starts like a formula, after any number of apostrophes.
func looksLikeFormula(text []byte) bool {
	first, _ := utf8.DecodeRune(bytes.TrimLeft(text, "'"))
	return first != utf8.RuneError && strings.ContainsRune(formulaStarts, first)
}

// decodeCell undoes the escapes of Write, and normalizes other text. isLiteral means that the text must not be changed further.
func decodeCell(cell []byte, anyBytes bool) (text []byte, isLiteral bool, err error) {
	if bytes.HasPrefix(cell, []byte(literalPrefix)) {
		unquoted, err := strconv.Unquote(string(cell[len(literalPrefix)-1:]))
		if err != nil {
			return nil, false, fmt.Errorf("%s is not followed by a valid string", strings.TrimSuffix(literalPrefix, `"`))
		}
		return []byte(unquoted), true, nil
	}

	if bytes.HasPrefix(cell, []byte("'")) && looksLikeFormula(cell) {
		cell = cell[1:]
	}
	switch {
	case dict.IsASCII(cell):
		return cell, false, nil
	case utf8.Valid(cell):
		return norm.NFC.Bytes(cell), false, nil // macOS may store accents as separate characters, but mail does not.
	case anyBytes:
		return cell, false, nil
	default:
		return nil, false, errNotUTF8
	}
}

// checkKey returns an error if a key that is not a literal is probably the result of a mistake.
func checkKey(key []byte) error {
	if len(key) == 0 {
		return errEmptyKey
	}
	if err := checkExportFailure(key); err != nil {
		return err
	}
	if err := checkUnjoined(key); err != nil {
		return err
	}
	if isOrdinary(key) && bytes.Count(key, []byte("@")) <= 1 {
		return nil
	}
	if name := dict.Lookalike(key); name != "" {
		return fmt.Errorf("%s in the key: remove it, or type the plain character", name)
	}
	if len(key) > 1 && key[0] == '\'' && key[len(key)-1] == '\'' {
		return errors.New("the key is in single quotes: remove them")
	}

	inQuotes := false
	atSigns := 0
	for _, c := range key {
		switch {
		case c == '"':
			inQuotes = !inQuotes
		case c < ' ' && !dict.IsBlank(c) || c == '\n':
			return errors.New("the key contains a line break or a control character")
		case inQuotes:
		case dict.IsBlank(c):
			return errors.New("the key contains white space")
		case c == ',' || c == ';' || c == '|':
			return fmt.Errorf("the key contains the separator %q", c)
		case c == '@':
			atSigns++
		}
	}
	if inQuotes {
		return errors.New("unbalanced quote in the key")
	}
	if atSigns > 1 {
		return errors.New(`the key has more than one "@": if these are several addresses, separate them`)
	}
	return nil
}

// exportFailures are what spreadsheets and PowerShell write in place of a value that they could not compute.
var exportFailures = []string{"#N/A", "#REF!", "#VALUE!", "#NAME?", "#DIV/0!", "System.Object[]", "System.String[]"}

// isTypeName reports whether a cell is the .NET type that Export-Csv writes for a property with several values.
func isTypeName(cell []byte) bool {
	return bytes.HasPrefix(cell, []byte("System.Collections.")) || bytes.HasPrefix(cell, []byte("Microsoft.Exchange.Data.")) ||
		bytes.HasPrefix(cell, []byte("Microsoft.ActiveDirectory.Management."))
}

// checkExportFailure returns an error if the program that wrote a cell has failed to fill it.
func checkExportFailure(cell []byte) error {
	if len(cell) == 0 || strings.IndexByte("#SMX{", cell[0]) < 0 {
		return nil
	}
	// csvde writes text that is not ASCII in hexadecimal. PowerShell displays a list in braces, and may cut it short.
	isHexadecimal := bytes.HasPrefix(cell, []byte("X'")) && bytes.HasSuffix(cell, []byte("'"))
	isDisplayed := cell[0] == '{' && bytes.HasSuffix(cell, []byte("}")) && bytes.IndexByte(cell, '@') >= 0
	if slices.Contains(exportFailures, string(cell)) || isTypeName(cell) || isHexadecimal || isDisplayed {
		return fmt.Errorf("the cell contains %.60s instead of its content: correct the formula or the export", cell)
	}
	return nil
}

// isPlaceholder reports whether a person has written a cell instead of leaving it empty.
func isPlaceholder(cell []byte) bool {
	return string(cell) == "-" || bytes.EqualFold(cell, []byte("n/a"))
}

// cleanValue turns a decoded cell into a value. hasOthers says that it has left out addresses that are not for mail.
func cleanValue(cell []byte) (value []byte, hasOthers bool, err error) {
	if err := checkExportFailure(cell); err != nil {
		return nil, false, err
	}
	if isOrdinary(cell) {
		return cell, false, checkUnjoined(cell)
	}
	addresses, hasOthers, isList := splitTypedList(cell)
	if !isList && bytes.IndexByte(cell, '|') >= 0 { // Postfix itself understands the other delimiters.
		addresses, isList = splitPlainList(cell)
	}
	if isList && len(addresses) > 0 {
		cell = bytes.Join(addresses, []byte(", "))
	}
	if err := checkUnjoined(cell); err != nil {
		return nil, false, err
	}
	// White space separates addresses and words in the same way as the line break that a person has typed.
	for _, space := range []string{"\n", "\u00a0", "\u202f"} {
		if bytes.Contains(cell, []byte(space)) {
			cell = bytes.ReplaceAll(cell, []byte(space), []byte(" "))
		}
	}
	// Free text may follow the first word.
	word, _, _ := bytes.Cut(cell, []byte(" "))
	if name := dict.Lookalike(word); name != "" {
		return nil, false, fmt.Errorf("%s in the value: remove it, or type the plain character", name)
	}
	return cell, hasOthers && len(addresses) > 0, nil
}
