package tables

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// A listedEntry is an entry in the JSON of get and list.
type listedEntry struct {
	Key       string
	Value     string
	Note      string
	Expires   string
	Permanent string
}

// wantEntry ensures what get prints as JSON.
func wantEntry(t *testing.T, c clitest.CLI, table string, want listedEntry) {
	t.Helper()
	var got listedEntry
	c.Document(&got, "get", table, want.Key, "--json")
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

// importText imports standard input, and fails unless that works.
func importText(t *testing.T, c clitest.CLI, table, text string, flags ...string) {
	t.Helper()
	if r := c.RunIn(text, append([]string{"table", "import", table, "-"}, flags...)...); r.Code != cli.ExitOK {
		t.Fatalf("import: %+v", r)
	}
}

// TestNotes ensures that a note stays with its key through every kind of change, and never reaches Postfix.
func TestNotes(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	importText(t, n.CLI, "t", "# The aliases\n\n# Ticket 1,\n# for Jo\u0308rg\na@x one@x\nb@x two@x\n", "--notes")
	wantEntry(t, n.CLI, "t", listedEntry{Key: "a@x", Value: "one@x", Note: "Ticket 1, for Jörg"})
	n.OK("put", "t", "b@x", "two@x", "--note", "=trade fair")
	n.Finds("t", "b@x", "two@x")
	if got := n.OK("list", "t"); got != "a@x\tone@x\nb@x\ttwo@x\n" {
		t.Errorf("list: %q", got)
	}
	clitest.Has(t, n.OK("find", "JÖRG"), "a@x")
	clitest.Has(t, n.OK("history", "t", "b@x"), "=trade fair")

	n.OK("put", "t", "b@x", "three@x")
	importText(t, n.CLI, "t", "a@x four@x\nb@x three@x\n")
	wantEntry(t, n.CLI, "t", listedEntry{Key: "a@x", Value: "four@x", Note: "Ticket 1, for Jörg"})
	wantEntry(t, n.CLI, "t", listedEntry{Key: "b@x", Value: "three@x", Note: "=trade fair"})

	importText(t, n.CLI, "csv", n.OK("table", "export", "t", "--format", "csv"), "--format", "csv")
	importText(t, n.CLI, "text", n.OK("table", "export", "t", "--notes"), "--notes")
	snapshot := filepath.Join(kit.ShortDir(t), "snapshot")
	n.OK("snapshot", "save", snapshot)
	n.OK("put", "t", "b@x", "three@x", "--note", "")
	wantEntry(t, n.CLI, "t", listedEntry{Key: "b@x", Value: "three@x"})
	n.Restore(snapshot)
	for _, table := range []string{"t", "csv", "text"} {
		wantEntry(t, n.CLI, table, listedEntry{Key: "b@x", Value: "three@x", Note: "=trade fair"})
	}

	for _, note := range []string{"kept", ""} {
		importText(t, n.CLI, "t", "key,value,note,expires\nc@x,v,"+note+",2999-01-01T00:00:00Z\n", "--format", "csv", "--merge")
		wantEntry(t, n.CLI, "t", listedEntry{Key: "c@x", Value: "v", Note: "kept", Expires: "2999-01-01T00:00:00Z"})
	}

	n.OK("delete", "t", "b@x")
	n.OK("undo", "t", "b@x")
	wantEntry(t, n.CLI, "t", listedEntry{Key: "b@x", Value: "three@x", Note: "=trade fair"})
	n.Fails(cli.ExitData, []string{"1000"}, "put", "t", "b@x", "x", "--note", strings.Repeat("n", 1001))
}

// TestTemporary_WatchedFile ensures that a file changes the value underneath a temporary one, which then gives way to it.
func TestTemporary_WatchedFile(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	path := filepath.Join(kit.ShortDir(t), "virtual")
	clitest.WriteFile(t, path, []byte("a@x one@x\n"))
	n := clitest.StartAgent(t, "--watch-file", "t="+path)
	eventually := func(text string, args ...string) {
		t.Helper()
		testkit.Eventually(t, "the output has "+text, func() error {
			if r := n.Run(args...); !strings.Contains(r.Out, text) {
				return fmt.Errorf("it is %+v", r)
			}
			return nil
		})
	}
	eventually("one@x", "list", "t")

	const end = "2999-01-01T00:00:00Z"
	n.OK("put", "t", "a@x", "deputy@x", "--expires", end, "--note", "holiday")
	n.OK("put", "t", "fair@x", "one@x", "--expires", end)
	clitest.WriteFile(t, path, []byte("a@x two@x\n"))
	eventually("two@x", "list", "t", "--json")
	wantEntry(t, n.CLI, "t", listedEntry{Key: "a@x", Value: "deputy@x", Note: "holiday", Expires: end, Permanent: "two@x"})
	n.Finds("t", "a@x", "deputy@x")
	n.Finds("t", "fair@x", "one@x")

	n.OK("put", "t", "a@x", "deputy@x", "--expires", "1s")
	eventually("two@x", "get", "t", "a@x")
	wantEntry(t, n.CLI, "t", listedEntry{Key: "a@x", Value: "two@x"})
	n.OK("delete", "t", "fair@x", "--temporary")
	if got := n.OK("list", "t", "--temporary"); got != "" {
		t.Errorf("temporary entries: %q", got)
	}
	for _, when := range []string{"soon", "0s", "-1h", "2020-01-01", "7"} {
		n.Fails(cli.ExitUsage, []string{when}, "put", "t", "a@x", "x@x", "--expires="+when)
	}
}

// TestTemporary_Restart ensures that an entry expires once, even if its time comes while the whole cluster is down.
func TestTemporary_Restart(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	relay := clitest.StartRelays(t, 1)[0]
	importText(t, relay.CLI, "nets", "192.0.2.0/24 OK\n", "--type", "cidr")
	relay.OK("put", "nets", "192.0.2.8", "REJECT for long", "--expires", "1h")
	relay.OK("put", "nets", "192.0.2.0/24", "REJECT briefly", "--expires", "1s")
	relay.Kill()

	for range 2 {
		relay.Start()
		testkit.Eventually(t, "the permanent rule is back", func() error {
			if r := relay.Run("get", "nets", "192.0.2.7", "--consistent"); r.Out != "OK\n" {
				return fmt.Errorf("got %+v", r)
			}
			return nil
		})
		clitest.Has(t, relay.OK("get", "nets", "192.0.2.8"), "for long")
		if history := relay.OK("history", "nets", "192.0.2.0/24"); strings.Count(history, "expiry") != 1 {
			t.Errorf("the history does not have one expiry:\n%s", history)
		}
		relay.Kill()
	}
}

// TestWatchedCSV_Unchanged ensures that the passing of time does not make a file with expiries look edited, and that rewriting it
// still renews the entries of a cache.
func TestWatchedCSV_Unchanged(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	path := filepath.Join(kit.ShortDir(t), "list.csv")
	text := []byte("key,value,note,expires\na,1,why,\nb,2,,1h\n")
	clitest.WriteFile(t, path, text)
	n := clitest.StartAgent(t, "--watch-file", "t="+path, "--log-level", "debug")
	n.Finds("t", "b", "2")
	put := func(value string) {
		if result := n.Run("put", "t", "a", value, "--force"); result.Code != 0 {
			t.Fatalf("%+v", result)
		}
	}
	put("edited")
	clitest.WriteFile(t, path, text)
	testkit.Eventually(t, "the file is read again", func() error { return n.Child.Said("file has not changed") })
	n.Finds("t", "a", "edited")

	put("1")
	n.OK("table", "set", "t", "--expire-after", "1h")
	n.OK("put", "t", "a", "covering", "--expires", "1h")
	clitest.WriteFile(t, path, text)
	testkit.Eventually(t, "the entries are renewed", func() error {
		if strings.Count(n.Child.Out.String(), "read as CSV") < 2 {
			return errors.New("the file has not been imported again")
		}
		return nil
	})
	n.Finds("t", "a", "covering")
	n.Finds("t", "b", "2")
}
