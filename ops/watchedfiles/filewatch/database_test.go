package filewatch

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"postraft/cluster/clustertest"
	"postraft/ops/api"
	"postraft/ops/opstest/hosttest"
	"postraft/ops/service"
	"postraft/ops/service/auth"
	"postraft/ops/source/sourcesync"
	"postraft/proxy/postcmd"
)

// TestImport_Database ensures that a database without source text is imported as Postfix sees it, without the markers of postalias(1).
func TestImport_Database(t *testing.T) {
	configDir := hosttest.PostfixConfig(t, "", "")
	node := clustertest.New(t, 1).Leader()
	session := service.New(service.Config{Node: node.Node, Sources: sourcesync.New(sourcesync.Config{})}).Session(auth.Job())
	for builder, text := range map[string]string{"postmap": "Ann bob, carl\n", "postalias": "Ann: bob,carl\n"} {
		path := filepath.Join(t.TempDir(), "table")
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		if stderr, err := postcmd.RunPostfix(t.Context(), configDir, builder, nil, nil, "lmdb:"+path); err != nil {
			t.Fatal(err, stderr)
		}
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}

		watcher := Watcher{Table: builder, Path: "lmdb:" + path, ConfigDir: configDir, To: session, Logger: slog.New(slog.DiscardHandler)}
		if err := watcher.importFile(t.Context()); err != nil {
			t.Fatal(err)
		}
		node.Want(builder, "ann", "bob, carl")
		if table, _, err := watcher.findTable(t.Context()); err != nil || table.Entries != 1 {
			t.Errorf("the table is %+v, %v", table, err)
		}
	}
}

// TestOpen_LinkOfAnotherUser ensures that the owner of a watched file cannot have a private file imported by linking to it.
func TestOpen_LinkOfAnotherUser(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("only root can give a link to another user")
	}
	private := filepath.Join(t.TempDir(), "private")
	link := private + ".link"
	if err := errors.Join(os.WriteFile(private, nil, 0o600), os.Symlink(private, link)); err != nil {
		t.Fatal(err)
	}
	file, err := new(Watcher).open(link)
	if err != nil {
		t.Fatalf("a link of root: %v", err)
	}
	file.Close()

	if err := os.Lchown(link, 54321, -1); err != nil {
		t.Fatal(err)
	}
	if _, err := new(Watcher).open(link); !api.HasKind(err, api.Config) {
		t.Errorf("a link of another user: %v", err)
	}
}
