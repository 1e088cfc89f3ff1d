package dict

import (
	"bytes"
	"errors"
	"strings"
	"testing"
)

// TestSource_OddEntries ensures that an export with odd entries is read, and written again as lines that postmap(1) takes.
func TestSource_OddEntries(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"2001:db8::\tOK\n", "a\tb\nsmtp:\tc\nx:\td\n", "a\tb\nc\t: d\n", "a@example.com:\tb\n",
		"a\tREJECT\u00a0: non\n", "a\t“b”\n", "a\u00a0b\tc\n", "a\u200b\tb\n", "a Jean\u00a0Dupont\n"} {
		s, _, err := LoadSource(strings.NewReader(text), SourceOptions{})
		if err != nil {
			t.Errorf("%q: %v", text, err)
			continue
		}
		var out strings.Builder
		w := NewSourceWriter(&out)
		for key, value := range s.All() {
			w.Entry(key, value)
		}
		if out.String() != strings.Replace(text, "a J", "a\tJ", 1) {
			t.Errorf("%q is exported as %q", text, out.String())
		}
	}
}

// TestSource_Misread ensures that a misread text is refused, and that a doubtful one gets a warning.
func TestSource_Misread(t *testing.T) {
	t.Parallel()
	for text, refused := range map[string]bool{"info: a\n": true, "a : b\nc:d, e\n": true, "Root:\ta\nb:\tc\ntypo d\n": true,
		"a\u00a0REJECT go away\n": true, "a\tOK\rb\tOK\n": true, "a\u200b OK\n": true,
		"a\tb\rc\n": false, "a OK\u00a0\n": false, "a\u00a0\tOK\n": false, "smtp: a\nb c\n": false} {
		_, warnings, err := LoadSource(strings.NewReader(text), SourceOptions{})
		if errors.Is(err, ErrBadSource) != refused || !refused && len(warnings) != 1 {
			t.Errorf("%q: warnings %v, error %v", text, warnings, err)
		}
	}
}

// TestSourceWriter_FirstEntry ensures that no entry makes an export look like another kind of file.
func TestSourceWriter_FirstEntry(t *testing.T) {
	t.Parallel()
	for key, value := range map[string]string{"\xff\xfea": "b", "\ufeffa": "b", "root:": "b", "a": "b\rc\td"} {
		var out bytes.Buffer
		w := NewSourceWriter(&out)
		w.Options.NoUTF8 = true
		w.Entry([]byte(key), []byte(value))
		s, _, err := LoadSource(&out, w.Options)
		if err != nil || s.Len() != 1 {
			t.Fatalf("%q: %v", key, err)
		}
		for k, v := range s.All() {
			if string(k) != key || string(v) != value {
				t.Errorf("%q %q came back as %q %q", key, value, k, v)
			}
		}
	}
}
