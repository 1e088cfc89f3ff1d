package rollout

import (
	"slices"
	"strings"

	"postraft/dict"
)

// A Word is one member of a list in postraft.cf.
type Word struct {
	Setting string
	Text    string // without white space and commas
}

// AddWord returns the text of postraft.cf with one more word in a setting. All other lines remain as they are.
func AddWord(text []byte, word Word) []byte {
	lines := splitLines(text)
	own := linesOf(lines, word.Setting)
	if slices.ContainsFunc(own, func(i int) bool { return findWord(lines[i], word.Text) >= 0 }) {
		return text
	}
	added := "    " + word.Text + "\n"
	if len(own) == 0 {
		lines = append(lines, word.Setting+" =\n", added)
	} else {
		lines = slices.Insert(lines, own[len(own)-1]+1, added)
	}
	return []byte(strings.Join(lines, ""))
}

// RemoveWord undoes AddWord, even if somebody has moved the word to another line of its setting.
func RemoveWord(text []byte, word Word) []byte {
	lines := splitLines(text)
	own := linesOf(lines, word.Setting)
	isFound := false
	logicalLine := ""
	for _, i := range own {
		if at := findWord(lines[i], word.Text); at >= 0 {
			isFound = true
			lines[i] = lines[i][:at] + lines[i][at+len(word.Text):]
		}
		if strings.Trim(lines[i], dict.Separators) == "" {
			lines[i] = ""
		}
		logicalLine += lines[i]
	}
	if !isFound {
		return text
	}

	// An empty setting is needed only to override an earlier one.
	_, value, _ := strings.Cut(logicalLine, "=")
	if len(dict.Words(value)) == 0 && len(linesOf(lines[:own[0]], word.Setting)) == 0 {
		for _, i := range own {
			lines[i] = ""
		}
	}
	return append([]byte{}, strings.Join(lines, "")...)
}

// splitLines returns the physical lines, each with its newline.
func splitLines(text []byte) []string {
	var lines []string
	for line := range strings.Lines(string(text)) {
		lines = append(lines, strings.TrimSuffix(line, "\n")+"\n")
	}
	return lines
}

// linesOf returns the indexes of the lines that make up the last occurrence of a setting, which is the one in effect.
func linesOf(lines []string, setting string) []int {
	var own []int
	isInside := false
	for i, line := range lines {
		trimmed := strings.TrimLeft(line, dict.Blanks)
		if trimmed == "" || trimmed[0] == '#' {
			continue
		}
		if trimmed == line {
			name, _, _ := strings.Cut(line, "=")
			isInside = strings.TrimSpace(name) == setting
			if isInside {
				own = nil
			}
		}
		if isInside {
			own = append(own, i)
		}
	}
	return own
}

// findWord returns the position of a whole word in the value on a line, or -1.
func findWord(line, word string) int {
	start := 0
	if !dict.IsBlank(line[0]) {
		start = strings.IndexByte(line, '=') + 1
	}
	isSeparator := func(r rune) bool { return strings.ContainsRune(dict.Separators, r) }
	for found := range strings.FieldsFuncSeq(line[start:], isSeparator) {
		start += strings.Index(line[start:], found)
		if found == word {
			return start
		}
		start += len(found)
	}
	return -1
}
