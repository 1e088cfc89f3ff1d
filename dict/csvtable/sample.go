package csvtable

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"postraft/dict/internal/colname"
)

// The layout of a file is inferred from a sample of its first rows.
const (
	maxSampleSize      = 256 << 10
	maxSampleRows      = 200
	maxTitleRows       = 30 // above the header
	maxInferredColumns = 500
)

// A sampleRow is a row that is neither empty nor a comment.
type sampleRow struct {
	line  int
	cells []string
}

// readSample returns the rows at the start of a file. It stops at an error, which the actual reading will report.
func readSample(start []byte, separator byte) []sampleRow {
	s := newScanner(bytes.NewReader(start), separator)
	var rows []sampleRow
	for len(rows) < maxSampleRows {
		rec, err := s.next()
		if err != nil {
			break
		}
		if rec.skip != "" {
			continue
		}
		rows = append(rows, newSampleRow(rec))
	}
	return rows
}

func newSampleRow(rec record) sampleRow {
	row := sampleRow{line: rec.line}
	for _, cell := range rec.cells {
		row.cells = append(row.cells, string(cell))
	}
	return row
}

// width returns the number of columns up to the last cell that is not empty.
func (r sampleRow) width() int {
	width := len(r.cells)
	for width > 0 && r.cells[width-1] == "" {
		width--
	}
	return width
}

// cell returns the cell in a column, or "" if the row is shorter.
func (r sampleRow) cell(column int) string {
	if column >= len(r.cells) {
		return ""
	}
	return r.cells[column]
}

// filled returns the cells that are not empty. There is at least one.
func (r sampleRow) filled() []string {
	return slices.DeleteFunc(slices.Clone(r.cells), func(cell string) bool { return cell == "" })
}

// isData reports whether a row has a cell that belongs in a table, and not in a header.
func (r sampleRow) isData() bool {
	return slices.ContainsFunc(r.cells, isDataCell)
}

// propertyPath matches the names that Google's tools give to columns, such as "aliases.0" and "name.fullName".
var propertyPath = regexp.MustCompile(`^[a-zA-Z]+(\.[a-zA-Z]+)*\.(\d+|[a-z]+[A-Z]\w*)(\.\w+)*$`)

// mayBeHeader reports whether a row with a known name has no data. A propertyPath only looks like a host name there.
func (r sampleRow) mayBeHeader() bool {
	return !slices.ContainsFunc(r.cells, func(cell string) bool { return isDataCell(cell) && !propertyPath.MatchString(cell) })
}

var (
	hostName = regexp.MustCompile(`^[.*]*[\pL\d_-]+(\.[\pL\d_-]+)+(/\d+)?$`)

	// lookupResult matches the common results of access(5) and transport(5), and the local names that nearly every site has.
	lookupResult = regexp.MustCompile(`^(OK|REJECT|DUNNO|DEFER\w*|DISCARD|HOLD|PREPEND|REDIRECT|FILTER|[45]\d\d|` +
		`ok|reject|dunno|discard|permit\w*|[a-z0-9-]+:\S+|(smtp|lmtp|relay|local|virtual|error|discard):|` +
		`root|postmaster|abuse|localhost|<>)$`)
)

// firstWord returns a cell up to the first white space or comma.
func firstWord(cell string) string {
	if end := strings.IndexAny(cell, " \t\n,"); end >= 0 {
		return cell[:end]
	}
	return cell
}

// isAddressCell reports whether a cell starts with an email address, a domain or an IP address, or lists an SMTP address anywhere.
func isAddressCell(cell string) bool {
	word := firstWord(cell)
	return isNetwork(word) || strings.Contains(word, "@") || hostName.MatchString(word) || listsSMTPAddress(cell)
}

func listsSMTPAddress(cell string) bool {
	addresses, _, _ := splitTypedList([]byte(cell))
	return len(addresses) > 0
}

func isDataCell(cell string) bool {
	return isAddressCell(cell) || lookupResult.MatchString(firstWord(cell))
}

func hasSpace(cell string) bool {
	return strings.ContainsFunc(cell, unicode.IsSpace)
}

