package dict

import (
	"bytes"
	"strings"

	"postraft/dict/internal/colname"
)

// TextDirective is a comment that declares a text to be postmap source text, even if it resembles CSV.
const TextDirective = "#postraft:format text"

// maxHeaderLine is the number of entries at the start of a text among which a csvTally looks for a header row.
const maxHeaderLine = 5

// A csvTally collects the signs that source text was really saved by a spreadsheet or an export tool. postmap(1) accepts most such
// files without a warning, but stores keys that no lookup ever matches.
type csvTally struct {
	declaredText bool // the text has a TextDirective
	lines        int  // logical lines, without comments
	tabbedLines  int  // of those, the ones with a tab after the key
	valueLines   int  // the ones with a value
	spacedLines  int  // the ones that are quoted or prefixed, and have a space before the value

	preamble  csvSign // "sep=;" or "#TYPE"
	header    csvSign
	separated csvSign // ann@example.com,Ann Example
	quoted    csvSign // sales@example.com TAB "ann@example.com, bob@example.com"
	prefixed  csvSign // SMTP:ann@example.com OK
	bare      csvSign // an address without a value

	addressAfterHeader bool
}

// A csvSign counts the lines that show one sign.
type csvSign struct {
	count     int
	firstLine int
}

func (s *csvSign) add(line int) {
	if s.count == 0 {
		s.firstLine = line
	}
	s.count++
}

func (t *csvTally) add(line LogicalLine) {
	text := line.Text
	if line.Comment {
		t.declaredText = t.declaredText || string(trimBlanks(text)) == TextDirective
		if line.Line == 1 && bytes.HasPrefix(text, []byte("#TYPE ")) && bytes.Count(text, []byte(" ")) == 1 &&
			bytes.Contains(text, []byte(".")) {
			t.preamble.add(line.Line)
		}
		return
	}

	t.lines++
	if t.lines == 1 && len(text) <= len(`"sep=;"`) && bytes.HasPrefix(bytes.TrimPrefix(text, []byte(`"`)), []byte("sep=")) {
		t.preamble.add(line.Line)
	}
	if t.header.count > 0 && !t.addressAfterHeader && bytes.ContainsAny(text, "@.") {
		t.addressAfterHeader = true
	}
	if t.lines <= maxHeaderLine && isHeaderRow(text) {
		t.header.add(line.Line)
	}
	t.addEntry(line.Line, skipBlanks(text))
}

func (t *csvTally) addEntry(line int, text []byte) {
	end, _ := keyEnd(text)
	key, value := text[:end], trimBlanks(text[end:])
	isTabbed := end < len(text) && text[end] == '\t'
	if isTabbed {
		t.tabbedLines++
	}
	if len(value) > 0 {
		t.valueLines++
	}

	oddLines := t.quoted.count + t.prefixed.count
	switch {
	// A key that ends with a tab is meant as it is, because an export writes it so.
	case !isTabbed && (hasSeparator(key) || len(value) > 0 && hasSeparator(value[:1])):
		t.separated.add(line)
	case isQuoted(key) && (isQuoted(value) || bytes.IndexByte(key, '@') >= 0):
		t.quoted.add(line)
	case isTabbed && isQuoted(value) && bytes.ContainsAny(value, "@,;") && !bytes.ContainsAny(value[1:2], "|/:"):
		t.quoted.add(line)
	case hasExchangePrefix(key):
		t.prefixed.add(line)
	case len(value) == 0 && bytes.ContainsAny(key, "@."):
		t.bare.add(line)
	}
	if t.quoted.count+t.prefixed.count > oddLines && len(value) > 0 && !isTabbed {
		t.spacedLines++
	}
}

// hasSeparator reports whether a key has a comma or a semicolon outside quotes.
func hasSeparator(key []byte) bool {
	if bytes.IndexByte(key, ',') < 0 && bytes.IndexByte(key, ';') < 0 {
		return false
	}
	inQuotes := false
	for _, c := range key {
		if c == '"' {
			inQuotes = !inQuotes
		} else if !inQuotes && (c == ',' || c == ';') {
			return true
		}
	}
	return false
}

func isQuoted(text []byte) bool {
	return len(text) > 2 && text[0] == '"' && text[len(text)-1] == '"'
}

// hasExchangePrefix reports whether a key is an address as Exchange lists it in proxyAddresses.
func hasExchangePrefix(key []byte) bool {
	const prefix = "smtp:"
	return len(key) > len(prefix) && key[len(prefix)-1] == ':' && bytes.EqualFold(key[:len(prefix)], []byte(prefix)) &&
		bytes.IndexByte(key, '@') >= 0
}

func isHeaderRow(text []byte) bool {
	cells := strings.FieldsFunc(string(text), func(r rune) bool { return r == ',' || r == ';' || r == '\t' })
	return bytes.IndexByte(text, '@') < 0 && colname.CountKnown(cells) >= 2
}

// A csvFinding is the strongest sign in a text.
type csvFinding struct {
	line       int
	text       string // empty if there is no sign
	conclusive bool   // the whole text is CSV, as opposed to having a few odd lines
}

func (t *csvTally) finding() csvFinding {
	if t.declaredText {
		return csvFinding{}
	}
	const (
		separated = "a comma or semicolon follows the key, and would become part of the entry"
		quoted    = "a field is in quotes, which would become part of the entry"
		prefixed  = `the key starts with "smtp:", which would become part of it`
	)
	isMajority := func(sign csvSign) bool { return 2*sign.count > t.lines }

	switch {
	case t.preamble.count > 0:
		return t.preamble.conclusive("Excel or PowerShell has added a metadata line at the top")
	case isMajority(t.separated), t.separated.count > 0 && t.valueLines == 0:
		return t.separated.conclusive(separated)
	case isMajority(t.quoted), t.quoted.count > 0 && t.tabbedLines == t.lines:
		// A spreadsheet quotes only the fields that need it.
		return t.quoted.conclusive(quoted)
	case isMajority(t.prefixed):
		return t.prefixed.conclusive(prefixed)
	case t.addressAfterHeader:
		return t.header.conclusive("this is a header row")
	case t.bare.count > 0 && t.bare.count >= t.lines-1 && (t.valueLines == 0 || isMajority(t.bare)):
		// The remaining line may be a header.
		return t.bare.conclusive("expected a key, white space and a value, but the lines have only one column")
	case t.separated.count > 0:
		return csvFinding{line: t.separated.firstLine, text: separated}
	case t.prefixed.count > 0:
		return csvFinding{line: t.prefixed.firstLine, text: prefixed}
	}
	return csvFinding{}
}

func (s csvSign) conclusive(text string) csvFinding {
	return csvFinding{line: s.firstLine, text: text, conclusive: true}
}

// check returns a FormatError if the text is CSV. If only a few lines look like it, it adds a warning about the first.
func (t *csvTally) check(found *Diagnostics) error {
	finding := t.finding()
	if finding.text == "" {
		return nil
	}
	if !finding.conclusive {
		found.Note(finding.line, "the line looks like CSV: "+finding.text)
		return nil
	}
	err := &FormatError{
		Line:  finding.line,
		Cause: "the text looks like CSV: " + finding.text,
		Remedies: []Remedy{
			{Option: "format", Value: "csv", Purpose: "to read it as CSV"},
			{Option: "format", Value: "text", Purpose: "to read it as postmap does"},
		},
	}
	if 2*t.spacedLines > t.lines {
		// A space separates no columns, so the CSV reader would refuse the text too.
		err.Cause += "; remove that"
		err.Remedies = err.Remedies[1:]
	}
	return err
}
