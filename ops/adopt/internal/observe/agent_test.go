package observe_test

import (
	"errors"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
	"postraft/ops/api"
)

// TestAgent_MirrorDir ensures that two agents on a host do not share a directory for mirrors.
func TestAgent_MirrorDir(t *testing.T) {
	for paths, want := range map[migration.AgentPaths]string{
		{RunDir: api.DefaultRunDir, DataDir: "/d"}: "/var/lib/postraft-mirrors",
		{RunDir: "/r"}:                "/var/lib/postraft-mirrors",
		{RunDir: "/r", DataDir: "/d"}: "/d-mirrors",
	} {
		if got := (observe.Agent{AgentPaths: paths}).MirrorDir(); got != want {
			t.Errorf("%+v: got %s, want %s", paths, got, want)
		}
	}
}

// TestHost_Mirrors ensures that the record stands in for the agent's mirrors only while the agent is down.
func TestHost_Mirrors(t *testing.T) {
	host := adopttest.Host(t, "mirror hash:/recorded=t\n")
	host.Agent.Status.Mirrors = []api.MirrorState{{Target: "hash:/running"}}
	for want, err := range map[string]error{"hash:/running": nil, "hash:/recorded": errors.New("down")} {
		host.Agent.Err = err
		if got := host.Mirrors(); len(got) != 1 || got[0].Target != want {
			t.Errorf("got %+v, want %s", got, want)
		}
	}
}
