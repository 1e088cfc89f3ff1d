package adopted

import (
	"errors"
	"maps"
	"os"
	"slices"
	"syscall"

	"postraft/dict"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
)

// A tracker notices the edits of original files that their tables lack.
//
// It keeps the base of each file. Once the table has an edit, by whatever means, the edited file becomes the base. So an edit is
// reported and carried over only once, and later changes of the table are never undone. A tracker is not safe for concurrent use.
type tracker struct {
	store Store
	table func(name string) *fsm.Table // see Config.Table
	files map[string]*trackedFile      // by table
	saved []Original                   // as the store has them
}

type trackedFile struct {
	Original
	hasSoughtBase bool

	// The other fields describe the latest version that differs from the base.
	edited       stamp
	edit         Edit   // its File is nil if the agent cannot read it
	merge        Merge  // of edit and the table
	tableVersion uint64 // that merge is for; for an unreadable file, that which the table had when the edit was seen
}

// openTracker returns a tracker with the files of earlier runs. After an error, it is usable but empty.
func openTracker(store Store, table func(string) *fsm.Table) (*tracker, error) {
	saved, err := store.Originals()
	t := &tracker{store: store, table: table, files: map[string]*trackedFile{}, saved: saved}
	for _, o := range saved {
		t.files[o.Table] = &trackedFile{Original: o, hasSoughtBase: store.hasBase(o.Table)}
	}
	return t, err
}

// track makes the present version of a file its base.
func (t *tracker) track(file api.AdoptedFile) error {
	current, err := stampOf(file.Path)
	if err != nil {
		return err
	}
	t.files[file.Table] = &trackedFile{Original: Original{AdoptedFile: file, stamp: current}}
	return nil
}

// discover tracks the original of a table, unless one is known. That is needed after the loss of the data directory.
func (t *tracker) discover(name string, original dict.Name) {
	table := t.table(name)
	hasText := dict.DatabaseSuffix(original.Type) != "" || original.Type == "texthash" || dict.IsPattern(original.Type)
	if t.files[name] != nil || table == nil || !hasText {
		return
	}
	text, err := openRegular(original.Map)
	if err != nil {
		return
	}
	defer text.Close()
	file := api.AdoptedFile{Table: name, Path: original.Map, Type: table.Type, NoUTF8: table.Settings.NoUTF8}
	if table.Type == dict.TypeHash && dict.IsAliasText(text) {
		file.Type = dict.TypeAliases
	}
	if entries, err := ReadEntries(file); err == nil {
		file.Digest = entries.Digest().String()
	}
	t.track(file) // It fails only if the file has just been removed.
}

// sorted returns the files in the order of their tables.
func (t *tracker) sorted() []*trackedFile {
	var files []*trackedFile
	for _, name := range slices.Sorted(maps.Keys(t.files)) {
		files = append(files, t.files[name])
	}
	return files
}

// check updates IsEdited of all files, and the store. See Settings.Manages for isManaged.
func (t *tracker) check(isManaged func(api.AdoptedFile) bool) error {
	var errs []error
	var originals []Original
	for _, f := range t.sorted() {
		f.IsEdited = false
		if table := t.table(f.Table); table != nil && !f.IsRetired && !isManaged(f.AdoptedFile) {
			errs = append(errs, t.seekBase(f, table))
			f.IsEdited = t.lacksEdit(table, f)
			errs = append(errs, t.seekBase(f, table))
		}
		originals = append(originals, f.Original)
	}
	if !slices.Equal(originals, t.saved) {
		errs = append(errs, t.store.saveOriginals(originals))
		t.saved = originals
	}
	return errors.Join(errs...)
}

// seekBase stores the entries of a new base. It takes them from the table or from the file, whichever has the recorded digest.
func (t *tracker) seekBase(f *trackedFile, table *fsm.Table) error {
	if f.hasSoughtBase {
		return nil
	}
	f.hasSoughtBase = true
	if entries := table.Permanent(); entries.Digest().String() == f.Digest {
		return t.store.saveBase(f.Table, entries)
	}
	if entries, err := ReadEntries(f.AdoptedFile); err == nil && entries.Digest().String() == f.Digest {
		return t.store.saveBase(f.Table, entries)
	}
	return nil
}

// lacksEdit reports whether a table lacks an edit of its file. If it has the edit, the file becomes the base.
func (t *tracker) lacksEdit(table *fsm.Table, f *trackedFile) bool {
	current, err := stampOf(f.Path)
	if err != nil || current == f.stamp {
		return false // Removing the file is how an operator says that it is no longer in use.
	}
	isNew := current != f.edited
	if isNew {
		entries, _ := ReadEntries(f.AdoptedFile) // Root may be able to read it, so the edit is reported all the same.
		f.edited = current
		f.edit = Edit{Base: t.store.Base(f.Original), File: entries}
		f.tableVersion = table.Version
	}

	switch {
	case f.Database != "" && table.Version != f.tableVersion:
		// A database cannot be watched, so sites import it from a job. The next change of the table must count as that.
		f.rebase("")
		return false
	case f.edit.File == nil:
		return true
	case f.edit.File.Digest().String() == f.Digest:
		f.rebase(f.Digest)
		return false
	case isNew || table.Version != f.tableVersion:
		f.merge = f.edit.ApplyTo(table)
		f.tableVersion = table.Version
	}
	if !f.merge.IsEmpty() {
		return true
	}
	f.rebase(f.edit.File.Digest().String())
	return false
}

// rebase makes the edited version the base. digest is that of its entries, or empty if they are unknown.
func (f *trackedFile) rebase(digest string) {
	f.stamp = f.edited
	f.Digest = digest
	*f = trackedFile{Original: f.Original}
}

func stampOf(path string) (stamp, error) {
	info, err := os.Stat(path)
	if err != nil {
		return stamp{}, err
	}
	return stamp{Size: info.Size(), Modified: info.ModTime().UnixNano()}, nil
}

// ReadEntries returns the entries that Postfix would get from the text of a file.
func ReadEntries(file api.AdoptedFile) (*packed.Table, error) {
	if file.Database != "" {
		return nil, errors.New("it is a database without source text")
	}
	text, err := openRegular(file.Path)
	if err != nil {
		return nil, err
	}
	defer text.Close()
	typ, options := dict.SourceOptions{Lenient: true, Verbatim: true, NoUTF8: file.NoUTF8}.ForType(file.Type)
	content, _, err := pattern.Load(text, typ, options)
	if err != nil {
		return nil, err
	}
	return packed.Build(content.All())
}

func openRegular(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|syscall.O_NONBLOCK, 0) // Without O_NONBLOCK, opening a FIFO would block.
	if err != nil {
		return nil, err
	}
	if info, err := file.Stat(); err != nil || !info.Mode().IsRegular() {
		file.Close()
		return nil, errors.New("it is not a regular file")
	}
	return file, nil
}
