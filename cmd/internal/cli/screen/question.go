package screen

// This file asks the user questions. The program handles SIGINT and SIGTERM by cancelling a context, so a signal does not end a plain
// read of standard input. All commands therefore read it through an interruptibleReader.

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"postraft/ops/api"
)

const (
	// maxAnswer limits the answer to a question, in bytes.
	maxAnswer = 1 << 10

	// interruptDelay is the longest time for which a read keeps waiting after its context has ended.
	interruptDelay = 100 * time.Millisecond
)

var (
	// ErrInterrupted is the error of a read from standard input after SIGINT or SIGTERM.
	ErrInterrupted error = api.Errorf(api.Retry, "interrupted").WithCause("the command was interrupted")

	// These end a command at a question.
	ErrQuestionInterrupted error = api.Errorf(api.Refused, "interrupted; nothing was changed")
	ErrDeclined                  = NotConfirmedError()
	ErrNoAnswer            error = api.Errorf(api.Refused, "the answer was neither yes nor no; nothing was changed")
)

// IsInteractive reports whether a person is there to answer a question.
func (s *Screen) IsInteractive() bool {
	return !s.JSON && IsTerminal(s.Stdin) && IsTerminal(s.Stdout)
}

// Confirm prints a question, and returns an error unless the answer is "yes".
func (s *Screen) Confirm(question string) error {
	answer, err := s.readAnswer(question, "Type yes:")
	if err != nil {
		return err
	}
	if answer != "yes" {
		return ErrDeclined
	}
	return nil
}

// Offer prints a question, and reports whether the answer is "y" or "yes". It is for a choice after which the command continues either
// way. The command must end if offer returns an error.
func (s *Screen) Offer(question string) (bool, error) {
	answer, err := s.readAnswer(question, "[y/N]")
	if err != nil {
		return false, err
	}
	return strings.EqualFold(answer, "y") || strings.EqualFold(answer, "yes"), nil
}

// AskYesOrNo prints a question that has no default, and reports whether the answer is yes. If the answer is neither yes nor no, it returns
// ErrNoAnswer.
func (s *Screen) AskYesOrNo(question string) (bool, error) {
	answer, err := s.readAnswer(question, "Type yes or no:")
	if err != nil {
		return false, err
	}
	switch strings.ToLower(answer) {
	case "y", "yes":
		return true, nil
	case "n", "no":
		return false, nil
	default:
		return false, ErrNoAnswer
	}
}

// readAnswer prints a question with its possible answers, and reads one line. It fails only after a signal. Input that has ended or
// cannot be read gives an empty answer, which is never consent.
func (s *Screen) readAnswer(question, choices string) (string, error) {
	s.ReleaseWarnings() // The answer may depend on them.
	fmt.Fprint(s.Out, wrapWithTail(question, choices+" ", widthOf(s.Stdout)))
	answer, err := bufio.NewReader(io.LimitReader(s.In, maxAnswer)).ReadString('\n')
	if err != nil && IsTerminal(s.Stdout) {
		s.PrintBlankLine() // The user has not ended the line of the question.
	}
	if errors.Is(err, ErrInterrupted) {
		return "", ErrQuestionInterrupted
	}
	return strings.TrimSpace(answer), nil
}

// NotConfirmedError returns the error for a question that was declined, or that cannot be asked.
func NotConfirmedError() error {
	return api.Errorf(api.Refused, "not confirmed; nothing was changed").Advise("use --yes to skip the confirmation")
}

// InterruptReadsWith makes reads from s.In return ErrInterrupted once ctx has ended.
func (s *Screen) InterruptReadsWith(ctx context.Context) {
	s.In = interruptibleReader{ctx: ctx, source: s.Stdin}
}

// An interruptibleReader returns ErrInterrupted once its context has ended, even while it waits for a terminal or a pipe.
type interruptibleReader struct {
	ctx    context.Context
	source io.Reader
}

// Read implements io.Reader.
func (r interruptibleReader) Read(p []byte) (int, error) {
	if file, isFile := r.source.(*os.File); isFile {
		waitForInput(r.ctx, file)
	}
	if r.ctx.Err() != nil {
		return 0, ErrInterrupted
	}
	return r.source.Read(p)
}

// waitForInput returns when ctx has ended, or when a read of the file would return at once, with data or with an error. A read deadline
// cannot do this, because it needs non-blocking mode, which would also affect the shell that shares the terminal.
func waitForInput(ctx context.Context, file *os.File) {
	watched := []unix.PollFd{{Fd: int32(file.Fd()), Events: unix.POLLIN}}
	for ctx.Err() == nil {
		ready, err := unix.Poll(watched, int(interruptDelay.Milliseconds()))
		if errors.Is(err, unix.EINTR) {
			continue
		}
		if err != nil || ready > 0 {
			return
		}
	}
}
