package tablefile_test

import (
	"errors"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/text/encoding/unicode"

	"postraft/dict"
	"postraft/dict/tablefile"
)

// TestLoad_DamagedUTF16 ensures that UTF-16 is refused if it is cut off or has lines in another encoding, and only then.
func TestLoad_DamagedUTF16(t *testing.T) {
	t.Parallel()
	encode := func(order unicode.Endianness, text string) string {
		encoded, err := unicode.UTF16(order, unicode.IgnoreBOM).NewEncoder().String(text)
		if err != nil {
			t.Fatal(err)
		}
		return encoded
	}
	little := func(text string) string { return encode(unicode.LittleEndian, text) }
	big := func(text string) string { return encode(unicode.BigEndian, text) }
	const (
		mark  = "\ufeff"
		mixed = "the file is UTF-16, but this line was added in another encoding"
		cut   = "the file is UTF-16, but ends in the middle of a character"
	)
	long := strings.Repeat("# A comment.\r\n", 50000)

	tests := map[string]struct {
		name    string
		file    string
		refusal string
	}{
		"between two parts": {
			file:    little(mark+"a@x.test OK\r\n") + "bb@x.test OK\r\n" + little("c@x.test OK\r\n"),
			refusal: "line 2: " + mixed,
		},
		"between two parts of CSV": {
			name:    "t.csv",
			file:    little(mark+"Email\r\na@x.test\r\n") + "b@x.test\r\n" + little("c@x.test\r\n"),
			refusal: "line 3: " + mixed,
		},
		"far from the start of CSV": {
			name:    "t.csv",
			file:    little(mark+"Email\r\na@x.test\r\n"+long) + "b@x.test\r\n" + little("c@x.test\r\n"),
			refusal: "line 50003: " + mixed,
		},
		"after a value":      {file: little(mark+"a@x.test OK") + "\nb@x.test OK\n\n", refusal: "line 1: " + mixed},
		"after a comment":    {file: big(mark+"a@x.test OK\n# End") + "\n192.0.2.1 OK\n", refusal: "line 2: " + mixed},
		"without a line end": {file: little(mark+"a@x.test OK\n# End") + "\nb@x.test OK", refusal: "line 2: " + mixed},
		"domain":             {name: "t.csv", file: little(mark+"a.test\r\n") + "b.test\r\n" + little("c.test"), refusal: "line 2: " + mixed},
		"cut off":            {file: little(mark+"a@x.test OK\nb@x.test c@x.tes") + "t", refusal: "line 2: " + cut},

		// The bytes of "上" are a line feed and "N", and those of "ഊ" are CR and LF.
		"other scripts":             {file: little(mark + "a@x.test 550 请在晚上联系 上海 ഊ ਪੰਜਾਬ 😀\r\n")},
		"other scripts, big-endian": {file: big(mark + "a@x.test 550 请在晚上联系 上海 ഊ ਪੰਜਾਬ 😀\r\n")},
	}
	for name, test := range tests {
		// Even a lenient import must refuse, because it would delete the entries that it cannot read.
		file := iotest.HalfReader(strings.NewReader(test.file))
		_, err := tablefile.Load(file, test.name, dict.TypeHash, dict.SourceOptions{Lenient: true}, tablefile.Options{})
		if test.refusal == "" {
			if err != nil {
				t.Errorf("%s: %v", name, err)
			}
			continue
		}
		if !errors.Is(err, dict.ErrBadSource) || !strings.HasPrefix(err.Error(), test.refusal) {
			t.Errorf("%s: got %v, want %q", name, err, test.refusal)
		}
	}
}
