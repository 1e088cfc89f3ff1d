package adoptedfile

import (
	"bytes"
	"context"
	"errors"
	"os"
	"syscall"

	"postraft/dict"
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

// describeFile describes the text of a Postfix table as if a raft table had just been migrated from it. ok is false if there is no text,
// or it cannot be opened.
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
	if entries, err := ReadEntries(file); err == nil {
		file.Digest = entries.Digest().String()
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
