package tables

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestMirrors_Kept ensures that local tables follow a raft table, that Postfix reads them, that a failure is told and
// tried again, and that nothing else stays in the directory.
func TestMirrors_Kept(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	if _, err := exec.LookPath("postmap"); err != nil {
		t.Skipf("no postmap: %v", err)
	}
	dir := kit.ShortDir(t)
	conf := filepath.Join(dir, "conf")
	for _, d := range []string{conf, filepath.Join(dir, "lmdb")} {
		os.Mkdir(d, 0o755)
	}
	os.WriteFile(filepath.Join(conf, "main.cf"), []byte("compatibility_level = 3.6\n"), 0o644)
	lmdb, text, late := filepath.Join(dir, "lmdb", "v"), filepath.Join(dir, "v.text"), filepath.Join(dir, "late", "r")
	os.Mkdir(filepath.Join(dir, "lmdb", ".v.postraft"), 0o700) // an agent that was killed has left it
	os.WriteFile(filepath.Join(dir, "lmdb", ".v.postraft", "v.lmdb"), []byte("left over"), 0o644)
	n := clitest.StartAgent(t, "--postfix-config", conf, "--mirror", "virtual=lmdb:"+lmdb, "--mirror",
		"virtual=texthash:"+text+",rules=cidr:"+late)
	query := func(table, key, want string) {
		t.Helper()
		testkit.Eventually(t, table+" shows "+key, func() error {
			out, _ := exec.Command("postmap", "-c", conf, "-q", key, table).CombinedOutput()
			if got := strings.TrimSuffix(string(out), "\n"); got != want {
				return fmt.Errorf("%q, want %q", got, want)
			}
			return nil
		})
	}
	testkit.Eventually(t, "a mirror of no table is told", func() error {
		got := n.OK("status")
		for _, want := range []string{"WARNING: mirror: lmdb:" + lmdb + " is out of sync with table virtual, since 2",
			"there is no such raft table", "failed"} {
			if !strings.Contains(got, want) {
				return fmt.Errorf("no %q in %s", want, got)
			}
		}
		return nil
	})
	// A change warns, because the texthash mirror needs a reload of Postfix.
	change := func(args ...string) {
		t.Helper()
		if r := n.Run(args...); r.Code != 0 {
			t.Fatalf("%v: %+v", args, r)
		}
	}
	change("table", "create", "virtual")
	change("put", "virtual", "k", "v 1")
	query("lmdb:"+lmdb, "k", "v 1")
	query("texthash:"+text, "k", "v 1")
	change("put", "virtual", "k", "v 2")
	change("put", "virtual", "l", "w")
	query("lmdb:"+lmdb, "k", "v 2")
	query("lmdb:"+lmdb, "l", "w")
	os.Remove(text)
	os.Remove(lmdb + ".lmdb")
	query("texthash:"+text, "l", "w")
	query("lmdb:"+lmdb, "l", "w")
	if r := n.RunIn("192.0.2.0/24 REJECT\n", "table", "import", "rules", "--type", "cidr", "-"); r.Code != 0 {
		t.Fatalf("import: %+v", r)
	}
	testkit.Eventually(t, "a directory that is not there is told", func() error {
		if got := n.OK("status"); !strings.Contains(got, "no such file or directory") || !strings.Contains(got, "lmdb:"+lmdb) {
			return fmt.Errorf("%s", got)
		}
		return nil
	})
	os.Mkdir(filepath.Join(dir, "late"), 0o755)
	query("cidr:"+late, "192.0.2.7", "REJECT")
	testkit.Eventually(t, "all mirrors are current", func() error {
		s := n.Object("status")
		for _, m := range s["mirrors"].([]any) {
			if m.(map[string]any)["current"] != true {
				return fmt.Errorf("%v", m)
			}
		}
		return nil
	})
	change("table", "drop", "virtual")
	testkit.Eventually(t, "a table that was dropped is told", func() error {
		if got := n.OK("status"); strings.Count(got, "there is no such raft table") != 2 ||
			!strings.Contains(got, lmdb+" is left unchanged") {
			return fmt.Errorf("%s", got)
		}
		return nil
	})
	query("lmdb:"+lmdb, "l", "w")
	var left []string
	for _, d := range []string{dir, filepath.Join(dir, "lmdb"), filepath.Join(dir, "late")} {
		names, _ := filepath.Glob(filepath.Join(d, ".*"))
		left = append(left, names...)
	}
	if len(left) > 0 {
		t.Errorf("left over: %v", left)
	}
}
