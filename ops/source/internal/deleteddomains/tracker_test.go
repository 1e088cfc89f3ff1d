package deleteddomains_test

import (
	"fmt"
	"testing"
	"time"

	"postraft/dict/base/testkit"
	"postraft/dict/fallback"
	"postraft/fsm/packed"
	"postraft/ops/source/internal/deleteddomains"
)

// A relay tracks one table, named "domains".
type relay struct {
	*deleteddomains.Tracker
	t     *testing.T
	table deleteddomains.Table
}

func startRelay(t *testing.T, saved fallback.DeletedDomains) *relay {
	r := &relay{t: t}
	r.Tracker = deleteddomains.NewTracker(saved, func() map[string]deleteddomains.Table {
		return map[string]deleteddomains.Table{"domains": r.table}
	})
	return r
}

// sync gives the table some sorted keys, all with one value, and updates the tracker.
func (r *relay) sync(value string, keys ...string) fallback.DeletedDomains {
	entries, err := packed.Build(func(yield func(key, value []byte) bool) {
		for _, key := range keys {
			if !yield([]byte(key), []byte(value)) {
				return
			}
		}
	})
	if err != nil {
		r.t.Fatal(err)
	}
	r.table.Entries = entries
	return r.Update()
}

func (r *relay) want(isDeleted map[string]bool) {
	r.t.Helper()
	for key, want := range isDeleted {
		if got := r.IsDeleted("domains", []byte(key)); got != want {
			r.t.Errorf("%s counts as deleted: %t, want %t", key, got, want)
		}
	}
}

// TestTracker_Deletion ensures that a deleted domain counts before and after the next update, and after a restart, until it returns.
func TestTracker_Deletion(t *testing.T) {
	onlyDomain := map[string]bool{"gone.test": true, "Gone.TEST": true, "ann@gone.test": false, "foreign.test": false}
	r := startRelay(t, nil)
	r.sync("1", "ann@gone.test", "gone.test", "kept.test")
	r.want(onlyDomain)
	saved := r.sync("2", "kept.test")
	r.want(onlyDomain)
	if len(saved["domains"]) != 1 || r.IsDeleted("other", []byte("gone.test")) {
		t.Errorf("the deletions are %v", saved)
	}

	r = startRelay(t, saved)
	r.sync("2", "kept.test")
	r.want(onlyDomain)
	if deleted := r.sync("2", "gone.test", "kept.test"); len(deleted) > 0 {
		t.Errorf("after the restore, the deletions are %v", deleted)
	}
}

// TestTracker_FallbackCopy ensures that the answer of a copy decides, and not the existence of its entry.
func TestTracker_FallbackCopy(t *testing.T) {
	r := startRelay(t, nil)
	r.table.IsFallbackCopy = true
	r.sync("OK 1", "gone.test")
	r.sync(fallback.NoAnswer, "foreign.test", "gone.test")
	r.sync("NOKEY", "gone.test")
	r.want(map[string]bool{"gone.test": true, "foreign.test": false})
}

// TestTracker_MissingTable ensures that a table which disappears for a while is compared with its last version.
func TestTracker_MissingTable(t *testing.T) {
	r := startRelay(t, nil)
	r.sync("1", "gone.test", "kept.test")
	r.table.Entries = nil
	r.Update()
	if deleted := r.sync("1", "kept.test"); len(deleted["domains"]) != 1 {
		t.Errorf("the deletions are %v", deleted)
	}
}

// TestTracker_Expiry ensures that a deletion is forgotten after an hour, but not during an outage.
func TestTracker_Expiry(t *testing.T) {
	testkit.Simulate(t, func(t *testing.T) {
		r := startRelay(t, nil)
		r.sync("1", "gone.test")
		r.sync("1")
		time.Sleep(time.Hour)
		r.table.LastServerAnswer = time.Now()
		r.Update()
		r.want(map[string]bool{"gone.test": true})

		time.Sleep(time.Minute)
		r.table.LastServerAnswer = time.Time{}
		r.Update()
		r.want(map[string]bool{"gone.test": true})

		r.table.LastServerAnswer = time.Now()
		r.Update()
		r.want(map[string]bool{"gone.test": false})
	})
}

// TestTracker_Limit ensures that the memory is bounded, and that no deleted domain is overlooked because of that.
func TestTracker_Limit(t *testing.T) {
	var domains []string
	for i := range 50_001 {
		domains = append(domains, fmt.Sprintf("d%05d.test", i))
	}
	r := startRelay(t, nil)
	r.sync("1", domains...)
	r.sync("1", domains[0])
	r.want(map[string]bool{domains[1]: true, "foreign.test": false})
	if deleted := r.sync("1"); len(deleted["domains"]) != 1 {
		t.Errorf("the tracker has %d entries", len(deleted["domains"]))
	}
	r.want(map[string]bool{domains[0]: true, domains[1]: true, "ann@foreign.test": false})
}
