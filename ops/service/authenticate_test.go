package service

import (
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// TestAuthenticate_LaggingNode ensures that a node which lags behind the leader accepts new tokens and sessions, and that it
// serves no read to a revoked token.
func TestAuthenticate_LaggingNode(t *testing.T) {
	t.Parallel()
	var disk testkit.Disk
	c := clustertest.New(t, 1, clustertest.Growing)
	nonvoter := c.Add(func(config *cluster.Config) {
		config.Nonvoter = true
		config.LogFault = disk.Fault
	})
	nonvoter.WaitReady()
	leader := newService(c.Nodes[0].Node)
	lagging := newService(nonvoter.Node)
	operator := leader.Session(auth.Operator())
	newToken := func(name string) string {
		secret, err := operator.CreateToken(t.Context(), api.Token{Name: name})
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}
	disk.Slow(200 * time.Millisecond)

	if _, err := lagging.Authenticate(t.Context(), newToken("script")); err != nil {
		t.Errorf("a new token is rejected: %v", err)
	}

	credential, err := leader.LogIn(t.Context(), newToken("person"), time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	caller, err := lagging.AuthenticateSession(t.Context(), credential)
	if err != nil {
		t.Fatalf("the session of a new token is rejected: %v", err)
	}

	if err := operator.RevokeToken(t.Context(), "person"); err != nil {
		t.Fatal(err)
	}
	if _, err := lagging.Session(caller).AwaitCurrent(t.Context(), PreferCurrent); !api.HasKind(err, api.NoToken) {
		t.Errorf("a read with a revoked token gets: %v", err)
	}
}

// TestAuthenticate_BrieflyBehind ensures that a request waits for a node that is about to catch up, as after a stall of its host.
func TestAuthenticate_BrieflyBehind(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := clustertest.New(t, 3)
		secret, err := newService(c.Leader().Node).Session(auth.Operator()).CreateToken(t.Context(), api.Token{Name: "script"})
		if err != nil {
			t.Fatal(err)
		}
		follower := c.Followers()[0]
		follower.Kill()
		follower.Start()
		if follower.CheckServing("") == nil {
			t.Fatal("the node is current before it has heard of the leader")
		}
		if _, err := newService(follower.Node).Authenticate(t.Context(), secret); err != nil {
			t.Error(err)
		}
	})
}
