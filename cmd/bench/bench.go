package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/wait"
)

type options struct {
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
	*scope
	out io.Writer
	dir string
}

// runScenario runs a scenario in a directory of its own. The directory is kept if the scenario fails.
func runScenario(s scenario, b *bench) error {
	parent := cmp.Or(os.Getenv("TMPDIR"), "/var/tmp") // /tmp may be in memory
	dir, err := os.MkdirTemp(parent, "pb")            // a short name: the path of a unix socket has 107 bytes at most
	if err != nil {
		return err
	}
	b.dir = dir
	err = b.run(func() {
		kit.Must(b, os.Chmod(dir, 0o755)) // Postfix's own user reads there
		s.run(b)
	})
	if err != nil && b.ctx.Err() == nil {
		return fmt.Errorf("%w\nThe files are in %s", err, dir)
	}
	return errors.Join(err, os.RemoveAll(dir))
}

// hasLastRelease reports whether the programs of the last release are there, and says so if they are not.
func (b *bench) hasLastRelease() bool {
	_, err := os.Stat(filepath.Join(b.releaseBin, "postraft"))
	if err != nil {
		fmt.Fprintf(b.out, "LEFT OUT: the last release, whose programs are not in %s\n", b.releaseBin)
	}
	return err == nil
}

// withPrograms returns a bench with other programs and a subdirectory. Its processes end with those of b.
func (b *bench) withPrograms(name, bin string) *bench {
	other := &bench{options: b.options, scope: b.scope, out: b.out, dir: b.path(name)}
	other.bin = bin
	kit.Must(b, os.Mkdir(other.dir, 0o755))
	return other
}

// sleep waits for the given time, or until the run is interrupted.
func (b *bench) sleep(duration time.Duration) {
	wait.Sleep(b.ctx, duration)
}

func (b *bench) path(name string) string { return filepath.Join(b.dir, name) }

// writeMainCF writes the configuration for postmap(1) into the scenario's directory.
func (b *bench) writeMainCF(settings string) {
	kit.WriteSettled(b, b.path("main.cf"), "compatibility_level = 3.6\n"+settings)
}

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

// start starts a program that runs until the scenario ends.
func (b *bench) start(program string, args ...string) *kit.Child {
	return kit.StartChild(b, nil, exec.Command(program, args...))
}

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
