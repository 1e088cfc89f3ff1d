package duplicate

// A duplicate may differ from its original on purpose. So a comparison of the two does not show what somebody has edited in the original.
// The first line of a duplicate is therefore a comment with a stamp, which describes the version of the original from which it was taken:
//
//	# postraft adopt has copied this version of the original: {"size":96,"modified":1798533455040000000,"settings":{"hosts":"7bdc25",…}}

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"postraft/ops/source/internal/tablecf"
)

const stampPrefix = "# postraft adopt has copied this version of the original: "

// A stamp describes one version of an original.
type stamp struct {
	Size     int64             `json:"size"`
	Modified int64             `json:"modified"` // in nanoseconds since 1970
	Settings map[string]string `json:"settings"` // a digest of each value, by name
}

// parseStamp returns the stamp of a duplicate. A duplicate may have none, as when it was written by hand.
func parseStamp(text []byte) (found stamp, ok bool) {
	for line := range bytes.Lines(text) {
		if encoded, isStamp := bytes.CutPrefix(line, []byte(stampPrefix)); isStamp {
			err := json.Unmarshal(encoded, &found)
			return found, err == nil
		}
	}
	return stamp{}, false
}

// HasStamp reports whether a duplicate says from which version of the original it was taken.
func HasStamp(text []byte) bool {
	_, ok := parseStamp(text)
	return ok
}

// withStamp returns the text of an original below its stamp. file has the settings of that text.
func withStamp(original Version, file *tablecf.File) []byte {
	current := stamp{
		Size:     int64(len(original.Text)),
		Modified: original.Modified.UnixNano(),
		Settings: digestsOf(file),
	}
	encoded, _ := json.Marshal(current) // It cannot fail for this type.
	return withLines([]byte(stampPrefix + string(encoded) + "\n" + string(original.Text)))
}

// digestsOf returns a digest of each value, by name. A digest is too short to confirm a guess of a password.
func digestsOf(file *tablecf.File) map[string]string {
	digests := map[string]string{}
	for _, name := range file.Names() {
		digests[name] = fmt.Sprintf("%.3x", sha256.Sum256([]byte(file.Get(name))))
	}
	return digests
}

// haveSameStamp reports whether two versions of a duplicate were taken from one version of the original, or both have no stamp.
func haveSameStamp(a, b Version) bool {
	first, _ := parseStamp(a.Text)
	second, _ := parseStamp(b.Text)
	return first.Modified == second.Modified && maps.Equal(first.Settings, second.Settings)
}

// withLines returns a text with some lines appended, and one line break at its end.
func withLines(text []byte, lines ...string) []byte {
	result := strings.TrimRight(string(text), "\n") + "\n"
	for _, line := range lines {
		result += line + "\n"
	}
	return []byte(result)
}

// withSettings returns a text in which the named settings have their values from a file. It appends them, because the last line for a name
// counts.
func withSettings(text []byte, names []string, from *tablecf.File) []byte {
	var lines []string
	for _, name := range names {
		lines = append(lines, name+" = "+from.Get(name))
	}
	return withLines(text, lines...)
}
