package adoptedfile

// This file stores the merge base, the previous version of a text, and its last effective entries in the agent's data directory, each under
// its digest. The agent has no permission to read a file with passwords, so two processes share the work:
//
//  1. "postraft adopt", as root, saves each version as adopted-virtual@DIGEST, and then sends the digests to the agent.
//  2. The agent renames the merge base to adopted-virtual, where all releases look for it, and deletes the obsolete versions.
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

// MergeState returns the versions of a file that the store has.
func (s Store) MergeState(o Original) MergeState {
	saved := MergeState{Base: s.version(o.Table, o.Digest), IsPartlyMerged: o.IsPartlyMerged}
	saved.PreviousFile = saved.Base
	if o.HasDormantEdits() {
		saved.PreviousFile = s.version(o.Table, o.TextDigest)
	}
	return saved
}

// LastEffective returns the entries that Postfix would have found in a file at the agent's last merge, or else at the migration. It returns
// nil if they are unknown.
func (s Store) LastEffective(o Original) *packed.Table {
	return s.version(o.Table, o.LastMerge.Digest)
}

// MergeInput returns what Decide must know about a file that has the given text. The caller adds the table.
func (o Original) MergeInput(saved MergeState, text *packed.Table) MergeInput {
	isUnchanged := hasDigest(text, o.TextDigest)
	if hasDigest(text, o.Digest) {
		saved.Base = text
	}
	if isUnchanged {
		saved.PreviousFile = text
	} else if saved.PreviousFile == nil && o.HasDormantEdits() {
		// The previous version is lost, so an edit cannot be told from the dormant edit. Both then wait for a repair.
		saved.PreviousFile = text
		saved.IsPartlyMerged = true
	}
	return MergeInput{MergeState: saved, File: text, IsRecreated: o.WasRemoved && !isUnchanged, IsRebuilt: o.WasRebuilt}
}

// Describe returns a file with the digests of the versions that are not nil.
func (saved MergeState) Describe(file api.AdoptedFile) api.AdoptedFile {
	if saved.Base != nil {
		file.Digest = saved.Base.Digest().String()
	}
	if saved.PreviousFile != nil {
		file.TextDigest = saved.PreviousFile.Digest().String()
	}
	file.IsPartlyMerged = saved.IsPartlyMerged
	return file
}

// hasDigest reports whether entries, which may be nil, have a digest.
func hasDigest(entries *packed.Table, digest string) bool {
	return entries != nil && entries.Digest().String() == digest
}

// Save stores the versions that are not nil.
func (s Store) Save(table string, saved MergeState) error {
	return s.saveVersions(table, saved.Base, saved.PreviousFile)
}

// replaceVersions is Save for the agent, and writes nothing if the store has the versions. It deletes only the version that it replaces,
// because "postraft adopt" may just have saved others.
func (s Store) replaceVersions(previous Original, next MergeState) error {
	isSame := next.Describe(previous.AdoptedFile) == previous.AdoptedFile
	hasOnlyDigest := previous.HasDormantEdits() && !s.hasVersion(previous.Table, previous.TextDigest)
	if isSame && !hasOnlyDigest {
		return nil
	}
	if err := s.Save(previous.Table, next); err != nil {
		return err
	}
	isStillNeeded := hasDigest(next.PreviousFile, previous.TextDigest) || hasDigest(next.Base, previous.TextDigest) ||
		previous.TextDigest == previous.LastMerge.Digest
	if !isStillNeeded {
		os.Remove(s.path(versionName(previous.Table, previous.TextDigest))) // DeleteObsoleteVersions deletes any leftover.
	}
	return nil
}

// versionName returns the name of a version's file. No table has "@" in its name.
func versionName(table, digest string) string {
	return versionPrefix + table + "@" + digest
}

// SaveVersion stores a version of the entries of a table's original file.
func (s Store) SaveVersion(table string, entries iter.Seq2[[]byte, []byte]) error {
	return s.writeForAgent(versionName(table, packed.DigestOf(entries).String()), func(file *os.File) error {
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

func (s Store) hasBase(table string) bool {
	_, err := os.Stat(s.path(versionPrefix + table))
	return err == nil
}

// recoverBase saves the merge base of a file if nobody has done so, and the table or the file still has its entries.
func (s Store) recoverBase(o Original, table *fsm.Table, read func(api.AdoptedFile) (*packed.Table, error)) error {
	if s.hasVersion(o.Table, o.Digest) {
		return nil
	}
	entries := table.Permanent()
	if !hasDigest(entries, o.Digest) {
		entries, _ = read(o.AdoptedFile) // After an error, the merge base remains unknown.
	}
	if !hasDigest(entries, o.Digest) {
		return nil
	}
	return s.SaveVersion(o.Table, entries.All())
}

// renameToBase gives the merge base of a file its usual name, if the store has it under its digest.
func (s Store) renameToBase(o Original) error {
	if !s.hasVersion(o.Table, o.Digest) {
		return nil
	}
	// The previous merge base, which the rename overwrites, may be the only copy of the last effective entries.
	effectiveDigest := o.LastMerge.Digest
	if effectiveDigest != o.Digest && !s.hasVersion(o.Table, effectiveDigest) {
		if effective := s.version(o.Table, effectiveDigest); effective != nil {
			if err := s.SaveVersion(o.Table, effective.All()); err != nil {
				return err
			}
		}
	}
	return os.Rename(s.path(versionName(o.Table, o.Digest)), s.path(versionPrefix+o.Table))
}

// saveVersions stores each of some versions once.
func (s Store) saveVersions(table string, versions ...*packed.Table) error {
	isSaved := map[packed.Digest]bool{}
	for _, entries := range versions {
		if entries == nil || isSaved[entries.Digest()] {
			continue
		}
		if err := s.SaveVersion(table, entries.All()); err != nil {
			return err
		}
		isSaved[entries.Digest()] = true
	}
	return nil
}

// deleteReplacedVersions deletes the versions that a file needed before a merge, and no longer needs. It leaves all others, because
// "postraft adopt" may just have saved them.
func (s Store) deleteReplacedVersions(before, after Original) {
	for _, digest := range before.versionDigests() {
		if !slices.Contains(after.versionDigests(), digest) {
			os.Remove(s.path(versionName(before.Table, digest))) // DeleteObsoleteVersions deletes any leftover.
		}
	}
}

// DeleteObsoleteVersions deletes all versions of a file that no merge needs any more.
func (s Store) DeleteObsoleteVersions(o Original) error {
	files, err := os.ReadDir(string(s))
	if err != nil {
		return err
	}
	for _, file := range files {
		digest, isVersion := strings.CutPrefix(file.Name(), versionName(o.Table, ""))
		if !isVersion || slices.Contains(o.versionDigests(), digest) {
			continue
		}
		if err := fsutil.Remove(s.path(file.Name())); err != nil {
			return err
		}
	}
	return nil
}