func isCapitalized(cell string) bool {
	first, _ := utf8.DecodeRuneInString(cell)
	return unicode.IsUpper(first)
}

// mostRows reports whether more than half of the rows pass a test.
func mostRows(rows []sampleRow, test func(sampleRow) bool) bool {
	count := 0
	for _, row := range rows {
		if test(row) {
			count++
		}
	}
	return 2*count > len(rows)
}

// separators are those that the reader detects, the default first.
const separators = ",;\t"

// detectSeparator returns the separator of a file that starts with the given text.
func detectSeparator(start []byte) (byte, error) {
	_, firstLine, _ := splitLines(bytes.TrimPrefix(start, []byte(byteOrderMark)), true)
	if separator, ok := declaredSeparator(firstLine); ok {
		return separator, nil
	}

	samples := map[byte][]sampleRow{}
	for _, separator := range []byte(separators) {
		samples[separator] = readSample(start, separator)
	}
	if separator, ok := separatorOfHeader(samples); ok {
		return separator, nil
	}

	separator := separatorAfterKeys(samples)
	if separator == ';' {
		return separator, checkSemicolons(samples[separator])
	}
	return separator, nil
}

// checkSemicolons fails if the rows, which were split at semicolons, may be one column with lists of addresses.
func checkSemicolons(rows []sampleRow) error {
	firstRole := colname.RoleOf(rows[0].cell(0))
	hasOneName := len(rows[0].cells) == 1 && (firstRole == colname.Address || firstRole == colname.Secondary)
	for _, row := range rows {
		if areTypedAddresses(row.cell(0), row.cell(1)) || hasOneName && slices.ContainsFunc(row.cells[1:], hasMailAddress) {
			return formatError(row.line, "the semicolon may separate two columns, or the addresses of one mailbox",
				remedy("separator", "comma", "if each address is a key"),
				remedy("separator", "semicolon", "if the second address is the value"))
		}
	}
	return nil
}

// areTypedAddresses reports whether two cells look like addresses of one mailbox, such as "FAX:1234" and "SMTP:ann@example.com".
func areTypedAddresses(first, second string) bool {
	if hasAddressType(first) {
		return hasAddressType(second)
	}
	return addressType.MatchString(first) && !isAddressCell(first) && listsSMTPAddress(second)
}

func hasAddressType(cell string) bool {
	_, _, ok := splitTypedList([]byte(cell))
	return ok
}

// separatorOfHeader returns the separator that yields the most known column names in one row.
func separatorOfHeader(samples map[byte][]sampleRow) (separator byte, ok bool) {
	mostKnown := 0
	for _, candidate := range []byte(separators) {
		rows := samples[candidate]
		for i, row := range rows[:min(len(rows), maxTitleRows)] {
			nextIsSplit := i+1 == len(rows) || len(rows[i+1].cells) > 1
			if len(row.cells) > 1 && nextIsSplit && row.mayBeHeader() && colname.CountKnown(row.cells) > mostKnown {
				separator = candidate
				mostKnown = colname.CountKnown(row.cells)
			}
			if isAddressCell(row.cell(0)) {
				break
			}
		}
	}
	return separator, mostKnown > 0
}

// separatorAfterKeys returns the separator that comes first in most rows. Keys contain none of them, whereas a value such as a
// list of recipients may contain any.
func separatorAfterKeys(samples map[byte][]sampleRow) byte {
	type split struct {
		separator byte
		keyLength int
	}
	earliest := map[int]split{} // by line
	for _, candidate := range []byte(separators) {
		for _, row := range samples[candidate] {
			known, ok := earliest[row.line]
			if len(row.cells) > 1 && (!ok || len(row.cells[0]) < known.keyLength) {
				earliest[row.line] = split{separator: candidate, keyLength: len(row.cells[0])}
			}
		}
	}

	votes := map[byte]int{}
	for _, first := range earliest {
		votes[first.separator]++
	}
	winner := separators[0]
	for _, candidate := range []byte(separators) {
		if votes[candidate] > votes[winner] {
			winner = candidate
		}
	}
	return winner
}
