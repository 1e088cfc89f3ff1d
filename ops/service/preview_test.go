package service_test

import (
	"bytes"
	"fmt"
	"testing"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/opstest"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// TestPreview_EndOfTemporaryValue previews a restore that removes two temporary values. A key that also has a permanent value must show
// the permanent value and its note. A key that has only the temporary value must show as deleted.
func TestPreview_EndOfTemporaryValue(t *testing.T) {
	t.Parallel()
	const mainCF = ""
	site := newSite(t, mainCF)
	put := func(key, value string, details tables.Details) {
		opstest.Execute(t, site.node, &tables.WriteEntry{Table: "t", Key: []byte(key), Value: []byte(value), Details: details})
	}
	put("has-permanent", "permanent", tables.Details{Note: new("ticket 7")})
	var backup bytes.Buffer
	if err := site.node.SaveSnapshot(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	temporary := tables.Details{Expires: time.Now().Add(dict.Day).Truncate(time.Second)}
	put("has-permanent", "holiday", temporary)
	put("only-temporary", "holiday", temporary)

	result := site.must(site.RestoreSnapshot(t.Context(), &backup, nil, service.WriteOptions{DryRun: true}))
	entries := result.Review.Preview.Entries // sorted by key
	if len(entries) != 2 {
		t.Fatalf("the preview has %+v, want two entries", entries)
	}
	hasPermanent, onlyTemporary := entries[0], entries[1]
	if hasPermanent.New == nil || *hasPermanent.New != "permanent" || hasPermanent.NewNote != "ticket 7" {
		t.Errorf("got %+v, want the permanent value with its note", hasPermanent)
	}
	if onlyTemporary.New != nil {
		t.Errorf("got %+v, want a deletion", onlyTemporary)
	}
}

// TestAddToPreview_MoreDeletions ensures that a full preview counts the further changes, and keeps a limited number of their deletions.
func TestAddToPreview_MoreDeletions(t *testing.T) {
	t.Parallel()
	var preview api.Preview
	for i := range 25 {
		service.AddToPreview(&preview, "t", fsm.Change{Key: fmt.Appendf(nil, "added%d", i), New: []byte("value")})
	}
	for i := range 25 {
		service.AddToPreview(&preview, "t", fsm.Change{Key: fmt.Appendf(nil, "deleted%d", i), Old: []byte("value")})
	}
	if len(preview.Entries) != 20 || preview.MoreEntries != 30 {
		t.Errorf("the preview lists %d entries and counts %d, want 20 and 30", len(preview.Entries), preview.MoreEntries)
	}
	if deletions := preview.MoreDeletions; len(deletions) != 20 || deletions[0].Key != "deleted0" {
		t.Errorf("the further deletions are %+v, want the first 20", deletions)
	}
}
