package importer

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"postraft/ops/adopt/internal/plan"
)

// WriteFallbackFiles gives the agent its duplicates of the files of the tables with fallback copies. The group of the agent's runDir can
// read them. It returns the paths that are new, even after an error.
func WriteFallbackFiles(p *plan.Plan, runDir string) (created []string, err error) {
	for _, t := range p.Tables {
		if t.Fallback == nil || t.Fallback.Source.Text == "" {
			continue
		}
		path := t.Fallback.Source.FallbackFile()
		_, err := os.Stat(path)
		isNew := errors.Is(err, fs.ErrNotExist)
		if !isNew && !t.Fallback.IsFileOutdated() {
			continue
		}
		info, err := os.Stat(runDir)
		if err != nil {
			return created, err
		}
		if err := writeCopy(path, t.Fallback.Source.Text, os.Geteuid(), int(info.Sys().(*syscall.Stat_t).Gid)); err != nil {
			return created, fmt.Errorf("copy the file of %s: %w", t.Name, err)
		}
		if isNew {
			created = append(created, path)
		}
	}
	return created, nil
}
