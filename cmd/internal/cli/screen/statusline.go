package screen

// A progress bar, or the duration of a request, is redrawn in the last line of the terminal, and the cursor stays at its end. A warning
// can arrive meanwhile, from another goroutine. It would be appended to that line, so the line is erased first.

import (
	"context"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/schollz/progressbar/v3"

	"postraft/dict/base/wait"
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

// UnknownTotal is the total of a progress bar whose end is not known.
const UnknownTotal = -1

// A ProgressUnit says what a progress bar counts.
type ProgressUnit int

// These are the units of a progress bar.
const (
	CountItems ProgressUnit = iota
	CountBytes
)

// A Progress is a progress bar on standard error. It does nothing unless that is a terminal.
type Progress struct {
	bar    *progressbar.ProgressBar // nil if nothing is shown
	screen *Screen
}

// StartProgress shows a progress bar until its Finish method is called.
func (s *Screen) StartProgress(description string, total int64, unit ProgressUnit) *Progress {
	if s.JSON || !IsTerminal(s.Stderr) {
		return &Progress{}
	}
	bar := progressbar.NewOptions64(total,
		progressbar.OptionSetWriter(s.Stderr),
		progressbar.OptionSetDescription(description),
		progressbar.OptionShowBytes(unit == CountBytes),
		progressbar.OptionShowCount(),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionThrottle(100*time.Millisecond),
		progressbar.OptionFullWidth(),
		// With an interval, the library starts a goroutine that reads the state of the bar without its lock.
		progressbar.OptionSetSpinnerChangeInterval(0),
	)
	return &Progress{bar: bar, screen: s}
}

// Add advances the bar by n units.
func (p *Progress) Add(n int) {
	if p.bar != nil {
		p.screen.status.draw(func() { p.bar.Add(n) })
	}
}

// Write implements io.Writer by counting the bytes.
func (p *Progress) Write(data []byte) (int, error) {
	p.Add(len(data))
	return len(data), nil
}

// Describe replaces the text in front of the bar.
func (p *Progress) Describe(description string) {
	if p.bar != nil {
		p.screen.status.draw(func() { p.bar.Describe(description) })
	}
}

// Finish erases the bar.
func (p *Progress) Finish() {
	if p.bar != nil {
		p.screen.status.draw(func() { p.bar.Finish() })
		p.screen.status.erase(p.screen.Stderr)
	}
}

// quietPeriod is how long an activity may take before it is shown. Most checks end sooner.
const quietPeriod = 2 * time.Second

// ShowElapsed keeps a line with an activity and its duration on standard error, if that is a terminal. It is for a request whose amount of
// work is not known. The caller must call stop before it prints anything but a warning.
func (s *Screen) ShowElapsed(activity string) (stop func()) {
	if !IsTerminal(s.Stderr) {
		return func() {}
	}
	return s.printElapsed(activity)
}

// printElapsed rewrites the line each second, until stop erases it.
func (s *Screen) printElapsed(activity string) (stop func()) {
	start := time.Now()
	ctx, cancel := context.WithCancel(context.Background())
	var printer sync.WaitGroup
	printer.Go(func() {
		for pause := quietPeriod; wait.Sleep(ctx, pause); pause = time.Second {
			elapsed := time.Since(start).Round(time.Second)
			s.status.draw(func() { fmt.Fprintf(s.Stderr, "%s%s: %v", eraseLine, activity, elapsed) })
		}
		s.status.erase(s.Stderr)
	})
	return func() {
		cancel()
		printer.Wait()
	}
}
