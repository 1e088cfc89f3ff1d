package adoptedfile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"syscall"

	"postraft/dict"
	"postraft/dict/budget"
	"postraft/dict/pattern"
	"postraft/fsm"
	"postraft/fsm/packed"
	"postraft/ops/api"
	"postraft/ops/postfix/dbfile"
	"postraft/proxy/postcmd"
)

// ReadOriginal is like ReadEntries, but also reads a database without source text.
func ReadOriginal(ctx context.Context, postfix postcmd.Postfix, file api.AdoptedFile) (*packed.Table, error) {
	name, isDatabase := dbfile.ParseName(file.Database)
	if !isDatabase {
		return ReadEntries(file)
	}
	listing, err := dbfile.List(ctx, postfix, name, dict.SourceOptions{Verbatim: true, NoUTF8: file.NoUTF8})
	if err != nil {
		return nil, err
	}
	content, _, err := dict.LoadSource(bytes.NewReader(listing.Text), listing.Format)
	if err != nil {
		return nil, err
	}
	return packed.Build(content.All())
}

// ReadEntries returns the entries that Postfix would get from the text of a file.
func ReadEntries(file api.AdoptedFile) (*packed.Table, error) {
	return Reader{}.readText(file)
}

// A Reader reads the versions of files. The zero value uses the default instance of Postfix, and any amount of memory.
type Reader struct {
	ConfigDir string
	Memory    *budget.Reservation
}

// ReadVersion returns the entries that plain Postfix would find in some files. base may be nil. Otherwise the result shares its memory, and
// a small edit of a large indexed file needs little more.
func (r Reader) ReadVersion(ctx context.Context, o Original, files Files, base *packed.Table) (*packed.Table, error) {
	// postmap(1) would report this error too, but it sleeps for a second after each.
	if err := CheckReadable(files.VersionPath); err != nil {
		return nil, err
	}
	var version *packed.Table
	var err error
	if o.Layout() == TextOnly {
		version, err = r.readText(o.AdoptedFile)
	} else {
		version, err = r.readIndexed(ctx, o, files, cmp.Or(base, new(packed.Table)))
	}
	if changedErr := files.checkUnchanged(); changedErr != nil {
		return nil, changedErr
	}
	return version, err
}

func (r Reader) readText(file api.AdoptedFile) (*packed.Table, error) {
	if file.Database != "" {
		return nil, errors.New("it is a database without source text")
	}
	text, err := openRegular(file.Path)
	if err != nil {
		return nil, err
	}
	defer text.Close()
	typ, options := dict.SourceOptions{Lenient: true, Verbatim: true, NoUTF8: file.NoUTF8, Memory: r.Memory}.ForType(file.Type)
	content, _, err := pattern.Load(text, typ, options)
	if err != nil {
		return nil, err
	}
	entries, err := packed.Build(r.Memory.Entries(content.All()))
	if memoryErr := r.Memory.Err(); memoryErr != nil {
		return nil, memoryErr
	}
	return entries, err
}

// endsWithNewline reports whether a file of the given size is empty, or ends with a complete line.
func endsWithNewline(path string, size int64) bool {
	if size == 0 {
		return true
	}
	file, err := openRegular(path)
	if err != nil {
		return false
	}
	defer file.Close()
	last := make([]byte, 1)
	_, err = file.ReadAt(last, size-1)
	return err == nil && last[0] == '\n'
}

// describeFile describes the text of a Postfix table, without its digests. ok is false if there is no text, or it cannot be opened.
func describeFile(tableName string, table *fsm.Table, postfixTable dict.Name) (file api.AdoptedFile, ok bool) {
	if !HasSourceText(postfixTable.Type) {
		return api.AdoptedFile{}, false
	}
	text, err := openRegular(postfixTable.Map)
	if err != nil {
		return api.AdoptedFile{}, false
	}
	defer text.Close()
	file = api.AdoptedFile{Table: tableName, Path: postfixTable.Map, Type: table.Type, NoUTF8: table.Settings.NoUTF8}
	if table.Type == dict.TypeHash && dict.IsAliasText(text) {
		file.Type = dict.TypeAliases
	}
	if dict.DatabaseSuffix(postfixTable.Type) != "" {
		file.IndexedAs = postfixTable.String()
	}
	return file, true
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

// HasSourceText reports whether a type of table has its entries in a text file.
func HasSourceText(tableType string) bool {
	return dict.DatabaseSuffix(tableType) != "" || tableType == "texthash" || dict.IsPattern(tableType)
}
