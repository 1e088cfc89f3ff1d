package screen

import (
	"bufio"
	"encoding/json"
)

// A Printer prints the items of a list.
type Printer[T any] interface {
	// Print takes the next item. It may return an error once the output has failed, so that the caller can stop.
	Print(item T) error

	// Finish ends the list. listErr is the error that has cut the list short, if any, and is returned.
	Finish(listErr error) error
}

// A ListPrinter prints a list of any length one item at a time, as lines of text or as a JSON array.
type ListPrinter[T any] struct {
	out       *bufio.Writer
	json      bool
	writeText func(out *bufio.Writer, item T)
	Count     int
}

// NewListPrinter returns a printer that formats each item with writeText, unless --json was given.
// The caller must call Finish.
func NewListPrinter[T any](s *Screen, writeText func(out *bufio.Writer, item T)) *ListPrinter[T] {
	return &ListPrinter[T]{
		out:       bufio.NewWriterSize(s.Out, outputBufferSize),
		json:      s.JSON,
		writeText: writeText,
	}
}

// Print prints one item. It returns an error once the output has failed, so that the caller can stop.
func (p *ListPrinter[T]) Print(item T) error {
	p.Count++
	if !p.json {
		p.writeText(p.out, item)
		_, err := p.out.Write(nil) // returns the error of any earlier write
		return err
	}

	encoded, err := json.Marshal(item)
	if err != nil {
		return err
	}
	if p.Count == 1 {
		p.out.WriteString("[\n  ")
	} else {
		p.out.WriteString(",\n  ")
	}
	_, err = p.out.Write(encoded)
	return err
}

// Finish ends the list. listErr is the error that has cut the list short, if any, and is returned.
// A truncated JSON array is left open, so that it cannot be mistaken for the whole list.
func (p *ListPrinter[T]) Finish(listErr error) error {
	if listErr != nil {
		if !p.json {
			p.out.Flush()
		}
		return listErr
	}
	if p.json && p.Count == 0 {
		p.out.WriteString("[]\n")
	} else if p.json {
		p.out.WriteString("\n]\n")
	}
	return p.out.Flush()
}
