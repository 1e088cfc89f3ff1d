package source

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"postraft/dict"
	"postraft/ops/source/internal/duplicate"
)

// TestDuplicate_UpdateFromFile ensures that an edit of an original is noticed and taken over, and that what was written into the copy survives.
func TestDuplicate_UpdateFromFile(t *testing.T) {
	const (
		original = "hosts = db\npassword = old\nquery = SELECT goto FROM alias WHERE address = '%s'\n"
		derived  = "dump_query = SELECT address, goto FROM alias\n"
		byHand   = "dump_query = CALL everything()\n"
		password = "password = new\n"
		query    = "query = SELECT goto FROM other WHERE address = '%s'\n"
	)
	for name, test := range map[string]struct {
		isUnstamped        bool
		inCopy, inOriginal string // lines that are appended
		isQuiet            bool
		want               string // settings of the updated copy; empty for an error
	}{
		"a comment":                {inOriginal: "# x\r\n", isQuiet: true, want: original + derived},
		"the password":             {inOriginal: password, want: password + derived},
		"the password in both":     {inOriginal: password, inCopy: password, isQuiet: true, want: password},
		"the copy has its own":     {inOriginal: password, inCopy: "hosts = own\n" + byHand, want: password + "hosts = own\n" + byHand},
		"the query":                {inOriginal: query, want: "dump_query = SELECT address, goto FROM other"},
		"a handwritten dump":       {inOriginal: query, inCopy: byHand},
		"a corrected dump":         {inOriginal: query, inCopy: query + byHand, isQuiet: true, want: byHand},
		"a query for a part":       {inOriginal: "query = SELECT goto FROM alias WHERE name = '%u'\n"},
		"a copy without its stamp": {isUnstamped: true, inOriginal: password, inCopy: byHand, want: password + byHand},
	} {
		t.Run(name, func(t *testing.T) {
			now := time.Now()
			write := func(path, text string) {
				now = now.Add(time.Second)
				if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
				if err := os.Chtimes(path, now, now); err != nil {
					t.Fatal(err)
				}
			}
			path := filepath.Join(t.TempDir(), "alias.cf")
			c := Duplicate{Pair: duplicate.Pair{Original: dict.Name{Type: "mysql", Map: path}, Path: path + CopySuffix}}
			write(path, original)
			created, _, err := c.Update()
			if err != nil {
				t.Fatal(err)
			}
			if test.isUnstamped {
				_, created.Text, _ = strings.Cut(created.Text, "\n")
			}
			write(c.Path, created.Text+test.inCopy)
			if c.isOutdated() {
				t.Error("a new copy is outdated")
			}

			write(path, original+test.inOriginal)
			if c.isOutdated() == test.isQuiet {
				t.Errorf("outdated: %t", test.isQuiet)
			}
			updated, _, err := c.Update()
			if (err != nil) != (test.want == "") {
				t.Fatalf("%v\n%s", err, updated.Text)
			}
			if err != nil {
				return
			}
			got, err := updated.openTable()
			if err != nil {
				t.Fatal(err)
			}
			for line := range strings.Lines(test.want) {
				name, want, _ := strings.Cut(strings.TrimSpace(line), " = ")
				if got.File.Get(name) != want {
					t.Errorf("%s is %q, want %q", name, got.File.Get(name), want)
				}
			}
			write(c.Path, updated.Text)
			if again, _, err := c.Update(); err != nil || again.Text != "" || c.isOutdated() {
				t.Errorf("the update has not ended the difference: %v", err)
			}
		})
	}
}
