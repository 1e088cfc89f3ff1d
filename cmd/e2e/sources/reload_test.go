package sources

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestReload_TableJobs ensures that a reload adds, changes and removes sources, watched files and mirrors, together with their warnings
// and their claims on tables.
func TestReload_TableJobs(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	dir := kit.ShortDir(t)
	write := func(name, text string) {
		t.Helper()
		clitest.WriteFile(t, filepath.Join(dir, name), []byte(strings.ReplaceAll(text, "DIR", dir)))
	}
	write("postraft.cf", "")
	write("one", "k 1\n")
	write("two", "k 2\n")
	n := clitest.StartAgent(t, "--config", filepath.Join(dir, "postraft.cf"))
	reload := func(settings string) {
		t.Helper()
		write("postraft.cf", settings)
		if err := n.Cmd.Process.Signal(syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
	}
	mirrors := func(value string) {
		t.Helper()
		testkit.Eventually(t, "the mirror has "+value, func() error {
			text, err := os.ReadFile(filepath.Join(dir, "mirror"))
			if err == nil && !strings.HasSuffix(string(text), value+"\n") {
				return errors.New(string(text))
			}
			return err
		})
	}
	hasWarnings := func(count int) {
		t.Helper()
		testkit.Eventually(t, "the warnings change", func() error {
			if out := n.OK("status"); strings.Count(out, "WARNING") != count {
				return errors.New(out)
			}
			return nil
		})
	}

	reload("source = s={command:/bin/echo k first}\nwatch_file = w=DIR/one\nmirror = s=texthash:DIR/mirror\n")
	n.Finds("w", "k", "1")
	mirrors("first")
	testkit.Eventually(t, "a change of the table names its watched file", func() error {
		if r := n.Run("put", "w", "k", "1"); !strings.Contains(r.Err, dir+"/one") {
			return errors.New(r.Err)
		}
		return nil
	})

	reload("source = s={command:/bin/echo k second}\nwatch_file = w=DIR/two\nmirror = w=texthash:DIR/mirror\n")
	n.Finds("s", "k", "second")
	mirrors("2")

	reload("source = s=command:/bin/false\nwatch_file = w=DIR/none\nmirror = none=texthash:DIR/mirror\n")
	hasWarnings(5) // three jobs fail, and two tables are stale

	reload("")
	testkit.Eventually(t, "the source is remembered", func() error {
		if out := n.OK("status"); !strings.Contains(out, "postraft source forget s") {
			return errors.New(out)
		}
		return nil
	})
	n.OK("source", "forget", "s")
	hasWarnings(0)
	testkit.Eventually(t, "the source releases its table", func() error {
		if r := n.Run("put", "s", "k", "mine"); r.Code != 0 {
			return errors.New(r.Err)
		}
		return nil
	})
	testkit.Eventually(t, "no job is listed", func() error {
		if list, status := n.OK("source", "list"), n.OK("status"); strings.Contains(list, "command") || strings.Contains(status, "mirror") {
			return errors.New(list + status)
		}
		return nil
	})
	if err := n.Said("require a restart"); err == nil {
		t.Error("the agent asks for a restart")
	}
}
