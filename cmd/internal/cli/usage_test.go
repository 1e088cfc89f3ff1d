package cli

import (
	"bytes"
	"io"
	"strings"
	"testing"
)

// TestRun_ClusterHabits ensures that the error for a command line of etcd or Consul names postraft's equivalent.
func TestRun_ClusterHabits(t *testing.T) {
	for line, want := range map[string]string{
		"agent -dev":                      "postraft dev",
		"agent -server":                   "every agent is a server",
		"agent -retry-join=mx1":           "use --join",
		"agent -data-dir=d":               `"--data-dir"`,
		"agent --initial-cluster x":       "--bootstrap-expect",
		"member add mx4":                  "postraft invite",
		"members remove mx3":              "postraft leave",
		"force-leave mx3":                 "postraft remove NAME",
		"move-leader mx2":                 "postraft transfer-leader",
		"kv put a b":                      "postraft put TABLE",
		"members --endpoints x":           "--run-dir",
		"snapshot status f":               "postraft snapshot inspect",
		"snapshot save f -data-dir=d":     `"--data-dir"`,
		"snapshot restore f --data-dir d": "running cluster",
	} {
		var stderr bytes.Buffer
		code := Run(t.Context(), strings.Fields(line), Config{Stdout: io.Discard, Stderr: &stderr})
		if code != ExitUsage || !strings.Contains(stderr.String(), want) {
			t.Errorf("%s: exit %d with %q, want a usage error with %q", line, code, &stderr, want)
		}
	}
}

// TestRun_JoinWithInvitation ensures that join neither prints an invitation nor sends it to the agent.
func TestRun_JoinWithInvitation(t *testing.T) {
	var stderr bytes.Buffer
	args := []string{"--run-dir", t.TempDir(), "join", "postraft-invitation-SECRET"}
	code := Run(t.Context(), args, Config{Stdout: io.Discard, Stderr: &stderr})
	message := stderr.String()
	if code != ExitUsage || strings.Contains(message, "SECRET") || !strings.Contains(message, "postraft init --join") {
		t.Errorf("exit %d: %s", code, message)
	}
}
