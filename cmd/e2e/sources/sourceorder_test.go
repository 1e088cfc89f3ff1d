package sources

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A slowSource is a command for a source. While there is a gate, the next reading stops at it after it has read the text.
type slowSource struct {
	t    *testing.T
	dir  string
	gate *os.File // open while a sync waits there
}

func newSlowSource(t *testing.T, text string) *slowSource {
	t.Helper()
	s := &slowSource{t: t, dir: kit.ShortDir(t)}
	s.write("text", text)
	s.write("read", "#!/bin/sh\ncd "+s.dir+"\ntext=$(cat text)\n! mv gate closed 2>/dev/null || cat closed\necho \"$text\"\n")
	s.addGate()
	return s
}

func (s *slowSource) setting() string { return "{command:" + filepath.Join(s.dir, "read") + "}" }

func (s *slowSource) write(name, text string) {
	s.t.Helper()
	if err := os.WriteFile(filepath.Join(s.dir, name), []byte(text), 0o700); err != nil {
		s.t.Fatal(err)
	}
}

func (s *slowSource) addGate() {
	s.t.Helper()
	if err := syscall.Mkfifo(filepath.Join(s.dir, "gate"), 0o600); err != nil {
		s.t.Fatal(err)
	}
}

// stops waits until a sync stops at the gate.
func (s *slowSource) stops() {
	s.t.Helper()
	closed := filepath.Join(s.dir, "closed")
	testkit.Eventually(s.t, "a reading stops", func() (err error) {
		s.gate, err = os.OpenFile(closed, os.O_WRONLY|syscall.O_NONBLOCK, 0) // it fails until somebody reads
		return err
	})
	if err := os.Remove(closed); err != nil {
		s.t.Fatal(err)
	}
}

// goesOn lets the sync that has stopped continue.
func (s *slowSource) goesOn() { s.gate.Close() }

// TestSource_OlderReading ensures that a slow reading undoes nothing that was done while it went on: neither a newer reading on
// another node nor a forced change. A sync that begins after that undoes the forced change.
func TestSource_OlderReading(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	s := newSlowSource(t, "old 1\n")
	leader := clitest.StartAgent(t, "--source", "t="+s.setting(), "--source-interval", "1s", "--heartbeat-timeout", "2s")
	s.stops()
	other := clitest.JoinAgent(t, leader, "--name", "n2", "--source", "t="+s.setting(), "--heartbeat-timeout", "2s")
	has := func(node *clitest.Node, key, value string) {
		t.Helper()
		if r := node.Run("get", "t", key); r.Out != value+"\n" {
			t.Errorf("%s is %q %s", key, r.Out, r.Err)
		}
	}
	for _, step := range []struct{ text, result string }{ // at first there is no table
		{"old 1\nnew 2\n", "t: 2 added, 0 changed, 0 removed, 0 unchanged\n"},
		{"old 1\nnew 2\nnewer 3\n", "t: 1 added, 0 changed, 0 removed, 2 unchanged\n"},
	} {
		s.write("text", step.text)
		if out := other.OK("source", "sync", "t"); out != step.result {
			t.Errorf("sync: %s", out)
		}
		s.addGate()
		s.goesOn()
		s.stops()
		has(leader, "new", "2")
	}
	has(leader, "newer", "3")

	// The source has lost an entry for a moment, in which the leader reads it.
	s.write("text", "old 1\nnew 2\n")
	s.addGate()
	s.goesOn()
	s.stops()
	s.write("text", "old 1\nnew 2\nnewer 3\n")
	if out := other.OK("source", "sync", "t"); out != "t: 0 added, 0 changed, 0 removed, 3 unchanged\n" {
		t.Errorf("sync: %s", out)
	}
	s.addGate()
	s.goesOn()
	s.stops()
	has(leader, "newer", "3")

	other.OK("put", "t", "new", "forced", "--force")
	s.addGate()
	s.goesOn()
	s.stops()
	has(leader, "new", "forced")
	s.goesOn()
	leader.Finds("t", "new", "2")
}
