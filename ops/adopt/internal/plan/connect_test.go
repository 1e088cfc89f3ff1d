package plan

import (
	"errors"
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/baseline"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/adopt/migration"
)

// These tests cover what a plan requires and chooses when it connects Postfix to the agent.

// TestPlan_CheckTablesExist ensures that Postfix is not connected to a raft table that is missing, and that nothing will create.
func TestPlan_CheckTablesExist(t *testing.T) {
	check := func(t *testing.T, mainCF string) error {
		host := testRelay{config: []string{mainCF}, raftTables: []string{"users"}}.host(t)
		return mustPlanForApply(t, host, Options{}).CheckTablesExist()
	}
	t.Run("the cluster has it", func(t *testing.T) {
		adopttest.Must(t, check(t, "virtual_alias_maps = proxy:raft:users"))
	})
	t.Run("the plan imports it", func(t *testing.T) {
		adopttest.Must(t, check(t, "virtual_alias_maps = proxy:raft:new hash:/new"))
	})
	t.Run("Postfix creates a cache", func(t *testing.T) {
		adopttest.Must(t, check(t, "address_verify_map = proxy:raft:cache"))
	})
	t.Run("nothing creates it", func(t *testing.T) {
		err := check(t, "virtual_alias_maps = proxy:raft:gone hash:/other")
		adopttest.WantFailure(t, err, "virtual_alias_maps needs the raft table gone, which does not exist; "+
			"nothing was changed; restore it from a snapshot, or create it with postraft table import")
	})
}

// TestPlan_WantedFrontEnd ensures that the standby, which answers from the data directory while the agent is down, is turned on for every
// agent that supports it.
func TestPlan_WantedFrontEnd(t *testing.T) {
	for name, test := range map[string]struct {
		agent migration.AgentPaths
		err   error
		want  FrontEnd
	}{
		"the default data directory is not named": {
			agent: migration.AgentPaths{AdoptFile: "/postraft-adopt.cf", DataDir: observe.PackagedDataDir},
			want:  FrontEnd{ConfirmedDataDir: observe.PackagedDataDir},
		},
		"another data directory is named": {
			agent: migration.AgentPaths{AdoptFile: "/postraft-adopt.cf", DataDir: "/data"},
			want:  FrontEnd{DataDir: "/data", ConfirmedDataDir: "/data"},
		},
		"an agent that is down confirms nothing": {
			agent: migration.AgentPaths{AdoptFile: "/postraft-adopt.cf", DataDir: "/data"},
			err:   errors.New("connection refused"),
			want:  FrontEnd{DataDir: "/data"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			host := &observe.Host{Agent: observe.Agent{AgentPaths: test.agent, Err: test.err}}
			p := &Plan{Baseline: baseline.Baseline{Observed: host}}
			adopttest.WantEqual(t, "the front end", *p.wantedFrontEnd(), test.want)
		})
	}
}
