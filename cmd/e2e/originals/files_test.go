package originals

// This file has the original files of one table on one relay. Each method changes the disk as an operator's command would, and keeps a copy
// of the entries in memory, so that no check has to parse the files.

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
	privateMode fs.FileMode = 0o600 // An agent that is not root cannot read such a file.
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
	hasRules  bool

	// These formats take a number.
	keyFormat   string
	valueFormat string

	separator string // between the key and the value of a line
}

// kindNamed returns a kind of table. The plain kinds have addresses on both sides.
func kindNamed(name string) kind {
	k := kind{
		name:        name,
		tableType:   "hash",
		parameter:   "virtual_alias_maps",
		builder:     "postmap",
		suffix:      ".db",
		mode:        publicMode,
		keyFormat:   "key%d@alias.test",
		valueFormat: "value%d@away.test",
		separator:   " ",
	}
	switch name {
	case "hash":
	case "hidden":
		k.isHidden = true
	case "lmdb":
		k.tableType = "lmdb"
		k.suffix = ".lmdb"
	case "aliases":
		k.parameter = "alias_maps"
		k.builder = "postalias"
		k.keyFormat = "key%d"
		k.separator = ": "
	case "transport":
		k.parameter = "transport_maps"
		k.keyFormat = "key%d.test"
		k.valueFormat = "smtp:[value%d.test]"
	case "passwords":
		k.parameter = "smtp_sasl_password_maps"
		k.mode = privateMode
		k.keyFormat = "key%d.test"
		k.valueFormat = "user:secret%03d" // A new password keeps the size of the file.
	case "texthash":
		k.tableType = name
		k.builder = ""
		k.suffix = ""
	case "cidr", "pcre":
		k.tableType = name
		k.builder = ""
		k.suffix = ""
		k.hasRules = true
		k.parameter = "smtpd_client_restrictions"
		k.keyFormat = map[string]string{"cidr": "192.0.2.%d", "pcre": "/^host%d$/"}[name]
		k.valueFormat = "REJECT reason%d"
	default:
		panic("unknown kind of table: " + name)
	}
	return k
}

func (k kind) key(number int) string {
	return fmt.Sprintf(k.keyFormat, number)
}

func (k kind) value(number int) string {
	return fmt.Sprintf(k.valueFormat, number)
}

// numbered returns the entries with the numbers from 1 to count.
func (k kind) numbered(count int) entries {
	content := entries{}
	for number := 1; number <= count; number++ {
		content[k.key(number)] = k.value(number)
	}
	return content
}

// entries maps the keys of a table to their values. Those of a missing file are nil.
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

// without returns a copy that lacks the given keys.
func (e entries) without(keys ...string) entries {
	changed := maps.Clone(e)
	for _, key := range keys {
		delete(changed, key)
	}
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
	t     *testing.T
	relay *relay
	table string // the name of the raft table
	path  string // of the text

	text     entries
	database entries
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

// version returns the entries that plain Postfix would find.
func (f *files) version() entries {
	if f.builder == "" {
		return f.text
	}
	return f.database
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

func (f *files) chmod(mode fs.FileMode) {
	for _, path := range f.paths() {
		kit.Must(f.t, os.Chmod(path, mode))
	}
}

// backdate gives a file a modification time in the past. Postfix waits for a text that has just been written.
func (f *files) backdate(path string, age time.Duration) {
	past := time.Now().Add(-age)
	kit.Must(f.t, os.Chtimes(path, past, past))
}

const fileComment = "# This file is managed by the postmaster.\n"

func (f *files) line(key, value string) string {
	return key + f.separator + value + "\n"
}

func (f *files) format(content entries) string {
	text := fileComment + "\n" // Without the empty line, this would be a note of the first entry.
	for _, key := range content.sortedKeys() {
		text += f.line(key, content[key])
	}
	return text
}

// writeText does not run postmap.
func (f *files) writeText(content entries) {
	f.replaceText(f.format(content))
	f.text = content
}

// replaceText keeps the mode of an existing text, as an editor does.
func (f *files) replaceText(text string) {
	temporary := f.path + ".new"
	kit.Must(f.t, os.WriteFile(temporary, []byte(text), privateMode))
	kit.Must(f.t, os.Chmod(temporary, f.modeOf(f.path)))
	f.backdate(temporary, time.Minute)
	kit.Must(f.t, os.Rename(temporary, f.path))
}

func (f *files) removeText() {
	kit.Must(f.t, os.Remove(f.path))
	f.text = nil
}

func (f *files) removeDatabase() {
	kit.Must(f.t, os.Remove(f.databasePath()))
	f.database = nil
}

// run runs one of Postfix's commands, which must not fail. Exit code 1 also means that a lookup has found nothing.
func (f *files) run(stdin, command string, args ...string) string {
	f.t.Helper()
	output, code := kit.Command(f.t, stdin, kit.PostfixCommand(command), slices.Concat([]string{"-c", f.relay.Path("tables")}, args)...)
	if code > 1 || strings.Contains(output, "fatal:") {
		f.t.Fatalf("%s %s: exit code %d\n%s", command, strings.Join(args, " "), code, output)
	}
	return output
}

// build runs postmap or postalias on the text, if the table has a database.
func (f *files) build() {
	if f.builder != "" {
		f.run("", f.builder, f.name())
		f.database = f.text
	}
}

// edit writes the text, and builds its database.
func (f *files) edit(content entries) {
	f.writeText(content)
	f.build()
}

// insert adds an entry to the database only.
func (f *files) insert(key, value string) {
	f.run(f.line(key, value), f.builder, "-i", f.name())
	f.database = f.database.with(key, value)
}

// overwrite changes an entry in the database only.
func (f *files) overwrite(key, value string) {
	f.run(f.line(key, value), f.builder, "-i", "-r", f.name())
	f.database = f.database.with(key, value)
}

// remove deletes an entry from the database only.
func (f *files) remove(key string) {
	f.run("", f.builder, "-d", key, f.name())
	f.database = f.database.without(key)
}

// copyDatabase replaces the database by one that was built elsewhere and has the given modification time. It leaves the text alone.
func (f *files) copyDatabase(content entries, modified time.Time) {
	elsewhere := filepath.Join(filepath.Dir(f.path), f.table+".in")
	kit.Must(f.t, os.WriteFile(elsewhere, []byte(f.format(content)), f.mode))
	f.run("", f.builder, f.tableType+":"+elsewhere)
	kit.Must(f.t, os.Chmod(elsewhere+f.suffix, f.mode))
	kit.Must(f.t, os.Chtimes(elsewhere+f.suffix, modified, modified))
	kit.Must(f.t, os.Rename(elsewhere+f.suffix, f.databasePath()))
	f.database = content
}

// restoreBackup puts earlier files into place with an old modification time, as tar(1) does.
func (f *files) restoreBackup(content entries) {
	const age = 7 * 24 * time.Hour
	f.writeText(content)
	f.backdate(f.path, age)
	if f.builder != "" {
		f.copyDatabase(content, time.Now().Add(-age))
	}
}

// lookUp returns what Postfix finds for the given keys.
func (f *files) lookUp(keys []string) entries {
	f.t.Helper()
	if f.builder == "" {
		f.backdate(f.path, time.Minute)
	}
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
