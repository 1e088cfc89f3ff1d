package screen

// A progress bar, or the duration of a request, is redrawn in the last line of the terminal, and the cursor stays at its end. A warning
// can arrive meanwhile, from another goroutine. It would be appended to that line, so the line is erased first.

import (
	"fmt"
	"io"
	"sync"
)

// eraseLine clears the line of the cursor, and moves the cursor to its start.
const eraseLine = "\x1b[2K\r"

// A statusLine coordinates those who write to the last line of a terminal. The zero value shows nothing.
type statusLine struct {
	mu      sync.Mutex // guards isShown, and is held during each write to the terminal
	isShown bool
}

// draw calls a function that writes the line.
func (l *statusLine) draw(write func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	write()
	l.isShown = true
}

func (l *statusLine) erase(terminal io.Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.eraseLocked(terminal)
}

// printLine prints a text in place of the line. The next draw shows the line again, below the text.
func (l *statusLine) printLine(terminal io.Writer, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.eraseLocked(terminal)
	fmt.Fprintln(terminal, text)
}

func (l *statusLine) eraseLocked(terminal io.Writer) {
	if l.isShown {
		fmt.Fprint(terminal, eraseLine)
		l.isShown = false
	}
}
