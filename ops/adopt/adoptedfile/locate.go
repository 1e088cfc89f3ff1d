package adoptedfile

// This file finds the file that plain Postfix would read for a table, and tells from its stamp whether it may have been edited.
//
// A text can have several indexed files beside it. After a move from hash to lmdb, postmap(1) writes virtual.lmdb, and virtual.db is
// abandoned. main.cf no longer says which one counts, so the newest does. A leftover from before the migration never counts.

import (
	"cmp"
	"errors"
	"time"

	"postraft/dict"
	"postraft/ops/host/fsutil"
	"postraft/ops/postfix/dbfile"
)

// A Layout says which files a table has.
type Layout int

// The layouts.
const (
	TextOnly       Layout = iota // Postfix reads the text itself, as for cidr:/etc/postfix/clients
	TextAndIndexed               // postmap builds an indexed file from the text, as for hash:/etc/postfix/virtual
	IndexedOnly                  // a program such as a control panel writes the indexed file, and there is no text
)

// Layout returns the layout that the table had at its migration.
func (o Original) Layout() Layout {
	switch {
	case o.Database != "":
		return IndexedOnly
	case o.IndexedAs != "":
		return TextAndIndexed
	default:
		return TextOnly
	}
}

// Files describes the present files of a table, without reading them.
type Files struct {
	TextStamp fsutil.Stamp // zero for IndexedOnly

	// These describe the file that Postfix would read, and that therefore has the present version.
	VersionPath  string
	VersionStamp fsutil.Stamp
	Indexed      dict.Name // its name for postmap; zero for TextOnly
}

// Locate finds the present files. Its error is fs.ErrNotExist if the text or the indexed file is missing.
func (o Original) Locate() (Files, error) {
	if o.Layout() == IndexedOnly {
		return o.newestIndexedFile()
	}
	text, err := fsutil.StampOf(o.Path)
	if err != nil {
		return Files{}, err
	}
	if o.Layout() == TextOnly {
		return Files{TextStamp: text, VersionPath: o.Path, VersionStamp: text}, nil
	}
	files, err := o.newestIndexedFile()
	if err != nil {
		return Files{}, err
	}
	files.TextStamp = text
	return files, nil
}

// An IndexChoice is the type of indexed file that the table uses at present.
type IndexChoice struct {
	Type  string `json:"type"`
	Since int64  `json:"since"` // in nanoseconds since 1970; a file of another type counts only if it was written later
}

// newestIndexedFile returns the indexed file of the chosen type, unless one of another type is newer.
func (o Original) newestIndexedFile() (Files, error) {
	chosen := o.indexedName()
	newest, err := locateIndexed(chosen)
	for _, otherType := range dict.SingleFileDatabaseTypes() {
		other, otherErr := locateIndexed(dict.Name{Type: otherType, Map: chosen.Map})
		if otherErr == nil && other.VersionStamp.Modified > max(o.Index.Since, newest.VersionStamp.Modified) {
			newest = other
			err = nil
		}
	}
	return newest, err
}

func locateIndexed(name dict.Name) (Files, error) {
	path := dbfile.FileOf(name.String())
	stamp, err := fsutil.StampOf(path)
	if err != nil {
		return Files{}, err
	}
	return Files{VersionPath: path, VersionStamp: stamp, Indexed: name}, nil
}

// indexedName returns the name of the indexed file of the chosen type, such as lmdb:/etc/postfix/virtual.
func (o Original) indexedName() dict.Name {
	name, _ := dbfile.ParseName(cmp.Or(o.Database, o.IndexedAs))
	name.Type = cmp.Or(o.Index.Type, name.Type)
	return name
}

// chooseIndex chooses the type that Postfix reads now. It may differ from that in main.cf, because Postfix 3.11 can redirect the type hash
// to lmdb or cdb.
func (o *Original) chooseIndex(now time.Time) {
	if o.Layout() == TextOnly {
		return
	}
	name := o.indexedName()
	o.Index = IndexChoice{Type: name.Type, Since: now.UnixNano()}
	inUse := dbfile.FindFile(name.String())
	for _, otherType := range dict.RedirectTargetTypes() {
		if inUse == name.Map+dict.DatabaseSuffix(otherType) {
			o.Index.Type = otherType
		}
	}
}

// HasNewVersion reports whether the present version may differ from the base, and must be read.
func (o Original) HasNewVersion(files Files) bool {
	stamp := files.VersionStamp
	if stamp == o.BaseStamp {
		return false
	}
	if stamp.Stat != o.BaseStamp.Stat || stamp.Inode != o.BaseStamp.Inode {
		return true
	}

	// Only the change time differs, which usually means a chmod(1). Reading the file shows that. If the agent may not read it, it assumes a
	// chmod, or the file would be held although nobody has edited it.
	return CheckReadable(files.VersionPath) == nil
}

// ErrBeingWritten means that a file has changed while it was read, or is incomplete. It will be read again.
var ErrBeingWritten = errors.New("the file is still being written")

// checkUnchanged returns ErrBeingWritten unless the file of a version still has its stamp.
func (f Files) checkUnchanged() error {
	stamp, err := fsutil.StampOf(f.VersionPath)
	if err != nil || stamp != f.VersionStamp {
		return ErrBeingWritten
	}
	return nil
}
