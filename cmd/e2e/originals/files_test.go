package originals

// This file has the original files of one table on one relay. Each method changes the disk as an operator's command would, and keeps a copy
// of the entries in memory, so that the rules need not parse the files.
//
// Invariant: a file is written atomically, and gets a later time than all previous ones. The agent's periodic check therefore sees nothing
// that the test does not know, and no history depends on the resolution of file times.

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"postraft/cmd/internal/kit"
)

const (
	publicMode  fs.FileMode = 0o644
	privateMode fs.FileMode = 0o600 // The agent is not root, so it cannot read such a file.
)

// A kind is a type of table in a parameter of main.cf.
type kind struct {
	name      string
	tableType string
	parameter string
	builder   string // the command that builds its database; empty if Postfix reads the text
	suffix    string // of the database
	mode      fs.FileMode
	isHidden  bool // its directory is closed to the agent

	// These formats take a number.
	key   string
	value string

	separator string // between the key and the value of a line
}

// kinds returns the kinds of tables. The plain kinds have addresses on both sides.
func kinds() []kind {
	plain := kind{
		parameter: "virtual_alias_maps",
		builder:   "postmap",
		mode:      publicMode,
		key:       "key%d@alias.test",
		value:     "value%d@away.test",
		separator: " ",
	}
	hash := plain
	hash.name, hash.tableType, hash.suffix = "hash", "hash", ".db"

	lmdb := plain
	lmdb.name, lmdb.tableType, lmdb.suffix = "lmdb", "lmdb", ".lmdb"

	texthash := plain
	texthash.name, texthash.tableType, texthash.builder = "texthash", "texthash", ""

	aliases := hash
	aliases.name, aliases.parameter, aliases.builder = "aliases", "alias_maps", "postalias"
	aliases.key, aliases.separator = "key%d", ": "

	cidr := texthash
	cidr.name, cidr.tableType, cidr.parameter = "cidr", "cidr", "smtpd_client_restrictions"
	cidr.key, cidr.value = "192.0.2.%d", "REJECT reason%d"

	passwords := lmdb
	passwords.name, passwords.parameter, passwords.mode = "passwords", "smtp_sasl_password_maps", privateMode
	passwords.key, passwords.value = "key%d.test", "user:secret%03d" // A new password keeps the size of the file.

	hidden := hash
	hidden.name, hidden.isHidden = "hidden", true

	return []kind{hash, lmdb, aliases, texthash, cidr, passwords, hidden}
}

// entries maps the keys of a table to their values. nil stands for a missing file.
type entries map[string]string

func (e entries) sortedKeys() []string {
	return slices.Sorted(maps.Keys(e))
}

// with returns a copy that has the given entry.
func (e entries) with(key, value string) entries {
	changed := entries{}
	maps.Copy(changed, e)
	changed[key] = value
	return changed
}

// without returns a copy that lacks the given key.
func (e entries) without(key string) entries {
	changed := maps.Clone(e)
	delete(changed, key)
	return changed
}

// differingKeys returns the keys whose values differ between two versions, or that only one of them has.
func differingKeys(a, b entries) []string {
	both := entries{}
	maps.Copy(both, a)
	maps.Copy(both, b)
	return slices.DeleteFunc(both.sortedKeys(), func(key string) bool { return a[key] == b[key] })
}

// files are the text and the database of one table.
type files struct {
	kind
	t           *testing.T
	path        string // of the text
	toolsConfig string // a configuration directory for Postfix's commands
	clock       time.Time

	text     entries
	database entries
	renamed  entries // the text that was last renamed

	insertedKeys []string // those that were added only to the database
}

// name returns the table as main.cf names it.
func (f *files) name() string {
	return f.tableType + ":" + f.path
}

func (f *files) databasePath() string {
	return f.path + f.suffix
}

// paths returns the files that Postfix needs for this kind of table.
func (f *files) paths() []string {
	return slices.Compact([]string{f.path, f.databasePath()})
}

