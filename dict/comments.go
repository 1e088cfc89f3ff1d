package dict

import (
	"bytes"
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A commentTracker finds the comment directly above each entry of a source text.
//
// LogicalLines yields an entry only when the next one begins, which is after the comments between the two. So the tracker keeps
// the blocks of comments until the entry below them arrives.
type commentTracker struct {
	isAliases bool           // the text has the format of aliases(5)
	blocks    []commentBlock // in the order of the text
	spare     []byte         // the memory of a finished block, for the next one
}

// A commentBlock is a run of adjacent comment lines.
type commentBlock struct {
	lastLine int
	text     []byte
	inEntry  bool // the last line belongs to a commented-out entry
}

// observe must be called with each line, after noteAbove.
func (t *commentTracker) observe(line LogicalLine) {
	if !line.Comment {
		if len(t.blocks) > 0 && t.blocks[0].lastLine < line.Line {
			t.spare = t.blocks[0].text[:0]
		}
		t.blocks = slices.DeleteFunc(t.blocks, func(block commentBlock) bool { return block.lastLine < line.Line })
		return
	}
	last := len(t.blocks) - 1
	quotedNote, hasQuotedNote := parseNoteDirective(line.Text)
	if !hasQuotedNote && bytes.HasPrefix(line.Text, []byte(directivePrefix)) {
		// An export may put this directive between a note and its entry.
		if string(line.Text) == TextDirective && last >= 0 && t.blocks[last].lastLine == line.Line-1 {
			t.blocks[last].lastLine++
		}
		return
	}
	if last < 0 || t.blocks[last].lastLine != line.Line-1 {
		t.blocks = append(t.blocks, commentBlock{text: t.spare})
		t.spare = nil
		last++
	}
	block := &t.blocks[last]
	block.lastLine = line.Line

	comment := bytes.TrimLeft(skipBlanks(line.Text), "#")
	text := trimBlanks(comment)
	block.inEntry = !hasQuotedNote && (looksLikeEntry(comment, t.isAliases) || block.inEntry && looksLikeContinuation(comment))
	switch {
	case hasQuotedNote:
		block.text = []byte(quotedNote)
	case block.inEntry:
		// The comments above a commented-out entry are about that entry.
		block.text = nil
	case !bytes.ContainsFunc(text, isWordCharacter):
		// An empty comment or a ruler ends a paragraph, such as the heading of a section.
		block.text = nil
	case len(block.text) <= MaxNoteLen:
		block.text = append(append(slices.Grow(block.text, 1+len(text)), ' '), text...)
	}
}

func isWordCharacter(r rune) bool {
	return r >= utf8.RuneSelf || unicode.IsLetter(r) || unicode.IsDigit(r)
}

// noteAbove returns the note for the entry that starts on a line, or "".
func (t *commentTracker) noteAbove(line int) string {
	i, found := slices.BinarySearchFunc(t.blocks, line-1, func(block commentBlock, line int) int {
		return cmp.Compare(block.lastLine, line)
	})
	if !found {
		return ""
	}
	return noteFromComment(t.blocks[i].text)
}

// noteFromComment makes a valid note of any comment. Postfix accepts any bytes in a comment, so it is no reason to refuse a file.
func noteFromComment(comment []byte) string {
	if text := bytes.Trim(comment, " "); len(text) <= MaxNoteLen && isCleanASCII(text) {
		return string(text)
	}
	const ellipsis = "…"
	spaceForControl := func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}
	// Map also replaces the bytes that are not UTF-8.
	note := CleanNote(strings.Map(spaceForControl, string(comment)))
	if len(note) > MaxNoteLen {
		note = strings.ToValidUTF8(note[:MaxNoteLen-len(ellipsis)], "") + ellipsis
	}
	return note
}

// isCleanASCII reports whether a text is printable ASCII with single spaces. Most comments are, and cleaning them would take longer than
// reading their entries.
func isCleanASCII(text []byte) bool {
	isSpecial := func(b byte) bool { return b < ' ' || b > '~' }
	return !slices.ContainsFunc(text, isSpecial) && !bytes.Contains(text, []byte("  "))
}

// parseNoteDirective returns the note in a comment that noteComment has quoted.
func parseNoteDirective(comment []byte) (note string, ok bool) {
	quoted, isDirective := bytes.CutPrefix(comment, []byte(noteDirective))
	if !isDirective {
		return "", false
	}
	note, _, ok = cutQuoted(string(quoted))
	return note, ok
}

// noteComment returns the comment line for a note. It quotes a note that would not be read back from an ordinary comment.
func noteComment(note string, opts SourceOptions) string {
	if strings.ContainsFunc(note, isWordCharacter) && !looksLikeEntry([]byte(" "+note), opts.Aliases) {
		return "# " + note + "\n"
	}
	return noteDirective + " " + strconv.Quote(note) + "\n"
}
