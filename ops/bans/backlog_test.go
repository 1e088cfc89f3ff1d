package bans_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"

	"postraft/ops/api"
	"postraft/ops/bans"
)

// TestQueue_Crash ensures that the changes that were finished before a crash are not made again, and that the queue says which of the
// other bans have to be looked up in the history.
func TestQueue_Crash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "bans.json")
		cluster := &fakeCluster{quorumCh: make(chan struct{})}
		queue := startQueue(t, path, cluster)
		impatient, cancel := context.WithCancel(t.Context())
		cancel()
		ban := &bans.Terms{}
		for _, change := range []bans.Change{
			{Key: []byte("a"), Terms: ban},
			{Key: []byte("b"), Terms: ban},
			{Key: []byte("c"), Terms: ban},
			{Key: []byte("d")},
			{Key: []byte("d"), Terms: ban},
		} {
			if _, err := queue.Submit(impatient, change); err != nil {
				t.Fatal(err)
			}
		}
		cluster.quorumCh <- struct{}{}
		cluster.quorumCh <- struct{}{}
		synctest.Wait()

		// A crash leaves the file as it is now.
		if err := os.Link(path, path+".crashed"); err != nil {
			t.Fatal(err)
		}
		var got []string
		runQueue(t, path+".crashed", func(_ context.Context, change bans.Change) (api.BanReply, error) {
			got = append(got, fmt.Sprintf("%s %v", change.Key, change.MayBeRepeated))
			return api.BanReply{}, nil
		})
		synctest.Wait()
		if want := []string{"c true", "d false", "d false"}; !slices.Equal(got, want) {
			t.Errorf("after the crash: %q, want %q", got, want)
		}
	})
}
