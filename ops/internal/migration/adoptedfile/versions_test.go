package adoptedfile

import (
	"os"
	"testing"

	"postraft/dict"
	"postraft/ops/api"
)

// TestStore_Versions ensures that an agent which cannot read a file gets both bases from the saved versions, and keeps no others.
func TestStore_Versions(t *testing.T) {
	s := newTrackedSite(t)
	store := s.tracker.store
	for _, entries := range []string{"base=1", "text=1", "obsolete=1"} {
		if err := store.SaveVersion("t", pairs(entries).All()); err != nil {
			t.Fatal(err)
		}
	}
	file := api.AdoptedFile{
		Table:      "t",
		Path:       s.path,
		Type:       dict.TypeAliases,
		Digest:     pairs("base=1").Digest().String(),
		TextDigest: pairs("text=1").Digest().String(),
	}
	if err := s.tracker.Track(file); err != nil {
		t.Fatal(err)
	}
	s.wantWarning("after the migration", "")
	original := s.tracker.Files["t"].Original
	if err := store.DeleteObsoleteVersions(original); err != nil {
		t.Fatal(err)
	}

	if store.Base(original) == nil || store.TextBase(original) == nil {
		t.Error("a base is missing")
	}
	if !store.hasBase("t") {
		t.Error("the base is not where earlier releases look for it")
	}
	if store.hasVersion("t", pairs("obsolete=1").Digest().String()) {
		t.Error("an obsolete version is left")
	}

	// A file with other entries than its name says must not be used.
	if err := os.Rename(store.path(basePrefix+"t"), store.path(versionName("t", file.TextDigest))); err != nil {
		t.Fatal(err)
	}
	if store.TextBase(original) != nil {
		t.Error("a version with another digest is accepted")
	}
}
