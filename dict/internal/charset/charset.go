// Package charset turns the bytes of an imported file into text in UTF-8.
//
// A byte order mark decides the encoding. Without a mark, the encoding is the one that the user has named. Without either, the bytes
// pass unchanged, because the UTF-8 decoder would silently replace the "ö" of a file in Latin-1, which the caller must be able to
// refuse or to keep.
//
// Only imports are decoded. Settings, secrets and the files that Postfix reads itself are taken byte for byte.
package charset

import (
	"bufio"
	"bytes"
	"io"
	"strings"

	"golang.org/x/text/encoding/htmlindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"

	"postraft/dict"
)

const (
	// signatureSize is the length of the longest byte order mark, and of the signature of a workbook.
	signatureSize = 4

	// readSize keeps the decoder from reading a file in pieces of 4 KiB.
	readSize = 64 << 10

	utf8Mark = "\ufeff"
)

// A Text is a decoded file, without its byte order mark.
type Text struct {
	io.Reader
	WasUTF16 bool
}

// Decode returns the text of a file. name is an encoding such as "windows-1252", or empty.
//
// A workbook is refused with a *dict.FormatError. UTF-32 is refused with a *dict.EncodingError, because its mark starts like that
// of UTF-16. Reading the text fails with a *dict.FormatError if it is UTF-16 that is cut off, or has lines in another encoding.
func Decode(file io.Reader, name string) (Text, error) {
	signature, file, err := Peek(file, signatureSize)
	if err != nil {
		return Text{}, err
	}
	if err := dict.CheckNoWorkbook(signature); err != nil {
		return Text{}, err
	}
	marked := dict.WideEncoding(signature)
	if marked == dict.UTF32 {
		return Text{}, &dict.EncodingError{Encoding: marked}
	}
	named, err := decoderFor(name)
	if err != nil {
		return Text{}, err
	}
	isWide := marked == dict.UTF16 || isUTF16(name) && !bytes.HasPrefix(signature, []byte(utf8Mark))
	if isWide {
		file = &utf16Checker{file: file}
	}
	return Text{
		Reader:   transform.NewReader(bufio.NewReaderSize(file, readSize), unicode.BOMOverride(named)),
		WasUTF16: isWide,
	}, nil
}

// decoderFor returns the decoder for a file without a byte order mark.
func decoderFor(name string) (transform.Transformer, error) {
	if name == "" {
		return transform.Nop, nil
	}
	encoding, err := htmlindex.Get(name)
	if err != nil {
		return nil, &dict.FormatError{Cause: "unknown encoding " + name}
	}
	if encoding == unicode.UTF8 {
		return transform.Nop, nil
	}
	return encoding.NewDecoder(), nil
}

// isUTF16 reports whether a name is one of those for UTF-16, which include "unicode" and "ucs-2".
func isUTF16(name string) bool {
	encoding, err := htmlindex.Get(name)
	if err != nil {
		return false
	}
	canonical, err := htmlindex.Name(encoding)
	return err == nil && strings.HasPrefix(canonical, "utf-16")
}

// Peek returns up to size bytes from the start of r, and a reader for all of r. Unlike bufio.Reader.Peek, it never causes a read
// after the end, for which a terminal would wait for a second Ctrl-D.
func Peek(r io.Reader, size int64) (start []byte, all io.Reader, err error) {
	start, err = io.ReadAll(io.LimitReader(r, size))
	if err != nil {
		return nil, nil, err
	}
	if int64(len(start)) < size {
		return start, bytes.NewReader(start), nil
	}
	return start, io.MultiReader(bytes.NewReader(start), r), nil
}
