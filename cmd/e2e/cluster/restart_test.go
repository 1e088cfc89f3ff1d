package cluster

import (
	"fmt"
	"sync"
	"syscall"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
)

// TestImport_FirstStart ensures that an import waits for the cluster to form, for as long as it may take.
func TestImport_FirstStart(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := clitest.NewRelays(t, 2, "secret")
	relays[0].Start()
	relays[0].WaitFor("the agent answers", func(map[string]any) bool { return true })
	imported := make(chan clitest.Result, 1)
	go func() { imported <- relays[0].RunIn("k v\n", "table", "import", "t", "-", "--timeout", "50s") }()
	select {
	case r := <-imported:
		t.Fatalf("it did not wait: %+v", r)
	case <-time.After(9 * time.Second): // longer than a command waits for an agent that restarts, or for an election
	}
	relays[1].Start()
	if r := <-imported; r.Code != cli.ExitOK {
		t.Errorf("%+v", r)
	}
}

// drainTimeout is how long an agent that stops waits for the requests in progress.
const drainTimeout = time.Second

// isExcused reports whether a write has an unknown outcome because a busy machine has kept it from finishing before the agent stopped.
// "make long" has the machine to itself, and excuses nothing.
func isExcused(exitCode int, took time.Duration) bool {
	return testkit.Size(exitCode == cli.ExitTempFail && took >= drainTimeout, false)
}

// TestCommands_WhileTheAgentRestarts ensures that no command fails because the agent is restarted at that moment.
func TestCommands_WhileTheAgentRestarts(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relays := clitest.StartRelays(t, 3)
	r := relays[0]
	r.RestartWait = testkit.Size(testkit.LongPatience, 0) // A busy machine may need longer for a start than users wait.
	r.OK("table", "create", "t")
	stop := make(chan struct{})
	var commands sync.WaitGroup
	for worker := range 3 {
		commands.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				case <-time.After(testkit.Size(20*time.Millisecond, 0)):
				}
				key, value := fmt.Sprint("k", worker), fmt.Sprint(i)
				began := time.Now()
				put := r.Run("put", "t", key, value, "--timeout", "50s")
				if isExcused(put.Code, time.Since(began)) {
					continue
				}
				if put.Code != cli.ExitOK {
					t.Errorf("put %d: %+v", i, put)
				}
				if get := r.Run("get", "t", key, "--timeout", "50s"); get.Code != cli.ExitOK || get.Out != value+"\n" {
					t.Errorf("get %d: %+v", i, get)
				}
			}
		})
	}
	for range testkit.Size(3, 5) {
		if code, _ := r.End(syscall.SIGTERM); code != 0 {
			t.Errorf("the agent ended with %d", code)
		}
		if testkit.Size(false, true) && r.Said("API requests were interrupted") == nil {
			t.Error("the agent stopped before its requests had finished")
		}
		r.Start()
		r.WaitFor("the agent is back", func(s map[string]any) bool { return s["ready"] == true && s["leader"] != "" })
	}
	close(stop)
	commands.Wait()
}
