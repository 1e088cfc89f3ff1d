package cli

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/schollz/progressbar/v3"
	"golang.org/x/term"

	"postraft/ops/api"
)

// unknownTotal is the total of a progress bar whose end is not known.
const unknownTotal = -1

// maxAnswer limits the answer to a question, in bytes.
const maxAnswer = 1 << 10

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

// isInteractive reports whether a person is there to answer a question.
func (a *app) isInteractive() bool {
	return !a.json && isTerminal(a.config.Stdin) && isTerminal(a.config.Stdout)
}

// confirm prints a question, and returns an error unless the answer is "yes".
func (a *app) confirm(question string) error {
	if a.readAnswer(question+" Type yes: ") != "yes" {
		return notConfirmedError()
	}
	return nil
}

// offer prints a question, and reports whether the answer is "y" or "yes". It is for a choice after which the command continues either
// way, so that a misunderstood answer would go unnoticed.
func (a *app) offer(question string) bool {
	answer := strings.ToLower(a.readAnswer(question + " [y/N] "))
	return answer == "y" || answer == "yes"
}

func (a *app) readAnswer(prompt string) string {
	fmt.Fprint(a.stdout, prompt)
	answer, _ := bufio.NewReader(io.LimitReader(a.config.Stdin, maxAnswer)).ReadString('\n')
	return strings.TrimSpace(answer)
}

func notConfirmedError() error {
	return api.Errorf(api.Refused, "not confirmed; nothing was changed").Advise("use --yes to skip the confirmation")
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
