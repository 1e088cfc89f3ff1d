package watchedfiles

import (
	"fmt"
	"path/filepath"
	"slices"

	"postraft/cluster"
	"postraft/dict/tablefile"
	"postraft/ops/adopt/adoptedfile"
	"postraft/ops/api"
)

// A File is imported into a raft table whenever it changes.
type File struct {
	Table string
	Type  string // empty means the type of the existing table
	Path  string
}

// An Option says how to read the file of a table, like the flag of that name for "table import".
type Option struct {
	Table string
	Name  string
	Value string
}

// Settings are the settings of a Set that a reload can change.
type Settings struct {
	Files         []File
	Options       []Option
	MaxChange     float64 // percent; 0 means no limit
	PostfixConfig string  // Postfix's configuration directory; empty means the default
}

// Tables returns the raft table of each file.
func (s Settings) Tables() []string {
	var tables []string
	for _, file := range s.Files {
		tables = append(tables, file.Table)
	}
	return tables
}

// Imports reports whether a file that "postraft adopt" has imported once is also watched.
func (s Settings) Imports(file api.AdoptedFile) bool {
	return slices.ContainsFunc(s.Files, func(watched File) bool {
		return watched.Table == file.Table && adoptedfile.IsWatchedAs(file, watched.Path)
	})
}

// Format returns the options for the watched file of a table.
func (s Settings) Format(table string) (tablefile.Options, error) {
	var format tablefile.Options
	for _, option := range s.Options {
		if option.Table != table {
			continue
		}
		if err := format.Set(option.Name, option.Value); err != nil {
			return tablefile.Options{}, err
		}
	}
	return format, nil
}

// OfNode returns the watched files as the node of the given name reports them to the others.
func (s Settings) OfNode(node string) []cluster.WatchedFile {
	var files []cluster.WatchedFile
	for _, file := range s.Files {
		files = append(files, cluster.WatchedFile{Node: node, Table: file.Table, Path: file.Path})
	}
	return files
}

// A job has the settings whose change restarts the watcher of one file.
type job struct {
	File
	options   string // only to notice a change; see Settings.Format
	maxChange float64
}

// jobs returns the watched files by their tables and paths.
func (s Settings) jobs() map[string]job {
	jobs := map[string]job{}
	for _, file := range s.Files {
		options := slices.DeleteFunc(slices.Clone(s.Options), func(option Option) bool { return option.Table != file.Table })
		jobs[file.Table+"="+filepath.Clean(file.Path)] = job{File: file, options: fmt.Sprint(options), maxChange: s.MaxChange}
	}
	return jobs
}
