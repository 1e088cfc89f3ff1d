package fallback

import (
	"errors"
	"iter"
	"slices"
	"testing"

	"postraft/dict"
	"postraft/dict/fallback/copytable"
)

// storedEntries implements Tables. All tables have these entries.
type storedEntries map[string]string

func (s storedEntries) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	text, found := s[string(key)]
	return []byte(text), found, nil
}

func (s storedEntries) Entries(string) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, value []byte) bool) {
		for key, value := range s {
			if !yield([]byte(key), []byte(value)) {
				return
			}
		}
	}
}

// copyWith returns a copy in the format without proofs, with a header, in which ann@x is the only address.
func copyWith(header copytable.Header) storedEntries {
	return storedEntries{
		"{definition}":    header.Definition,
		"{incomplete}":    header.Incomplete,
		"ann@x":           "OK box",
		"{user}@{domain}": "NOKEY",
	}
}

// TestCopy_Lookup ensures that a copy in the format without proofs keeps answering, but only for its own query, and unless it is
// distrusted.
func TestCopy_Lookup(t *testing.T) {
	complete := copytable.Header{Definition: "query"}
	unfinished := copytable.Header{Definition: "query", Incomplete: copytable.Unfinished}
	own := Copy{Definition: "query"}
	for name, test := range map[string]struct {
		copy    Copy
		header  copytable.Header
		key     string
		want    Answer
		wantErr error
	}{
		"known":                 {copy: own, header: complete, key: "ann@x", want: Answer{Found: true, Value: "box"}},
		"unknown":               {copy: own, header: complete, key: "bob@x"},
		"known while filling":   {copy: own, header: unfinished, key: "ann@x", want: Answer{Found: true, Value: "box"}},
		"unknown while filling": {copy: own, header: unfinished, key: "bob@x", wantErr: dict.ErrRetry},
		"another query":         {copy: Copy{Definition: "other"}, header: complete, key: "ann@x", wantErr: dict.ErrRetry},
		"not a copy":            {key: "ann@x", wantErr: dict.ErrRetry},
		"distrusted":            {copy: Copy{Definition: "query", IsDistrusted: true}, header: complete, key: "ann@x", wantErr: dict.ErrRetry},
	} {
		got, err := test.copy.Lookup(copyWith(test.header), []byte(test.key))
		if got != test.want || !errors.Is(err, test.wantErr) {
			t.Errorf("%s: got %+v, %v", name, got, err)
		}
	}
	if !own.State(copyWith(complete)).IsFinished || own.State(copyWith(unfinished)).IsFinished || own.State(storedEntries{}).IsFinished {
		t.Error("only the complete copy should be finished")
	}
}

// TestCopies_Resolving ensures that a rule sees the answers of a copy instead of their stored form, and other tables as they are.
func TestCopies_Resolving(t *testing.T) {
	resolved := Copies{"mysql:/t": {Table: "copy", Definition: "query"}}.Resolving(copyWith(copytable.Header{Definition: "query"}))
	for table, want := range map[string]string{"copy": "box", "other": "OK box"} {
		if value, found, err := resolved.Lookup(table, []byte("ann@x")); !found || string(value) != want {
			t.Errorf("%s has %q, %v", table, value, err)
		}
	}
	var listed []string
	for key, value := range resolved.Entries("copy") {
		listed = append(listed, string(key), string(value))
	}
	if !slices.Equal(listed, []string{"ann@x", "box"}) {
		t.Errorf("the copy lists %q", listed)
	}
}

// TestCopies_ResolvingFails ensures that a rule does not take a copy without an answer for one that lacks the key.
func TestCopies_ResolvingFails(t *testing.T) {
	unfinished := copyWith(copytable.Header{Definition: "query", Incomplete: copytable.Unfinished})
	for name, c := range map[string]Copy{
		"unfinished":    {Table: "copy", Definition: "query"},
		"another query": {Table: "copy", Definition: "other"},
		"distrusted":    {Table: "copy", Definition: "query", IsDistrusted: true},
	} {
		resolved := Copies{"mysql:/t": c}.Resolving(unfinished)
		if _, found, err := resolved.Lookup("copy", []byte("bob@x")); found || !errors.Is(err, dict.ErrRetry) {
			t.Errorf("%s: got %v, %v", name, found, err)
		}
	}
}
