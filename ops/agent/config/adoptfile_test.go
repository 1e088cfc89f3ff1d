package config

import (
	"os"
	"path/filepath"
	"testing"
)

// TestLoad_AdoptFile ensures that the lists of both files are joined, and that postraft.cf and the environment take precedence.
func TestLoad_AdoptFile(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"mx.cf":       "mirror = own=hash:/a\nwatch_file = w=/w\n",
		"mx-adopt.cf": "mirror = a=hash:/a, b=hash:/b\nsource = w=mysql:/w.cf, s=mysql:/s.cf\nalias = hash:/x=x\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	s := New()
	if err := s.Load([]string{"POSTRAFT_CONFIG=" + filepath.Join(dir, "mx.cf"), "POSTRAFT_NAME=mx", "POSTRAFT_ALIAS="}); err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]string{"mirror": "own=hash:/a, b=hash:/b", "source": "s=mysql:/s.cf", "alias": ""} {
		if got := s.Flags.Lookup(name).Value.String(); got != want {
			t.Errorf("%s = %q, want %q", name, got, want)
		}
	}
}
