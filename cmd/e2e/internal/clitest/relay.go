package clitest

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/dict/testkit"
	"postraft/ops/api"
	"postraft/ops/client"
)

// A Relay is an agent of a cluster in a process that is killed and started again.
type Relay struct {
	CLI
	*Child
	Name   string
	Args   []string
	Secret string // its secret file
}

// Start starts the process, and does not wait for it.
func (r *Relay) Start() {
	r.Child = StartChild(r.CLI.t, []string{"POSTRAFT_CONFIG=" + os.DevNull}, r.Args...)
}

// Kill ends the process with SIGKILL.
func (r *Relay) Kill() { r.End(syscall.SIGKILL) }

// Admin returns a client for the agent's admin socket.
func (r *Relay) Admin() *client.Client {
	return client.New(filepath.Join(r.RunDir, api.AdminSocket), 2*time.Second)
}

// StartRelays starts agents that form a cluster, and waits until all are ready.
func StartRelays(t *testing.T, count int) []*Relay {
	t.Helper()
	return StartRelaysWith(t, count, "secret")
}

// StartRelaysWith is StartRelays with another name for the secret files.
func StartRelaysWith(t *testing.T, count int, secretFile string) []*Relay {
	t.Helper()
	relays := NewRelays(t, count, secretFile)
	for _, r := range relays {
		r.Start()
	}
	for _, r := range relays {
		r.WaitFor(r.Name+" is ready", func(s map[string]any) bool { return s["ready"] == true && s["leader"] != "" })
	}
	return relays
}

// NewRelays prepares agents that form a cluster once they are started.
func NewRelays(t *testing.T, count int, secretFile string) []*Relay {
	t.Helper()
	content := []byte(trust.NewSecret() + "\n")
	var relays []*Relay
	var join []string
	for i := range count {
		dir := ShortDir(t)
		gossip := testkit.FreePort(t)
		join = append(join, gossip)
		runDir, secret := filepath.Join(dir, "run"), filepath.Join(dir, secretFile)
		if err := os.WriteFile(secret, content, 0o600); err != nil {
			t.Fatal(err)
		}
		name := fmt.Sprintf("n%d", i+1)
		relays = append(relays, &Relay{CLI: CLI{t, runDir}, Name: name, Secret: secret, Args: []string{
			"agent", "--name", name, "--data-dir", filepath.Join(dir, "data"), "--run-dir", runDir, "--secret-file", secret,
			"--bind", testkit.FreePort(t),
			"--gossip", gossip, "--bootstrap-expect", strconv.Itoa(count), "--heartbeat-timeout", "1s", "--http", "",
			"--log-level", "warn",
		}})
	}
	for _, r := range relays {
		r.Args = append(r.Args, "--join", strings.Join(join, ","))
	}
	return relays
}
