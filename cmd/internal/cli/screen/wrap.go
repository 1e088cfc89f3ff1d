package screen

// A message is one line, because scripts and logs expect that. Only on a terminal is it wrapped to the width of the window.

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/term"
)

const (
	// minWrapWidth is the least room for text that is worth wrapping into.
	minWrapWidth = 20

	// maxResultWidth is the width of results on a terminal that is wider, or that does not know its size.
	maxResultWidth = 100
)

// widthOf returns the number of columns of a terminal. It returns 0 for any other stream, and for a terminal that does not know its size.
func widthOf(stream io.Writer) int {
	file, isFile := stream.(*os.File)
	if !isFile {
		return 0
	}
	width, _, err := term.GetSize(int(file.Fd()))
	if err != nil {
		return 0
	}
	return width
}

// ResultWidth returns the width that results must fit. It is 0 unless standard output is a terminal.
func (s *Screen) ResultWidth() int {
	if !IsTerminal(s.Stdout) {
		return 0
	}
	return min(cmp.Or(widthOf(s.Stdout), maxResultWidth), maxResultWidth)
}

// PrintWrapped prints a line of a result. On a terminal it is wrapped, and its further lines are indented a little more than the first.
func (s *Screen) PrintWrapped(line string) {
	text := strings.TrimLeft(line, " ")
	margin := line[:len(line)-len(text)]
	wrapped := wrapMessage("", text, s.ResultWidth()-len(margin))
	s.Printf("%s%s", margin, strings.ReplaceAll(wrapped, "\n", "\n"+margin))
}

// PrintWrappedf is PrintWrapped with a format.
func (s *Screen) PrintWrappedf(format string, args ...any) {
	s.PrintWrapped(fmt.Sprintf(format, args...))
}

// PrintMessage prints an error, a warning or a hint on standard error.
func PrintMessage(stderr io.Writer, message string) {
	fmt.Fprintln(stderr, Wrap(stderr, "", message))
}

// Wrap returns a label, which may be empty, and a text without control characters, in lines that fit a stream.
func Wrap(stream io.Writer, label, text string) string {
	return wrapMessage(label, escapeBidi(OneLine(text)), widthOf(stream))
}

// PrintItem prints a label, which may be empty, and a text on standard output. It prints nothing if the text is empty.
func (s *Screen) PrintItem(label, text string) {
	if text != "" {
		s.Printf("%s", wrapMessage(label, OneLine(text), widthOf(s.Stdout)))
	}
}

// commandInAdvice matches a command with the punctuation that ends it. Advice has a command in quotes, or between a colon and a semicolon.
var commandInAdvice = regexp.MustCompile(`"((?:` + programs + `) [^"]*)"[;,]? ?|: ((?:` + programs + `) [^;]*);? ?`)

const programs = "postraft|postfix|postconf|postmap|systemctl|journalctl|chgrp|chmod|install"

// PrintSteps is PrintItem for advice. On a terminal, each command gets a line of its own and is never wrapped, so that it can be pasted.
func (s *Screen) PrintSteps(label, advice string) {
	if width := widthOf(s.Stdout); width > 0 && advice != "" {
		s.Printf("%s", wrapSteps(label, OneLine(advice), width))
	} else {
		s.PrintItem(label, advice)
	}
}

// wrapSteps is wrapMessage, with each command on an indented line of its own.
func wrapSteps(label, advice string, width int) string {
	margin := strings.Repeat(" ", displayWidth(label))
	var lines []string
	for advice != "" {
		match := commandInAdvice.FindStringSubmatch(advice)
		if match == nil {
			lines = append(lines, wrapMessage(margin, advice, width))
			break
		}
		var before string
		before, advice, _ = strings.Cut(advice, match[0])
		if before != "" {
			lines = append(lines, wrapMessage(margin, strings.TrimSpace(before)+":", width))
		}
		lines = append(lines, margin+"  "+cmp.Or(match[1], match[2]))
	}
	return label + strings.TrimPrefix(strings.Join(lines, "\n"), margin)
}

// wrapMessage returns a label and a text in lines of at most width columns. Further lines are indented to the end of the label, or a
// little if there is none. A word that is too long, such as a path, stays whole, and so does a command with flags.
// With a width of 0, the result is one line.
func wrapMessage(label, text string, width int) string {
	indent := strings.Repeat(" ", max(displayWidth(label), 2))
	room := width - len(indent)
	if room < minWrapWidth {
		return label + text
	}

	var lines []string
	line := label
	isEmpty := true
	for _, piece := range splitAroundCommands(text, room) {
		if !isEmpty && Columns(line+piece) > width {
			lines = append(lines, strings.TrimRight(line, " "))
			line = indent
		}
		line += piece
		isEmpty = false
	}
	return strings.Join(append(lines, line), "\n")
}

// wrapWithTail wraps each line of a text, and appends a tail that is never split. The tail starts a new line if it does not fit the last.
func wrapWithTail(text, tail string, width int) string {
	var lines []string
	for line := range strings.SplitSeq(text, "\n") {
		lines = append(lines, wrapMessage("", line, width))
	}
	wrapped := strings.Join(lines, "\n")
	lastLine := wrapped[strings.LastIndex(wrapped, "\n")+1:]
	if width > 0 && displayWidth(lastLine+" "+tail) > width {
		return wrapped + "\n" + tail
	}
	return wrapped + " " + tail
}

// ownCommand matches a command of this program, which is its first group. That starts the text or follows a colon, and ends after the
// first semicolon outside of quotes. The program may be given by its path.
var ownCommand = regexp.MustCompile(`(?:^|: )((?:postraft|/\S*/postraft|'/[^']*/postraft') (?:\\'|'[^']*'|[^;])*;? ?)`)

// splitAroundCommands splits a text into the pieces between which a line may end. A command with flags is one piece, however wide it is,
// because a shell would run its first line without the remaining flags.
func splitAroundCommands(text string, width int) []string {
	separators := []string{"; ", ": ", " ", ","}
	var pieces []string
	position := 0
	for _, match := range ownCommand.FindAllStringSubmatchIndex(text, -1) {
		start, end := match[2], match[3]
		if strings.Contains(text[start:end], " --") {
			pieces = append(pieces, splitToFit(text[position:start], width, separators)...)
			pieces = append(pieces, text[start:end])
			position = end
		}
	}
	pieces = append(pieces, splitToFit(text[position:], width, separators)...)
	return slices.DeleteFunc(pieces, func(piece string) bool { return piece == "" })
}

// splitToFit splits a text after the first of the separators, and any piece that is still too wide after the next. So a line ends between
// two clauses where it can, and a command to copy stays on one line.
func splitToFit(text string, width int, separators []string) []string {
	if Columns(text) <= width || len(separators) == 0 {
		return []string{text}
	}
	var pieces []string
	for piece := range strings.SplitAfterSeq(text, separators[0]) {
		pieces = append(pieces, splitToFit(piece, width, separators[1:])...)
	}
	return pieces
}
