package newdomains_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/pattern"
	"postraft/dict/stale"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/staleness/newdomains"
)

const listName = "domains"

// lists returns the one list of the tests, with some entries.
func lists(t *testing.T, typ string, entries map[string]string) map[string]newdomains.Version {
	t.Helper()
	table, err := packed.Build(func(yield func(key, value []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(entries)) {
			if !yield([]byte(key), []byte(entries[key])) {
				return
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return map[string]newdomains.Version{listName: {Table: fsm.DraftTable(table, typ, dict.Settings{})}}
}

func listOf(t *testing.T, keys ...string) map[string]newdomains.Version {
	t.Helper()
	entries := map[string]string{}
	for _, key := range keys {
		entries[key] = "OK"
	}
	return lists(t, dict.TypeHash, entries)
}

// wantNew checks which of the domains a.test and b.test are new.
func wantNew(t *testing.T, tracker *newdomains.Tracker, want string) {
	t.Helper()
	isOld := func(domain string) bool { return !tracker.IsNew(listName, []byte(domain)) }
	if got := strings.Join(slices.DeleteFunc([]string{"a.test", "b.test"}, isOld), " "); got != want {
		t.Errorf("the new domains are %q, want %q", got, want)
	}
}

// TestTracker_AddedDomain ensures that a domain is new from its arrival, even before the next Update, and for three hours.
func TestTracker_AddedDomain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := newdomains.NewTracker(nil, nil)
		tracker.Update(listOf(t, "a.test"))
		wantNew(t, tracker, "b.test")

		current := listOf(t, "a.test", "b.test", "ann@b.test")
		saved := tracker.Update(current)
		if got := slices.Collect(maps.Keys(saved[listName])); !slices.Equal(got, []string{"b.test"}) {
			t.Errorf("it records %q", got)
		}
		synctest.Sleep(stale.NewDomainTime - time.Second)
		tracker.Update(current)
		wantNew(t, tracker, "b.test")
		wantNew(t, newdomains.NewTracker(saved, current), "b.test")

		synctest.Sleep(time.Second)
		wantNew(t, tracker, "")
		if left := tracker.Update(current); len(left) > 0 {
			t.Errorf("it still records %v", left)
		}
	})
}

// TestTracker_FirstVersion ensures that a first import makes no domain new, whereas the return of a list that was lost or emptied does.
func TestTracker_FirstVersion(t *testing.T) {
	missing := map[string]newdomains.Version{listName: {}}
	tracker := newdomains.NewTracker(nil, nil)
	tracker.Update(missing)
	tracker.Update(listOf(t))
	tracker.Update(listOf(t, "a.test"))
	tracker.Update(missing)
	tracker.Update(listOf(t, "a.test", "b.test"))
	wantNew(t, tracker, "b.test")

	tracker.Update(listOf(t))
	tracker.Update(listOf(t, "a.test", "b.test"))
	wantNew(t, tracker, "a.test b.test")
}

// TestTracker_Patterns ensures that a new pattern makes only its own domains new, and all of them for a reader of the stored form.
func TestTracker_Patterns(t *testing.T) {
	patterns := func(text string) map[string]newdomains.Version {
		entries := map[string]string{}
		for key, value := range pattern.Entries([]byte(text)) {
			entries[string(key)] = string(value)
		}
		return lists(t, dict.TypeRegexp, entries)
	}
	synctest.Test(t, func(t *testing.T) {
		tracker := newdomains.NewTracker(nil, patterns("/^a[.]test$/ OK\n"))
		current := patterns("/^[ab][.]test$/ OK\n")
		saved := tracker.Update(current)
		wantNew(t, tracker, "b.test")
		wantNew(t, newdomains.NewTracker(saved, current), "a.test b.test")

		synctest.Sleep(stale.NewDomainTime)
		wantNew(t, tracker, "")
	})
}

// TestTracker_ManyDomains ensures that a large import is not recorded domain by domain, and leaves the old domains old.
func TestTracker_ManyDomains(t *testing.T) {
	keys := []string{"a.test", "b.test"}
	for i := range 60_000 {
		keys = append(keys, fmt.Sprint(i, ".test"))
	}
	tracker := newdomains.NewTracker(nil, listOf(t, "a.test"))
	if saved := tracker.Update(listOf(t, keys...)); len(saved[listName]) != 1 {
		t.Errorf("it records %d domains", len(saved[listName]))
	}
	wantNew(t, tracker, "b.test")
}

// TestTracker_FallbackCopy ensures that a domain of a fallback copy is new only if the copy has answered "not found" for it.
func TestTracker_FallbackCopy(t *testing.T) {
	copyWith := func(answers map[string]string) map[string]newdomains.Version {
		answers["{definition}"] = "digest"
		version := lists(t, dict.TypeHash, answers)[listName]
		version.Copy = &fallback.Copy{RaftTable: listName, QueryDigest: "digest"}
		return map[string]newdomains.Version{listName: version}
	}
	tracker := newdomains.NewTracker(nil, copyWith(map[string]string{"a.test": fallback.NoAnswer, "b.test": "NOKEY"}))
	tracker.Update(copyWith(map[string]string{"a.test": "OK 1", "b.test": "OK 1"}))
	wantNew(t, tracker, "b.test")
}
