package sourcesync

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/internal/task"
)

// Any voter can become the leader, so all voters should configure the same sources. Each node
// periodically sends its configuration to the leader, which warns about differences. The leader's
// answer tells the node which tables are being synchronized.

const defaultCompareInterval = 10 * time.Second

// Run exchanges configurations with the leader and expires old warnings, until ctx ends. It must run on
// every node.
func (s *Syncer) Run(ctx context.Context, node *cluster.Node) {
	task.Every(ctx, cmp.Or(s.config.CompareEvery, defaultCompareInterval), func() {
		// If there is no leader, the previous answer stays in effect until the next round.
		states, err := s.LeaderStates(ctx, node)
		if err == nil {
			s.setLeaderStates(states)
		}
		s.compareSettings(node.Status().Voters)
		s.losses.expire()
	})
}

// LeaderStates implements service.Sources. The request also reports this node's configuration.
func (s *Syncer) LeaderStates(ctx context.Context, node *cluster.Node) ([]api.SourceState, error) {
	answer, err := node.AskLeader(ctx, []byte(s.settings()))
	if err != nil {
		return nil, err
	}
	var states []api.SourceState
	if err := json.Unmarshal(answer, &states); err != nil {
		return nil, fmt.Errorf("decode the leader's source states: %w", err)
	}
	return states, nil
}

// Answer is the leader's side of LeaderStates. It is the cluster.Answerer for cluster.TopicLeader.
func (s *Syncer) Answer(_ *cluster.Node, from string, settings []byte) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.peerSettings[from] = string(settings)
	answer, _ := json.Marshal(s.states) // cannot fail for this type
	return answer
}

func (s *Syncer) setLeaderStates(states []api.SourceState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.leaderStates = states
}

// settings returns this node's configuration in a canonical form. Nodes of other versions compare it
// with theirs, so the format must not change.
func (s *Syncer) settings() string {
	var lines []string
	for _, table := range s.config.Tables {
		lines = append(lines, table.Table+"="+table.Setting)
	}
	slices.Sort(lines)
	return fmt.Sprintf("%q", lines)
}

// compareSettings warns about each voter whose configuration differs, as long as this node is the leader.
func (s *Syncer) compareSettings(voters []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	isLeader := s.states != nil
	for name, settings := range s.peerSettings {
		failure := task.Failure{
			Setting: "source",
			Effect:  "the postraft.cf of " + name + " lists different sources than the leader's",
		}
		if isLeader && settings != s.settings() && slices.Contains(voters, name) {
			err := api.Errorf(api.Config, "its sources would take effect if "+
				"it became the leader").Advise("configure the same sources on all voters")
			s.config.Warnings.Report(failure, err)
			continue
		}
		s.config.Warnings.Report(failure, nil)
		delete(s.peerSettings, name)
	}
}
