package cli

import (
	"os"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"
)

// unknownTotal is the total of a progress bar whose end is not known.
const unknownTotal = -1

// A progressUnit says what a progress bar counts.
type progressUnit int

const (
	countItems progressUnit = iota
	countBytes
)

// isTerminal reports whether a standard stream is a terminal.
func isTerminal(stream any) bool {
	file, ok := stream.(*os.File)
	return ok && term.IsTerminal(int(file.Fd()))
}

// A progress is a progress bar on standard error. It does nothing unless that is a terminal.
type progress struct {
	bar *progressbar.ProgressBar // nil if nothing is shown
}

// startProgress shows a progress bar until its finish method is called.
func (a *app) startProgress(description string, total int64, unit progressUnit) *progress {
	if a.json || !isTerminal(a.config.Stderr) {
		return &progress{}
	}
	bar := progressbar.NewOptions64(total,
		progressbar.OptionSetWriter(a.config.Stderr),
		progressbar.OptionSetDescription(description),
		progressbar.OptionShowBytes(unit == countBytes),
		progressbar.OptionShowCount(),
		progressbar.OptionClearOnFinish(),
		progressbar.OptionThrottle(100*time.Millisecond),
		progressbar.OptionFullWidth(),
		// With an interval, the library starts a goroutine that reads the state of the bar without its lock.
		progressbar.OptionSetSpinnerChangeInterval(0),
	)
	return &progress{bar: bar}
}

func (p *progress) add(n int) {
	if p.bar != nil {
		p.bar.Add(n)
	}
}

// Write implements io.Writer by counting the bytes.
func (p *progress) Write(data []byte) (int, error) {
	p.add(len(data))
	return len(data), nil
}

func (p *progress) describe(description string) {
	if p.bar != nil {
		p.bar.Describe(description)
	}
}

func (p *progress) finish() {
	if p.bar != nil {
		p.bar.Finish()
	}
}
