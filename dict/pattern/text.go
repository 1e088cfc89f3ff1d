package pattern

import (
	"bytes"
	"iter"
	"strings"

	"postraft/dict"
)

func isAlnum(c byte) bool {
	return 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z' || '0' <= c && c <= '9'
}

// eachRule calls rule for each logical line that is not a comment, without white space at the end. An error of rule
// means that the text exceeds a limit of this package. It ends the reading.
func eachRule(text []byte, found *dict.Diagnostics, rule func(line int, text string) error) error {
	for line, err := range dict.LogicalLines(bytes.NewReader(text)) {
		switch {
		case err != nil:
			return err
		case line.Comment:
		case line.Orphan:
			found.Warn(line.Line, "the line starts with white space, but there is no previous line to continue")
		default:
			t := line.Text
			if i := bytes.IndexByte(t, 0); i >= 0 {
				found.Warn(line.Line, "NUL byte; the rest of the line is ignored")
				t = t[:i]
			}
			if t = bytes.TrimRight(t, dict.Blanks); len(t) > 0 {
				if err := rule(line.Line, string(t)); err != nil {
					found.Refuse(line.Line, err)
					return err
				}
			}
		}
	}
	return nil
}

// ruleLines is eachRule for a text whose faults do not matter. It yields the number and the text of each logical line.
func ruleLines(text []byte) iter.Seq2[int, string] {
	return func(yield func(line int, rule string) bool) {
		for line, err := range dict.LogicalLines(bytes.NewReader(text)) {
			if err != nil || line.Comment || line.Orphan {
				continue
			}
			if !yield(line.Line, strings.TrimRight(string(line.Text), dict.Blanks)) {
				return
			}
		}
	}
}

// cutKeyword removes word from the beginning of s, in upper or lower case. ok is false if s does not begin with it, or
// if it is only part of a longer word.
func cutKeyword(s, word string) (rest string, ok bool) {
	if len(s) < len(word) || !strings.EqualFold(s[:len(word)], word) || len(s) > len(word) && isAlnum(s[len(word)]) {
		return s, false
	}
	return s[len(word):], true
}

// cutNegations removes any number of ! and blanks from the beginning of s. match is false if the number of ! is odd.
func cutNegations(s string) (rest string, match bool) {
	match = true
	for i := 0; i < len(s); i++ {
		switch {
		case s[i] == '!':
			match = !match
		case !dict.IsBlank(s[i]):
			return s[i:], match
		}
	}
	return "", match
}
