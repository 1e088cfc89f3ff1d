package adoptedfile

import (
	"os"
	"testing"

	"postraft/dict"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// TestStore_Versions ensures that an agent which cannot read a file keeps both versions, and no others.
func TestStore_Versions(t *testing.T) {
	s := newTrackedSite(t)
	s.tracker.Read = func(api.AdoptedFile) (*packed.Table, error) { return nil, os.ErrPermission }
	store := s.tracker.store
	for _, entries := range []string{"imported=1", "text=1", "obsolete=1"} {
		if err := store.SaveVersion("t", pairs(entries).All()); err != nil {
			t.Fatal(err)
		}
	}
	file := api.AdoptedFile{
		Table:      "t",
		Path:       s.path,
		Type:       dict.TypeAliases,
		Digest:     pairs("imported=1").Digest().String(),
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

	if saved := store.MergeState(original); saved.Base == nil || saved.PreviousFile == nil {
		t.Error("a version is missing")
	}
	if !store.hasBase("t") {
		t.Error("the imported version is not where earlier releases look for it")
	}
	if store.hasVersion("t", pairs("obsolete=1").Digest().String()) {
		t.Error("an obsolete version is left")
	}

	// A file with other entries than its name says must not be used.
	if err := os.Rename(store.path(versionPrefix+"t"), store.path(versionName("t", file.TextDigest))); err != nil {
		t.Fatal(err)
	}
	if store.MergeState(original).PreviousFile != nil {
		t.Error("a version with another digest is accepted")
	}
}
