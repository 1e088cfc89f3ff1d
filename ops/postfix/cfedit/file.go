// Package cfedit edits main.cf, master.cf and postraft.cf in place, as a careful person would.
//
// postconf(1) rewrites every line that it edits: it joins continuation lines, and moves the comments between them. This package
// replaces only the words that differ. An edit followed by its opposite therefore leaves a file byte for byte as it was, including its
// line endings and a missing final newline.
//
// If a parameter, a service or an override occurs twice, Postfix uses the last, and so does this package.
package cfedit

import (
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/maincf"
)

// A file is the text that Main and Master edit. It is parsed again for each operation, so no position outlives an edit.
type file struct {
	text string
}

// Bytes returns the text with all edits so far. The result is not nil.
func (f *file) Bytes() []byte {
	return []byte(f.text)
}

func (f *file) at(s maincf.Span) string {
	return f.text[s.From:s.To]
}

func (f *file) replace(s maincf.Span, text string) {
	f.text = f.text[:s.From] + text + f.text[s.To:]
}

func (f *file) insert(offset int, text string) {
	f.replace(maincf.Span{From: offset, To: offset}, text)
}

// split is like strings.Fields, but knows only the white space that Postfix knows.
func split(text string) []string {
	return strings.FieldsFunc(text, func(r rune) bool { return strings.ContainsRune(dict.Blanks, r) })
}

// newline returns the line ending for new lines, which is that of the first line.
func (f *file) newline() string {
	first, _, _ := strings.Cut(f.text, "\n")
	if strings.HasSuffix(first, "\r") {
		return "\r\n"
	}
	return "\n"
}

// physicalLines widens a span to whole lines, including the last line ending if there is one.
func (f *file) physicalLines(s maincf.Span) maincf.Span {
	rest, _, _ := strings.Cut(f.text[s.To:], "\n")
	return maincf.Span{
		From: strings.LastIndexByte(f.text[:s.From], '\n') + 1,
		To:   min(s.To+len(rest)+1, len(f.text)),
	}
}

// insertLine adds a line at the start of a physical line, or at the end of the file. A file without a final newline stays without
// one, which lets removeLines restore it.
func (f *file) insertLine(offset int, text string) {
	if offset > 0 && f.text[offset-1] != '\n' {
		f.insert(offset, f.newline()+text)
		return
	}
	f.insert(offset, text+f.newline())
}

// removeLines removes the physical lines that a span touches. It is the opposite of insertLine.
func (f *file) removeLines(s maincf.Span) {
	lines := f.physicalLines(s)
	if !strings.HasSuffix(f.at(lines), "\n") {
		lines.From = len(strings.TrimSuffix(f.text[:lines.From], f.newline()))
	}
	f.replace(lines, "")
}

// removeFields removes fields together with the white space that sets them off, and the lines that this leaves empty.
func (f *file) removeFields(fields ...maincf.Span) {
	for _, field := range slices.Backward(fields) {
		line := f.physicalLines(field)
		before := strings.TrimRight(f.text[line.From:field.From], dict.Blanks)
		after := strings.TrimLeft(f.text[field.To:line.To], dict.Blanks)
		switch {
		case before != "":
			f.replace(maincf.Span{From: line.From + len(before), To: field.To}, "")
		case after != "": // The indentation must stay, because it continues the logical line.
			f.replace(maincf.Span{From: field.From, To: line.To - len(after)}, "")
		default:
			f.removeLines(field)
		}
	}
}

// removeLeadingField removes a field that other fields follow. If the next is on the same line, it takes the place of the removed one, so
// "name=new, old" becomes "name=old". That is the opposite of how rewrite inserts a field.
func (f *file) removeLeadingField(field maincf.Span) {
	line := f.physicalLines(field)
	after := strings.TrimLeft(f.text[field.To:line.To], dict.Blanks)
	if after == "" {
		f.removeFields(field)
		return
	}
	f.replace(maincf.Span{From: field.From, To: line.To - len(after)}, "")
}

// rewrite turns a list of fields, which follows the offset start, into the wanted words. A word that is in both lists keeps its place,
// and so does everything between the fields.
//
// Each call decides about the first field. It edits the later fields first, so that the offsets of its own remain valid.
func (f *file) rewrite(start int, fields maincf.Words, wanted []string) {
	if len(wanted) == 0 {
		f.removeFields(fields...)
		return
	}
	if len(fields) == 0 {
		f.insert(start, " "+strings.Join(wanted, " "))
		return
	}

	first := fields[0]
	switch {
	case len(fields) > len(wanted) && slices.Index(fields.In(f.text), wanted[0]) > 0:
		f.rewrite(first.To, fields[1:], wanted)
		f.removeLeadingField(first)
	case len(fields) < len(wanted) && slices.Index(wanted, f.at(first)) > 0:
		f.rewrite(start, fields, wanted[1:])
		f.insert(first.From, wanted[0]+" ")
	default:
		f.rewrite(first.To, fields[1:], wanted[1:])
		f.replace(first, wanted[0])
	}
}
