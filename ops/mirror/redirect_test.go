package mirror

import (
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/opstest"
	"postraft/ops/opstest/hosttest"
)

// TestRun_FollowsRedirection ensures that a mirror and a stamp get the database that Postfix opens after each change of main.cf, although
// their table has not changed. main.cf claims the version 3.11, so that the test also runs with an older one.
func TestRun_FollowsRedirection(t *testing.T) {
	t.Parallel()
	const redirects = "mail_version = 3.11.0\nnon_bdb_migration_level = enable-redirect\ndefault_cache_db_type = lmdb\n"
	dir := hosttest.PostfixConfig(t, redirects+"default_database_type = lmdb\n", "")
	node := opstest.NewNode(t, nil)
	opstest.Fill(t, node, opstest.Pairs("a", "v"))
	for _, target := range []dict.Name{{Type: "hash", Map: dir + "/indexed"}, {Type: "texthash", Map: dir + "/text"}} {
		start(t, &Mirror{
			Table:     "t",
			Target:    target,
			Node:      NodeSource{Node: node},
			Logger:    slog.New(slog.DiscardHandler),
			Reloads:   &Reloads{RequestFile: filepath.Join(dir, "request"), Instances: defaultInstance},
			ConfigDir: dir,
			Poll:      10 * time.Millisecond,
		})
	}
	awaitFiles := func(suffix string) {
		t.Helper()
		for _, name := range []string{"indexed", "text.stamp"} {
			testkit.Eventually(t, "the database exists", func() error {
				_, err := os.Stat(filepath.Join(dir, name+suffix))
				return err
			})
		}
	}
	configure := func(mainCF string) {
		t.Helper()
		hosttest.WriteOldFile(t, dir+"/main.cf.new", mainCF, 0o644)
		if err := os.Rename(dir+"/main.cf.new", dir+"/main.cf"); err != nil {
			t.Fatal(err)
		}
	}

	awaitFiles(".lmdb")
	configure(redirects + "default_database_type = cdb\n")
	awaitFiles(".cdb")
	configure("")
	awaitFiles(".db")
}
