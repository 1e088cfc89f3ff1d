// Package screen writes to the terminal, and reads answers from it. It knows nothing of commands.
//
// Most output has two forms. A pipe gets exact text with one line for each row or message, because scripts parse it. A terminal gets text
// that fits its width and has no control characters, and also progress bars and questions. The methods of Screen choose the form.
package screen

import (
	"encoding/json"
	"fmt"
	"io"
	"os"

	"golang.org/x/term"
)

// outputBufferSize is the size of the buffer for output that may be as large as a table.
const outputBufferSize = 64 << 10

// A Screen is the input and output of one run of the program. It must not be copied, because flags are parsed into its fields.
type Screen struct {
	// These are the streams of the process. Use In and Out for text, and Stdin and Stdout only to ask what they lead to, or for binary data.
	Stdin  io.Reader
	Stdout io.Writer
	Stderr io.Writer

	In  io.Reader     // Stdin, until a signal arrives
	Out *stickyWriter // Stdout, with control characters escaped for a terminal

	JSON    bool // whether the result is one JSON document
	Verbose bool // whether a terminal gets all details too

	status statusLine // on Stderr
	held   heldWarnings
}

// New returns a screen on the standard streams of a process.
func New(stdin io.Reader, stdout, stderr io.Writer) *Screen {
	return &Screen{
		Stdin:  stdin,
		Stdout: stdout,
		Stderr: stderr,
		In:     stdin,
		Out:    &stickyWriter{w: ResultWriter(stdout)},
	}
}

// OutputError returns the error of the first write to s.Out that has failed, or nil.
func (s *Screen) OutputError() error {
	return s.Out.err
}

// A stickyWriter remembers the first error of a writer, and then fails all further writes. Commands
// can therefore print without checking each call. OutputError returns the error.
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

// Printf prints one line on standard output.
func (s *Screen) Printf(format string, args ...any) {
	fmt.Fprintf(s.Out, format+"\n", args...)
}

// PrintBlankLine prints an empty line on standard output.
func (s *Screen) PrintBlankLine() {
	fmt.Fprintln(s.Out)
}

// PrintJSON prints the document that is the result of a command with --json.
func (s *Screen) PrintJSON(document any) error {
	encoder := json.NewEncoder(s.Out)
	encoder.SetIndent("", "  ")
	encoder.SetEscapeHTML(false)
	return encoder.Encode(document)
}

// PrintResult prints the document if --json was given, and otherwise one line of text.
func (s *Screen) PrintResult(document any, format string, args ...any) error {
	if s.JSON {
		return s.PrintJSON(document)
	}
	s.Printf(format, args...)
	return nil
}

// WantsShortForm reports whether a result goes to a person who has not asked for all its details.
func (s *Screen) WantsShortForm() bool {
	return IsTerminal(s.Stdout) && !s.Verbose && !s.JSON
}

// WantsColumns reports whether a list goes to a person, who reads aligned columns more easily than fields that are separated by tabs.
func (s *Screen) WantsColumns() bool {
	return IsTerminal(s.Stdout) && !s.JSON
}

// IsTerminal reports whether a standard stream is a terminal.
func IsTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}
