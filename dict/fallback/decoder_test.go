package fallback_test

import (
	"maps"
	"sync"
	"testing"

	"postraft/dict/fallback"
	"postraft/dict/internal/database/copytable"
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

	entries := copytable.Header{Definition: queryDigest, Rule: rule}.Entries()
	maps.Insert(entries, proofs.Buckets(copytable.ProofsPrefix))
	version := tableVersion{}
	for key, value := range entries {
		version[key] = []byte(value)
	}
	return version
}

// TestWithCache_Allocations ensures that a cache saves nearly all allocations of a lookup.
func TestWithCache_Allocations(t *testing.T) {
	key := []byte("zoe@example.com")
	cached := fallback.Copy{Table: "boxes", Definition: queryDigest}.WithCache()
	version := emptyCopy(&copytable.Rule{Separators: "@"})
	if got := testing.AllocsPerRun(100, func() { cached.Lookup(version, key) }); got > 2 {
		t.Errorf("a lookup makes %v allocations, want at most 2", got)
	}
}

// TestWithCache_ConcurrentVersions ensures that a lookup never uses a rule that was cached for another version of the table.
func TestWithCache_ConcurrentVersions(t *testing.T) {
	key := []byte("zoe@example.com")
	cached := fallback.Copy{Table: "boxes", Definition: queryDigest}.WithCache()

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
