package dict_test

import (
	"bytes"
	"errors"
	"maps"
	"strings"
	"testing"
	"time"

	"postraft/dict"
)

func TestParseExpiry(t *testing.T) {
	now := time.Date(2030, 1, 15, 12, 0, 0, 250e6, time.FixedZone("CET", 3600))
	for text, want := range map[string]string{
		"8s":                        "2030-01-15T11:00:09Z",
		" 1h ":                      "2030-01-15T12:00:01Z",
		"1w2d":                      "2030-01-24T11:00:01Z",
		"2030-01-15":                "2030-01-15T22:59:59Z",
		"2030/2/1":                  "2030-02-01T22:59:59Z",
		"01.02.2030":                "2030-02-01T22:59:59Z",
		"31/01/2030":                "2030-01-31T22:59:59Z",
		"1/31/30 6:00\u202fPM":      "2030-01-31T17:00:00Z",
		"31-01-2030 9:05":           "2030-01-31T08:05:00Z",
		"2/2/2030":                  "2030-02-02T22:59:59Z",
		"31.01.99":                  "2099-01-31T22:59:59Z",
		"Feb 1, 2030":               "2030-02-01T22:59:59Z",
		"2030-02-01 18:00 UTC":      "2030-02-01T18:00:00Z",
		"2030-02-01 18:00":          "2030-02-01T17:00:00Z",
		"2030-02-01T18:00:30":       "2030-02-01T17:00:30Z",
		"2030-02-01t18:00:00.5z":    "2030-02-01T18:00:01Z",
		"2030-02-01T18:00:00-05:00": "2030-02-01T23:00:00Z",
		"9999-12-31T23:59:59-05:00": "9999-12-31T23:59:59Z",
	} {
		got, err := dict.ParseExpiry(text, now)
		if err != nil || got.Format(time.RFC3339Nano) != want {
			t.Errorf("%q: got %v, %v; want %s", text, got, err, want)
		}
	}
	for text, cause := range map[string]string{
		"":           "want a duration",
		"off":        "want a duration",
		"3600":       "want a duration",
		"-1h":        "want a duration",
		"2030-02-30": "want a duration",
		"2/1/2030":   "ambiguous",
		"31/01/30":   "ambiguous",
		"31/02/2030": "want a duration",
		"0s":         "in the past",
		"2030-01-14": "in the past",
	} {
		_, err := dict.ParseExpiry(text, now)
		if err == nil || !strings.Contains(err.Error(), cause) || errors.Is(err, dict.ErrExpired) != (cause == "in the past") {
			t.Errorf("%q: got %v, want %q", text, err, cause)
		}
	}
}

func loadNotes(t *testing.T, text string) map[string]string {
	t.Helper()
	source, _, err := dict.LoadSource(strings.NewReader(text), dict.SourceOptions{Notes: true, Lenient: true})
	if err != nil {
		t.Fatal(err)
	}
	notes := map[string]string{}
	for _, annotation := range source.Annotations() {
		if err := annotation.Check(); err != nil {
			t.Errorf("note of %s: %v", annotation.Key, err)
		}
		notes[string(annotation.Key)] = annotation.Note
	}
	return notes
}

// TestLoadSource_Notes ensures that an entry gets the comment directly above it, and no other.
func TestLoadSource_Notes(t *testing.T) {
	text := "# A heading\r\n\r\n" +
		"none@x a\n" +
		"#  Ticket 4711,\r\n#\tapproved\r\nTwo@x a,\n" +
		"# between the lines of one entry\n  b\n" +
		"after@x a\n" +
		"# Sales\n# ------\nruled@x a\n" +
		"# Section\n#\n## indented\nparagraph@x a\n" +
		"# caf\xe9 \x1b[0m\nlatin@x a\n" +
		"# odd key\n#postraft:entry \"Odd\" \"a\"\n" +
		"# " + strings.Repeat("é", 600) + "\nlong@x a\n" +
		"# at the end\n"
	want := map[string]string{
		"two@x":       "Ticket 4711, approved",
		"paragraph@x": "indented",
		"latin@x":     "caf\ufffd [0m",
		"Odd":         "odd key",
		"long@x":      strings.Repeat("é", 498) + "…",
	}
	if got := loadNotes(t, text); !maps.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

func TestLoadSource_CommentedOutEntryIsNoNote(t *testing.T) {
	for comment, want := range map[string]string{
		"#bob@example.com carol@example.com":                  "",
		"# left in May\n# bob@example.com carol":              "",
		"# all@example.com a@example.com,\n#   b@example.com": "",
		"# bob@example.com carol\n# ticket 7":                 "ticket 7",
		"# spam.example REJECT go away":                       "",
		"## 192.0.2 550 no":                                   "",
		"# 2001:db8::1 OK":                                    "",
		"# example.org smtp:[mx.example.org]":                 "",
		"# postmaster\troot":                                  "",
		"#info ann@example.com":                               "",
		"# ann@example.com asked for this":                    "ann@example.com asked for this",
		"# contact ann@example.com":                           "contact ann@example.com",
		"#ticket 4711":                                        "ticket 4711",
		"# example.org: see ticket 7":                         "example.org: see ticket 7",
		"# nocheck:  mail-lost":                               "nocheck: mail-lost",
		"# see https://tickets.example.com/7":                 "see https://tickets.example.com/7",
	} {
		if got := loadNotes(t, comment+"\nnext@x a\n")["next@x"]; got != want {
			t.Errorf("%q gives the note %q, want %q", comment, got, want)
		}
	}

	text := "#old: ann, bob\nroot: ann\n# ticket: 7\nabuse: ann\n# nocheck: mail-lost\nwww: ann\n"
	source, _, err := dict.LoadSource(strings.NewReader(text), dict.SourceOptions{Notes: true, Aliases: true})
	if err != nil {
		t.Fatal(err)
	}
	if notes := source.Annotations(); len(notes) != 2 || notes[0].Note != "ticket: 7" || notes[1].Note != "nocheck: mail-lost" {
		t.Errorf("the aliases have the notes %q", notes)
	}
}

// TestSourceWriter_Notes ensures that notes survive an export, even where it has to write directives.
func TestSourceWriter_Notes(t *testing.T) {
	want := map[string]string{"a,b": "looks like CSV", "Capital": "needs a directive", "plain": "#1 of 2", "x": "a@x b@x", "y": "?!"}
	var text bytes.Buffer
	writer := dict.NewSourceWriter(&text)
	for _, key := range []string{"a,b", "Capital", "without", "plain", "x", "y"} {
		if err := writer.EntryWithNote([]byte(key), []byte("c"), want[key]); err != nil {
			t.Fatal(err)
		}
	}
	if got := loadNotes(t, text.String()); !maps.Equal(got, want) {
		t.Errorf("got %q from:\n%s", got, &text)
	}
}

func FuzzDecodeItem(f *testing.F) {
	f.Add(dict.PlainItem([]byte("v")).WithNote("n").PutTemporary([]byte{}, time.Unix(1e9, 0)).Encode())
	f.Add([]byte{0})
	f.Fuzz(func(t *testing.T, encoded []byte) {
		item, err := dict.DecodeItem(encoded)
		if err != nil {
			return
		}
		again, err := dict.DecodeItem(item.Encode())
		if err != nil || !again.Equal(item) {
			t.Errorf("%+v became %+v, %v", item, again, err)
		}
	})
}
