package adoptedfile

// This file stores the imported and the seen version of a text in the agent's data directory. The digest of its entries identifies each.
// The agent has no permission to read a file with passwords, so two processes share the work:
//
//  1. "postraft adopt", as root, saves each version as adopted-virtual@DIGEST, and then sends the digests to the agent.
//  2. The agent renames the imported version to adopted-virtual, where all releases look for it, and deletes the obsolete versions.
//
// Invariant: a version is used only if its entries have the wanted digest. A file that an interrupted run or another release has left
// behind is therefore harmless.

import (
	"bufio"
	"bytes"
	"iter"
	"os"
	"slices"
	"strings"
	"syscall"

	"postraft/dict/base/safefile"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/host/fsutil"
)

// Saved returns the versions of a file that the store has.
func (s Store) Saved(o Original) Saved {
	saved := Saved{Imported: s.version(o.Table, o.Digest), IsPartlyMerged: o.IsPartlyMerged}
	saved.Seen = saved.Imported
	if o.HasOldDifference() {
		saved.Seen = s.version(o.Table, o.TextDigest)
	}
	return saved
}

// Facts returns what Decide must know about a file that has the given text. The caller adds the table.
func (o Original) Facts(saved Saved, text *packed.Table) Facts {
	isUnchanged := hasDigest(text, o.TextDigest)
	if hasDigest(text, o.Digest) {
		saved.Imported = text
	}
	if isUnchanged {
		saved.Seen = text
	} else if saved.Seen == nil && o.HasOldDifference() {
		// The seen version is lost, so an edit cannot be told from the old difference. Both then wait for a repair.
		saved.Seen = text
		saved.IsPartlyMerged = true
	}
	return Facts{Saved: saved, Text: text, IsRecreated: o.WasRemoved && !isUnchanged, IsRebuilt: o.WasRebuilt}
}

// Describe returns a file with the digests of the versions that are not nil.
func (saved Saved) Describe(file api.AdoptedFile) api.AdoptedFile {
	if saved.Imported != nil {
		file.Digest = saved.Imported.Digest().String()
	}
	if saved.Seen != nil {
		file.TextDigest = saved.Seen.Digest().String()
	}
	file.IsPartlyMerged = saved.IsPartlyMerged
	return file
}

// hasDigest reports whether entries, which may be nil, have a digest.
func hasDigest(entries *packed.Table, digest string) bool {
	return entries != nil && entries.Digest().String() == digest
}

// Save stores the versions that are not nil.
func (s Store) Save(table string, saved Saved) error {
	for _, entries := range slices.Compact([]*packed.Table{saved.Imported, saved.Seen}) {
		if entries == nil {
			continue
		}
		if err := s.SaveVersion(table, entries.All()); err != nil {
			return err
		}
	}
	return nil
}

// replaceVersions is Save for the agent. It deletes only the previous seen version, because "postraft adopt" may just have saved others.
func (s Store) replaceVersions(previous Original, next Saved) error {
	if err := s.Save(previous.Table, next); err != nil {
		return err
	}
	if !hasDigest(next.Seen, previous.TextDigest) && !hasDigest(next.Imported, previous.TextDigest) {
		os.Remove(s.path(versionName(previous.Table, previous.TextDigest))) // DeleteObsoleteVersions deletes any leftover.
	}
	return nil
}

// versionName returns the name of a version's file. No table has "@" in its name.
func versionName(table, digest string) string {
	return versionPrefix + table + "@" + digest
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
	for _, name := range []string{versionName(table, digest), versionPrefix + table} {
		entries, err := s.readEntries(name)
		if err == nil && hasDigest(entries, digest) {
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

func (s Store) hasImported(table string) bool {
	_, err := os.Stat(s.path(versionPrefix + table))
	return err == nil
}

// renameToImported gives a saved version the usual name of the imported one.
func (s Store) renameToImported(table, digest string) error {
	return os.Rename(s.path(versionName(table, digest)), s.path(versionPrefix+table))
}

// DeleteObsoleteVersions deletes all versions of a file except the imported and the seen one.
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
		if err := fsutil.Remove(s.path(file.Name())); err != nil {
			return err
		}
	}
	return nil
}