// touch gives a file the next time. All times are in the past, because Postfix waits for a file that has just been written.
func (f *files) touch(path string) {
	f.clock = f.clock.Add(time.Second)
	kit.Must(f.t, os.Chtimes(path, f.clock, f.clock))
}

// modeOf returns the mode of a file. A missing file would be created with the mode that the usual umask leaves.
func (f *files) modeOf(path string) fs.FileMode {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return publicMode
	}
	kit.Must(f.t, err)
	return info.Mode().Perm()
}

// isReadableByAgent reports whether every user can read the files.
func (f *files) isReadableByAgent() bool {
	return !f.isHidden && f.modeOf(f.path) == publicMode && f.modeOf(f.databasePath()) == publicMode
}

func (f *files) format(content entries) string {
	text := "# This file is managed by the postmaster.\n\n" // Without the empty line, this would be a note of the first entry.
	for _, key := range content.sortedKeys() {
		text += key + f.separator + content[key] + "\n"
	}
	return text
}

func (f *files) writeText(content entries) {
	f.replaceText(f.format(content))
	f.text = content
}

// replaceText keeps the mode of an existing text, as an editor does.
func (f *files) replaceText(text string) {
	temporary := f.path + ".new"
	kit.Must(f.t, os.WriteFile(temporary, []byte(text), privateMode))
	kit.Must(f.t, os.Chmod(temporary, f.modeOf(f.path)))
	f.touch(temporary)
	kit.Must(f.t, os.Rename(temporary, f.path))
}

// run runs one of Postfix's commands, which must not fail. Exit code 1 also means that a lookup has found nothing.
func (f *files) run(stdin, command string, args ...string) string {
	f.t.Helper()
	output, code := kit.Command(f.t, stdin, kit.PostfixCommand(command), slices.Concat([]string{"-c", f.toolsConfig}, args)...)
	if code > 1 || strings.Contains(output, "fatal:") {
		f.t.Fatalf("%s %s: exit code %d\n%s", command, strings.Join(args, " "), code, output)
	}
	return output
}

// build runs postmap or postalias on the text. A database keeps its real time, because the agent takes an older one for a backup.
func (f *files) build() {
	f.run("", f.builder, f.name())
	f.database = f.text
}

// insert adds an entry to the database only, as "postmap -i" does.
func (f *files) insert(key, value string) {
	f.run(key+f.separator+value+"\n", f.builder, "-i", f.name())
	f.database = f.database.with(key, value)
	f.insertedKeys = append(f.insertedKeys, key)
}

// copyDatabase replaces the database by one that was built elsewhere, and leaves the text alone.
func (f *files) copyDatabase(content entries) {
	elsewhere := filepath.Join(f.t.TempDir(), "table")
	kit.Must(f.t, os.WriteFile(elsewhere, []byte(f.format(content)), privateMode))
	f.run("", f.builder, f.tableType+":"+elsewhere)
	built, err := os.ReadFile(elsewhere + f.suffix)
	kit.Must(f.t, err)

	temporary := f.path + ".new"
	kit.Must(f.t, os.WriteFile(temporary, built, privateMode))
	kit.Must(f.t, os.Chmod(temporary, f.mode))
	kit.Must(f.t, os.Rename(temporary, f.databasePath()))
	f.database = content
}

// lookUp returns what Postfix finds for the given keys.
func (f *files) lookUp(keys []string) entries {
	f.t.Helper()
	found := entries{}
	for line := range strings.Lines(f.run(strings.Join(keys, "\n")+"\n", "postmap", "-q", "-", f.name())) {
		// Any other line is a warning, for example that the database is older than the text.
		if key, value, isEntry := strings.Cut(strings.TrimSpace(line), "\t"); isEntry {
			found[key] = value
		}
	}
	return found
}

func (f *files) String() string {
	return fmt.Sprintf("text %v, database %v", f.text, f.database)
}
