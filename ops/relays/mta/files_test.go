package mta

import (
	"context"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"testing"

	"postraft/ops/route/conf"
)

// TestInstance_RedirectedTables ensures that a table exists if the file does that Postfix 3.11 opens for it.
func TestInstance_RedirectedTables(t *testing.T) {
	cases := []struct {
		level string // of non_bdb_migration_level
		table string // without its name
		file  string
		want  bool
	}{
		{level: "disable", table: "hash:", file: "table.db", want: true},
		{level: "disable", table: "hash:", file: "table.lmdb", want: false},
		{level: "enable-redirect", table: "hash:", file: "table.lmdb", want: true},
		{level: "enable-redirect", table: "proxy:debug:btree:", file: "table.lmdb", want: true},
		{level: "enable-redirect", table: "proxy:debug:btree:", file: "table.db", want: false},
		{level: "enable-redirect", table: "hash:", file: "table.db", want: false},
		{level: "enable-redirect", table: "cdb:", file: "table.lmdb", want: false},
		{level: "enable-reindex", table: "hash:", file: "table.db", want: true},
		{level: "enable-reindex", table: "hash:", file: "table.lmdb", want: true},
		{level: "enable-reindex", table: "hash:", file: "table", want: false},
	}
	for _, tc := range cases {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, tc.file), nil, 0o644); err != nil {
			t.Fatal(err)
		}
		config := conf.Load(conf.Source{Parameters: map[string]string{"non_bdb_migration_level": tc.level}})
		instance := inputs{}.newInstance(model{config: config}, nil)

		instance.commands = func(context.Context, string, io.Reader, ...string) ([]byte, string, error) {
			const types = "default_database_type = lmdb\ndefault_cache_db_type = lmdb\n"
			return fmt.Appendf(nil, "non_bdb_migration_level = %s\n%s", tc.level, types), "", nil
		}

		exists := instance.Tracer(t.Context()).Exists
		if got := exists(tc.table + filepath.Join(dir, "table")); got != tc.want {
			t.Errorf("%+v: got %t", tc, got)
		}
	}
}
