package service

import (
	"log/slog"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/board"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/service/auth"
)

// TestLogOut_AllNodes ensures that a session has ended on all nodes when LogOut returns, and stays so after that node has left.
func TestLogOut_AllNodes(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		c := opstest.NewRelayCluster(t, 3)
		dir := t.TempDir()
		var services []*Service // the leader's comes first
		leader := c.Leader()
		for _, node := range slices.Insert(c.Followers(), 0, leader) {
			records := board.Open(node.Node, filepath.Join(dir, node.Name()), slog.New(slog.DiscardHandler))
			c.Handle(node, cluster.TopicBoard, records.Answer)
			service := New(Config{Node: node.Node, Sources: noSources{}, Board: records})
			hosttest.RunJobs(t, records.Run, service.KeepLogouts)
			services = append(services, service)
		}
		secret, err := services[0].Session(auth.Operator()).CreateToken(t.Context(), api.Token{Name: "desk"})
		if err != nil {
			t.Fatal(err)
		}
		logIn := func(lifetime time.Duration) string {
			credential, err := services[0].LogIn(t.Context(), secret, lifetime)
			if err != nil {
				t.Fatal(err)
			}
			return credential
		}
		ended := logIn(time.Hour)
		other := logIn(2 * time.Hour)
		check := func(services []*Service) {
			t.Helper()
			for _, service := range services {
				if _, err := service.AuthenticateSession(t.Context(), ended); !api.HasKind(err, api.NoToken) {
					t.Errorf("%s answers the ended session with: %v", service.node.Name(), err)
				}
				if _, err := service.AuthenticateSession(t.Context(), other); err != nil {
					t.Errorf("%s rejects the other session: %v", service.node.Name(), err)
				}
			}
		}

		time.Sleep(time.Second) // All boards make their first round.
		if err := services[2].LogOut(t.Context(), ended); err != nil {
			t.Fatal(err)
		}
		check(services)

		if err := services[2].node.Leave(t.Context()); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		check(services[:2])
	})
}
