package cli

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"

	"postraft/dict"
	"postraft/dict/safefile"
	"postraft/dict/tablefile"
	"postraft/ops/api"
)

// An exportAllResult is the JSON result of "postraft table export --all".
type exportAllResult struct {
	Files   []string `json:"files"`
	LeftOut []string `json:"left_out"` // caches, and tables with a source
}

// exportAll writes a directory that applies without a change.
func (c *exportCommand) exportAll(ctx context.Context, dir string) error {
	files, leftOut, err := c.filesToExport(ctx)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o777); err != nil {
		return err
	}
	if err := c.checkOtherFiles(dir, files); err != nil {
		return err
	}

	// Listing the tables has waited for every acknowledged write, so the requests for their content need not ask the leader again.
	c.local = true

	result := exportAllResult{Files: []string{}, LeftOut: leftOut}
	// No file is replaced until all are written, because tables depend on each other.
	var batch safefile.Batch
	defer batch.Close()
	options := safefile.Options{Mode: 0o666, UseUmask: true, MayTakeOver: true}
	for _, file := range files {
		// An apply ignores the hidden temporary file, also if it is left behind.
		_, err := batch.Add(filepath.Join(dir, file.Name), options, func(out *os.File) error {
			return c.exportFile(ctx, file, out)
		})
		if err != nil {
			return err
		}
		result.Files = append(result.Files, file.Name)
	}
	if err := batch.Commit(); err != nil {
		return err
	}
	if len(leftOut) > 0 && !c.json {
		c.printf("left out, because they are caches or have a source: %s", strings.Join(leftOut, ", "))
	}
	return c.printResult(result, "%s: wrote %s", dir, strings.Join(result.Files, ", "))
}

// filesToExport returns a file for each table that people maintain, and the names of the other tables.
func (c *exportCommand) filesToExport(ctx context.Context) (files []tablefile.DirFile, leftOut []string, err error) {
	infos, err := c.client().Tables(ctx)
	if err != nil {
		return nil, nil, err
	}
	// Only an operator may list the sources, and only with a leader. An apply refuses to change their tables in any case.
	sources, _ := c.client().SourceStates(ctx)

	hasSource := map[string]bool{}
	for _, source := range sources {
		hasSource[source.Table] = true
	}

	leftOut = []string{}
	for _, info := range infos {
		switch {
		case dict.IsReserved(info.Name):
		case hasSource[info.Name] || api.IsCache(info):
			leftOut = append(leftOut, info.Name)
		default:
			file, err := tablefile.FileFor(info.Name, info.Type)
			if err != nil {
				return nil, nil, err
			}
			files = append(files, file)
		}
	}
	if len(files) == 0 {
		return nil, nil, api.Errorf(api.NotFound, "there is no table to export").Because(api.ReasonUnknownTable)
	}
	return files, leftOut, nil
}

// checkOtherFiles refuses a directory that would have two files for one table, and warns of the files that the export does not replace.
func (c *exportCommand) checkOtherFiles(dir string, files []tablefile.DirFile) error {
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
			c.warnf("%s is not from this export, and an apply would import it", filepath.Join(dir, old.Name))
		} else if name != old.Name {
			return api.Errorf(api.Exists, "table %s already has the file %s, and would get %s too", old.Table, old.Name, name).
				Advise("nothing was written; move that file away, or export into another directory")
		}
	}
	return nil
}

func (c *exportCommand) exportFile(ctx context.Context, file tablefile.DirFile, out io.Writer) error {
	if file.IsCSV() {
		return c.exportCSV(ctx, file.Table, out)
	}
	return c.client().ExportWithNotes(ctx, file.Table, out)
}
