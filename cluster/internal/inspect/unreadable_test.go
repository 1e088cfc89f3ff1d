package inspect_test

import (
	"errors"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"postraft/cluster/internal/disktest"
	"postraft/cluster/internal/inspect"
	"postraft/cluster/store"
	"postraft/dict/base/testkit"
)

// TestSalvage_ReadError ensures that a file which stays unreadable is obsolete if others replace it, and damage otherwise. It is never
// taken for a torn write, even without a watermark that says how far the log has reached.
//
// The directory has the entries 1 to 30, in segments that begin at 1, 11 and 21, and snapshots of the entries up to 12 and up to 24.
func TestSalvage_ReadError(t *testing.T) {
	for name, test := range map[string]struct {
		unreadable      string
		removed         []string
		isDamage        bool
		salvaged        uint64
		mayReachFurther bool
	}{
		"newest snapshot": {unreadable: "snapshots/2-24-*/state.bin", salvaged: 30},
		"its metadata":    {unreadable: "snapshots/2-24-*/meta.json", salvaged: 30},
		"older snapshot":  {unreadable: "snapshots/2-12-*/state.bin", salvaged: 30},
		"old segment":     {unreadable: segment(11), salvaged: 30},
		"watermark":       {unreadable: store.WatermarkFile, salvaged: 30},
		"votes":           {unreadable: store.VoteFile, isDamage: true, salvaged: 30},
		"ID":              {unreadable: store.IDFile, isDamage: true, salvaged: 30},
		"needed snapshot": {unreadable: "snapshots/2-24-*/state.bin", removed: []string{segment(11)}, isDamage: true, salvaged: 12},
		"middle segment":  {unreadable: segment(11), removed: []string{"snapshots"}, isDamage: true, salvaged: 10},
		"last segment":    {unreadable: segment(21), removed: []string{"applied"}, isDamage: true, salvaged: 24, mayReachFurther: true},
		"only file": {
			unreadable: segment(1), removed: []string{"applied", "id", "ready", "snapshots", "stable.db", segment(11), segment(21)},
			isDamage: true, mayReachFurther: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			testkit.Simulate(t, func(t *testing.T) {
				d := newDirectory(t)
				d.remove(test.removed...)
				paths, err := filepath.Glob(d.Path(test.unreadable))
				d.must(err)
				disktest.FailReads(t, paths[0])
				got, err := inspect.Salvage(d.Dir)
				d.must(err)

				isObsolete := slices.ContainsFunc(got.Obsolete, func(file inspect.ObsoleteFile) bool { return isReadError(file.Damage) })
				if test.isDamage && !isReadError(got.Damage) || !test.isDamage && (got.Damage != nil || !isObsolete) {
					t.Errorf("the damage is %v, and the obsolete files are %v", got.Damage, got.Obsolete)
				}
				if got.Index != test.salvaged || got.MayReachFurther != test.mayReachFurther {
					t.Errorf("salvaged %d entries, and the log may reach further: %v", got.Index, got.MayReachFurther)
				}
			})
		})
	}
}

// TestSalvage_UnreadableWatermark ensures that an invalid last entry is not cut off while the file that could refute a crash is unreadable.
func TestSalvage_UnreadableWatermark(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		d := newDirectory(t)
		d.corruptEntry(30)
		disktest.FailReads(t, d.Path(store.WatermarkFile))
		got, err := inspect.Salvage(d.Dir)
		d.must(err)
		if !isReadError(got.Damage) || !got.MayReachFurther {
			t.Errorf("got %+v", got.Report)
		}
	})
}

func isReadError(err error) bool {
	return errors.Is(err, store.ErrDamaged) && errors.Is(err, syscall.EIO)
}
