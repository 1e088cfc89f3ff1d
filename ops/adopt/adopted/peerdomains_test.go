package adopted

import (
	"path/filepath"
	"slices"
	"testing"

	"postraft/ops/opstest/hosttest"
)

// TestReadDomains ensures that the aliases which share a table with the domains are not taken for domains.
func TestReadDomains(t *testing.T) {
	path := filepath.Join(t.TempDir(), "virtual")
	hosttest.WriteOldFile(t, path, "example.com anything\ninfo@example.com ann\nann.lee ann@example.com\npostmaster root\n", 0o644)
	if domains, err := readDomains(path); !slices.Equal(domains, []string{"example.com"}) {
		t.Errorf("got %q, %v", domains, err)
	}
}
