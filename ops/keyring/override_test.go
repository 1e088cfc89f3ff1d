package keyring

import (
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"postraft/cluster/trust"
)

// TestRing_Load ensures that recorded changes apply only until the operator's file says something new.
func TestRing_Load(t *testing.T) {
	old, current, next := trust.NewSecret(), trust.NewSecret(), trust.NewSecret()
	rotated := override{
		Use:       trust.Fingerprint(current),
		InsteadOf: trust.Fingerprint(old),
		Removed:   []string{trust.Fingerprint(old)},
	}
	tests := map[string]struct {
		files []trust.Secrets // successive contents of the secret file, each of which is loaded
		want  trust.Secrets
	}{
		"unchanged":            {files: []trust.Secrets{{old, current}}, want: trust.Secrets{current}},
		"a secret added":       {files: []trust.Secrets{{old, current, next}}, want: trust.Secrets{current, next}},
		"another secret first": {files: []trust.Secrets{{next, old, current}}, want: trust.Secrets{next, current}},
		"rolled back":          {files: []trust.Secrets{{old}}, want: trust.Secrets{old}},
		"updated, then undone": {files: []trust.Secrets{{current}, {old, current}}, want: trust.Secrets{old, current}},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			dir := t.TempDir()
			ring := &Ring{
				File:      filepath.Join(dir, "secret"),
				StateFile: filepath.Join(dir, "keyring"),
				Logger:    slog.New(slog.DiscardHandler),
			}
			if err := ring.writeOverride(rotated); err != nil {
				t.Fatal(err)
			}
			var got trust.Secrets
			for _, secrets := range test.files {
				err := os.WriteFile(ring.File, []byte(strings.Join(secrets, "\n")), 0o600)
				if err != nil {
					t.Fatal(err)
				}
				got, err = ring.Load()
				if err != nil {
					t.Fatal(err)
				}
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}

// TestRing_DamagedState ensures that the advice names the file to delete, so that nobody deletes the secret file.
func TestRing_DamagedState(t *testing.T) {
	dir := t.TempDir()
	ring := &Ring{File: filepath.Join(dir, "secret"), StateFile: filepath.Join(dir, "keyring")}
	if err := os.WriteFile(ring.StateFile, []byte("{"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := ring.CheckState(); err == nil || !strings.HasSuffix(err.Error(), "delete "+ring.StateFile) {
		t.Errorf("got %v", err)
	}
}
