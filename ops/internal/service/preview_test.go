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

// TestPreview_EndOfTemporaryValue ensures that the preview of a restore has the permanent value that applies again, with its note.
func TestPreview_EndOfTemporaryValue(t *testing.T) {
	t.Parallel()
	s := newSite(t, "")
	put := func(key, value string, details tables.Details) {
		opstest.Execute(t, s.node, &tables.WriteEntry{Table: "t", Key: []byte(key), Value: []byte(value), Details: details})
	}
	put("covered", "permanent", tables.Details{Note: new("ticket 7")})
	var backup bytes.Buffer
	if err := s.node.SaveSnapshot(t.Context(), &backup); err != nil {
		t.Fatal(err)
	}
	temporary := tables.Details{Expires: time.Now().Add(dict.Day).Truncate(time.Second)}
	put("covered", "holiday", temporary)
	put("event", "holiday", temporary)

	entries := s.must(s.RestoreSnapshot(t.Context(), &backup, nil, service.WriteOptions{DryRun: true})).Review.Preview.Entries
	if len(entries) != 2 {
		t.Fatalf("the preview has %+v, want two entries", entries)
	}
	if covered := entries[0]; covered.New == nil || *covered.New != "permanent" || covered.NewNote != "ticket 7" {
		t.Errorf("got %+v, want the permanent value", covered)
	}
	if event := entries[1]; event.New != nil {
		t.Errorf("got %+v, want a deletion", event)
	}
}
