package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"postraft/cluster/internal/freshness"
)

// TestGuard_Transfer ensures that a leadership transfer which refuses writes for too long makes the node start again, and that
// one after which a write was taken does not.
func TestGuard_Transfer(t *testing.T) {
	refused := fmt.Errorf("apply: %w", raft.ErrLeadershipTransferInProgress)
	var timer transferTimer
	timer.add(refused)
	timer.since = time.Now().Add(-2 * stuckTransferAfter)
	for _, result := range []error{nil, refused, refused} {
		if err := timer.add(result); err != nil {
			t.Fatalf("two transfers with a write between them: %v", err)
		}
	}
	timer.since = time.Now().Add(-2 * stuckTransferAfter)
	if err := timer.add(refused); !errors.Is(err, ErrRestart) {
		t.Errorf("a transfer that does not end: %v", err)
	}
}

// TestServerHealth_AnswersNow ensures that a server counts as there until it has not answered for a while.
func TestServerHealth_AnswersNow(t *testing.T) {
	var s serverHealth
	if s.answersNow() {
		t.Error("it has never answered")
	}
	silent := answer[peerStatus]{err: errors.New("no answer")}
	s.update(answer[peerStatus]{}, 0)
	s.update(silent, 0)
	if !s.answersNow() {
		t.Error("forgotten at once")
	}
	s.lastAnswer = s.lastAnswer.Add(-silentAfter)
	if s.answersNow() {
		t.Error("remembered for ever")
	}
}

// TestServerHealth_Summary ensures that a server is stable only after StableFor, and that the time between two answers does not
// count as unreachable. A voter that answers therefore keeps its vote, however short DeadAfter is.
func TestServerHealth_Summary(t *testing.T) {
	minuteAgo := time.Now().Add(-time.Minute)
	s := serverHealth{answered: true, lastAnswer: minuteAgo, healthySince: minuteAgo}
	if got := s.summary(time.Second); !got.Reachable || got.UnreachableFor != 0 || !got.Stable {
		t.Errorf("healthy for a minute: %+v", got)
	}
	if got := s.summary(time.Hour); got.Stable {
		t.Errorf("stable too early: %+v", got)
	}
	s.update(answer[peerStatus]{err: errors.New("no answer")}, 0)
	if got := s.summary(time.Second); got.Reachable || got.UnreachableFor < time.Minute || got.Stable {
		t.Errorf("no answer for a minute: %+v", got)
	}
}

// TestUrgentServers ensures that the leader asks more often only while a server waits for a proof that it can get.
func TestUrgentServers(t *testing.T) {
	var waits freshness.Prover
	waits.AddAnswer(freshness.Answer{Statement: freshness.Statement{Waits: true}})
	for name, c := range map[string]struct {
		nonvoter serverHealth
		want     []string
	}{
		"nobody waits":     {serverHealth{}, nil},
		"a nonvoter waits": {serverHealth{prover: waits}, []string{"nonvoter", "voter"}},
		"wrong tables":     {serverHealth{prover: waits, wrongTables: "they differ"}, nil},
	} {
		health := map[string]*serverHealth{"voter": {}, "other": {}, "nonvoter": &c.nonvoter}
		if got := urgentServers(health, []string{"voter"}); !slices.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}
