package tablefile

import (
	"bytes"
	"regexp"

	"postraft/dict"
	"postraft/dict/pattern"
)

// A published list has one network on each line, and no result. Its comments start with "#", ";" or "//", and may follow a network.

// listComment matches the start of a comment. Directly after a network, a semicolon separates columns instead.
var listComment = regexp.MustCompile(`#|(?:^|\s)(?:;|//)`)

// cutListComment splits a line of a list at its comment, and trims both parts.
func cutListComment(line []byte) (content, comment []byte) {
	if !bytes.ContainsAny(line, "#;") && !bytes.Contains(line, []byte("//")) {
		return bytes.TrimSpace(line), nil
	}
	match := listComment.FindIndex(line)
	if match == nil {
		return bytes.TrimSpace(line), nil
	}
	return bytes.TrimSpace(line[:match[0]]), bytes.TrimSpace(line[match[1]:])
}

func isNetwork(text []byte) bool {
	_, err := pattern.ParseNetwork(string(text))
	return err == nil
}

// firstBareNetwork returns the line of the first network in a list. isList is false unless most lines that are not comments have
// only a network.
func firstBareNetwork(text []byte) (first int, isList bool) {
	number := 0
	networks := 0
	others := 0
	for line := range bytes.Lines(text) {
		number++
		content, _ := cutListComment(line)
		switch {
		case len(content) == 0:
		case !isNetwork(content):
			others++
		case networks == 0:
			first = number
			networks++
		default:
			networks++
		}
	}
	return first, networks > others
}

// withoutListComments returns a list with only the comments that CSV has. Each line keeps its number.
func withoutListComments(text []byte) []byte {
	cleaned := make([]byte, 0, len(text))
	for line := range bytes.Lines(text) {
		content, comment := cutListComment(line)
		switch {
		case len(content) == 0 && len(bytes.TrimSpace(line)) > 0:
			content = []byte("#")
		case len(comment) > 0 && isNetwork(comment):
			content = bytes.TrimSpace(line) // The CSV reader refuses to drop a second network.
		}
		cleaned = append(append(cleaned, content...), '\n')
	}
	return cleaned
}

// checkHasResults returns a *dict.FormatError if the text for a cidr table is a list or CSV. Postfix would skip its lines, so the
// table would match nothing.
func checkHasResults(text []byte) error {
	if line, isList := firstBareNetwork(text); isList {
		return missingResult(line)
	}
	for range pattern.NetworkRules(text) {
		return nil
	}
	for line := range bytes.Lines(text) {
		if end := bytes.IndexAny(line, ",;"); end > 0 && isNetwork(bytes.Trim(line[:end], `"`)) {
			return &dict.FormatError{
				Cause:    "the text looks like CSV: a comma or semicolon follows the networks",
				Remedies: []dict.Remedy{{Option: "format", Value: string(CSV), Purpose: "to read it as CSV"}},
			}
		}
	}
	return nil
}

func missingResult(line int) error {
	return &dict.FormatError{
		Line:     line,
		Cause:    "the file lists networks without a result",
		Remedies: []dict.Remedy{{Option: "value", Value: "REJECT", Purpose: "(or another result) for all of them"}},
	}
}
