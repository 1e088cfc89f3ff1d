package mirror

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/ops/tables"
	"postraft/proxy/postcmd"
)

// oddTable starts a node with a table of four entries, of which postmap(1) reads two.
func oddTable(t *testing.T) tables.Node {
	t.Helper()
	n := opstest.NewNode(t, nil)
	opstest.Fill(t, n, opstest.Pairs("B", "v", "a", "v", "b", "v", "\xff", "v"))
	return n
}

// TestMirror_Incomplete ensures that a database which lacks entries, as a genuine postmap(1) makes them without a word
// where the disk is full, does not come into place, that this is told, and that the next one does.
func TestMirror_Incomplete(t *testing.T) {
	dir := t.TempDir()
	made := filepath.Join(dir, "made")
	command := filepath.Join(dir, "postmap")
	script := "#!/bin/sh\nif [ \"$1\" = -s ]; then cat '" + made + "'; else echo database >\"${1#*:}.lmdb\"; fi\n"
	if err := os.WriteFile(command, []byte(script), 0o755); err != nil {
		t.Fatal(err)
	}
	say := func(lines int) {
		if err := os.WriteFile(made+".new", []byte(strings.Repeat("k\tv\n", lines)), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.Rename(made+".new", made); err != nil {
			t.Fatal(err)
		}
	}
	say(1)
	m := &Mirror{Table: "t", Target: dict.Name{Type: "lmdb", Map: filepath.Join(dir, "v")}, Node: NodeSource{oddTable(t)},
		Logger: slog.New(slog.DiscardHandler), Postmap: command, Poll: 10 * time.Millisecond}
	start(t, m)
	until := func(what string, ok func(api.MirrorState) bool) {
		t.Helper()
		deadline := time.Now().Add(10 * time.Second)
		for !ok(m.State()) {
			if time.Now().After(deadline) {
				t.Fatalf("%s: %+v", what, m.State())
			}
			time.Sleep(5 * time.Millisecond)
		}
	}
	until("an incomplete database", func(s api.MirrorState) bool { return strings.Contains(s.Error, "has 1 entries, not 2") })
	if _, err := os.Stat(m.Target.Map + ".lmdb"); err == nil {
		t.Error("the incomplete database is in place")
	}
	say(2)
	until("a whole one", func(s api.MirrorState) bool { return s.Current })
	for _, path := range []string{m.Target.Map, m.Target.Map + ".lmdb"} {
		if err := os.Remove(path); err != nil {
			t.Fatal(err)
		}
		until("what was removed comes back", func(api.MirrorState) bool {
			_, err := os.Stat(path)
			return err == nil
		})
	}
	until("no temporary files are left", func(api.MirrorState) bool { // the database is in place before the text is
		left, err := filepath.Glob(filepath.Join(dir, ".v*"))
		return err == nil && len(left) == 0
	})
}

// start runs m until the test ends.
func start(t *testing.T, m *Mirror) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	m.Warnings = &task.Warnings{Logger: m.Logger}
	go func() {
		defer close(done)
		m.Run(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-done
	})
}

// atOnce calls a function when a Mirror has just put its files in place.
type atOnce struct {
	slog.Handler
	written func()
}

func (atOnce) Enabled(context.Context, slog.Level) bool { return true }

func (h atOnce) Handle(_ context.Context, r slog.Record) error {
	if r.Message == "mirror written" {
		h.written()
	}
	return nil
}

// TestMirror_RemovedAtOnce ensures that a file which somebody removes in the moment that it was put in place comes back.
func TestMirror_RemovedAtOnce(t *testing.T) {
	path := filepath.Join(t.TempDir(), "v")
	written, times := make(chan error, 1), 0
	logger := slog.New(atOnce{slog.DiscardHandler, func() {
		switch times++; times {
		case 1:
			os.Remove(path)
		case 2:
			_, err := os.Stat(path)
			written <- err
		}
	}})
	m := &Mirror{Table: "t", Target: dict.Name{Type: "texthash", Map: path}, Node: NodeSource{oddTable(t)}, Logger: logger,
		Poll: 5 * time.Millisecond}
	start(t, m)
	select {
	case err := <-written:
		if err != nil {
			t.Error(err)
		}
	case <-time.After(testkit.Patience):
		t.Errorf("it does not come back: %+v", m.State())
	}
}

// TestMirror_Redirected ensures that a mirror writes the database that Postfix opens for hash and btree since 3.11. main.cf claims
// that version, so that the test also runs with an older one.
func TestMirror_Redirected(t *testing.T) {
	t.Parallel()
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	node := NodeSource{oddTable(t)}
	for typ, settings := range map[string]string{
		"btree": "default_cache_db_type = lmdb\nnon_bdb_custom_mapping = inline:{hash=cdb}",
		"hash":  "default_cache_db_type = cdb\nnon_bdb_custom_mapping = inline:{hash=cdb, hash:$config_directory/v=lmdb}",
	} {
		dir, past := t.TempDir(), time.Now().Add(-time.Hour) // Postfix waits while main.cf is new
		settings += "\nnon_bdb_migration_level = enable-redirect\nmyhostname = mx.test\ncompatibility_level = 3.6\n" +
			"mail_version = 3.11.0\n"
		if err := errors.Join(os.WriteFile(dir+"/main.cf", []byte(settings), 0o644), os.Chtimes(dir+"/main.cf", past, past),
			os.WriteFile(dir+"/master.cf", nil, 0o644)); err != nil {
			t.Fatal(err)
		}
		m := &Mirror{Table: "t", Target: dict.Name{Type: typ, Map: dir + "/v"}, Node: node, ConfigDir: dir,
			Logger: slog.New(slog.DiscardHandler)}
		if err := m.Write(t.Context()); err != nil {
			t.Fatal(err)
		}
		if out, said, err := postcmd.Commands(dir)(t.Context(), "postmap", nil, "-q", "a", "lmdb:"+dir+"/v"); string(out) != "v\n" {
			t.Errorf("%s: %q, %v: %s", typ, out, err, said)
		}
	}
}
