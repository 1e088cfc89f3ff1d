package dbfile

import (
	"errors"
	"maps"
	"os/exec"
	"testing"

	"postraft/dict"
	"postraft/ops/opstest/hosttest"
	"postraft/proxy/postcmd"
)

// TestScan ensures that each type of database is listed whole, and that neither a visitor's error nor that of postmap(1) is lost.
func TestScan(t *testing.T) {
	if _, err := exec.LookPath(postcmd.PostfixCommand("postmap")); err != nil {
		t.Skip("postmap is not installed")
	}
	configDir := hosttest.PostfixConfig(t, "myhostname = mx.example.com\n", "")
	want := map[string]string{"ann": "a, b", "\"b\tc\"@example.com": "x\ty"}
	errStop := errors.New("stop")
	for _, tableType := range []string{"hash", "btree", "lmdb", "cdb"} {
		name := build(t, postcmd.Commands(configDir), "postmap", tableType, "ann a, b\n\"b\tc\"@example.com x\ty\n")
		got := map[string]string{}
		err := Scan(t.Context(), configDir, name, func(key, value []byte) error {
			got[string(key)] = string(value)
			return nil
		})
		if err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: got %q, %v", tableType, got, err)
		}
		if err := Scan(t.Context(), configDir, name, func(_, _ []byte) error { return errStop }); !errors.Is(err, errStop) {
			t.Errorf("%s: the visitor's error has become %v", tableType, err)
		}
		if dict.DatabaseSuffix(tableType) == ".db" && TypeOfDB(FileOf(name.String())) != tableType {
			t.Errorf("%s is not recognized", tableType)
		}
	}
	missing := dict.Name{Type: "hash", Map: configDir + "/missing"}
	if err := Scan(t.Context(), configDir, missing, func(_, _ []byte) error { return nil }); err == nil {
		t.Error("a missing database counts as empty")
	}
}
