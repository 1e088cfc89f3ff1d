package kit

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"

	"postraft/dict/base/testkit"
)

// Log returns the mail log.
func (p *Postfix) Log() string {
	p.t.Helper()
	text, err := os.ReadFile(p.Path("log"))
	Must(p.t, err)
	return string(text)
}

// ClearLog empties the mail log.
func (p *Postfix) ClearLog() {
	p.t.Helper()
	Must(p.t, os.WriteFile(p.Path("log"), nil, 0o644))
	LookupAccount(p.t, "postfix").Own(p.t, p.Path("log")) // Some of Postfix's commands write to the log as this user.
}

// AwaitLog waits for a line of the mail log that has all words.
func (p *Postfix) AwaitLog(words ...string) {
	p.t.Helper()
	testkit.Eventually(p.t, fmt.Sprintf("a log line with %q", words), func() error {
		for line := range strings.Lines(p.Log()) {
			isMissing := func(word string) bool { return !strings.Contains(line, word) }
			if !slices.ContainsFunc(words, isMissing) {
				return nil
			}
		}
		return errors.New("there is no such line")
	})
}

// ReplacePostlogd makes the test write the mail log. master.cf must declare the service postlog as private, so that it leaves the
// socket alone.
//
// Tests that reload under traffic need this. On a busy host, master(8) can block forever on the full socket of postlogd(8), which
// only master(8) could restart.
func (p *Postfix) ReplacePostlogd() {
	p.t.Helper()
	file, err := os.OpenFile(p.Path("log"), os.O_WRONLY|os.O_APPEND, 0)
	Must(p.t, err)
	p.t.Cleanup(func() { file.Close() })
	ServeLog(p.t, p.Path("q/public/postlog"), func(line string) {
		fmt.Fprintln(file, line)
	})
}

// ServeLog creates a datagram socket to which every user can log, and calls handle for each line until the test ends.
func ServeLog(t testing.TB, path string, handle func(line string)) {
	t.Helper()
	socket, err := net.ListenPacket("unixgram", path)
	Must(t, err)
	var reader sync.WaitGroup
	t.Cleanup(func() {
		socket.Close()
		reader.Wait()
	})
	Must(t, os.Chmod(path, 0o666))

	reader.Go(func() {
		buffer := make([]byte, 64<<10)
		for {
			size, _, err := socket.ReadFrom(buffer)
			if err != nil {
				return
			}
			handle(strings.TrimSpace(string(buffer[:size])))
		}
	})
}
