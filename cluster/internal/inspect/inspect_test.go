package inspect_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cluster/internal/inspect"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
	"postraft/fsm"
)

// A damageCase changes the directory of newDirectory, which has the entries 1 to 30 in three segments, and snapshots at 12 and 24.
type damageCase struct {
	change   func(d directory)
	damage   string // part of Report.Damage; empty if the directory is usable
	obsolete int    // number of obsolete files of a usable directory
	salvaged uint64 // the index that Salvage reaches
	reached  uint64 // Report.Reached
}

func damageCases() map[string]damageCase {
	return map[string]damageCase{
		"intact": {change: func(directory) {}, salvaged: 30, reached: 30},
		"torn last write": {
			change: func(d directory) {
				d.setWatermark(29)
				d.corruptEntry(30)
			},
			salvaged: 29, reached: 29,
		},
		"applied last entry": {
			change: func(d directory) { d.corruptEntry(30) },
			damage: "entry 30 does not match", salvaged: 29, reached: 30,
		},
		"entry beyond a lagging watermark": {
			change: func(d directory) {
				d.setWatermark(25)
				d.corruptEntry(27)
			},
			damage: "entry 27 does not match", salvaged: 26, reached: 30,
		},
		"entry before the snapshot, in a needed segment": {
			change: func(d directory) { d.corruptEntry(22) },
			damage: "entry 22 does not match", salvaged: 30, reached: 30,
		},
		"zeroed sector before the snapshot, without a watermark": {
			change: func(d directory) {
				d.remove("applied")
				d.edit(segment(21), func(b []byte) { clear(b[:512]) })
			},
			damage: "entry 21 does not match", salvaged: 30, reached: 30,
		},
		"zeroed sector at the watermark": {
			change: func(d directory) {
				d.remove("snapshots")
				d.setWatermark(21)
				d.edit(segment(21), func(b []byte) { clear(b[:512]) })
			},
			damage: "entry 21 does not match", salvaged: 20, reached: 30,
		},
		"empty segment after a gap": {
			change:   func(d directory) { d.must(os.WriteFile(d.Path(segment(41)), nil, 0o600)) },
			obsolete: 1, salvaged: 30, reached: 30,
		},
		"snapshot whose tables are newer than its index": {
			change: func(d directory) {
				complete, err := inspect.Salvage(d.Dir)
				d.must(err)
				sink := d.createSnapshot(26)
				d.must(fsm.WriteSnapshot(sink, complete.State, fsm.SnapshotHeader{}))
				d.must(sink.Close())
				d.remove("wal")
			},
			salvaged: 30, reached: 30,
		},
		"entry in an old segment": {change: func(d directory) { d.corruptEntry(15) }, obsolete: 2, salvaged: 30, reached: 30},
		"missing watermark":       {change: func(d directory) { d.remove("applied") }, salvaged: 30, reached: 30},
		"missing last segment": {
			change: func(d directory) { d.remove(segment(21)) },
			damage: "entry 25 is missing", salvaged: 24, reached: 30,
		},
		"missing segment before a later one": {
			change: func(d directory) { d.remove("snapshots", "applied", segment(11)) },
			damage: "entry 11 is missing", salvaged: 10, reached: 30,
		},
		"log that a received snapshot has replaced": {
			change:   func(d directory) { d.remove(segment(21), "applied") },
			obsolete: 2, salvaged: 24, reached: 24,
		},
		"snapshot that the log covers": {
			change:   func(d directory) { d.remove("snapshots/2-24-*/state.bin", segment(1)) },
			obsolete: 1, salvaged: 30, reached: 30,
		},
		"snapshot that nothing covers": {
			change: func(d directory) { d.remove("snapshots/2-24-*/state.bin", "wal", "applied") },
			damage: "state.bin is missing", salvaged: 12, reached: 24,
		},
		"metadata of a needed snapshot": {
			change: func(d directory) { d.remove("snapshots/2-24-*/meta.json", segment(11)) },
			damage: "meta.json is missing", salvaged: 30, reached: 30,
		},
		"snapshot that was wrong before it got Raft's checksum": {
			change: func(d directory) {
				var content bytes.Buffer
				d.must(fsm.WriteSnapshot(&content, fsm.New(fsm.Options{}).State(), fsm.SnapshotHeader{}))
				content.Bytes()[content.Len()-1] ^= 1
				sink := d.createSnapshot(30)
				_, err := content.WriteTo(sink)
				d.must(errors.Join(err, sink.Close()))
			},
			obsolete: 1, salvaged: 30, reached: 30,
		},
		"unreadable old snapshot": {
			change:   func(d directory) { d.must(os.MkdirAll(d.Path("snapshots/2-5-0/state.bin"), 0o700)) },
			salvaged: 30, reached: 30,
		},
		"all entries missing": {
			change: func(d directory) { d.remove("snapshots", "wal", "applied") },
			damage: "entry 1 is missing", reached: 1,
		},
		"missing vote file": {
			change: func(d directory) { d.remove(store.VoteFile) },
			damage: "stable.db is damaged", salvaged: 30, reached: 30,
		},
		"old term": {
			change: func(d directory) { d.setTerm(1) },
			damage: "it has term 1", salvaged: 30, reached: 30,
		},
		"wrong digit in the ID": {
			change: func(d directory) { d.edit(store.IDFile, func(b []byte) { b[5] ^= 1 }) },
			damage: "but the configuration has", salvaged: 30, reached: 30,
		},
		"wrong letter in the name": {
			change: func(d directory) { d.edit(store.IDFile, func(b []byte) { b[0] ^= 1 }) },
			damage: "but the configuration has", salvaged: 30, reached: 30,
		},
		"interrupted recovery": {
			change: func(d directory) {
				d.must(d.Write(store.IDFile, store.NewServerID("mx1")))
				d.must(d.Write(store.RecoveredID, serverID))
			},
			salvaged: 30, reached: 30,
		},
		"interrupted first start": {
			change: func(d directory) {
				d.remove("*")
				d.must(d.Write(store.VoteFile, "partial"))
			},
			obsolete: 2,
		},
	}
}

