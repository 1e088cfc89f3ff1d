package autosave_test

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"postraft/fsm"
)

// intactSnapshot returns the content of a valid snapshot file.
func intactSnapshot() []byte {
	var file bytes.Buffer
	fsm.WriteSnapshot(&file, fsm.New(fsm.Options{}).State(), fsm.SnapshotHeader{}) // Writing to a buffer cannot fail.
	return file.Bytes()
}

func truncate(t *testing.T, path string) {
	if err := os.Truncate(path, 20); err != nil {
		t.Fatal(err)
	}
}

// flipBit damages a file as a disk does, without changing its size or modification time.
func flipBit(t *testing.T, path string) {
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	content := intactSnapshot()
	content[len(content)/2] ^= 1
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chtimes(path, info.ModTime(), info.ModTime()); err != nil {
		t.Fatal(err)
	}
}

// pass advances the simulated clock, and waits until the saver is idle.
func pass(duration time.Duration) {
	synctest.Sleep(duration)
}

// TestAutoSnapshots_ReplacesDamagedFile ensures that a damaged backup of unchanged tables is saved again, once, and that the new
// file does not displace an older, intact one.
func TestAutoSnapshots_ReplacesDamagedFile(t *testing.T) {
	for name, test := range map[string]struct {
		damage func(*testing.T, string)
		within time.Duration
	}{
		"truncated":   {damage: truncate, within: time.Minute},
		"flipped bit": {damage: flipBit, within: time.Hour},
	} {
		synctest.Test(t, func(t *testing.T) {
			node := &source{ready: true, version: 1}
			saver := newHourlySaver(t, node, 2)
			start(t, saver)
			pass(time.Minute)
			node.set(func(s *source) { s.version++ })
			pass(time.Hour + 5*time.Minute)
			before := snapshotsOf(saver)

			test.damage(t, before[1])
			pass(test.within)
			after := snapshotsOf(saver)
			if len(after) != 2 || after[0] != before[0] || after[1] == before[1] {
				t.Errorf("%s: the files %v have become %v, want the second one replaced", name, before, after)
			}
			pass(3 * time.Hour)
			if saved := saver.State().Saved; saved != 3 {
				t.Errorf("%s: saved %d snapshots, want 3", name, saved)
			}
		})
	}
}

// TestAutoSnapshots_DamagedFileIsNotCurrent ensures that monitoring sees no backup while the only one is damaged.
func TestAutoSnapshots_DamagedFileIsNotCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &source{ready: true, version: 1}
		saver := newHourlySaver(t, node, 2)
		start(t, saver)
		pass(time.Minute)

		node.set(func(s *source) { s.err = errors.New("disk failure") })
		truncate(t, snapshotsOf(saver)[0])
		pass(time.Minute)
		if state := saver.State(); !state.Current.IsZero() || !state.Newest.IsZero() {
			t.Errorf("the state is %+v, want no backup", state)
		}
	})
}

// TestAutoSnapshots_PrunesDamagedDuplicate ensures that of two files with the same permanent entries, the intact one is kept.
func TestAutoSnapshots_PrunesDamagedDuplicate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		node := &source{ready: true, version: 1}
		saver := newHourlySaver(t, node, 2)
		start(t, saver)
		pass(time.Minute)
		node.set(func(s *source) {
			s.version++
			s.bans++
		})
		pass(time.Hour)
		duplicates := snapshotsOf(saver)

		flipBit(t, duplicates[0])
		node.set(func(s *source) { s.version++ })
		pass(time.Hour)
		if files := snapshotsOf(saver); slices.Contains(files, duplicates[0]) || !slices.Contains(files, duplicates[1]) {
			t.Errorf("the files are %v, want only the second of %v among them", files, duplicates)
		}
	})
}
