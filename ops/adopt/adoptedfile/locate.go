package adoptedfile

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

// An IndexChoice is the type of the indexed file that has the base.
type IndexChoice struct {
	Type  string `json:"type"`
	Since int64  `json:"since"` // in nanoseconds since 1970; a file of another type counts only if it was written later
}

// Files describes the present files of a table, without reading them.
type Files struct {
	Text    fsutil.Stamp // zero if the table has never had a text
	Version fsutil.Stamp // of the file that Postfix would read
	Path    string       // of that file
	Indexed dict.Name    // its name for postmap; zero if it is the text
}

// Locate finds the present files. Its error is fs.ErrNotExist if the text or the indexed file is missing, and there is no version then.
func (o Original) Locate() (Files, error) {
	var files Files
	if o.Database == "" {
		text, err := fsutil.StampOf(o.Path)
		if err != nil {
			return Files{}, err
		}
		files = Files{Text: text, Version: text, Path: o.Path}
	}
	if o.IsTextTable() {
		return files, nil
	}

	own := o.indexedName()
	files.Indexed = own
	files.Path = dbfile.FileOf(own.String())
	var err error
	files.Version, err = fsutil.StampOf(files.Path)
	for _, otherType := range []string{"hash", "lmdb", "cdb"} {
		other := dict.Name{Type: otherType, Map: own.Map}
		path := dbfile.FileOf(other.String())
		if path == files.Path {
			continue
		}
		stamp, otherErr := fsutil.StampOf(path)
		if otherErr == nil && stamp.Modified > max(o.Index.Since, files.Version.Modified) {
			files = Files{Text: files.Text, Version: stamp, Path: path, Indexed: other}
			err = nil
		}
	}
	if err != nil {
		return Files{}, err
	}
	return files, nil
}

// indexedName returns the name of the indexed file that has the base.
func (o Original) indexedName() dict.Name {
	name, _ := dbfile.ParseName(cmp.Or(o.Database, o.IndexedAs))
	name.Type = cmp.Or(o.Index.Type, name.Type)
	return name
}

// chooseIndex makes the indexed file count that Postfix reads now. Postfix 3.11 can redirect the type hash to lmdb or cdb.
func (o *Original) chooseIndex(now time.Time) {
	o.Index = IndexChoice{}
	if o.IsTextTable() {
		return
	}
	name := o.indexedName()
	inUse := dbfile.FindFile(name.String())
	o.Index = IndexChoice{Type: name.Type, Since: now.UnixNano()}
	for _, otherType := range []string{"lmdb", "cdb"} {
		if inUse == name.Map+dict.DatabaseSuffix(otherType) {
			o.Index.Type = otherType
		}
	}
}

// seenStats returns the stats of the present files, in the form in which they are stored.
func (o Original) seenStats(files Files) SeenStats {
	switch {
	case o.Database != "":
		return SeenStats{Text: files.Version.Stat}
	case o.IsTextTable():
		return SeenStats{Text: files.Text.Stat}
	default:
		return SeenStats{Text: files.Text.Stat, Database: files.Version.Stat}
	}
}

// HasNewVersion reports whether the files may have an edit. Whoever may not read a file cannot find out that a chmod(1) has changed no entry,
// so the change time does not count then.
func (o Original) HasNewVersion(files Files) bool {
	if files.Version == o.BaseStamp {
		return false
	}
	isSameButForChangeTime := files.Version.Stat == o.BaseStamp.Stat && files.Version.Inode == o.BaseStamp.Inode
	return !isSameButForChangeTime || CheckReadable(files.Path) == nil
}

// ErrBeingWritten means that a file has changed while it was read, or is incomplete. It will be read again.
var ErrBeingWritten = errors.New("the file is still being written")

// checkUnchanged returns ErrBeingWritten unless the file of a version still has its stamp.
func (f Files) checkUnchanged() error {
	stamp, err := fsutil.StampOf(f.Path)
	if err != nil || stamp != f.Version {
		return ErrBeingWritten
	}
	return nil
}
