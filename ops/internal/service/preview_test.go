package service_test

import (
	"bytes"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/internal/opstest"
	"postraft/ops/internal/service"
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
