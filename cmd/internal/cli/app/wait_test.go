package app

import (
	"context"
	"io"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/cluster"
	"postraft/ops/client"
)

// changeIndex is the raft index of the change for which these tests wait.
const changeIndex = 10

// TestWaitApplied_AnyPosition ensures that --wait-all waits for a member that lags, and names it, wherever it is in the list.
func TestWaitApplied_AnyPosition(t *testing.T) {
	laggingByState := map[string]cluster.Member{
		"1 behind":           {Name: "slow", Alive: cluster.Alive, AppliedIndex: changeIndex - 1},
		"no answer":          {Name: "slow", Alive: cluster.Alive},
		"mirror not written": {Name: "slow", Alive: cluster.Alive, AppliedIndex: changeIndex, MirrorsBehind: 1},
	}
	for position, where := range []string{"first", "in the middle", "last"} {
		for state, lagging := range laggingByState {
			t.Run(where+", "+state, func(t *testing.T) {
				progress, waited := waitForMembers(t, slices.Insert(currentMembers(), position, lagging))
				if progress.Reached || waited < time.Second {
					t.Fatalf("the wait has ended after %v with %+v", waited, progress)
				}
				want := "1 of 3 members: slow (" + state + ")"
				if got := progress.LagError(time.Second).Text; !strings.HasSuffix(got, want) {
					t.Errorf("the error is %q, want it to end with %q", got, want)
				}
			})
		}
	}
}

// TestWaitApplied_FailedMember ensures that --wait-all does not wait for a member that is known to be down.
func TestWaitApplied_FailedMember(t *testing.T) {
	for position := range 3 {
		members := slices.Insert(currentMembers(), position, cluster.Member{Name: "down", Alive: cluster.Failed})
		if progress, waited := waitForMembers(t, members); !progress.Reached || waited > 0 {
			t.Errorf("the wait has ended after %v with %+v", waited, progress)
		}
	}
}

// TestWaitAll_NamesSkippedMembers ensures that --wait-all succeeds without the members that are down, and names exactly those.
func TestWaitAll_NamesSkippedMembers(t *testing.T) {
	for _, down := range [][]string{nil, {"mx3"}, {"mx3", "mx4"}} {
		members := currentMembers()
		for _, name := range down {
			members = append(members, cluster.Member{Name: name, Alive: cluster.Failed})
		}
		listMembers := func(context.Context, *client.Client, uint64) ([]cluster.Member, error) { return members, nil }
		var stdout, stderr strings.Builder
		a := New(Config{Stdout: &stdout, Stderr: &stderr})

		if err := a.waitForAll(t.Context(), changeIndex, listMembers); err != nil || stdout.Len() > 0 {
			t.Errorf("without %q: printed %q, and got %v", down, stdout.String(), err)
		}
		if named := regexp.MustCompile(`mx\d`).FindAllString(stderr.String(), -1); !slices.Equal(named, down) {
			t.Errorf("without %q, the warnings are %q", down, stderr.String())
		}
	}
}

// currentMembers returns two members that have applied the change.
func currentMembers() []cluster.Member {
	return []cluster.Member{
		{Name: "mx1", Alive: cluster.Alive, AppliedIndex: changeIndex},
		{Name: "mx2", Alive: cluster.Alive, AppliedIndex: changeIndex + 1},
	}
}

// waitForMembers waits for members that make no progress, with a timeout of one second on the simulated clock.
func waitForMembers(t *testing.T, members []cluster.Member) (progress ApplyProgress, waited time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		a := New(Config{Stdout: io.Discard, Stderr: io.Discard})
		a.Timeout = time.Second
		listMembers := func(context.Context, *client.Client, uint64) ([]cluster.Member, error) { return members, nil }

		began := time.Now()
		var err error
		progress, err = a.WaitApplied(t.Context(), changeIndex, listMembers)
		if err != nil {
			t.Fatal(err)
		}
		waited = time.Since(began)
	})
	return progress, waited
}
