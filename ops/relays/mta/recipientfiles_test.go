package mta_test

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/relays/mta"
	"postraft/ops/route"
)

// TestReadRecipients ensures that a file which local(8) refuses is never read, and a private one only for a local operator.
func TestReadRecipients(t *testing.T) {
	path := filepath.Join(t.TempDir(), "list")
	for _, test := range []struct {
		mode       os.FileMode
		wantLocal  string
		wantPublic string
	}{
		{mode: 0o644, wantLocal: "ann", wantPublic: "ann"},
		{mode: 0o640, wantLocal: "ann"},
		{mode: 0o646},
	} {
		if err := errors.Join(os.WriteFile(path, []byte("ann"), 0o600), os.Chmod(path, test.mode)); err != nil {
			t.Fatal(err)
		}
		if got, err := mta.ReadRecipients(path); string(got) != test.wantLocal {
			t.Errorf("%v: a local operator gets %q, %v", test.mode, got, err)
		}
		if got, err := mta.ReadPublicRecipients(path); string(got) != test.wantPublic {
			t.Errorf("%v: others get %q, %v", test.mode, got, err)
		}
	}
	for other, want := range map[string]error{filepath.Dir(path): route.ErrUnsafeFile, path + "/below": fs.ErrNotExist} {
		if _, err := mta.ReadRecipients(other); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", other, err, want)
		}
	}
}
