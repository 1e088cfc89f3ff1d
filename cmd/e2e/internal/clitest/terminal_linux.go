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
)

// A Terminal is a pseudo-terminal.
type Terminal struct {
	Program *os.File // the end that a program uses

	user  *os.File
	shown chan string // receives everything that was displayed, once Program is closed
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

	terminal := &Terminal{Program: program, user: user, shown: make(chan string, 1)}
	go func() {
		shown, _ := io.ReadAll(user) // The end of a terminal is reported as an error.
		terminal.shown <- strings.ReplaceAll(string(shown), "\r\n", "\n")
	}()
	return terminal
}

// Close closes the terminal, and returns what it has displayed.
func (term *Terminal) Close() string {
	term.Program.Close()
	return <-term.shown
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
	kit.Must(c.t, unix.IoctlSetWinsize(int(terminal.user.Fd()), unix.TIOCSWINSZ, &unix.Winsize{Col: columns}))
	const endOfInput = "\x04"
	if answer != "" {
		answer += "\n"
	}
	_, err := io.WriteString(terminal.user, answer+endOfInput)
	kit.Must(c.t, err)
	code := cli.Run(c.t.Context(), args, cli.Config{
		Stdin:   terminal.Program,
		Stdout:  terminal.Program,
		Stderr:  terminal.Program,
		Environ: []string{"POSTRAFT_RUN_DIR=" + c.RunDir, "POSTRAFT_CONFIG=" + os.DevNull},
	})
	return Result{Code: code, Out: terminal.Close()}
}
