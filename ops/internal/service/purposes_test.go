package service_test

import (
	"slices"
	"testing"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/internal/opstest"
)

// TestPurposes_Caches ensures that a table is a cache of Postfix only if main.cf uses it for nothing else, and that its settings decide
// only if main.cf does not use it.
func TestPurposes_Caches(t *testing.T) {
	t.Parallel()
	s := newSite(t, "address_verify_map = proxy:raft:verify\npostscreen_cache_map = proxy:raft:both\n"+
		"relocated_maps = proxy:raft:both, proxy:raft:moved\n")
	likeCache := dict.Settings{ExpireAfter: dict.Day, WriteDeadline: dict.CacheWriteDeadline}
	for name, settings := range map[string]dict.Settings{"verify": {}, "both": likeCache, "moved": likeCache, "unused": likeCache} {
		opstest.Alter(t, s.node, &fsm.Create{Table: name, Type: dict.TypeHash, Settings: settings})
	}

	purposes, err := s.Purposes(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	var caches []string
	for _, purpose := range purposes {
		if purpose.IsCache {
			caches = append(caches, purpose.Table)
		}
	}
	if want := []string{"unused", "verify"}; !slices.Equal(caches, want) {
		t.Errorf("the caches are %q, want %q", caches, want)
	}
}
