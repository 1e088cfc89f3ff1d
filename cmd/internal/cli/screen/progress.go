package screen

// This file shows a progress bar for a long transfer. Only a terminal gets it, so that it never ends up in a log.

import (
	"time"

	"github.com/schollz/progressbar/v3"
)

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
