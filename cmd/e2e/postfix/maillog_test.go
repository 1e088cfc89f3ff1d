package postfix

import (
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// queueRace matches what Postfix logs if the qmgr(8) after a reload locks a message that its predecessor has just given to smtp(8).
var queueRace = regexp.MustCompile(`/smtp\[\d+\]: fatal: shared lock active/|/smtp: bad command startup`)

// log returns the instance's mail log.
func (p *postfix) log() string {
	text, err := os.ReadFile(filepath.Join(p.dir, "log"))
	if err != nil && !errors.Is(err, os.ErrNotExist) {
		p.t.Fatal(err)
	}
	return string(text)
}

// approveSecret is what the front end logs when it is asked for the table secret, which main.cf does not approve.
const approveSecret = "warning: to approve this table for read-only access, list proxy:raft:secret in main.cf:proxy_read_maps"

// logged waits for a line that has all words.
func (p *postfix) logged(words ...string) {
	p.t.Helper()
	within(p.t, 10*time.Second, "log line with "+strings.Join(words, ", "), func() error {
		for line := range strings.Lines(p.log()) {
			if !slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
				return nil
			}
		}
		return errors.New("no such line")
	})
}

// quiet fails the test if the log has a line with the words.
func (p *postfix) quiet(words ...string) {
	p.t.Helper()
	for line := range strings.Lines(p.log()) {
		for _, w := range words {
			if strings.Contains(line, w) && !queueRace.MatchString(line) {
				p.t.Errorf("unwelcome log line: %s", line)
			}
		}
	}
}

// collectLog makes the test write the log in place of postlogd(8), and must precede start. Tests that reload under traffic need it:
// on a busy host, master(8) can block forever on the full socket of postlogd(8), which only master(8) could restart.
func (p *postfix) collectLog() {
	p.t.Helper()
	p.master.HidePostlog = true
	public := filepath.Join(p.dir, "q/public")
	p.shell("install -d -m 710 -o postfix -g postdrop " + public)
	socket, err := net.ListenPacket("unixgram", filepath.Join(public, "postlog"))
	if err != nil {
		p.t.Fatal(err)
	}
	lookupAccount(p.t, "postfix").own(p.t, socket.LocalAddr().String())
	file, err := os.OpenFile(filepath.Join(p.dir, "log"), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		p.t.Fatal(err)
	}

	var collector sync.WaitGroup
	collector.Go(func() {
		defer file.Close()
		line := make([]byte, 64<<10)
		for {
			n, _, err := socket.ReadFrom(line)
			if err != nil {
				return
			}
			fmt.Fprintf(file, "%s\n", line[:n])
		}
	})
	p.t.Cleanup(func() {
		socket.Close()
		collector.Wait()
	})
}
