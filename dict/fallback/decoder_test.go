package fallback_test

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"testing"

	"postraft/dict"
	"postraft/dict/fallback"
	"postraft/dict/fallback/copytable"
)

// queryDigest identifies the SQL query for which a fallback copy was filled. A copy answers only for a relay with the same digest.
const queryDigest = "digest of the query"

// A tableVersion has the entries of one raft table at one time. It implements stale.Tables without allocating.
type tableVersion map[string][]byte

func (v tableVersion) Lookup(_ string, key []byte) (value []byte, found bool, err error) {
	value, found = v[string(key)]
	return value, found, nil
}

// emptyCopy returns the fallback copy of an SQL table without rows. It records a single answer of the server: "not found" for an unknown
// user in an unknown domain. A copy stores such an answer only as a hash, which is called its proof.
func emptyCopy(rule *copytable.Rule) tableVersion {
	anyAddress := copytable.Probe{Key: "{user}@{domain}"}
	notFound := copytable.Answer{Status: copytable.NotFound}
	proofs := copytable.Set{anyAddress.Proof(notFound.Encode())}

	entries := copytable.Header{QueryDigest: queryDigest, Rule: rule}.Entries()
	maps.Insert(entries, proofs.Buckets(copytable.ProofsPrefix))
	return versionWith(entries)
}

func versionWith(entries map[string]string) tableVersion {
	version := tableVersion{}
	for key, value := range entries {
		version[key] = []byte(value)
	}
	return version
}

// TestWithCache_Allocations ensures that a cache saves nearly all allocations of a lookup.
func TestWithCache_Allocations(t *testing.T) {
	key := []byte("zoe@example.com")
	cached := fallback.Copy{RaftTable: "boxes", QueryDigest: queryDigest}.WithCache()
	version := emptyCopy(&copytable.Rule{Separators: "@"})
	if got := testing.AllocsPerRun(100, func() { cached.Lookup(version, key) }); got > 2 {
		t.Errorf("a lookup makes %v allocations, want at most 2", got)
	}
}

// TestWithCache_ConcurrentVersions ensures that a lookup never uses a rule that was cached for another version of the table.
func TestWithCache_ConcurrentVersions(t *testing.T) {
	key := []byte("zoe@example.com")
	cached := fallback.Copy{RaftTable: "boxes", QueryDigest: queryDigest}.WithCache()

	// The versions differ only in their rules. One with a doubt forbids applying the answer for unknown users to zoe, so her lookup fails.
	certain := emptyCopy(&copytable.Rule{Separators: "@"})
	doubtful := emptyCopy(&copytable.Rule{Separators: "@", Doubt: "patterns"})

	var clients sync.WaitGroup
	defer clients.Wait()
	for range 8 {
		clients.Go(func() {
			for range 100 {
				_, certainErr := cached.Lookup(certain, key)
				_, doubtfulErr := cached.Lookup(doubtful, key)
				if certainErr != nil || doubtfulErr == nil {
					t.Errorf("the errors are %v without a doubt, and %v with one", certainErr, doubtfulErr)
					return
				}
			}
		})
	}
}

// waitingVersion is a version of a table in which the lookup of one key fails, as it does if an uncommitted log entry changes that key.
type waitingVersion struct {
	tableVersion
	waitingKey string
}

func (v waitingVersion) Lookup(table string, key []byte) (value []byte, found bool, err error) {
	if string(key) == v.waitingKey {
		return nil, false, dict.ErrRetry
	}
	return v.tableVersion.Lookup(table, key)
}

// copyWithCatchAll returns the fallback copy of an SQL table in which ann@example.com has an alias, and the other users a catch-all.
func copyWithCatchAll() tableVersion {
	rule := &copytable.Rule{Separators: "@"}
	var list copytable.WordList
	for word := range rule.Words("ann@example.com") {
		list.Add(word, 1)
	}
	words := list.Set()

	entries := copytable.Header{QueryDigest: queryDigest, Rule: rule}.Entries()
	var proofs copytable.Set
	for key, value := range map[string]string{"ann@example.com": "ann@example.net", "zoe@example.com": "all@example.net"} {
		probe := rule.ProbeFor(key, words)
		entries[probe.Key] = copytable.Answer{Status: copytable.Found, Value: value}.Encode()
		proofs = append(proofs, probe.Proof(entries[probe.Key]))
	}
	slices.Sort(proofs)
	maps.Insert(entries, words.Buckets(copytable.WordsPrefix))
	maps.Insert(entries, proofs.Buckets(copytable.ProofsPrefix))
	return versionWith(entries)
}

// TestCopy_EntryWaits ensures that an entry whose lookup fails is never taken for an absent one. Without the bucket that has the word
// "ann", for example, she would get the catch-all.
func TestCopy_EntryWaits(t *testing.T) {
	cached := fallback.Copy{RaftTable: "aliases", QueryDigest: queryDigest}.WithCache()
	version := copyWithCatchAll()
	key := []byte("ann@example.com")
	want := fallback.Answer{Found: true, Value: "ann@example.net"}
	for waitingKey := range version {
		got, err := cached.Lookup(waitingVersion{tableVersion: version, waitingKey: waitingKey}, key)
		if got != want && !errors.Is(err, dict.ErrRetry) {
			t.Errorf("while %s waits: got %+v, %v", waitingKey, got, err)
		}
		if got, err := cached.Lookup(version, key); got != want || err != nil {
			t.Errorf("after %s has waited: got %+v, %v", waitingKey, got, err)
		}
	}
}

// TestCopy_HeaderWaits ensures that a copy does not pass for finished while the entry that says otherwise cannot be read.
func TestCopy_HeaderWaits(t *testing.T) {
	header := copytable.Header{QueryDigest: queryDigest, Rule: &copytable.Rule{}, Incomplete: copytable.Unfinished}
	version := waitingVersion{tableVersion: versionWith(header.Entries()), waitingKey: "{incomplete}"}
	state := fallback.Copy{QueryDigest: queryDigest}.State(version)
	if state != (fallback.State{}) {
		t.Errorf("got %+v", state)
	}
}
