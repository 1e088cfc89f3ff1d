package adoptedfile

// This file stores earlier versions of a migrated file, such as /etc/postfix/virtual, in the agent's data directory. A merge compares the
// file with them to find out what somebody has edited. There are two, each identified by the digest of its entries:
//
//   - The base (Original.Digest) has the entries that the raft table has received. At the migration, they come from virtual.db.
//   - The text base (Original.TextDigest) has the entries of the text file, as of the migration or the last merge.
//
// For example, somebody adds bob@ to the text and forgets postmap. After the migration, only the text base has bob@.
//
// The agent has no permission to read a file with passwords, so two processes share the work:
//
//  1. "postraft adopt", as root, saves each version as adopted-virtual@DIGEST, and then sends the digests to the agent.
//  2. The agent renames the base to adopted-virtual, where all releases look for it, and deletes the obsolete versions.
//
// Invariant: a version is used only if its entries have the wanted digest. A file that an interrupted run or another release has left
// behind is therefore harmless.

import (
	"bufio"
	"bytes"
	"errors"
	"io/fs"
	"iter"
	"os"
	"strings"
	"syscall"

	"postraft/dict/safefile"
	"postraft/fsm"
	"postraft/fsm/packed"
)

// versionName returns the name of a version's file. No table has "@" in its name.
func versionName(table, digest string) string {
	return basePrefix + table + "@" + digest
}

// SaveVersion stores a version of the entries of a table's original file. The file belongs to the agent's user, even if root calls this.
func (s Store) SaveVersion(table string, entries iter.Seq2[[]byte, []byte]) error {
	dir, err := os.Stat(string(s))
	if err != nil {
		return err
	}
	name := versionName(table, packed.DigestOf(entries).String())
	options := safefile.Options{IfExists: safefile.Overwrite, TempName: name + ".tmp"} // A leftover counts as an obsolete version.
	if os.Geteuid() == 0 {
		owner := dir.Sys().(*syscall.Stat_t)
		options.Owner = &safefile.Owner{UID: int(owner.Uid), GID: int(owner.Gid)}
	}
	return safefile.WriteFunc(s.path(name), options, func(file *os.File) error {
		buffered := bufio.NewWriter(file)
		if err := fsm.WriteChanges(buffered, fsm.Additions(entries)); err != nil {
			return err
		}
		return buffered.Flush()
	})
}

// version returns the entries with the given digest, or nil if the store lacks them.
func (s Store) version(table, digest string) *packed.Table {
	// The agent may rename the file from the first name to the second at any time, so the order matters.
	for _, name := range []string{versionName(table, digest), basePrefix + table} {
		entries, err := s.readEntries(name)
		if err == nil && entries.Digest().String() == digest {
			return entries
		}
	}
	return nil
}

func (s Store) readEntries(name string) (*packed.Table, error) {
	data, err := s.read(name)
	if err != nil {
		return nil, err
	}
	entries := new(packed.Table).Edit()
	err = fsm.ReadChanges(bytes.NewReader(data), func(change fsm.Change) error {
		entries.Put(change.Key, change.New)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return entries.Table(), nil
}

func (s Store) hasVersion(table, digest string) bool {
	_, err := os.Stat(s.path(versionName(table, digest)))
	return err == nil
}

// promoteVersion makes a saved version the base of its table.
func (s Store) promoteVersion(table, digest string) error {
	return os.Rename(s.path(versionName(table, digest)), s.path(basePrefix+table))
}

// DeleteObsoleteVersions deletes all versions of a file except its base and its text base.
func (s Store) DeleteObsoleteVersions(o Original) error {
	files, err := os.ReadDir(string(s))
	if err != nil {
		return err
	}
	for _, file := range files {
		digest, isVersion := strings.CutPrefix(file.Name(), versionName(o.Table, ""))
		if !isVersion || digest == o.Digest || digest == o.TextDigest {
			continue
		}
		if err := os.Remove(s.path(file.Name())); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	return nil
}
