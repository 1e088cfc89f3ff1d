package csvtable

import (
	"bufio"
	"bytes"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/encoding/unicode/utf32"

	"postraft/dict"
)

const byteOrderMark = "\ufeff"

// decode returns the text of r in UTF-8. A byte order mark takes precedence over the named encoding, which may be empty.
func decode(r io.Reader, name string) (io.Reader, error) {
	const signatureSize = 64
	start, rest, err := peek(r, signatureSize)
	if err != nil {
		return nil, err
	}
	if err := dict.CheckNoWorkbook(start); err != nil {
		return nil, err
	}

	var source encoding.Encoding
	switch wideEncoding(start) {
	case "UTF-32":
		source = utf32.UTF32(utf32.LittleEndian, utf32.UseBOM)
	case "UTF-16", "UTF-16LE":
		source = unicode.UTF16(unicode.LittleEndian, unicode.UseBOM)
	case "UTF-16BE":
		source = unicode.UTF16(unicode.BigEndian, unicode.UseBOM)
	default:
		if name == "" || bytes.HasPrefix(start, []byte(byteOrderMark)) {
			return rest, nil
		}
		source, err = htmlindex.Get(name)
		if err != nil {
			return nil, formatError(0, "unknown encoding "+name)
		}
	}
	// The decoder would otherwise read a file in pieces of 4 KiB.
	return source.NewDecoder().Reader(bufio.NewReaderSize(rest, readSize)), nil
}

// wideEncoding is like dict.WideEncoding, but also recognizes UTF-16 without a byte order mark if its first characters are not
// ASCII.
func wideEncoding(start []byte) string {
	if name := dict.WideEncoding(start); name != "" {
		return name
	}
	var zeros [2]int // at even and odd offsets
	for i, c := range start {
		if c == 0 {
			zeros[i%2]++
		}
	}
	characters := len(start) / 2
	switch {
	case 2*(zeros[1]-zeros[0]) > characters:
		return "UTF-16LE"
	case 2*(zeros[0]-zeros[1]) > characters:
		return "UTF-16BE"
	default:
		return ""
	}
}

// peek returns up to size bytes from the start of r, and a reader for all of r.
func peek(r io.Reader, size int64) (start []byte, all io.Reader, err error) {
	start, err = io.ReadAll(io.LimitReader(r, size))
	if err != nil {
		return nil, nil, err
	}
	if int64(len(start)) < size {
		return start, bytes.NewReader(start), nil // A terminal reports the end only once.
	}
	return start, io.MultiReader(bytes.NewReader(start), r), nil
}
