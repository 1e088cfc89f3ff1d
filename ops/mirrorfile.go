package ops

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/proxy"
)

// sameFile reports whether a file has not changed between two calls of os.Stat. Nil means that there was none.
func sameFile(a, b fs.FileInfo) bool {
	if a == nil || b == nil {
		return a == nil && b == nil
	}
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

// mirrorFiles are the text file and the database of a Mirror. An entry is nil if the file does not exist or is not needed.
type mirrorFiles struct{ text, database fs.FileInfo }

func (f mirrorFiles) equal(other mirrorFiles) bool {
	return sameFile(f.text, other.text) && sameFile(f.database, other.database)
}

// files returns the files whose text file is at path.
func (m *Mirror) files(path string) (f mirrorFiles) {
	f.text, _ = os.Stat(path)
	if suffix := dict.DatabaseSuffix(m.databaseType); suffix != "" {
		f.database, _ = os.Stat(path + suffix)
	}
	return f
}

// writeTimeout limits one run of a Mirror.
const writeTimeout = 10 * time.Minute

// write writes the text file and the database from the current table. It returns their state as of before the rename, so that
// Run notices if somebody changes them at once.
func (m *Mirror) write(ctx context.Context, info fsm.TableInfo) (written mirrorFiles, err error) {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	path := m.Target.Map
	if err := CheckWritable(filepath.Dir(path)); err != nil {
		return written, err
	}
	if m.databaseType, err = proxy.Commands(m.ConfigDir).DatabaseType(ctx, m.Target); err != nil {
		return written, fmt.Errorf("ask Postfix for the type of the database: %w", err)
	}
	if err := CheckMirror(dict.Name{Type: m.databaseType, Map: path}); err != nil {
		return written, err
	}
	mode, uid, gid := fs.FileMode(0o644), -1, -1
	if old := m.files(path); old != (mirrorFiles{}) {
		info := cmp.Or(old.text, old.database)
		mode = info.Mode().Perm()
		if stat, ok := info.Sys().(*syscall.Stat_t); ok {
			uid, gid = int(stat.Uid), int(stat.Gid)
		}
	}
	dir := filepath.Join(filepath.Dir(path), "."+filepath.Base(path)+".postraft") // an interrupted run may have left it
	if err := errors.Join(os.RemoveAll(dir), os.Mkdir(dir, 0o700)); err != nil {
		return written, err
	}
	defer os.RemoveAll(dir)
	temp := filepath.Join(dir, filepath.Base(path))
	format := dict.SourceOptions{Verbatim: true, NoUTF8: info.Settings.NoUTF8, Aliases: m.writesAliases()}
	entries, err := m.writeText(ctx, temp, dict.IsPattern(info.Type), format)
	if err != nil {
		return written, fmt.Errorf("write the text: %w", err)
	}
	suffixes := []string{""}
	if suffix := dict.DatabaseSuffix(m.databaseType); suffix != "" {
		if err := m.makeDatabase(ctx, m.databaseType+":"+temp, entries, format); err != nil {
			return written, err
		}
		suffixes = []string{suffix, ""} // the database first: Postfix warns of one that is older than its text file
	}
	for _, suffix := range suffixes {
		os.Chown(temp+suffix, uid, gid) // only root can
		if err := errors.Join(os.Chmod(temp+suffix, mode), syncFile(temp+suffix)); err != nil {
			return written, err
		}
	}
	written = m.files(temp)
	for _, suffix := range suffixes {
		if err := os.Rename(temp+suffix, path+suffix); err != nil {
			return written, err
		}
	}
	m.Logger.Info("mirror written", "table", m.Table, "target", m.Target.String(), "entries", info.Entries, "version", info.Version)
	return written, syncFile(filepath.Dir(path))
}

// writesAliases reports whether the text must be an alias file. newaliases(1) would lose all entries of another text.
func (m *Mirror) writesAliases() bool {
	if m.Aliases || dict.DatabaseSuffix(m.Target.Type) == "" {
		return m.Aliases
	}
	f, err := os.OpenFile(m.Target.Map, os.O_RDONLY|syscall.O_NONBLOCK, 0) // O_NONBLOCK: opening a FIFO would block
	if err != nil {
		return false
	}
	defer f.Close()
	return dict.IsAliasText(f)
}

// writeText writes the table as source text for postmap(1), or the rules of a pattern table. It returns the number of entries
// in the text.
func (m *Mirror) writeText(ctx context.Context, path string, isPattern bool, format dict.SourceOptions) (written int, err error) {
	f, err := os.Create(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	out := bufio.NewWriterSize(f, 64<<10)
	w := dict.NewSourceWriter(out)
	w.Options = format
	if err := m.Node.Entries(ctx, m.Table, nil, func(key, value []byte) error {
		if format.Aliases && dict.IsAliasMarker(key) { // postalias adds its own
			return nil
		}
		written++
		if !isPattern {
			return w.Entry(key, value)
		}
		out.Write(value)
		return out.WriteByte('\n') // a bufio.Writer returns its first error again
	}); err != nil {
		return 0, err
	}
	if w.Directives > 0 {
		m.Logger.Warn("entries that postmap(1) cannot read are left out of a mirror", "table", m.Table,
			"target", m.Target.String(), "entries", w.Directives)
	}
	return written - w.Directives, out.Flush()
}

// makeDatabase runs postmap(1), and then reads the database back to count the entries. With lmdb and a full disk, postmap makes
// a database that lacks entries and reports no error. cdb cannot be listed, but there postmap reports the error.
func (m *Mirror) makeDatabase(ctx context.Context, table string, entries int, format dict.SourceOptions) error {
	program := cmp.Or(m.Postmap, "postmap")
	if format.Aliases {
		program = "postalias"
	}
	if err := m.run(ctx, program, io.Discard, table); err != nil || m.databaseType == "cdb" {
		return err
	}
	var lines lineCount
	var aliases bytes.Buffer
	out := io.Writer(&lines)
	if format.Aliases {
		out = &aliases
	}
	if err := m.run(ctx, program, out, "-s", table); err != nil {
		return fmt.Errorf("read the database back: %w", err)
	}
	for line := range bytes.Lines(aliases.Bytes()) {
		if name, _, _ := bytes.Cut(line, []byte(":\t")); !dict.IsAliasMarker(name) {
			lines++
		}
	}
	if int(lines) != entries {
		cause := "is the disk full?"
		if format.NoUTF8 {
			cause = "does main.cf lack smtputf8_enable = no, or " + cause
		}
		return fmt.Errorf("the database that %s made has %d entries, not %d: %s", filepath.Base(program), lines, entries, cause)
	}
	return nil
}

// run runs a program of Postfix with its standard output going to out.
func (m *Mirror) run(ctx context.Context, program string, out io.Writer, args ...string) error {
	said, err := proxy.RunPostfix(ctx, m.ConfigDir, program, nil, out, args...)
	if err != nil {
		said = strings.TrimSpace(said)
		return fmt.Errorf("%s %s: %w: %s", filepath.Base(program), m.Target.Type, err, said[strings.LastIndexByte(said, '\n')+1:])
	}
	return nil
}

// A lineCount is an io.Writer that counts lines.
type lineCount int

func (n *lineCount) Write(b []byte) (int, error) {
	*n += lineCount(bytes.Count(b, []byte{'\n'}))
	return len(b), nil
}

func syncFile(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	return f.Sync()
}
