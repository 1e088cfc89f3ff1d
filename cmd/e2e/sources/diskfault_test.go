package sources

// PostgreSQL has one error code for a missing privilege and for a file that it cannot open. The first is a refused login, which defers all
// mail. The second is an outage, in which postraft's copies must answer. This file ensures that the two are told apart on a real server.

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/ops/source"
)

func TestPostgreSQL_FileErrorIsOutage(t *testing.T) {
	t.Parallel()
	server := startHostingPostgreSQL(t, plainLayout())
	t.Cleanup(server.stop)
	server.addAccount(siteAccount(), 10)
	aliases := realAliasServer{hostingServer: server, t: t, kind: "pgsql"}.source("")

	// Every new session opens these, even if the server has cached the content of its catalogs.
	for _, pattern := range []string{"global/pg_filenode.map", "base", "base/*/PG_VERSION"} {
		t.Run(pattern, func(t *testing.T) {
			makeInaccessible(t, filepath.Join(server.Dir, "data", pattern))
			err := aliases.Test(t.Context())
			wantInsufficientPrivilege(t, err)
			if errors.Is(err, source.ErrLoginRefused) {
				t.Errorf("this counts as a refused login: %v", err)
			}
		})
	}

	server.Exec("REVOKE CONNECT ON DATABASE postgres FROM PUBLIC")
	err := aliases.Test(t.Context())
	wantInsufficientPrivilege(t, err)
	if !errors.Is(err, source.ErrLoginRefused) {
		t.Errorf("this does not count as a refused login: %v", err)
	}
}

// makeInaccessible removes all permissions from the files that match a pattern, until the test ends.
func makeInaccessible(t *testing.T, pattern string) {
	paths, err := filepath.Glob(pattern)
	kit.Must(t, err)
	for _, path := range paths {
		info, err := os.Stat(path)
		kit.Must(t, err)
		kit.Must(t, os.Chmod(path, 0))
		t.Cleanup(func() { kit.Must(t, os.Chmod(path, info.Mode())) })
	}
}

func wantInsufficientPrivilege(t *testing.T, err error) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), "SQLSTATE 42501") {
		t.Fatalf("got %v, want the code 42501", err)
	}
}
