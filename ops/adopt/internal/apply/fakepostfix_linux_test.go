package apply

// A fakePostfix plays a running Postfix for the recorded tests, and reports each call to the transcript. The code under test reaches it in two
// ways:
//
//   - It calls runCommand for postmap(1) and postconf(1). Only postconf is real.
//   - It starts postfix(1) and trivial-rewrite(8) as programs. A shell script replaces both. The script writes its call to the named pipe
//     "calls", reads a shell command from the named pipe "replies", and runs that command.

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"syscall"
	"testing"

	"postraft/dict/maincf"
	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/postfix/frontend"
	"postraft/proxy/postcmd"
)

// fakePostfixScript replaces postfix(1) and trivial-rewrite(8). It passes each call to the fakePostfix of its relay, and runs the reply.
const fakePostfixScript = `#!/bin/sh
case $0 in
*/postfix) dir=$2 call="postfix $3" ;;
*) dir=$MAIL_CONFIG call="a test lookup by trivial-rewrite" ;;
esac
echo "$call" >"$dir/calls"
read -r reply <"$dir/replies"
eval "$reply"
`

// installFakePostfixScript puts fakePostfixScript into the PATH as postfix(1), and returns its path.
func installFakePostfixScript(t *testing.T) string {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	adopttest.NewPostfix(t) // This skips the test if Postfix is not installed.
	dir := t.TempDir()
	path := filepath.Join(dir, "postfix")
	adopttest.Must(t, os.WriteFile(path, []byte(fakePostfixScript), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	return path
}

type fakePostfix struct {
	files      relayFiles
	faults     faults
	transcript *transcript

	mu      sync.Mutex // guards the fields below
	reloads int
	loaded  maincf.Master // master.cf as it was at the start, or at the last reload
}

// start installs the script as trivial-rewrite(8), and answers its calls until the test ends.
func (p *fakePostfix) start(scriptPath string) {
	adopttest.Must(p.files.t, os.Symlink(scriptPath, p.files.path("trivial-rewrite")))
	if !p.faults.isPostfixStopped {
		p.files.write("pid/master.pid", p.masterPID())
	}
	p.loaded = p.readMasterCF()
	p.serveScript()
}

func (p *fakePostfix) readMasterCF() maincf.Master {
	return maincf.ParseMaster("master.cf", string(p.files.read("master.cf")))
}

// masterPID returns the content of master.pid. A migration waits for the children of that process. For a long session, the test process
// plays master(8), and starts a child that runs until the test ends.
func (p *fakePostfix) masterPID() string {
	if !p.faults.hasLongSession {
		return "-1" // No process has this ID, so there are no children to wait for.
	}
	session := exec.Command("cat")
	input, err := session.StdinPipe()
	adopttest.Must(p.files.t, err)
	adopttest.Must(p.files.t, session.Start())
	p.files.t.Cleanup(func() {
		input.Close()
		session.Wait()
	})
	return fmt.Sprint(os.Getpid())
}

// serveScript answers the calls of fakePostfixScript until the test ends.
func (p *fakePostfix) serveScript() {
	calls := p.openFIFO("calls")
	replies := p.openFIFO("replies")
	var serving sync.WaitGroup
	serving.Go(func() {
		for lines := bufio.NewScanner(calls); lines.Scan(); {
			fmt.Fprintln(replies, p.reply(lines.Text()))
		}
	})
	p.files.t.Cleanup(func() {
		calls.Close()
		serving.Wait()
		replies.Close()
	})
}

func (p *fakePostfix) openFIFO(name string) *os.File {
	adopttest.Must(p.files.t, syscall.Mkfifo(p.files.path(name), 0o600))
	fifo, err := os.OpenFile(p.files.path(name), os.O_RDWR, 0)
	adopttest.Must(p.files.t, err)
	return fifo
}

// reply returns the shell command with which fakePostfixScript answers a call.
func (p *fakePostfix) reply(call string) string {
	p.transcript.note("    " + call)
	p.mu.Lock()
	defer p.mu.Unlock()
	if call != "postfix reload" {
		return `printf 'flags\000%d\000\000' 0` // This is the start of a reply of trivial-rewrite(8).
	}
	p.reloads++
	if p.reloads == p.faults.failingReload {
		return "echo 'postfix: fatal: out of memory' >&2; exit 1"
	}
	p.loadMasterCF()
	return "exit 0"
}

// loadMasterCF fails the test if a reload removes the passthrough service of a front end that is still at work. master(8) would kill the
// processes of that service, in the middle of a lookup or an update.
func (p *fakePostfix) loadMasterCF() {
	previous := p.loaded
	p.loaded = p.readMasterCF()
	for _, service := range previous.Services {
		options, err := frontend.ParseEntry(service)
		passthrough := options.LongOptions["passthrough"]
		if err != nil || passthrough == "" {
			continue
		}
		_, hasService := p.loaded.Find(service.String())
		_, hasPassthrough := p.loaded.Find(passthrough + "/unix")
		if hasService && !hasPassthrough {
			p.files.t.Errorf("reload %d removes %s, which the front end of %s still uses", p.reloads, passthrough, service)
		}
	}
}

// runCommand implements postcmd.Postfix. All tables are empty, except probeTable, with which a migration tests proxymap(8) itself.
func (p *fakePostfix) runCommand(ctx context.Context, command string, stdin io.Reader, args ...string) ([]byte, string, error) {
	if command != "postmap" {
		return postcmd.Commands(p.files.dir)(ctx, command, stdin, args...)
	}
	table := args[len(args)-1]
	p.transcript.note("    lookups in " + table)
	if p.faults.isFrontEndDamaged && bytes.Contains(p.files.read("master.cf"), []byte("postraft_proxymap")) {
		return nil, "postmap: fatal: query error\n", errors.New("exit status 1")
	}
	if table == probeTable {
		return []byte(probeKey + "\tpostraft\n"), "", nil
	}
	return nil, "", nil
}
