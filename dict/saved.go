package dict

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"unicode"
	"unicode/utf8"
)

const byteOrderMark = "\ufeff"

// Clean returns the text of r without what editors add: byte order marks at the start of a line, and carriage returns as
// line ends. It decodes nothing: reading a text with the mark of UTF-16 or UTF-32 fails with an *EncodingError.
func Clean(r io.Reader) io.Reader {
	size := 64 << 10
	if text, isInMemory := r.(*bytes.Reader); isInMemory {
		size = min(size, text.Len()+1) // The agent parses many small files every second.
	}
	return &cleaner{in: bufio.NewReaderSize(r, size)}
}

// An EncodingError says that a text is in UTF-16 or UTF-32. It is an ErrBadSource.
type EncodingError struct {
	Encoding string // as iconv(1) names it
}

// Error implements error.
func (e *EncodingError) Error() string {
	return fmt.Sprintf("the text is %s, as PowerShell and other Windows programs write it; save it as UTF-8, or "+
		"convert it with: iconv -f %[1]s -t UTF-8", e.Encoding)
}

// Is makes the error an ErrBadSource.
func (e *EncodingError) Is(target error) bool {
	return target == ErrBadSource
}

type cleaner struct {
	in      *bufio.Reader
	lineEnd byte   // 0 before the first Read
	unread  []byte // of the current line
	err     error  // follows unread; bufio.ErrBufferFull means that the line continues
}

func (c *cleaner) Read(p []byte) (n int, err error) {
	if c.lineEnd == 0 {
		c.start()
	}
	for n < len(p) {
		if len(c.unread) == 0 {
			if c.err != nil && c.err != bufio.ErrBufferFull {
				return n, c.err
			}
			c.nextLine()
		}
		copied := copy(p[n:], c.unread)
		c.unread, n = c.unread[copied:], n+copied
	}
	return n, nil
}

// start checks the beginning of the text, and tells the line end from it.
func (c *cleaner) start() {
	head, err := c.in.Peek(c.in.Size())
	if err == io.EOF { // a terminal reports the end only once
		c.in = bufio.NewReader(bytes.NewReader(head))
	} else {
		c.err = err
	}
	if name := WideEncoding(head); name != "" {
		c.err = &EncodingError{Encoding: name}
	}
	if err := CheckNoWorkbook(head); err != nil {
		c.err = err
	}
	c.lineEnd = '\n'
	if bytes.IndexByte(head, '\n') < 0 && bytes.IndexByte(head, '\r') >= 0 {
		c.lineEnd = '\r'
	}
}

func (c *cleaner) nextLine() {
	line, err := c.in.ReadSlice(c.lineEnd)
	for c.err == nil && bytes.HasPrefix(line, []byte(byteOrderMark)) {
		line = line[len(byteOrderMark):]
	}
	if err == nil {
		line = append(bytes.TrimRight(line[:len(line)-1], "\r"), '\n')
	}
	c.unread, c.err = line, err
}

// CheckNoWorkbook returns a *FormatError if a file starts like the workbook of a spreadsheet program.
func CheckNoWorkbook(head []byte) error {
	if !bytes.HasPrefix(head, []byte("PK\x03\x04")) && !bytes.HasPrefix(head, []byte("\xd0\xcf\x11\xe0")) {
		return nil
	}
	return &FormatError{
		Cause: `this is a workbook (.xlsx, .xls or .ods) or a ZIP archive, not text: in the spreadsheet program, choose File > Save As, ` +
			`save the sheet as "CSV UTF-8", and import that file`,
	}
}

// The results of WideEncoding, as iconv(1) names them.
const (
	UTF16 = "UTF-16"
	UTF32 = "UTF-32"
)

// WideEncoding returns UTF16 or UTF32 if a text starts with the byte order mark of that encoding, or else an empty string.
func WideEncoding(head []byte) string {
	starts := func(mark string) bool { return bytes.HasPrefix(head, []byte(mark)) }
	switch {
	case starts("\xff\xfe\x00\x00"), starts("\x00\x00\xfe\xff"):
		return UTF32
	case starts("\xff\xfe"), starts("\xfe\xff"):
		return UTF16
	default:
		return ""
	}
}

// Lookalike names the first character of text that a person takes for a space, a quote or nothing, while Postfix takes it
// for a letter. It returns an empty string if there is none.
func Lookalike(text []byte) string {
	for len(text) > 0 {
		r, n := utf8.DecodeRune(text)
		switch {
		case r == 0x1a:
			return "DOS end-of-file mark (Ctrl-Z)"
		case r == 0x1b:
			return "terminal escape sequence (ESC)"
		case r < utf8.RuneSelf:
		case r == 0xa0 || r == 0x202f:
			return fmt.Sprintf("no-break space (%U)", r)
		case unicode.IsSpace(r):
			return fmt.Sprintf("Unicode space (%U)", r)
		case r == 0xad || r == 0x200b || r == 0x2060 || r == 0xfeff || unicode.Is(unicode.Bidi_Control, r):
			return fmt.Sprintf("invisible character (%U)", r)
		case r == '“' || r == '”' || r == '„':
			return fmt.Sprintf("typographic quote (%U)", r)
		}
		text = text[n:]
	}
	return ""
}

// Doubt says why a logical line may not mean what a person sees in it. It returns an empty string if there is no doubt. It
// looks for a Lookalike only in the first two words, since free text may follow them.
func Doubt(line []byte) string {
	if HidesLine(line) {
		return "carriage return inside the line: save the text with consistent line endings"
	}
	if IsASCII(line) && bytes.IndexByte(line, 0x1a) < 0 && bytes.IndexByte(line, 0x1b) < 0 {
		return ""
	}
	if bytes.HasPrefix(skipBlanks(line), []byte("#")) {
		return ""
	}
	words := bytes.FieldsFunc(line, func(r rune) bool { return r == ' ' || r == '\t' })
	for _, word := range words[:min(2, len(words))] {
		if name := Lookalike(word); name != "" {
			return name + ": remove it, or type the plain character"
		}
	}
	return ""
}

// misread reports whether a line of a table with a Doubt loses an entry: it hides a line, or has a Lookalike in its key. A key
// that ends with a tab is meant as it is, because an export writes it so.
func misread(line []byte) bool {
	end, _ := keyEnd(line)
	exported := end < len(line) && line[end] == '\t'
	if HidesLine(line) {
		return !exported || bytes.IndexByte(line[end+1:], '\t') >= 0
	}
	return !exported && Lookalike(line[:end]) != ""
}

// HidesLine reports whether an editor shows the start of another logical line in this one, after a carriage return.
func HidesLine(line []byte) bool {
	for {
		if _, line, _ = bytes.Cut(line, []byte("\r")); len(line) == 0 || !IsBlank(line[0]) {
			return len(line) > 0
		}
	}
}

// SettingDoubt is Doubt for a line of the form name = value. A value may be a password, so any character may be in it.
func SettingDoubt(line LogicalLine) string {
	if HidesLine(line.Text) {
		return Doubt(line.Text)
	}
	name, _, _ := bytes.Cut(line.Text, []byte("="))
	return Doubt(bytes.TrimRightFunc(name, unicode.IsSpace))
}
