package tableexport

// This file implements the flag --all of "table export" and "snapshot export". It writes one file for each table, into a directory
// that "postraft apply" can read.

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/base/plural"
	"postraft/dict/base/safefile"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
)

// A dirResult is the JSON result of an export with --all.
type dirResult struct {
	Files   []string `json:"files"`
	LeftOut []string `json:"left_out"` // caches, tables with a source or a watched file, and tables of passwords
}

// A Selection says which tables get a file.
type Selection struct {
	files     []tablefile.DirFile
	automatic []string // the caches and the tables with a source, which get none
	watched   []string // the tables with a watched file, which get none
	passwords []string // the tables of passwords that get none

	types map[string]string // of all tables, by name
}

// Exclusions name the tables that get no file, besides the caches.
type Exclusions struct {
	Sources   map[string]string // has an element for each table that is synchronized from a source
	Watched   []string          // are imported from a watched file
	Passwords []string
}

// Select selects the tables that people maintain.
func Select(infos []fsm.TableInfo, excluded Exclusions) (Selection, error) {
	selection := Selection{types: map[string]string{}}
	for _, info := range infos {
		selection.types[info.Name] = info.Type
		source, hasSource := excluded.Sources[info.Name]
		isPublished := strings.HasPrefix(source, api.WatchedFilePrefix)
		switch {
		case dict.IsReserved(info.Name):
		case slices.Contains(excluded.Passwords, info.Name):
			selection.passwords = append(selection.passwords, info.Name)
		case hasSource && !isPublished, info.Settings.IsCache():
			selection.automatic = append(selection.automatic, info.Name)
		case isPublished, slices.Contains(excluded.Watched, info.Name):
			selection.watched = append(selection.watched, info.Name)
		default:
			file, err := tablefile.FileFor(info.Name, info.Type)
			if err != nil {
				return Selection{}, err
			}
			selection.files = append(selection.files, file)
		}
	}
	if len(selection.files) > 0 {
		return selection, nil
	}

	err := api.Errorf(api.NotFound, "there is no table to export").Because(api.ReasonUnknownTable)
	if leftOut := selection.leftOut(); len(leftOut) > 0 {
		err = err.Advise("caches, tables of passwords and tables with a source or a watched file must be exported by name: %s",
			strings.Join(leftOut, ", "))
	}
	return Selection{}, err
}

// leftOut returns the names of the tables that get no file. It is never nil, because the JSON result needs an array.
func (s Selection) leftOut() []string {
	return append([]string{}, slices.Concat(s.automatic, s.watched, s.passwords)...)
}

// WriteDir writes the selected files into a directory, which it creates if necessary, and prints the result.
func WriteDir(a *app.App, dir string, selection Selection, options safefile.Options, write TableWriter) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if err := checkOtherFiles(a, dir, selection); err != nil {
		return err
	}

	result := dirResult{LeftOut: selection.leftOut()}
	// No file is replaced until all are written, because tables depend on each other.
	var batch safefile.Batch
	defer batch.Close()
	for _, file := range selection.files {
		format := tablefile.Options{Format: tablefile.Text, Notes: true}
		if file.IsCSV() {
			format.Format = tablefile.CSV
		}
		path := filepath.Join(dir, file.Name)
		// An apply ignores the hidden temporary file, also if it is left behind.
		_, err := batch.Add(path, options, func(out *os.File) error {
			return WriteTable(a, out, file.Table, format, write)
		})
		if err != nil {
			return err
		}
		result.Files = append(result.Files, file.Name)
	}
	if err := batch.Commit(); err != nil {
		return err
	}
	if len(selection.automatic) > 0 && !a.JSON {
		a.Printf("left out, because they are caches or have a source: %s", strings.Join(selection.automatic, ", "))
	}
	if len(selection.watched) > 0 && !a.JSON {
		a.Printf("left out, because a watched file owns them: %s", strings.Join(selection.watched, ", "))
	}
	if len(selection.passwords) > 0 && !a.JSON {
		a.Printf("left out, because they hold passwords: %s", strings.Join(selection.passwords, ", "))
	}
	done := app.Confirmationf("Exported %s to the directory %s.", plural.Count(len(result.Files), "table", "tables"), dir)
	return a.PrintChange(done, result, "%s: wrote %s", dir, strings.Join(result.Files, ", "))
}

// checkOtherFiles refuses a directory that would have two files for one table, and warns of the files that the export does not replace.
func checkOtherFiles(a *app.App, dir string, selection Selection) error {
	existing, err := tablefile.ListDir(dir)
	if err != nil {
		return err
	}
	fileOfTable := map[string]string{}
	for _, file := range selection.files {
		fileOfTable[file.Table] = file.Name
	}
	for _, old := range existing {
		old = old.Among(selection.types)
		name, isExported := fileOfTable[old.Table]
		if !isExported {
			a.Warnf("%s is not from this export, and an apply would import it", filepath.Join(dir, old.Name))
		} else if name != old.Name {
			return api.Errorf(api.Exists, "table %s already has the file %s, and would get %s too", old.Table, old.Name, name).
				Advise("nothing was written; move that file away, or export into another directory")
		}
	}
	return nil
}
