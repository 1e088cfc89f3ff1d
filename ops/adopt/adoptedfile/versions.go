package adoptedfile

// This file stores the entries of a version in the agent's data directory, under their digest, as in adopted-virtual@DIGEST. The agent has
// no permission to read a file with passwords, so "postraft adopt" and "postraft merge" store versions too, as root.
//
// Invariant: a version is used only if its entries have the wanted digest. A file that an interrupted run or another release has left
// behind is therefore harmless.

import (
	"bufio"
	"io/fs"
	"iter"
	"os"
	"strings"
	"syscall"

	"postraft/dict/base/safefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/host/fsutil"
)

// Base returns the version of a file that was merged last, or nil if it is unknown.
func (s Store) Base(o Original) *packed.Table {
	return s.version(o.Table, o.Digest)
}

// OldText returns filemerge.Input.OldText for a file. It is nil if there is none, or if it is unknown.
func (s Store) OldText(o Original) *packed.Table {
	if !o.hasOldText() {
		return nil
	}
	return s.version(o.Table, o.TextDigest)
}

// hasDigest reports whether entries, which may be nil, have a digest.
func hasDigest(entries *packed.Table, digest string) bool {
	return entries != nil && entries.Digest().String() == digest
}

// versionName returns the name of a version's file. No table has "@" in its name.
func versionName(table, digest string) string {
	return versionPrefix + table + "@" + digest
}

// SaveVersion stores a version of the entries of a table's original file.
func (s Store) SaveVersion(table string, entries iter.Seq2[[]byte, []byte]) error {
	return s.writeVersion(versionName(table, packed.DigestOf(entries).String()), entries)
}

// keepVersion is SaveVersion for entries that may be nil, or that the store may already have.
func (s Store) keepVersion(table string, entries *packed.Table) error {
	if entries == nil || s.hasVersion(table, entries.Digest().String()) {
		return nil
	}
	return s.writeVersion(versionName(table, entries.Digest().String()), entries.All())
}

func (s Store) writeVersion(name string, entries iter.Seq2[[]byte, []byte]) error {
	return s.writeForAgent(name, func(file *os.File) error {
		buffered := bufio.NewWriter(file)
		if err := fsm.WriteChanges(buffered, fsm.Additions(entries)); err != nil {
			return err
		}
		return buffered.Flush()
	})
}

// writeForAgent replaces a file of the store. The file belongs to the agent's user, even if root calls this.
func (s Store) writeForAgent(name string, write func(*os.File) error) error {
	dir, err := os.Stat(string(s))
	if err != nil {
		return err
	}
	options := safefile.Options{IfExists: safefile.Overwrite, TempName: name + ".tmp"} // A leftover counts as an obsolete version.
	if os.Geteuid() == 0 {
		owner := dir.Sys().(*syscall.Stat_t)
		options.Owner = &safefile.Owner{UID: int(owner.Uid), GID: int(owner.Gid)}
	}
	return safefile.WriteFunc(s.path(name), options, write)
}

// version returns the entries with the given digest, or nil if the store lacks them. A stored base may also have a name without a digest.
func (s Store) version(table, digest string) *packed.Table {
	if digest == "" {
		return nil
	}
	for _, name := range []string{versionName(table, digest), versionPrefix + table} {
		entries, err := s.readEntries(name)
		if err == nil && hasDigest(entries, digest) {
			return entries
		}
	}
	return nil
}

func (s Store) readEntries(name string) (*packed.Table, error) {
	if s == "" {
		return nil, fs.ErrNotExist
	}
	file, err := os.Open(s.path(name))
	if err != nil {
		return nil, err
	}
	defer file.Close()
	var entries packed.Builder
	err = fsm.ReadChanges(bufio.NewReader(file), func(change fsm.Change) error {
		entries.Add(change.Key, change.New)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return entries.Table()
}

func (s Store) hasVersion(table, digest string) bool {
	_, err := os.Stat(s.path(versionName(table, digest)))
	return err == nil
}

// deleteObsoleteVersions deletes all versions of some files that no merge needs any more. The list that refers to them must be on disk.
func (s Store) deleteObsoleteVersions(originals ...Original) error {
	byTable := map[string]Original{}
	for _, o := range originals {
		byTable[o.Table] = o
	}
	files, err := os.ReadDir(string(s))
	if err != nil {
		return err
	}
	for _, file := range files {
		name, isVersion := strings.CutPrefix(file.Name(), versionPrefix)
		table, digest, hasDigest := strings.Cut(name, "@")
		o, isWanted := byTable[table]
		if !isVersion || !isWanted {
			continue
		}
		isNeeded := hasDigest && o.needsVersion(digest)
		mayBeOnlyBase := !hasDigest && !s.hasVersion(o.Table, o.Digest)
		if isNeeded || mayBeOnlyBase {
			continue
		}
		if err := fsutil.Remove(s.path(file.Name())); err != nil {
			return err
		}
	}
	return nil
}
