package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"
)

type options struct {
	runs     int
	rounds   int
	time     time.Duration // of each measurement of lookups or updates
	messages int           // of each measurement of mail
	bin      string

	mailboxes int // of an SQL site

	releaseBin string // has the programs of the last release
}

// A bench holds the files and processes of one scenario.
type bench struct {
	options
	ctx     context.Context
	out     io.Writer
	dir     string
	summary *summary // of all runs of the scenario
	atEnd   []func() // called when the scenario has ended, the last one first
}

// repeatScenario runs a scenario as often as the options say, and sums the runs up.
func repeatScenario(ctx context.Context, s scenario, o options, out io.Writer) error {
	ofRuns := newSummary()
	for range o.runs {
		if err := runScenario(s, &bench{options: o, ctx: ctx, out: out, summary: ofRuns}); err != nil {
			return err
		}
	}
	ofRuns.print(out)
	return nil
}

// runScenario runs a scenario in a directory of its own. The directory is kept if the scenario fails.
func runScenario(s scenario, b *bench) error {
	parent := os.Getenv("TMPDIR")
	if parent == "" {
		parent = "/var/tmp" // /tmp may be in memory
	}
	dir, err := os.MkdirTemp(parent, "pb") // a short name: the path of a unix socket has 107 bytes at most
	if err != nil {
		return err
	}
	b.dir = dir
	err = os.Chmod(dir, 0o755) // Postfix's own user reads there
	if err == nil {
		err = s.run(b)
	}
	b.end()
	if err != nil && b.ctx.Err() == nil {
		return fmt.Errorf("%w\nFiles and logs are in %s", err, dir)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// end stops what the scenario has started.
func (b *bench) end() {
	for _, undo := range slices.Backward(b.atEnd) {
		undo()
	}
}

// sleep waits for the given time, or until the run is interrupted.
func (b *bench) sleep(duration time.Duration) {
	select {
	case <-time.After(duration):
	case <-b.ctx.Done():
	}
}

func (b *bench) path(name string) string { return filepath.Join(b.dir, name) }

// writeMainCF writes the configuration for postmap(1) into the scenario's directory.
func (b *bench) writeMainCF(settings string) error {
	if err := os.WriteFile(b.path("main.cf"), []byte("compatibility_level = 3.6\n"+settings), 0o644); err != nil {
		return err
	}
	settled := time.Now().Add(-time.Minute) // Postfix waits for configuration files that have just changed.
	return os.Chtimes(b.path("main.cf"), settled, settled)
}

// row prints a line of a table.
func (b *bench) row(cells ...any) {
	line := ""
	for _, cell := range cells {
		line += fmt.Sprintf("  %-26v", cell)
	}
	fmt.Fprintln(b.out, strings.TrimRight(line, " "))
}

// commandTimeout ends a program that waits for a server which has failed.
const commandTimeout = 10 * time.Minute

// command runs a program to its end.
func (b *bench) command(program string, args ...string) error {
	ctx, cancel := context.WithTimeout(b.ctx, commandTimeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.WaitDelay = time.Second // a daemon that the program leaves behind may hold its output open
	if out, err := cmd.CombinedOutput(); err != nil && !errors.Is(err, exec.ErrWaitDelay) {
		return fmt.Errorf("%s %v: %w: %s", filepath.Base(program), args, err, out)
	}
	return nil
}

// A process runs until stop is called, or until the scenario ends.
type process struct {
	*exec.Cmd
	terminate context.CancelFunc
}

// start starts a program. What it prints is appended to the file NAME.log.
func (b *bench) start(name, program string, args ...string) (*process, error) {
	log, err := os.OpenFile(b.path(name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer log.Close()
	ctx, terminate := context.WithCancel(b.ctx)
	p := &process{exec.CommandContext(ctx, program, args...), terminate}
	p.Stdout, p.Stderr = log, log
	p.Cancel = func() error { return p.Process.Signal(syscall.SIGTERM) }
	p.WaitDelay = 10 * time.Second // then it is killed
	b.atEnd = append(b.atEnd, p.stop)
	return p, p.Start()
}

// stop ends the process and waits for that.
func (p *process) stop() {
	p.terminate()
	p.Wait() // fails if stop was called before, which is fine
}

// waitFor calls check until it succeeds.
func (b *bench) waitFor(what string, check func() error) error {
	return b.poll(what, 5*time.Millisecond, time.Minute, check)
}

// poll calls check at an interval until it succeeds, or until the limit has passed.
func (b *bench) poll(what string, interval, limit time.Duration, check func() error) error {
	for deadline := time.Now().Add(limit); ; time.Sleep(interval) {
		err := check()
		if err == nil || b.ctx.Err() != nil {
			return b.ctx.Err()
		}
		if time.Now().After(deadline) {
			return fmt.Errorf("%s: not within %v: %w", what, limit, err)
		}
	}
}
