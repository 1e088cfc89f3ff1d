package csvtable

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"iter"
	"regexp"
	"strconv"
	"strings"
	"time"
	"unicode"

	"postraft/dict"
)

// AppendRows appends the rows for an item: one for its permanent value and one for its temporary value, as far as it has them.
func AppendRows(rows []Row, key []byte, item dict.Item) []Row {
	if item.Permanent.Value != nil {
		rows = append(rows, Row{Key: key, Value: item.Permanent.Value, Note: item.Permanent.Note})
	}
	if item.IsTemporary() {
		rows = append(rows, Row{Key: key, Value: item.Temporary.Value, Note: item.Temporary.Note, Expires: item.Expires.Format(time.RFC3339)})
	}
	return rows
}

// ItemRows yields the rows for items.
func ItemRows(items iter.Seq2[[]byte, dict.Item]) iter.Seq[Row] {
	return func(yield func(Row) bool) {
		var rows []Row
		for key, item := range items {
			rows = AppendRows(rows[:0], key, item)
			for _, row := range rows {
				if !yield(row) {
					return
				}
			}
		}
	}
}

// Write writes a header and the rows. A separator of 0 means a comma.
//
// It iterates over the rows twice. The columns note and expires are written only if some row uses one of them, and the byte order
// mark, which Excel needs to recognize UTF-8, only if some text is not ASCII.
func Write(w io.Writer, rows iter.Seq[Row], separator byte) error {
	separator = cmp.Or(separator, ',')
	fields := valueField + 1
	isASCII := true
	for row := range rows {
		if row.Note != "" || row.Expires != "" {
			fields = fieldCount
		}
		isASCII = isASCII && dict.IsASCII(row.Key) && dict.IsASCII(row.Value) && dict.IsASCII([]byte(row.Note+row.Expires))
	}

	// A bufio.Writer keeps its first error, so it is enough to check the last call for each row.
	out := bufio.NewWriterSize(w, readSize)
	if !isASCII {
		out.WriteString(byteOrderMark)
	}
	if strings.IndexByte(separators, separator) < 0 {
		out.WriteString("sep=" + string(separator) + "\n")
	}
	out.WriteString(strings.Join(fieldNames[:fields], string(separator)) + "\n")

	for row := range rows {
		cells := [fieldCount][]byte{encodeKey(row.Key), encodeValue(row.Value), encodeText(row.Note), encodeText(row.Expires)}
		for field, cell := range cells[:fields] {
			if field > 0 {
				out.WriteByte(separator)
			}
			out.Write(quote(cell))
		}
		if err := out.WriteByte('\n'); err != nil {
			return err
		}
	}
	return out.Flush()
}

// quote puts a cell in quotes if it contains any separator, so that a spreadsheet that expects another one splits it less.
func quote(cell []byte) []byte {
	if !bytes.ContainsAny(cell, `",;|`) {
		return cell
	}
	return []byte(`"` + strings.ReplaceAll(string(cell), `"`, `""`) + `"`)
}

func encodeKey(key []byte) []byte {
	_, _, isAddressList := splitTypedList(key)
	isSkipped := bytes.HasPrefix(key, []byte("#")) || bytes.HasPrefix(key, []byte("```")) || string(key) == fieldNames[keyField]
	if isAddressList || isSkipped || checkKey(key) != nil || !bytes.Equal(dict.Fold(key), key) {
		return literal(key)
	}
	return encodeCell(key)
}

func encodeValue(value []byte) []byte {
	cleaned, _, err := cleanValue(value)
	if err != nil || len(value) == 0 || !bytes.Equal(cleaned, value) {
		return literal(value)
	}
	return encodeCell(value)
}

func encodeText(text string) []byte {
	if text == "" {
		return nil
	}
	return encodeCell([]byte(text))
}

// innerFormula matches text that becomes a formula if a spreadsheet splits the file at another separator, where quotes in the
// middle of a line do not protect it.
var innerFormula = regexp.MustCompile(`[,;|][\s\pZ"]*[` + strings.ReplaceAll(formulaStarts, "-", `\-`) + `]`)

// encodeCell returns a cell that is safe in a spreadsheet, and from which decodeCell gets the text.
func encodeCell(text []byte) []byte {
	cell := text
	if looksLikeFormula(text) {
		cell = append([]byte("'"), text...)
	}
	if isOrdinary(text) {
		return cell
	}

	decoded, isLiteral, err := decodeCell(trimCell(cell), false)
	isPreserved := err == nil && !isLiteral && bytes.Equal(decoded, text)
	startsWithQuote := text[0] == '"' && looksLikeFormula(bytes.TrimLeft(text, `" `))
	if !isPreserved || startsWithQuote || bytes.ContainsFunc(text, isInvisible) || innerFormula.Match(text) {
		return literal(text)
	}
	return cell
}

// isInvisible reports whether a spreadsheet may drop a character, or start a new cell or row at it.
func isInvisible(r rune) bool {
	return unicode.IsControl(r) || r == '\ufeff' || r == '\u2028' || r == '\u2029'
}

// literal returns a text as a Go string literal without separators.
func literal(text []byte) []byte {
	escaper := strings.NewReplacer(",", `\x2c`, ";", `\x3b`, "|", `\x7c`)
	return []byte(strings.TrimSuffix(literalPrefix, `"`) + escaper.Replace(strconv.Quote(string(text))))
}

// A Writer writes CSV with any columns, for a spreadsheet. As with Write, no cell is a formula.
type Writer struct {
	out *bufio.Writer
}

// NewWriter returns a Writer that has written a byte order mark. The caller must call Flush.
func NewWriter(w io.Writer) *Writer {
	out := bufio.NewWriterSize(w, readSize)
	out.WriteString(byteOrderMark)
	return &Writer{out: out}
}

// Write writes one row. Once it has failed, all later calls fail too.
func (w *Writer) Write(cells ...string) error {
	for i, cell := range cells {
		if i > 0 {
			w.out.WriteByte(',')
		}
		w.out.Write(quote(encodeText(cell)))
	}
	return w.out.WriteByte('\n')
}

// Flush writes what is still buffered.
func (w *Writer) Flush() error {
	return w.out.Flush()
}
