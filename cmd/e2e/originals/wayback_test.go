package originals

// These tests let Postfix read the original files again, whatever has become of them since the migration. "adopt --leave" does that for a
// whole relay, and "adopt --watch" for single tables. The rules are:
//
//  1. Postfix then finds every entry of the raft table, also after the next postmap. It finds no other key, unless the file has an edit of
//     that key which was never merged.
//  2. The text keeps its comments and its unmerged lines, and no file gains a reader.
//  3. The raft table does not change.

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// A mishap is what has happened to the files of a table whose raft table has gained entry 5, changed entry 1 and lost entry 2.
type mishap struct {
	kind   string
	happen func(*files) // may be nil
}

// harmlessMishaps returns those that leave no unmerged line.
func harmlessMishaps() []mishap {
	return []mishap{
		{kind: "hash"},
		{kind: "lmdb"},
		{kind: "aliases"},
		{kind: "texthash"},
		{kind: "cidr"},
		{kind: "passwords"},
		{kind: "hidden"},
		{kind: "hash", happen: (*files).removeText},
		{kind: "lmdb", happen: (*files).removeDatabase},
		{kind: "passwords", happen: removeBothFiles},
	}
}

func removeBothFiles(f *files) {
	f.removeText()
	f.removeDatabase()
}

// newRelayAfter returns a migrated relay with one table for each mishap.
func newRelayAfter(t *testing.T, mishaps []mishap) *relay {
	relays := newRelays(t, 1)
	r := relays[0]
	for _, m := range mishaps {
		k := kindNamed(m.kind)
		r.addTable(k, k.numbered(4))
	}
	migrate(relays)
	for i, f := range r.tables {
		f.put(f.key(5), f.value(5))
		f.put(f.key(1), f.value(11))
		f.delete(f.key(2))
		if mishaps[i].happen != nil {
			mishaps[i].happen(f)
		}
	}
	return r
}

// changedEntries returns the raft table that newRelayAfter leaves.
func (f *files) changedEntries() entries {
	return f.numbered(5).with(f.key(1), f.value(11)).without(f.key(2))
}

// TestLeave ensures that "adopt --leave" obeys the rules, and removes nothing that another Postfix instance needs.
func TestLeave(t *testing.T) {
	t.Parallel()
	r := newRelayAfter(t, append(harmlessMishaps(), []mishap{
		{kind: "aliases", happen: func(f *files) { f.writeText(entries{}) }},
		{kind: "hash", happen: func(f *files) { f.writeText(f.text.with(f.key(6), f.value(6)).with(f.key(3), f.value(13))) }},
		{kind: "hash", happen: func(f *files) { f.copyDatabase(f.numbered(1), time.Now()) }},
		{kind: "passwords", happen: func(f *files) { f.edit(f.text.with(f.key(6), f.value(6))) }},
	}...))
	managed := r.tables[0]
	managed.replaceText("# Ansible managed\n" + managed.format(managed.text))
	copiedInstance := r.copyInstance()
	r.Adopt("--config-dir", copiedInstance)

	output := r.Adopt("--leave")
	clitest.Has(t, output, "another tool seems to write "+managed.path)
	for _, f := range r.tables {
		counts := regexp.QuoteMeta(f.path) + `.*1 rule added, 1 changed, 1 removed`
		if f.hasRules && !regexp.MustCompile(counts).MatchString(output) {
			t.Errorf("the way back miscounts the rules of %s:\n%s", f.path, output)
		}
		f.wantTable(f.changedEntries())
		f.wantNoNewReaders(f.mode)
		if err := f.checkReverted(f.numbered(4), f.changedEntries()); err != nil {
			t.Errorf("table %s: %v", f.table, err)
		}
	}
	r.checkMirrorsKept(copiedInstance)
}

// checkReverted checks rule 1 and the unmerged lines. base is the version that was merged last.
func (f *files) checkReverted(base, inRaft entries) error {
	text := kit.ReadText(f.t, f.path)
	for key, value := range f.text {
		isUnmerged := value != base[key] && value != inRaft[key]
		if isUnmerged && !strings.Contains(text, strings.TrimSpace(f.line(key, value))) {
			return fmt.Errorf("the way back has removed the unmerged line of %s:\n%s", key, text)
		}
	}

	keys := slices.Concat(base.sortedKeys(), inRaft.sortedKeys(), f.text.sortedKeys(), f.database.sortedKeys())
	if err := checkFound(f.lookUp(keys), inRaft, base, f.version()); err != nil {
		return fmt.Errorf("after the way back, %w", err)
	}
	if f.builder == "" {
		return nil
	}
	f.run("", f.builder, f.name())
	unmerged := entries{}
	maps.Copy(unmerged, f.database)
	maps.Copy(unmerged, f.text)
	if err := checkFound(f.lookUp(keys), inRaft, base, unmerged); err != nil {
		return fmt.Errorf("after the way back and %s, %w", f.builder, err)
	}
	return nil
}

