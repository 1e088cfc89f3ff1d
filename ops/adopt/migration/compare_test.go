package migration

import (
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/api"
)

// TestDescribeLostMirror ensures that mail counts as deferred exactly if Postfix cannot open the mirror.
func TestDescribeLostMirror(t *testing.T) {
	for _, test := range []struct {
		tableType string
		file      string // the only one that exists
		want      api.Impact
	}{
		{tableType: "regexp", file: "mirror", want: api.ImpactRejected},
		{tableType: "regexp", file: "other", want: api.ImpactDeferred},
		{tableType: "hash", file: "mirror.db", want: api.ImpactRejected},
		{tableType: "hash", file: "mirror", want: api.ImpactDeferred},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, test.file), nil, 0o600); err != nil {
			t.Fatal(err)
		}

		got := describeLostMirror(test.tableType+":"+filepath.Join(dir, "mirror"), "table")

		if got.Impact != test.want {
			t.Errorf("%s with the file %s: got %+v, want the impact %s", test.tableType, test.file, got, test.want)
		}
	}
}
