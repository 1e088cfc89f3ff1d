package charset_test

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"postraft/dict"
	"postraft/dict/internal/charset"
)

// TestDecode ensures that a mark overrides the named encoding, and that bytes stay as they are without either.
func TestDecode(t *testing.T) {
	t.Parallel()
	tests := map[string]struct {
		file     string
		encoding string
		want     string
		wasUTF16 bool
	}{
		"empty":                 {},
		"one byte":              {file: "a", want: "a"},
		"Latin-1":               {file: "j\xf6rg", want: "j\xf6rg"},
		"Latin-1 called UTF-8":  {file: "j\xf6rg", encoding: "utf-8", want: "j\xf6rg"},
		"Latin-1 after a mark":  {file: "\ufeffj\xf6rg", want: "j\xf6rg"},
		"named":                 {file: "j\xf6rg", encoding: "windows-1252", want: "jörg"},
		"mark of UTF-8":         {file: "\ufeffjörg", encoding: "windows-1252", want: "jörg"},
		"UTF-8 called UTF-16":   {file: "\ufeffa@x.test\n", encoding: "utf-16le", want: "a@x.test\n"},
		"mark of UTF-16LE":      {file: "\xff\xfej\x00\xf6\x00", encoding: "windows-1252", want: "jö", wasUTF16: true},
		"mark of UTF-16BE":      {file: "\xfe\xff\x00j\x00\xf6", want: "jö", wasUTF16: true},
		"UTF-16 by name":        {file: "j\x00\xf6\x00", encoding: "ucs-2", want: "jö", wasUTF16: true},
		"UTF-16 without a mark": {file: "a\x00b\x00c\x00", want: "a\x00b\x00c\x00"},
	}
	for name, test := range tests {
		text, err := charset.Decode(iotest.OneByteReader(strings.NewReader(test.file)), test.encoding)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		got, err := io.ReadAll(text)
		if err != nil || string(got) != test.want || text.WasUTF16 != test.wasUTF16 {
			t.Errorf("%s: got %q, UTF-16 %t, %v; want %q, %t", name, got, text.WasUTF16, err, test.want, test.wasUTF16)
		}
	}
}

// TestDecode_Refusals ensures that a file which cannot be decoded is refused with its cause.
func TestDecode_Refusals(t *testing.T) {
	t.Parallel()
	for file, cause := range map[string]string{
		"\xff\xfe\x00\x00a\x00\x00\x00": "iconv -f UTF-32",
		"\x00\x00\xfe\xff\x00\x00\x00a": "iconv -f UTF-32",
		"PK\x03\x04":                    "workbook",
	} {
		_, err := charset.Decode(strings.NewReader(file), "")
		if !errors.Is(err, dict.ErrBadSource) || !strings.Contains(err.Error(), cause) {
			t.Errorf("%q: got %v, want %q", file, err, cause)
		}
	}
}
