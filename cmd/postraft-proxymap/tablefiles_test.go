package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/ops/source"
)

const otherUser = 4711

// A migratedDir has the record of a migration, the agent's settings, and the files of three tables. Two of those have a source.
type migratedDir struct {
	t   *testing.T
	dir string
}

func newMigratedDir(t *testing.T) migratedDir {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	m := migratedDir{t: t, dir: t.TempDir()}
	m.write(recordFile, fmt.Sprintf("agent \"/run\" \"/data\" %q %q\nmigrated\n", m.path("postraft.cf"), m.path("postraft-adopt.cf")))
	m.write("postraft.cf", "source = own=mysql:"+m.path("other.cf")+", run=command:"+m.path("other.cf")+source.CopySuffix+"\n")
	m.write("postraft-adopt.cf", "source =\n    a=mysql:"+m.path("a.cf")+source.CopySuffix+"\n"+
		"    { b = fallback:ldap:"+m.path("b b.cf")+" }\n")
	for _, name := range []string{"a.cf", "b b.cf", "other.cf"} {
		m.write(name, name)
	}
	return m
}

func (m migratedDir) path(name string) string {
	return filepath.Join(m.dir, name)
}

func (m migratedDir) write(name, text string) {
	os.Remove(m.path(name)) // A new inode shows the change, however coarse the clock is.
	kit.Must(m.t, os.WriteFile(m.path(name), []byte(text), 0o600))
}

// link replaces a.cf by a symbolic link to other.cf.
func (m migratedDir) link(owner int) {
	kit.Must(m.t, os.Remove(m.path("a.cf")))
	kit.Must(m.t, os.Symlink("other.cf", m.path("a.cf")))
	kit.Must(m.t, os.Lchown(m.path("a.cf"), owner, 0))
}

// TestTableFiles_Read ensures that the agent gets the files of its sources, and only if root alone has chosen them.
func TestTableFiles_Read(t *testing.T) {
	for name, test := range map[string]struct {
		change func(migratedDir)
		want   []string // the contents
	}{
		"as migrated":         {change: func(migratedDir) {}, want: []string{"a.cf", "b b.cf"}},
		"a missing table":     {change: func(m migratedDir) { os.Remove(m.path("a.cf")) }, want: []string{"b b.cf"}},
		"a link of root":      {change: func(m migratedDir) { m.link(0) }, want: []string{"other.cf", "b b.cf"}},
		"another user's link": {change: func(m migratedDir) { m.link(otherUser) }, want: []string{"b b.cf"}},

		"no record":               {change: func(m migratedDir) { os.Remove(m.path(recordFile)) }},
		"another user's record":   {change: func(m migratedDir) { os.Chown(m.path(recordFile), otherUser, 0) }},
		"another user's settings": {change: func(m migratedDir) { os.Chown(m.path("postraft-adopt.cf"), otherUser, 0) }},
		"a group's settings":      {change: func(m migratedDir) { os.Chmod(m.path("postraft-adopt.cf"), 0o660) }},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMigratedDir(t)
			test.change(m)
			files := openTableFiles(m.dir)
			defer files.close()
			var got []string
			for _, file := range files.read() {
				got = append(got, string(file.Text))
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

// TestTableFiles_AreOutdated ensures that the front end exits only if its successor would pass on something else.
func TestTableFiles_AreOutdated(t *testing.T) {
	for name, test := range map[string]struct {
		file, text string
		want       bool
	}{
		"a table":                  {file: "a.cf", text: "password = new", want: true},
		"a table that was missing": {file: "b b.cf", text: "password = new", want: true},
		"a table without a source": {file: "other.cf", text: "password = new"},
		"another source":           {file: "postraft.cf", text: "source = c=fallback:mysql:/c.cf", want: true},
		"another setting":          {file: "postraft.cf", text: "voters = 3"},
	} {
		t.Run(name, func(t *testing.T) {
			m := newMigratedDir(t)
			kit.Must(t, os.Remove(m.path("b b.cf")))
			files := openTableFiles(m.dir)
			defer files.close()
			m.write(test.file, test.text)
			if got := files.areOutdated(); got != test.want {
				t.Errorf("got %t", got)
			}
		})
	}
}