// TestSalvage ensures that each kind of damage gets the right verdict, and that all readable entries are recovered in spite of it.
func TestSalvage(t *testing.T) {
	for name, test := range damageCases() {
		t.Run(name, func(t *testing.T) {
			d := newDirectory(t)
			test.change(d)
			before := testkit.FileDigests(t, string(d.Dir))
			got, err := inspect.Salvage(d.Dir)
			d.must(err)

			if after := testkit.FileDigests(t, string(d.Dir)); after != before {
				t.Errorf("the directory has changed from\n%s\nto\n%s", before, after)
			}
			if errors.Is(got.Damage, store.ErrDamaged) != (test.damage != "") || !strings.Contains(fmt.Sprint(got.Damage), test.damage) {
				t.Errorf("the damage is %v, want %q", got.Damage, test.damage)
			}
			if got.Damage == nil && len(got.Obsolete) != test.obsolete {
				t.Errorf("obsolete files %v, want %d", got.Obsolete, test.obsolete)
			}
			if got.Index != test.salvaged || got.Reached != test.reached {
				t.Errorf("salvaged %d of %d entries, want %d of %d", got.Index, got.Reached, test.salvaged, test.reached)
			}
			if tables := got.State.Tables(); uint64(len(tables)) != test.salvaged {
				t.Errorf("%d tables, want one for each of %d entries", len(tables), test.salvaged)
			}
		})
	}
}

// TestInspect_NotDamage ensures that neither a newer format nor a file that cannot be opened is taken for damage, which would be repaired.
func TestInspect_NotDamage(t *testing.T) {
	d := newDirectory(t)
	sink := d.createSnapshot(30)
	_, err := io.WriteString(sink, "postraft snapshot\n\x02")
	d.must(errors.Join(err, sink.Close()))
	if _, err := inspect.Inspect(d.Dir, fsm.New(fsm.Options{})); !errors.Is(err, fsm.ErrUnreadable) {
		t.Errorf("newer snapshot: %v", err)
	}

	for _, file := range []string{segment(21), store.VoteFile, store.IDFile, "applied"} {
		d := newDirectory(t)
		d.remove(file)
		d.must(os.Symlink(filepath.Base(file), d.Path(file))) // Unlike a mode, a loop also stops root.
		if _, err := inspect.Inspect(d.Dir, fsm.New(fsm.Options{})); err == nil || errors.Is(err, store.ErrDamaged) {
			t.Errorf("unreadable %s: %v", file, err)
		}
	}
}

// TestInspect_HalfDeletedSnapshot ensures that the remains of an old snapshot are not blamed on the disk, unlike a gap in the newest one.
func TestInspect_HalfDeletedSnapshot(t *testing.T) {
	for pattern, isDamage := range map[string]bool{"2-12-*/meta.json": false, "2-12-*/state.bin": false, "2-12-*/*": false, "2-24-*/*": true} {
		d := newDirectory(t)
		d.remove("snapshots/" + pattern)
		report, err := inspect.Inspect(d.Dir, fsm.New(fsm.Options{}))
		d.must(err)
		if len(report.Obsolete) != 1 || (report.Obsolete[0].Damage != nil) != isDamage {
			t.Errorf("without %s, the obsolete files are %v", pattern, report.Obsolete)
		}
	}
}

// TestAcquire ensures that a directory is refused while an agent uses it.
func TestAcquire(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		d := newDirectory(t)
		lock, err := inspect.Acquire(d.Dir)
		d.must(err)
		if _, err := inspect.Acquire(d.Dir); !errors.Is(err, store.ErrInUse) {
			t.Errorf("beside a lock: %v", err)
		}
		lock.Release()

		lock, err = inspect.Acquire(d.Dir)
		d.must(err)
		lock.Release()
	})
}
