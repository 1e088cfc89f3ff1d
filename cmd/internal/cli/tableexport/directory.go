package tableexport

// This file implements the flag --all of "table export" and "snapshot export". It writes one file for each table, into a directory
// that "postraft apply" can read.

import (
	"os"
	"path/filepath"
	"strings"

	"postraft/cmd/internal/cli/app"
	"postraft/dict"
	"postraft/dict/plural"
	"postraft/dict/safefile"
	"postraft/dict/tablefile"
	"postraft/fsm"
	"postraft/ops/api"
)

// A dirResult is the JSON result of an export with --all.
type dirResult struct {
	Files   []string `json:"files"`
	LeftOut []string `json:"left_out"` // caches, and tables with a source
}

// A Selection says which tables get a file.
type Selection struct {
	files   []tablefile.DirFile
	leftOut []string // the names of the other tables

	hasPasswords map[string]bool // by table; see MarkPasswords
}

// Select selects the tables that people maintain. sources has an element for each table that is synchronized from a source.
func Select(infos []fsm.TableInfo, sources map[string]string) (Selection, error) {
	selection := Selection{leftOut: []string{}}
	for _, info := range infos {
		if dict.IsReserved(info.Name) {
			continue
		}
		if _, hasSource := sources[info.Name]; hasSource || info.Settings.IsCache() {
			selection.leftOut = append(selection.leftOut, info.Name)
			continue
		}
		file, err := tablefile.FileFor(info.Name, info.Type)
		if err != nil {
			return Selection{}, err
		}
		selection.files = append(selection.files, file)
	}
	if len(selection.files) > 0 {
		return selection, nil
	}

	err := api.Errorf(api.NotFound, "there is no table to export").Because(api.ReasonUnknownTable)
	if len(selection.leftOut) > 0 {
		err = err.Advise("caches and tables with a source must be exported by name: %s", strings.Join(selection.leftOut, ", "))
	}
	return Selection{}, err
}

// WriteDir writes the selected files into an existing directory, and prints the result.
func WriteDir(a *app.App, dir string, selection Selection, options safefile.Options, write TableWriter) error {
	if err := checkOtherFiles(a, dir, selection.files); err != nil {
		return err
	}

	result := dirResult{LeftOut: selection.leftOut}
	var warnings []string
	// No file is replaced until all are written, because tables depend on each other.
	var batch safefile.Batch
	defer batch.Close()
	for _, file := range selection.files {
		format := tablefile.Options{Format: tablefile.Text, Notes: true}
		if file.IsCSV() {
			format.Format = tablefile.CSV
		}
		path := filepath.Join(dir, file.Name)
		fileOptions := options
		if selection.hasPasswords[file.Table] {
			fileOptions.Mode = 0o600
			if warning := passwordWarning(path); warning != "" {
				warnings = append(warnings, warning)
			}
		}
		// An apply ignores the hidden temporary file, also if it is left behind.
		_, err := batch.Add(path, fileOptions, func(out *os.File) error {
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
	a.WarnOfEach(warnings)
	if len(result.LeftOut) > 0 && !a.JSON {
		a.Printf("left out, because they are caches or have a source: %s", strings.Join(result.LeftOut, ", "))
	}
	done := app.Confirmationf("Exported %s to the directory %s.", plural.Count(len(result.Files), "table", "tables"), dir)
	return a.PrintChange(done, result, "%s: wrote %s", dir, strings.Join(result.Files, ", "))
}

// checkOtherFiles refuses a directory that would have two files for one table, and warns of the files that the export does not replace.
func checkOtherFiles(a *app.App, dir string, files []tablefile.DirFile) error {
	existing, err := tablefile.ListDir(dir)
	if err != nil {
		return err
	}
	fileOfTable := map[string]string{}
	for _, file := range files {
		fileOfTable[file.Table] = file.Name
	}
	for _, old := range existing {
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
