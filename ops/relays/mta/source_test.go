package mta

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/ops/route/conf"
)

// TestInstance_ReadSource ensures that a text is reported as newer only if postmap(1) has not run since its last edit.
func TestInstance_ReadSource(t *testing.T) {
	instance := inputs{}.newInstance(model{config: conf.Load(conf.Source{})}, nil)
	path := filepath.Join(t.TempDir(), "table")
	compiled := time.Now()
	for offset, want := range map[time.Duration]error{-time.Minute: nil, 0: nil, time.Minute: ErrNewerSource} {
		for file, modified := range map[string]time.Time{path: compiled.Add(offset), path + ".db": compiled} {
			if err := errors.Join(os.WriteFile(file, []byte("a b"), 0o644), os.Chtimes(file, modified, modified)); err != nil {
				t.Fatal(err)
			}
		}
		if _, text, err := instance.ReadSource("hash:" + path); !errors.Is(err, want) || string(text) != "a b" {
			t.Errorf("edited %v after postmap: %q, %v", offset, text, err)
		}
	}
}
