package sources

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/dict/base/wait"
)

// loadPause is the time between two writes of one client of startLoad.
const loadPause = 50 * time.Millisecond

// startLoad keeps writing new keys through every agent. The returned function ends that, and checks that all nodes have each
// acknowledged write. A write may fail, because agents are restarted.
func (s *rollingSite) startLoad() (finish func()) {
	s.agents[0].Must("", "table", "create", "load")
	ctx, cancel := context.WithCancel(s.t.Context())
	acknowledged := make([][][]byte, len(s.agents))
	var writers sync.WaitGroup
	for node, agent := range s.agents {
		admin := agent.Admin(testkit.Patience)
		writers.Go(func() {
			for serial := 0; wait.Sleep(ctx, loadPause); serial++ {
				key := fmt.Appendf(nil, "node%d-%d", node, serial)
				if admin.Put(ctx, "load", key, []byte("value"), false) == nil {
					acknowledged[node] = append(acknowledged[node], key)
				}
			}
		})
	}
	s.t.Cleanup(writers.Wait)

	return func() {
		cancel()
		writers.Wait()
		kit.AwaitCaughtUp(s.t, s.agents...)
		for node, keys := range acknowledged {
			s.t.Logf("%s has acknowledged %d writes", s.agents[node].Name, len(keys))
			s.wantKeysOnAllNodes("load", keys)
		}
	}
}

func (s *rollingSite) wantKeysOnAllNodes(table string, keys [][]byte) {
	if len(keys) == 0 {
		s.t.Errorf("no write to %s has succeeded", table)
	}
	for _, agent := range s.agents {
		listed := agent.Must("", "list", table, "--local")
		present := map[string]bool{}
		for line := range strings.Lines(listed) {
			present[strings.Fields(line)[0]] = true
		}
		for _, key := range keys {
			if !present[string(key)] {
				s.t.Errorf("%s lacks the acknowledged key %s", agent.Name, key)
			}
		}
	}
}

// wantCommandsToWork runs the everyday commands of one version against an agent, which may have the other.
func (s *rollingSite) wantCommandsToWork(programs string, agent *kit.Agent) {
	s.t.Helper()
	table := fmt.Sprint("scratch", s.data.nextSerial())
	snapshot := filepath.Join(s.t.TempDir(), "tables.snapshot")
	for _, step := range []struct {
		command string
		input   string
		want    string
	}{
		{command: "table import " + table + " -", input: "a@example.com ann@example.net\n"},
		{command: "put --dry-run " + table + " b@example.com bob@example.net"},
		{command: "put " + table + " C@example.com carl@example.net"},
		{command: "get " + table + " c@example.com", want: "carl@example.net"},
		{command: "snapshot save " + snapshot},
		{command: "delete " + table + " a@example.com"},
		{command: "history " + table + " a@example.com", want: "delete"},
		{command: "snapshot restore --yes --table " + table + " " + snapshot},
		{command: "table export " + table, want: "ann@example.net"},
		{command: "table list", want: table},
		{command: "source list", want: "aliases"},
		{command: "members", want: agent.Name},
		{command: "status --json", want: `"ready": true`},
		{command: "table drop --yes " + table},
	} {
		args := append(strings.Fields(step.command), "--run-dir", agent.Path("run"))
		output, code := kit.Command(s.t, step.input, filepath.Join(programs, "postraft"), args...)
		if code != 0 || !strings.Contains(output, step.want) {
			s.t.Fatalf("%s/postraft %s on %s: exit code %d\n%s", programs, step.command, agent.Name, code, output)
		}
	}
}

// downgrade returns the first node and its front end to other programs, with the data that it has now.
func (s *rollingSite) downgrade(programs string) {
	agent, relay := s.agents[0], s.relays[0]
	agent.End(syscall.SIGTERM)
	agent.Program = filepath.Join(programs, "postraft")
	relay.installFrontEnd(programs)
	relay.Restart()
	s.wantKnownMail() // The front end answers from the standby copy that the newer agent has written.

	agent.Start()
	agent.AwaitReady(len(s.agents))
	s.write(agent)
	s.wantChangesToArrive()
	s.wantKnownMail()
}
