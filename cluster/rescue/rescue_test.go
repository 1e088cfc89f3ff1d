package rescue_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/cluster"
	"postraft/cluster/clustertest"
	"postraft/cluster/rescue"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/fsm/standby"
)

// A stoppedNode has the keys "first" and "second" in its log and in its standby copy.
type stoppedNode struct {
	store.Dir
	t     *testing.T
	saved standby.Copy
}

func newStoppedNode(t *testing.T) *stoppedNode {
	n := clustertest.New(t, 1).Leader()
	n.Create("t")
	n.Put("t", "first", "value")
	n.Put("t", "second", "value")
	n.Kill()
	s := &stoppedNode{Dir: store.Dir(n.Config.DataDir), t: t}
	s.saved = standby.Copy{State: standby.Select(n.FSM().State(), func(string) bool { return false }), Confirmed: time.Now()}
	s.must(s.saved.Save(string(s.Dir)))
	return s
}

func (s *stoppedNode) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *stoppedNode) remove(files ...string) {
	for _, file := range files {
		s.must(os.RemoveAll(s.Path(file)))
	}
}

// truncateLog cuts the log in the middle of the entry with the key "second".
func (s *stoppedNode) truncateLog() {
	segment := filepath.Join(s.Path(store.LogDir), testkit.ListFiles(s.t, s.Path(store.LogDir))[0])
	content, err := os.ReadFile(segment)
	s.must(err)
	s.must(os.Truncate(segment, int64(bytes.Index(content, []byte("second")))))
}

// TestRead ensures that the standby copy is used if, and only if, it is newer than Raft files that have lost something.
func TestRead(t *testing.T) {
	for name, test := range map[string]struct {
		change      func(s *stoppedNode)
		usesStandby bool
	}{
		"damaged votes beside a complete log": {change: func(s *stoppedNode) { s.remove(store.VoteFile) }},
		"copy of a previous cluster": {change: func(s *stoppedNode) {
			s.saved.State.Index += 1000
			s.must(s.saved.Save(string(s.Dir)))
		}},
		"truncated log": {usesStandby: true, change: (*stoppedNode).truncateLog},
		"truncated log without a watermark": {usesStandby: true, change: func(s *stoppedNode) {
			s.truncateLog()
			s.remove(store.WatermarkFile)
		}},
		"no log while rejoining": {usesStandby: true, change: func(s *stoppedNode) {
			s.remove(store.LogDir)
			s.must(s.Write(store.RejoinMark, "reset"))
		}},
		"no Raft files": {usesStandby: true, change: func(s *stoppedNode) { s.remove(store.StateFiles()...) }},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				s := newStoppedNode(t)
				test.change(s)
				got, err := rescue.Read(string(s.Dir))
				s.must(err)
				_, found, _ := got.State.Lookup("t", []byte("second"))
				if !found || (got.Standby != nil) != test.usesStandby || got.LacksWrites() != test.usesStandby {
					t.Fatalf("found the newest key: %v, in %+v", found, got)
				}
				if test.usesStandby && (got.Standby.WasRejoining != s.Has(store.RejoinMark) || !got.Standby.Confirmed.Equal(s.saved.Confirmed)) {
					t.Errorf("the copy is described as %+v", got.Standby)
				}
			})
		})
	}
}

// TestRead_DamagedCopy ensures that a damaged standby copy is reported, and costs nothing that the log has.
func TestRead_DamagedCopy(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newStoppedNode(t)
		s.truncateLog()
		s.must(os.Truncate(standby.Path(string(s.Dir)), 30))
		got, err := rescue.Read(string(s.Dir))
		s.must(err)
		if _, found, _ := got.State.Lookup("t", []byte("first")); !found || !errors.Is(got.StandbyErr, fsm.ErrBadSnapshot) {
			t.Errorf("found the readable key: %v, in %+v", found, got)
		}
	})
}

// TestRead_AfterReset ensures that the copy is not offered in place of tables that were discarded on purpose.
func TestRead_AfterReset(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		s := newStoppedNode(t)
		s.remove(store.StateFiles()...)
		s.must(s.Write(store.RejoinMark, "reset"))
		if _, err := rescue.Read(string(s.Dir)); !errors.Is(err, cluster.ErrNoState) {
			t.Errorf("got %v, want %v", err, cluster.ErrNoState)
		}
	})
}
