// Package cfedit edits main.cf, master.cf and postraft.cf in place, as a careful person would.
//
// postconf(1) rewrites every line that it edits: it joins continuation lines, and moves the comments between them. This package
// replaces only the words that differ. An edit followed by its opposite therefore leaves a file byte for byte as it was, including its
// line endings and a missing final newline.
//
// All three files consist of logical lines, as defined in postconf(5). This is one, with the four fields "mynetworks", "=", "::1,"
// and "10.0.0.1":
//
//	mynetworks = ::1,
//	    # the office
//	    10.0.0.1
//
// If a parameter, a service or an override occurs twice, Postfix uses the last, and so does this package.
package cfedit

import (
	"slices"
	"strings"

	"postraft/dict"
)

// A file is the text that Main and Master edit. It is parsed again for each operation, so no position outlives an edit.
type file struct {
	text string
}

// A span is the part of a file from one byte offset up to another.
type span struct {
	from, to int
}

// A logicalLine is a list of fields, which are separated by white space and comment lines. It is never empty.
type logicalLine []span

// extent returns the span from the first field to the last.
func (l logicalLine) extent() span {
	return span{from: l[0].from, to: l[len(l)-1].to}
}

// within returns the parts of the fields that lie inside a span.
func (l logicalLine) within(outer span) []span {
	var parts []span
	for _, field := range l {
		part := span{from: max(field.from, outer.from), to: min(field.to, outer.to)}
		if part.from < part.to {
			parts = append(parts, part)
		}
	}
	return parts
}

// Bytes returns the text with all edits so far. The result is not nil.
func (f *file) Bytes() []byte {
	return []byte(f.text)
}

func (f *file) at(s span) string {
	return f.text[s.from:s.to]
}

func (f *file) words(fields []span) []string {
	var words []string
	for _, field := range fields {
		words = append(words, f.at(field))
	}
	return words
}

func (f *file) replace(s span, text string) {
	f.text = f.text[:s.from] + text + f.text[s.to:]
}

func (f *file) insert(offset int, text string) {
	f.replace(span{from: offset, to: offset}, text)
}

// logicalLines parses the text. Like Postfix, it ignores indented lines that continue nothing.
func (f *file) logicalLines() []logicalLine {
	var lines []logicalLine
	offset := 0
	for physical := range strings.Lines(f.text) {
		fields := fieldsOf(physical, offset)
		offset += len(physical)
		switch {
		case len(fields) == 0 || f.text[fields[0].from] == '#':
		case !dict.IsBlank(physical[0]):
			lines = append(lines, fields)
		case len(lines) > 0:
			lines[len(lines)-1] = append(lines[len(lines)-1], fields...)
		}
	}
	return lines
}

// fieldsOf returns the fields of a physical line that starts at offset.
func fieldsOf(physical string, offset int) []span {
	var fields []span
	end := 0
	for _, word := range split(physical) {
		start := end + strings.Index(physical[end:], word)
		end = start + len(word)
		fields = append(fields, span{from: offset + start, to: offset + end})
	}
	return fields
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
func (f *file) physicalLines(s span) span {
	rest, _, _ := strings.Cut(f.text[s.to:], "\n")
	return span{
		from: strings.LastIndexByte(f.text[:s.from], '\n') + 1,
		to:   min(s.to+len(rest)+1, len(f.text)),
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
func (f *file) removeLines(s span) {
	lines := f.physicalLines(s)
	if !strings.HasSuffix(f.at(lines), "\n") {
		lines.from = len(strings.TrimSuffix(f.text[:lines.from], f.newline()))
	}
	f.replace(lines, "")
}

// removeFields removes fields together with the white space that sets them off, and the lines that this leaves empty.
func (f *file) removeFields(fields ...span) {
	for _, field := range slices.Backward(fields) {
		line := f.physicalLines(field)
		before := strings.TrimRight(f.text[line.from:field.from], dict.Blanks)
		after := strings.TrimLeft(f.text[field.to:line.to], dict.Blanks)
		switch {
		case before != "":
			f.replace(span{from: line.from + len(before), to: field.to}, "")
		case after != "": // The indentation must stay, because it continues the logical line.
			f.replace(span{from: field.from, to: line.to - len(after)}, "")
		default:
			f.removeLines(field)
		}
	}
}