// checkFound returns an error unless Postfix has found the raft table, and otherwise only what a file has that differs from the base.
func checkFound(found, inRaft, base, inFile entries) error {
	for _, key := range differingKeys(found, inRaft) {
		isUnmerged := inRaft[key] == "" && found[key] == inFile[key] && found[key] != base[key]
		if !isUnmerged {
			return fmt.Errorf("Postfix finds %q for %s, and the raft table has %q", found[key], key, inRaft[key])
		}
	}
	return nil
}

func (f *files) wantNoNewReaders(mode os.FileMode) {
	f.t.Helper()
	for _, path := range f.paths() {
		if got := f.modeOf(path); got&^mode != 0 {
			f.t.Errorf("%s has the mode %o instead of %o", path, got, mode)
		}
	}
}

// copyInstance makes a second Postfix instance from a copy of the configuration directory, and returns the new directory.
func (r *relay) copyInstance() string {
	dir := r.Path("etc-copy")
	kit.Must(r.t, os.CopyFS(dir, os.DirFS(r.Config())))
	for _, name := range []string{"q-copy", "q-copy/pid", "q-copy/private"} {
		r.Mkdir(name, "root", 0o755)
	}
	r.Mkdir("d-copy", "postfix", 0o700)

	// The copy needs its own queue_directory ("q") and data_directory ("d").
	copied := kit.ReadText(r.t, filepath.Join(dir, "main.cf"))
	for _, name := range []string{"q", "d"} {
		copied = strings.Replace(copied, r.Path(name)+"\n", r.Path(name+"-copy")+"\n", 1)
	}
	kit.WriteSettled(r.t, filepath.Join(dir, "main.cf"), copied)
	kit.WriteSettled(r.t, filepath.Join(dir, "master.cf"), kit.ReadText(r.t, filepath.Join(dir, "master.cf")))
	r.Write("main.cf", r.Read("main.cf")+"multi_instance_directories = "+dir+"\n")
	return dir
}

// checkMirrorsKept checks that each mirror of the Postfix instance in configDir still exists, and is still updated. A mirror is a local file
// that the agent keeps equal to a raft table.
func (r *relay) checkMirrorsKept(configDir string) {
	status, err := r.Agent.Status()
	kit.Must(r.t, err)
	configuration := kit.ReadText(r.t, filepath.Join(configDir, "main.cf")) + kit.ReadText(r.t, filepath.Join(configDir, "master.cf"))
	mirrorPattern := regexp.MustCompile(`\w+:(` + regexp.QuoteMeta(r.Agent.Path("data-mirrors")) + `/[\w@]+)(?m:[ ,]|$)`)
	mirrors := mirrorPattern.FindAllStringSubmatch(configuration, -1)
	if len(mirrors) == 0 {
		r.t.Fatalf("the copied instance has no mirror:\n%s", configuration)
	}
	for _, mirror := range mirrors {
		path := mirror[1]
		isUpdated := slices.ContainsFunc(status.Mirrors, func(m api.MirrorState) bool { return strings.HasSuffix(m.Target, ":"+path) })
		if _, err := os.Stat(path); err != nil || !isUpdated {
			r.t.Errorf("the revert has taken a mirror from the copied instance: %s (updated: %t, error: %v)", path, isUpdated, err)
		}
	}
}

// TestWatch ensures that a late "adopt --watch" obeys the rules, and that the agent then publishes the next edit of each file.
func TestWatch(t *testing.T) {
	t.Parallel()
	r := newRelayAfter(t, harmlessMishaps())
	var flags []string
	for _, f := range r.tables {
		flags = append(flags, "--watch", f.table)
	}

	t.Log("a line that would be lost stops the run")
	contradicted := r.tables[0]
	contradicted.writeText(contradicted.text.with(contradicted.key(3), contradicted.value(13)))
	if output, code := r.TryAdopt(flags...); code == 0 || !strings.Contains(output, contradicted.table) {
		t.Fatalf("adopt --watch exits %d:\n%s", code, output)
	}
	if text := kit.ReadText(t, contradicted.path); text != contradicted.format(contradicted.text) {
		t.Errorf("a refused run has changed the text to %q", text)
	}
	contradicted.writeText(contradicted.database)

	r.Adopt(flags...)
	for _, f := range r.tables {
		f.wantTable(f.changedEntries())
		f.wantNoNewReaders(f.mode | 0o040) // The ACL that lets the agent read a private file shows as the right of the group.
		if text := kit.ReadText(t, f.path); f.text != nil && strings.Count(text, fileComment) != 1 {
			t.Errorf("%s has lost or repeated its comment: %q", f.path, text)
		}
		if err := f.checkReverted(f.numbered(4), f.changedEntries()); err != nil {
			t.Errorf("table %s: %v", f.table, err)
		}
	}
	clitest.Has(t, r.Adopt(append(flags, "--json")...), `"changed": false`)

	indexed := slices.DeleteFunc(slices.Clone(r.tables), func(f *files) bool { return f.builder == "" })
	for _, f := range indexed {
		f.database = f.changedEntries()
		f.insert(f.key(6), f.value(6))
	}
	for _, f := range indexed {
		testkit.Eventually(t, "the import of "+f.table, func() error {
			if found := f.raftTable(); !maps.Equal(found, f.database) {
				return fmt.Errorf("the raft table has %v, want %v", found, f.database)
			}
			return nil
		})
	}
}
