package mirror

import (
	"errors"
	"log/slog"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/dict/base/testkit"
	"postraft/fsm"
	"postraft/ops/host/task"
	"postraft/ops/opstest"
	"postraft/proxy/postcmd"
)

// TestMirror_SkipsLongKeys ensures that a key which lmdb cannot store is skipped with a warning, until it is deleted.
func TestMirror_SkipsLongKeys(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	if _, err := os.Stat(postcmd.PostfixCommand("postconf")); err != nil {
		t.Skip("needs Postfix")
	}
	dir, past := t.TempDir(), time.Now().Add(-time.Hour) // Postfix waits while main.cf is new
	err := errors.Join(
		os.WriteFile(dir+"/main.cf", []byte("myhostname = mx.test\ncompatibility_level = 3.6\nmeta_directory = /etc/postfix\n"), 0o644),
		os.WriteFile(dir+"/master.cf", nil, 0o644),
		os.Chtimes(dir+"/main.cf", past, past),
	)
	if err != nil {
		t.Fatal(err)
	}

	longest := strings.Repeat("k", 510)
	tooLong := longest + "k"
	node := opstest.NewNode(t, nil)
	opstest.Import(t, node, "virtual", opstest.Pairs("a", "v", longest, "v", tooLong, "v", "z", "v"))
	logger := slog.New(slog.DiscardHandler)
	m := &Mirror{
		Table:     "virtual",
		Target:    dict.Name{Type: "lmdb", Map: dir + "/virtual"},
		Node:      NodeSource{node},
		ConfigDir: dir,
		Logger:    logger,
		Warnings:  &task.Warnings{Logger: logger},
	}
	if err := m.Write(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"a", longest, "z"} {
		out, said, err := postcmd.Commands(dir)(t.Context(), "postmap", nil, "-q", key, m.Target.String())
		if string(out) != "v\n" {
			t.Errorf("the key of %d bytes: %q, %v: %s", len(key), out, err, said)
		}
	}
	warnsOfOne := func(text string) bool { return strings.Contains(text, "that lmdb can store: 1") }
	if warnings := m.Warnings.Texts(); !slices.ContainsFunc(warnings, warnsOfOne) {
		t.Errorf("the warnings are %q", warnings)
	}

	if _, err := node.Table("virtual", fsm.WayCommand).Delete(t.Context(), []byte(tooLong)); err != nil {
		t.Fatal(err)
	}
	if err := m.Write(t.Context()); err != nil || len(m.Warnings.Texts()) > 0 {
		t.Errorf("without the key: %v, warnings %q", err, m.Warnings.Texts())
	}
}
