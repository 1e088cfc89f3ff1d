package tablefile

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/dict/csvtable"
)

// A DirFile is a file in a directory of tables, as "postraft apply" reads it. Its name is that of its table, with at most one ending
// that gives the type or the format.
type DirFile struct {
	Name  string // without the directory
	Table string
	Type  string // of the table; an alias file and CSV give a hash table

	isAliases bool
}

// IsIgnored reports whether a file in a directory of tables is no table, but hidden or documentation.
func IsIgnored(name string) bool {
	return strings.HasPrefix(name, ".") || strings.HasPrefix(name, "README") || strings.EqualFold(filepath.Ext(name), ".md")
}

// ParseFileName returns the table that a file stands for. The error is a dict.ErrBadSource.
func ParseFileName(name string) (DirFile, error) {
	file := DirFile{Name: name, Table: name, Type: dict.TypeHash}
	ending := filepath.Ext(name)
	switch word := strings.ToLower(strings.TrimPrefix(ending, ".")); word {
	case dict.TypeCIDR, dict.TypeRegexp, dict.TypePCRE:
		file.Table = strings.TrimSuffix(name, ending)
		file.Type = word
	case dict.TypeAliases, string(CSV):
		file.Table = strings.TrimSuffix(name, ending)
		file.isAliases = word == dict.TypeAliases
	}
	if err := dict.CheckTableName(file.Table); err != nil {
		return DirFile{}, fmt.Errorf("file %q is not named after a table; rename it, or move it to a subdirectory: %w", name, err)
	}
	if dict.IsReserved(file.Table) {
		return DirFile{}, fmt.Errorf("file %s: table %s belongs to postraft itself; remove the file: %w", name, file.Table, dict.ErrBadSource)
	}
	return file, nil
}

// FileFor returns the file in which an export keeps a table. That is source text, unless the name would then mean something else.
func FileFor(table, typ string) (DirFile, error) {
	names := []string{table + "." + typ}
	if typ == dict.TypeHash {
		names = []string{table, table + ".csv"}
	}
	for _, name := range names {
		file, err := ParseFileName(name)
		if err == nil && file.Table == table && !IsIgnored(name) && (name != table || !file.IsCSV()) {
			return file, nil
		}
	}
	return DirFile{}, fmt.Errorf("a file for table %s would be ignored because of its name; rename the table: %w", table, dict.ErrBadSource)
}

// IsCSV reports whether the file is read as CSV.
func (f DirFile) IsCSV() bool {
	return Options{}.IsCSV(f.Name)
}

// ParseFileNames returns the files that are not ignored, sorted by table. Two files for one table are a dict.ErrBadSource.
func ParseFileNames(names []string) ([]DirFile, error) {
	var files []DirFile
	for _, name := range names {
		if IsIgnored(name) {
			continue
		}
		file, err := ParseFileName(name)
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	slices.SortStableFunc(files, func(a, b DirFile) int { return cmp.Compare(a.Table, b.Table) })
	for i := 1; i < len(files); i++ {
		if previous := files[i-1]; previous.Table == files[i].Table {
			return nil, fmt.Errorf("the files %s and %s are both for table %s; keep one of them: %w",
				previous.Name, files[i].Name, previous.Table, dict.ErrBadSource)
		}
	}
	return files, nil
}

// ListDir returns the table files of a directory, sorted by table. It follows symbolic links, and leaves out subdirectories.
func ListDir(dir string) ([]DirFile, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, entry := range entries {
		if IsIgnored(entry.Name()) {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		info, err := os.Stat(path)
		switch {
		case err != nil:
			return nil, err
		case info.Mode().IsRegular():
			names = append(names, entry.Name())
		case !info.IsDir():
			return nil, fmt.Errorf("%s is not a regular file; move it out of the directory: %w", path, dict.ErrBadSource)
		}
	}
	return ParseFileNames(names)
}

// Load reads the content of the file. Comments are notes. Even after an error, the result may have Problems.
func (f DirFile) Load(r io.Reader, text dict.SourceOptions) (File, error) {
	text.Aliases = f.isAliases
	return Load(r, f.Name, f.Type, text, Options{Notes: true, CSV: csvtable.Options{NoDurations: true}})
}
