package exporter

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"

	"postraft/dict"
	"postraft/fsm/packed"
)

func tableOf(entries map[string]string) *packed.Table {
	editor := new(packed.Table).Edit()
	for key, value := range entries {
		editor.Put([]byte(key), []byte(value))
	}
	return editor.Table()
}

// TestEditText ensures that only the lines of changed entries change.
func TestEditText(t *testing.T) {
	type pairs = map[string]string
	for name, test := range map[string]struct {
		isAliases      bool
		original, want string
		entries, notes pairs
	}{
		"headings, order and disabled entries": {
			original: "# == Sales ==\n\nZoe@x   z\n#off@x o\n\n# == Support ==\nann@x   a\nbob@x   b\n",
			entries:  pairs{"zoe@x": "new", "bob@x": "b", "eve@x": "e"},
			want:     "# == Sales ==\n\nZoe@x   new\n#off@x o\n\n# == Support ==\nbob@x   b\neve@x\te\n",
		},
		"continuation lines": {
			original: "a 1,\n# 2,\n  3\nb\n\t4\nc 5,\n 6\nd 7,\n 8\n",
			entries:  pairs{"b": "new", "c": "5, 6", "d": "9"},
			want:     "# 2,\nb\tnew\nc 5,\n 6\nd 9\n",
		},
		"repeated keys and bad lines": {
			original: "a 1\nb 2\nalone\nA 3\nB 4\n",
			entries:  pairs{"b": "new"},
			want:     "b new\nalone\nB 4\n",
		},
		"line endings": {
			original: "a 1\r\nb 2",
			entries:  pairs{"a": "new", "b": "2", "c": "3"},
			want:     "a new\r\nb 2\r\nc\t3\r\n",
		},
		"notes": {
			original: "# the same one\na 1\n# the old one\nb 2\nc 3\n",
			entries:  pairs{"a": "1", "b": "2", "c": "3", "d": "4"},
			notes:    pairs{"a": "the same one", "b": "the new one", "c": "the first one", "d": "with its entry"},
			want:     "# the same one\na 1\n# the old one\n#\n# the new one\nb 2\n# the first one\nc 3\n# with its entry\nd\t4\n",
		},
		"comments of temporary entries": {
			original: "# Sales\n# temporary until 2027-01-05 14:33 UTC; delete it then\ngone 1\n" +
				"# left in May; temporary until 2027-01-05 14:33 CET; delete it then\npermanent 2\n" +
				"# temporary until 2027-01-05 14:33 UTC; delete it then\nlonger 3\n" +
				"# temporary until 2027-01-05 14:33 UTC; delete it then\nsame 4\n# temporary until Ann returns\nown 5\n",
			entries: pairs{"permanent": "2", "longer": "3", "same": "4"},
			notes: pairs{
				"longer": "temporary until 2027-06-01 00:00 UTC; delete it then",
				"same":   "temporary until 2027-01-05 14:33 UTC; delete it then",
			},
			want: "# Sales\npermanent 2\n# temporary until 2027-06-01 00:00 UTC; delete it then\nlonger 3\n" +
				"# temporary until 2027-01-05 14:33 UTC; delete it then\nsame 4\n# temporary until Ann returns\n",
		},
		"aliases": {
			isAliases: true,
			original:  "Root:    ann,bob\n\"a b\" : c\nold: d\nlist:e\n",
			entries:   pairs{"root": "ann, bob", "a b": "new", "list": "f", "more": "g"},
			want:      "Root:    ann,bob\n\"a b\" : new\nlist:f\nmore:\tg\n",
		},
	} {
		format := dict.SourceOptions{Verbatim: true, Aliases: test.isAliases}
		got, err := editText([]byte(test.original), format, tableOf(test.entries), test.notes)
		if err != nil || string(got) != test.want {
			t.Errorf("%s: got %q, %v\nwant %q", name, got, err, test.want)
		}
	}
}

// TestEditText_Refused ensures that no text is returned that Postfix would read differently.
func TestEditText_Refused(t *testing.T) {
	for _, value := range []string{"two\nlines", " padded "} {
		for _, original := range []string{"", "a 1\n"} {
			if got, err := editText([]byte(original), dict.SourceOptions{Verbatim: true}, tableOf(map[string]string{"a": value}), nil); err == nil {
				t.Errorf("the value %q gives %q", value, got)
			}
		}
	}
	aliases := dict.SourceOptions{Verbatim: true, Aliases: true}
	if got, err := editText([]byte("root ann\n"), aliases, tableOf(map[string]string{"root": "ann"}), nil); err == nil {
		t.Errorf("a text in another format gives %q", got)
	}
}

// TestEditText_Random ensures for random files and changes that all comments and untouched entries stay, in their order, and that a
// second edit changes nothing.
func TestEditText_Random(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	format := dict.SourceOptions{Verbatim: true}
	for range 300 {
		var original, kept strings.Builder
		entries := map[string]string{"added": "changed"}
		for _, number := range random.Perm(12) {
			filler := []string{"", "\n", "# a heading\n", "#off value\n", "  # indented\n"}[random.IntN(5)]
			separator := []string{" ", "\t\t", "\n  "}[random.IntN(3)]
			line := fmt.Sprintf("Key%d%sold\n", number, separator)
			original.WriteString(filler + line)
			kept.WriteString(filler)
			switch key := fmt.Sprintf("key%d", number); random.IntN(3) {
			case 0:
				entries[key] = "old"
				kept.WriteString(line)
			case 1:
				entries[key] = "changed"
			}
		}

		edited, err := editText([]byte(original.String()), format, tableOf(entries), nil)
		untouched := regexp.MustCompile(`(?m)^.*changed\n`).ReplaceAll(edited, nil)
		if err != nil || string(untouched) != kept.String() {
			t.Fatalf("%q became %q, %v", original.String(), edited, err)
		}
		if again, err := editText(edited, format, tableOf(entries), nil); err != nil || !bytes.Equal(again, edited) {
			t.Fatalf("%q became %q, %v", edited, again, err)
		}
	}
}
