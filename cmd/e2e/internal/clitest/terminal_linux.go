package clitest

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/ops/opstest"
)

// A Terminal is a pseudo-terminal.
type Terminal struct {
	Program *os.File // the end that a program uses

	user   *os.File
	shown  opstest.Log
	doneCh chan struct{} // closed once Program is closed, and shown is complete
}

// OpenTerminal returns a new Terminal, which is closed when the test ends.
func OpenTerminal(t *testing.T) *Terminal {
	t.Helper()
	user, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	kit.Must(t, err)
	t.Cleanup(func() { user.Close() })
	number, err := unix.IoctlGetInt(int(user.Fd()), unix.TIOCGPTN)
	kit.Must(t, err)
	kit.Must(t, unix.IoctlSetPointerInt(int(user.Fd()), unix.TIOCSPTLCK, 0))
	program, err := os.OpenFile(fmt.Sprintf("/dev/pts/%d", number), os.O_RDWR|unix.O_NOCTTY, 0)
	kit.Must(t, err)
	t.Cleanup(func() { program.Close() })

	terminal := &Terminal{Program: program, user: user, doneCh: make(chan struct{})}
	go func() {
		io.Copy(&terminal.shown, user) // The end of a terminal is reported as an error.
		close(terminal.doneCh)
	}()
	return terminal
}

// Close closes the terminal, and returns what it has displayed.
func (term *Terminal) Close() string {
	term.Program.Close()
	<-term.doneCh
	return term.Shown()
}

// Shown returns what the terminal has displayed so far.
func (term *Terminal) Shown() string {
	return strings.ReplaceAll(term.shown.String(), "\r\n", "\n")
}

// Resize sets the width of the terminal.
func (term *Terminal) Resize(columns uint16) error {
	return unix.IoctlSetWinsize(int(term.user.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: columns})
}

// Type sends keys to the program.
func (term *Terminal) Type(keys string) error {
	_, err := io.WriteString(term.user, keys)
	return err
}

// RunOnTerminal runs a command whose three standard streams are a terminal. The user types answer, and then the end of the input.
// Result.Out has everything that was displayed.
func (c CLI) RunOnTerminal(answer string, args ...string) Result {
	c.t.Helper()
	return c.RunOnWindow(0, answer, args...)
}

// RunOnWindow is RunOnTerminal for a terminal with a number of columns. 0 means that it does not know its size.
func (c CLI) RunOnWindow(columns uint16, answer string, args ...string) Result {
	c.t.Helper()
	terminal := OpenTerminal(c.t)
	kit.Must(c.t, terminal.Resize(columns))
	const endOfInput = "\x04"
	if answer != "" {
		answer += "\n"
	}
	kit.Must(c.t, terminal.Type(answer+endOfInput))
	code := cli.Run(c.t.Context(), args, cli.Config{
		Stdin:   terminal.Program,
		Stdout:  terminal.Program,
		Stderr:  terminal.Program,
		Environ: kit.Environ("POSTRAFT_RUN_DIR=" + c.RunDir),
	})
	return Result{Code: code, Out: terminal.Close()}
}
