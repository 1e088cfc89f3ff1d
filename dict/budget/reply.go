package budget

import (
	"io"
	"unicode/utf8"
)

const (
	// bufferCopies is the memory that a growing buffer needs for each byte: its old array, and a new one of twice the size.
	bufferCopies = 3

	// itemOverhead is the estimated size of an item in a reply without its texts, as a struct and in encoded form.
	itemOverhead = 256

	// longestEscape is the length of an escape such as \u003c in JSON.
	longestEscape = 6
)

// ReserveReply reserves the memory for copying one item with these texts into a reply, and for encoding it as JSON.
func (r *Reservation) ReserveReply(texts ...[]byte) error {
	if r == nil {
		return nil
	}
	size := int64(itemOverhead)
	for _, text := range texts {
		size += int64(len(text)) + bufferCopies*encodedSize(text)
	}
	return r.Reserve(size)
}

// encodedSize estimates the size of a text in JSON from above. A text that is not UTF-8 is sent in base64 as well.
func encodedSize(text []byte) int64 {
	if !utf8.Valid(text) {
		return (longestEscape + 2) * int64(len(text))
	}
	size := int64(len(text))
	for _, c := range text {
		// The byte 0xe2 starts the line separators of Unicode, which are escaped too.
		if c < ' ' || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' || c == 0xe2 {
			size += longestEscape - 1
		}
	}
	return size
}

// Buffer returns a writer that reserves the memory for everything that it appends to a growing buffer.
func (r *Reservation) Buffer(buffer io.Writer) io.Writer {
	return &bufferWriter{buffer: buffer, memory: r}
}

type bufferWriter struct {
	buffer io.Writer
	memory *Reservation
}

// Write implements io.Writer.
func (w *bufferWriter) Write(p []byte) (int, error) {
	if err := w.memory.Reserve(bufferCopies * int64(len(p))); err != nil {
		return 0, err
	}
	return w.buffer.Write(p)
}
