package dict_test

import (
	"errors"
	"strings"
	"testing"

	"postraft/dict"
)

// TestLoadSource_LooksLikeCSV ensures that the output of spreadsheets is refused by name, even if lenient, unless it is declared
// to be text.
func TestLoadSource_LooksLikeCSV(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"Email address,Display name\nann@x,Ann Example\nbob@x,Bob Sample\n",
		"Display name;Email\nAnn Example;ann@x\n",
		"spam@x;REJECT no thanks\n",
		"info@x, ann@x\n",
		"info@x , ann@x\n",
		"alias,target\ninfo@x,ann@x\n",
		"Alias\tTarget\ninfo@x\tann@x\n",
		"info@x\tann@x\nhelp@x\tann@x\nsales@x\t\"ann@x, bob@x\"\n",
		"\"example.com\"\t\"OK\"\n",
		"\"info@x\" ann@x\n",
		"SMTP:ann@x OK\nsmtp:a@x OK\n",
		"#TYPE Selected.Recipient\n\"Name\"\n\"Ann\"\n",
		"sep=;\nAnn Example;1\n",
		"Email\nann@x\n",
		"Aliases\ninfo@x,ann@x\n",
		"ann@x\nbob@x\n",
	} {
		for _, isLenient := range []bool{false, true} {
			_, _, err := dict.LoadSource(strings.NewReader(text), dict.SourceOptions{Lenient: isLenient})
			if _, ok := errors.AsType[*dict.FormatError](err); !ok || !strings.Contains(err.Error(), "CSV") {
				t.Errorf("%q: %v", text, err)
			}
		}
		if _, _, err := dict.LoadSource(strings.NewReader(text), dict.SourceOptions{Lenient: true, IsText: true}); err != nil {
			t.Errorf("%q as text: %v", text, err)
		}
		if _, _, err := dict.LoadSource(strings.NewReader(text+dict.TextDirective), dict.SourceOptions{Lenient: true}); err != nil {
			t.Errorf("%q with the directive: %v", text, err)
		}
	}
}

// TestLoadSource_ResemblesCSV ensures that real source text with commas, tabs and quotes is still accepted.
func TestLoadSource_ResemblesCSV(t *testing.T) {
	t.Parallel()
	for text, wantWarnings := range map[string]int{
		"sales@x ann@x,bob@x\nall@x\tann@x,\n\tbob@x\n":  0,
		"\"ann, b\"@x\tann@x\n\"ann b\" ann\n":           0,
		"list\t\"|/bin/list a,b\"\n":                     0,
		"spam@x\tREJECT\tno; never\n":                    0,
		"192.0.2.1,a@x,b@y\t1700000000\n":                0,
		"key_1\tvalue_1\nsales\towner,manager\na@x\tb\n": 0,
		"key\tvalue\n":                     0,
		"mail\troot\nann@x\tann\n":         0,
		"#TYPE of table: access\na@x OK\n": 0,
		"a@x OK\nb@x OK\nc@x, d@x OK\n":    1,
		"a@x OK\nb@x OK\nsmtp:c@x OK\n":    1,
	} {
		_, warnings, err := dict.LoadSource(strings.NewReader(text), dict.SourceOptions{})
		if err != nil || len(warnings) != wantWarnings {
			t.Errorf("%q: warnings %v, error %v", text, warnings, err)
		}
	}
}

// TestSourceWriter_LooksLikeCSV ensures that an export of entries that look like CSV can be imported, and is still read by
// postmap.
func TestSourceWriter_LooksLikeCSV(t *testing.T) {
	t.Parallel()
	for _, lines := range []string{"a@x\t\"b@x, c@x\"\n", "smtp:a@x\tOK\n", "alias\ttarget\nb@x\tc\n"} {
		var text strings.Builder
		w := dict.NewSourceWriter(&text)
		for line := range strings.Lines(lines) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "\t")
			w.Entry([]byte(key), []byte(value))
		}
		_, warnings, err := dict.LoadSource(strings.NewReader(text.String()), dict.SourceOptions{})
		if err != nil || len(warnings) > 0 || strings.Replace(text.String(), dict.TextDirective+"\n", "", 1) != lines {
			t.Errorf("%q: warnings %v, error %v", text.String(), warnings, err)
		}
	}
}
