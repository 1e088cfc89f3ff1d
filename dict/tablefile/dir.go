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
// that gives the type or the format. See Among for a table whose own name has such an ending.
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

// Among returns what the file stands for where some tables exist. types has the type of each, by name.
//
// A migration names a table after its original file, so the file clients.cidr belongs to the table "clients.cidr", and header_checks to a
// regexp table of that name. If a table "clients" exists too, the file belongs to that one, because its export has this name.
func (f DirFile) Among(types map[string]string) DirFile {
	typ, exists := types[f.Name]
	_, hasShorterTable := types[f.Table]
	if !exists || hasShorterTable && f.Table != f.Name {
		return f
	}
	f.Table = f.Name
	f.Type = typ
	return f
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

// CheckDistinct returns a dict.ErrBadSource if two files are for one table.
func CheckDistinct(files []DirFile) error {
	nameOf := map[string]string{}
	for _, file := range files {
		if other, isTaken := nameOf[file.Table]; isTaken {
			return fmt.Errorf("the files %s and %s are both for table %s; keep one of them: %w",
				other, file.Name, file.Table, dict.ErrBadSource)
		}
		nameOf[file.Table] = file.Name
	}
	return nil
}

// ListDir returns the table files of a directory, sorted by table. It follows symbolic links, and leaves out subdirectories. Two files may
// seem to be for one table until DirFile.Among has been applied.
func ListDir(dir string) ([]DirFile, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	var files []DirFile
	for _, entry := range entries {
		if IsIgnored(entry.Name()) {
			continue
		}
		path := filepath.Join(dir, entry.Name())
		info, err := os.Stat(path)
		if err != nil {
			return nil, err
		}
		if info.IsDir() {
			continue
		}
		if !info.Mode().IsRegular() {
			return nil, fmt.Errorf("%s is not a regular file; move it out of the directory: %w", path, dict.ErrBadSource)
		}
		file, err := ParseFileName(entry.Name())
		if err != nil {
			return nil, err
		}
		files = append(files, file)
	}
	slices.SortStableFunc(files, func(a, b DirFile) int { return cmp.Compare(a.Table, b.Table) })
	return files, nil
}

// Load reads the content of the file. Comments are notes. Even after an error, the result may have Problems.
func (f DirFile) Load(r io.Reader, text dict.SourceOptions) (File, error) {
	text.Aliases = f.isAliases
	return Load(r, f.Name, f.Type, text, Options{Notes: true, CSV: csvtable.Options{NoDurations: true}})
}
