package service

import (
	"testing"
	"time"

	"postraft/ops/opstest"
	"postraft/ops/tables"
)

// TestEndTemporaryValues ensures that a copy loses the values that a token has planted in stored data, and keeps those of its reader.
func TestEndTemporaryValues(t *testing.T) {
	const name = "fallback.access.3f9c01"
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, name, opstest.Pairs("ann@example.org", "NOKEY"))
	for _, key := range []string{"ann@example.org", "bob@example.org"} {
		planted := tables.Edit{Table: name, Key: []byte(key), Value: []byte("OK REDIRECT ann@example.net")}
		planted.Expires = time.Now().Add(time.Hour)
		opstest.Execute(t, node, &tables.EditEntries{Edits: []tables.Edit{planted}})
	}

	if err := New(Config{Node: node.Node, Sources: noSources{}}).EndTemporaryValues(t.Context(), name); err != nil {
		t.Fatal(err)
	}

	for key, want := range map[string]string{"ann@example.org": "NOKEY", "bob@example.org": ""} {
		if got := node.Item(name, []byte(key)).Current().Value; string(got) != want {
			t.Errorf("%s has the value %q, want %q", key, got, want)
		}
	}
}
