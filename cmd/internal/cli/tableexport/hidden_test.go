package tableexport

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"postraft/dict"
)

// TestHiddenEntryFinder ensures that each entry which an export writes as a comment is found, however the text is divided.
func TestHiddenEntryFinder(t *testing.T) {
	hidden := []struct{ key, value, cause string }{
		{key: "blank", value: "ann ", cause: "ends with white space"},
		{key: "dos", value: "ann\r", cause: "ends with white space"},
		{key: "two", value: "ann,\nbob", cause: "line break"},
		{key: "help desk", value: "ann", cause: "key contains white space"},
		{key: "Info", value: "ann", cause: "capital letters"},
		{key: "#hash", value: "ann", cause: "begins with #"},
		{key: "m\xfcll", value: "ann", cause: "UTF-8"},
		{key: `open"quote`, value: "ann", cause: "cannot express"},
	}
	var text bytes.Buffer
	source := dict.NewSourceWriter(&text)
	for _, entry := range hidden {
		source.Entry([]byte(entry.key), []byte(entry.value))
		source.Entry([]byte("plain"), []byte(hiddenEntryPrefix+`"k" "v"`))
	}

	for _, size := range []int{1, 7, text.Len()} {
		var finder hiddenEntryFinder
		for part := range slices.Chunk(text.Bytes(), size) {
			finder.Write(part)
		}
		if len(finder.found) != len(hidden) {
			t.Fatalf("in parts of %d bytes: found %q", size, finder.found)
		}
		for i, got := range finder.found {
			if got.key != hidden[i].key || !strings.Contains(got.cause, hidden[i].cause) {
				t.Errorf("found %q, want %q", got, hidden[i])
			}
		}
	}
}
