package cli

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
)

// outputBufferSize is the size of the buffer for output that may be as large as a table.
const outputBufferSize = 64 << 10

// A stickyWriter remembers the first error of a writer, and then fails all further writes. Commands
// can therefore print without checking each call. app.runE reports the error.
type stickyWriter struct {
	w   io.Writer
	err error
}

func (s *stickyWriter) Write(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}
	n, err := s.w.Write(p)
	s.err = err
	return n, err
}

// printf prints one line on standard output.
func (a *app) printf(format string, args ...any) {
	fmt.Fprintf(a.stdout, format+"\n", args...)
}

func (a *app) printBlankLine() {
	fmt.Fprintln(a.stdout)
}

// warnf prints one line on standard error.
func (a *app) warnf(format string, args ...any) {
	printMessage(a.config.Stderr, "postraft: warning: "+fmt.Sprintf(format, args...))
}

// printJSON prints the document that is the result of a command with --json.
func (a *app) printJSON(document any) error {
	encoder := json.NewEncoder(a.stdout)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(document)
}

// printResult prints the document if --json was given, and otherwise one line of text.
func (a *app) printResult(document any, format string, args ...any) error {
	if a.json {
		return a.printJSON(document)
	}
	a.printf(format, args...)
	return nil
}

// A listPrinter prints a list of any length one item at a time, as lines of text or as a JSON array.
type listPrinter[T any] struct {
	out       *bufio.Writer
	json      bool
	writeText func(out *bufio.Writer, item T)
	count     int
}

// newListPrinter returns a printer that formats each item with writeText, unless --json was given.
// The caller must call finish.
func newListPrinter[T any](a *app, writeText func(out *bufio.Writer, item T)) *listPrinter[T] {
	return &listPrinter[T]{
		out:       bufio.NewWriterSize(a.stdout, outputBufferSize),
		json:      a.json,
		writeText: writeText,
	}
}

// print prints one item. It returns an error once the output has failed, so that the caller can stop.
func (p *listPrinter[T]) print(item T) error {
	p.count++
	if !p.json {
		p.writeText(p.out, item)
		_, err := p.out.Write(nil) // returns the error of any earlier write
		return err
	}

	encoded, err := json.Marshal(item)
	if err != nil {
		return err
	}
	if p.count == 1 {
		p.out.WriteString("[\n  ")
	} else {
		p.out.WriteString(",\n  ")
	}
	_, err = p.out.Write(encoded)
	return err
}

// finish ends the list. listErr is the error that has cut the list short, if any, and is returned.
// A truncated JSON array is left open, so that it cannot be mistaken for the whole list.
func (p *listPrinter[T]) finish(listErr error) error {
	if listErr != nil {
		if !p.json {
			p.out.Flush()
		}
		return listErr
	}
	if p.json && p.count == 0 {
		p.out.WriteString("[]\n")
	} else if p.json {
		p.out.WriteString("\n]\n")
	}
	return p.out.Flush()
}
