package fallback

import (
	"encoding/json"
	"errors"
	"iter"
	"maps"
	"slices"
	"testing"
	"time"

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
		"{definition}":    header.QueryDigest,
		"{incomplete}":    header.Incomplete,
		"ann@x":           "OK box",
		"{user}@{domain}": "NOKEY",
	}
}

// TestCopy_Lookup ensures that a copy in the format without proofs keeps answering, but only for its own query, and unless it is
// distrusted.
func TestCopy_Lookup(t *testing.T) {
	complete := copytable.Header{QueryDigest: "query"}
	unfinished := copytable.Header{QueryDigest: "query", Incomplete: copytable.Unfinished}
	own := Copy{QueryDigest: "query"}
	distrusted := Copy{QueryDigest: "query", IsDistrusted: true}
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
		"another query":         {copy: Copy{QueryDigest: "other"}, header: complete, key: "ann@x", wantErr: dict.ErrRetry},
		"not a copy":            {key: "ann@x", wantErr: dict.ErrRetry},
		"distrusted":            {copy: distrusted, header: complete, key: "ann@x", wantErr: dict.ErrRetry},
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
	resolved := Copies{"mysql:/t": {RaftTable: "copy", QueryDigest: "query"}}.Resolving(copyWith(copytable.Header{QueryDigest: "query"}))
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
	unfinished := copyWith(copytable.Header{QueryDigest: "query", Incomplete: copytable.Unfinished})
	for name, c := range map[string]Copy{
		"unfinished":    {RaftTable: "copy", QueryDigest: "query"},
		"another query": {RaftTable: "copy", QueryDigest: "other"},
		"distrusted":    {RaftTable: "copy", QueryDigest: "query", IsDistrusted: true},
	} {
		resolved := Copies{"mysql:/t": c}.Resolving(unfinished)
		if _, found, err := resolved.Lookup("copy", []byte("bob@x")); found || !errors.Is(err, dict.ErrRetry) {
			t.Errorf("%s: got %v, %v", name, found, err)
		}
	}
}

// TestCopy_JSON ensures that a Copy keeps the form in which earlier releases have saved it.
func TestCopy_JSON(t *testing.T) {
	saved, err := json.Marshal(Copy{RaftTable: "t", QueryDigest: "q", Server: "s", IsDistrusted: true, IsShareable: true, IsEmptied: true})
	const want = `{"table":"t","definition":"q","server":"s","distrusted":true}`
	if string(saved) != want || err != nil {
		t.Errorf("got %s, %v", saved, err)
	}
}

// TestCopy_LookupInvalidUTF8 ensures that a copy has no answer for a key whose stored value is not UTF-8.
func TestCopy_LookupInvalidUTF8(t *testing.T) {
	entries := copyWith(copytable.Header{QueryDigest: "query"})
	entries["ann@x"] = "OK \xff"
	got, err := Copy{QueryDigest: "query"}.Lookup(entries, []byte("ann@x"))
	if !errors.Is(err, dict.ErrRetry) {
		t.Errorf("got %q, %v", got.Value, err)
	}
}

// TestCopy_FactsNeedSameQuery ensures that a copy says nothing about itself to a relay with a different query.
func TestCopy_FactsNeedSameQuery(t *testing.T) {
	entries := copyWith(copytable.Header{QueryDigest: "query"})
	maps.Insert(entries, maps.All(copytable.Report{Sample: "ann@x x", MaxAge: time.Minute}.Entries()))

	same := Copy{QueryDigest: "query"}
	if !slices.Equal(same.SampleNames(entries), []string{"ann@x", "x"}) || same.MaxAge(entries) != time.Minute {
		t.Errorf("the same query: got %q and %v", same.SampleNames(entries), same.MaxAge(entries))
	}
	other := Copy{QueryDigest: "other"}
	if len(other.SampleNames(entries)) > 0 || other.MaxAge(entries) != 0 || other.State(entries) != (State{}) {
		t.Errorf("another query: got %q, %v and %+v", other.SampleNames(entries), other.MaxAge(entries), other.State(entries))
	}
}

// TestAnswer_Agrees ensures that only the order of the values may differ.
func TestAnswer_Agrees(t *testing.T) {
	answer := Answer{Found: true, Value: "a,b"}
	for other, want := range map[Answer]bool{
		{Found: true, Value: "a,b"}:  true,
		{Found: true, Value: "b,a"}:  true,
		{Found: true, Value: "a,c"}:  false,
		{Found: false, Value: "a,b"}: false,
	} {
		if got := answer.Agrees(other); got != want {
			t.Errorf("%+v: got %t", other, got)
		}
	}
}
