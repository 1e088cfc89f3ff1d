package filewatch

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/host/task"
	"postraft/ops/opstest/hosttest"
	"postraft/proxy/postcmd"
)

// newPolledWatcher returns a Watcher that does not run. wantAfterPolls takes its steps.
func newPolledWatcher(path string) *Watcher {
	logger := slog.New(slog.DiscardHandler)
	return &Watcher{Table: "t", Path: path, To: &importer{}, Logger: logger, Warnings: &task.Warnings{Logger: logger}}
}

// wantAfterPolls checks the entries of the table once the file has been stable for long enough.
func wantAfterPolls(t *testing.T, w *Watcher, want string) {
	t.Helper()
	for range pollsUntilStable + 1 {
		w.poll(t.Context())
	}
	if got, _ := w.To.(*importer).get(); strings.TrimSpace(got) != want {
		t.Fatalf("the table has %q, want %q; the warnings are %q", got, want, w.Warnings.Texts())
	}
}

// TestWatcher_OtherType ensures that the Watcher reads the database that Postfix opens. main.cf claims the version 3.11, so that the test
// also runs with an older one.
func TestWatcher_OtherType(t *testing.T) {
	const redirects = "mail_version = 3.11.0\nnon_bdb_migration_level = enable-redirect\ndefault_database_type = "
	dir := hosttest.PostfixConfig(t, "", "")
	path := filepath.Join(dir, "table")
	configure := func(mainCF string) { hosttest.WriteOldFile(t, filepath.Join(dir, "main.cf"), mainCF, 0o644) }
	build := func(databaseType string) {
		hosttest.WriteOldFile(t, path, "type "+databaseType+"\n", 0o644)
		if stderr, err := postcmd.RunPostfix(t.Context(), dir, "postmap", nil, nil, databaseType+":"+path); err != nil {
			t.Fatal(err, stderr)
		}
	}
	w := newPolledWatcher("hash:" + path)
	w.ConfigDir = dir
	build("hash")
	wantAfterPolls(t, w, "type=hash")

	// Postfix begins to redirect hash. The table keeps its entries until the new database exists.
	configure(redirects + "lmdb\n")
	wantAfterPolls(t, w, "type=hash")
	if got := strings.Join(w.Warnings.Texts(), "\n"); !strings.Contains(got, "Postfix opens this table as lmdb:") {
		t.Errorf("before the new database is built, the warnings are %q", got)
	}
	build("lmdb")
	wantAfterPolls(t, w, "type=lmdb")

	// The site puts the new type into main.cf, and ends the redirection. The Watcher sees the second change at once, but the agent
	// needs up to three seconds to tell it of the first.
	const pollsUntilTold = 3
	_, importsBefore := w.To.(*importer).get()
	configure("")
	for range pollsUntilTold {
		w.poll(t.Context())
	}
	w.current.NameInMainCF = dict.Name{Type: "lmdb", Map: path}
	wantAfterPolls(t, w, "type=lmdb")
	if _, imports := w.To.(*importer).get(); imports != importsBefore {
		t.Error("the obsolete database was imported")
	}

	// A redirection to another type is followed too, and stays in effect while main.cf cannot be parsed.
	w.current.NameInMainCF.Type = "hash"
	configure(redirects + "cdb\n")
	build("cdb")
	wantAfterPolls(t, w, "type=cdb")
	configure("a typing error\n")
	wantAfterPolls(t, w, "type=cdb")
}

// TestWatcher_PreservedTime ensures that an edit is imported even if it keeps the size and the modification time, as "cp -p" can.
func TestWatcher_PreservedTime(t *testing.T) {
	w := newPolledWatcher(filepath.Join(t.TempDir(), "table"))
	modified := time.Now().Add(-time.Hour)
	overwrite := func(text string) error {
		return errors.Join(os.WriteFile(w.Path, []byte(text), 0o644), os.Chtimes(w.Path, modified, modified))
	}
	if err := overwrite("key old\n"); err != nil {
		t.Fatal(err)
	}
	wantAfterPolls(t, w, "key=old")

	// The clock of a file system is coarse, so the edit is repeated until it has another change time.
	testkit.Eventually(t, "the Watcher notices the edit", func() error {
		if err := overwrite("key new\n"); err != nil {
			return err
		}
		w.poll(t.Context())
		if !w.isUnsettled {
			return errors.New("the file seems unchanged")
		}
		return nil
	})
	wantAfterPolls(t, w, "key=new")
}
