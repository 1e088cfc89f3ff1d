package copyfill

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"unicode"

	"github.com/zeebo/xxh3"
)

// Rows holds the cells of an SQL table, or of some LDAP entries, for the time of one round. They are packed into large strings, so they
// take little more memory than their text. Each cell is its column, its length and its value, and each row begins with its own length.
type Rows struct {
	columns  []string
	chunks   []string
	pending  []byte // the next chunk
	count    int
	checksum uint64

	hasIgnorable bool // some cell has a control character; see Cell.Value
}

const (
	chunkSize  = 64 << 10
	numberSize = 4
)

// A Cell is one value of a row. A NULL has no cell, and an LDAP attribute has one for each value.
type Cell struct {
	Column int    // an index of the columns from NewRows
	Stored string // as the server has it

	// Value is Stored without the control characters that a Unicode collation ignores. Such a server finds the row "ct\x01l" for the key
	// "ctl", so the words of a row must come from this form.
	Value string
}

// NewRows returns an empty table with some columns.
func NewRows(columns []string) *Rows {
	return &Rows{columns: columns}
}

// Len returns the number of rows.
func (r *Rows) Len() int {
	return r.count
}

// size returns about how many bytes the rows take.
func (r *Rows) size() int64 {
	return int64(len(r.chunks)*chunkSize + len(r.pending))
}

// Checksum changes when a row does. It does not depend on the order of the rows.
func (r *Rows) Checksum() uint64 {
	return r.checksum
}

// Add adds a row, and returns the bytes that it takes.
func (r *Rows) Add(cells iter.Seq2[int, []byte]) int {
	start := len(r.pending)
	r.pending = appendRow(r.pending, cells)
	row := r.pending[start:]
	r.count++
	r.checksum += xxh3.Hash(row)
	r.hasIgnorable = r.hasIgnorable || hasIgnorableCharacter(row[numberSize:])

	if len(r.pending) >= chunkSize {
		r.chunks = append(r.chunks, string(r.pending))
		r.pending = r.pending[:0]
	}
	return len(row)
}

func appendRow(packed []byte, cells iter.Seq2[int, []byte]) []byte {
	start := len(packed)
	packed = binary.LittleEndian.AppendUint32(packed, 0) // The length of the row is filled in below.
	for column, value := range cells {
		if value != nil {
			packed = binary.LittleEndian.AppendUint32(packed, uint32(column))
			packed = binary.LittleEndian.AppendUint32(packed, uint32(len(value)))
			packed = append(packed, value...)
		}
	}
	binary.LittleEndian.PutUint32(packed[start:], uint32(len(packed)-start-numberSize))
	return packed
}

// A Checksummer computes Rows.Checksum without keeping the rows. The zero value has seen none.
type Checksummer struct {
	sum    uint64
	buffer []byte
}

// Add adds a row.
func (c *Checksummer) Add(cells iter.Seq2[int, []byte]) {
	c.buffer = appendRow(c.buffer[:0], cells)
	c.sum += xxh3.Hash(c.buffer)
}

// Checksum returns the checksum of the rows so far.
func (c *Checksummer) Checksum() uint64 {
	return c.sum
}

// all yields the cells of each row. The slice is valid only until the next row.
func (r *Rows) all(yield func([]Cell) bool) {
	var cells []Cell
	for _, chunk := range append(slices.Clip(r.chunks), string(r.pending)) {
		for chunk != "" {
			var row string
			row, chunk = cutText(chunk)
			cells = cells[:0]
			for row != "" {
				var cell Cell
				cell.Column, row = cutNumber(row)
				cell.Stored, row = cutText(row)
				cell.Value = cell.Stored
				if r.hasIgnorable {
					cell.Value = withoutIgnorable(cell.Stored)
				}
				cells = append(cells, cell)
			}
			if !yield(cells) {
				return
			}
		}
	}
}

// isIgnorable reports whether a character is an ASCII control character other than white space.
func isIgnorable(r rune) bool {
	return r < '\t' || '\r' < r && r < ' ' || r == unicode.MaxASCII
}

// withoutIgnorable removes those characters from a text, which need not be valid UTF-8.
func withoutIgnorable(text string) string {
	return string(slices.DeleteFunc([]byte(text), func(b byte) bool { return isIgnorable(rune(b)) }))
}

func hasIgnorableCharacter(cells []byte) bool {
	for len(cells) > 0 {
		const valueStart = 2 * numberSize // The column and the length come first.
		end := valueStart + int(binary.LittleEndian.Uint32(cells[numberSize:]))
		if bytes.ContainsFunc(cells[valueStart:end], isIgnorable) {
			return true
		}
		cells = cells[end:]
	}
	return false
}

func cutNumber(packed string) (number int, rest string) {
	return int(binary.LittleEndian.Uint32([]byte(packed[:numberSize]))), packed[numberSize:]
}

func cutText(packed string) (text, rest string) {
	length, rest := cutNumber(packed)
	return rest[:length], rest[length:]
}

// HasValueIn reports whether a column is not NULL in some row.
func (r *Rows) HasValueIn(column string) bool {
	index := r.index(column)
	for row := range r.all {
		if slices.ContainsFunc(row, func(cell Cell) bool { return cell.Column == index }) {
			return true
		}
	}
	return false
}

// index returns the number of a column, or -1.
func (r *Rows) index(column string) int {
	return slices.Index(r.columns, column)
}

func valuesIn(row []Cell, column int) iter.Seq[string] {
	return func(yield func(string) bool) {
		for _, cell := range row {
			if cell.Column == column && !yield(cell.Value) {
				return
			}
		}
	}
}
