package service

import (
	"context"
	"path/filepath"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
)

// AdoptedFiles compares the relays with their migrations. Its methods are called concurrently.
type AdoptedFiles interface {
	// Record starts to track files. For each one that it cannot track, it returns the reason under
	// the name of the table.
	Record(ctx context.Context, files []api.AdoptedFile) (failures map[string]string, err error)

	// Warnings and Problems describe the differences of all relays. Those of a configuration have no table.
	Warnings() []api.Warning
	Problems() api.Problems
}

// RecordAdoptedFiles makes the agent warn when one of the files changes; see AdoptedFiles.Record.
func (s *Session) RecordAdoptedFiles(ctx context.Context, files []api.AdoptedFile) (map[string]string, error) {
	if err := s.Require(auth.OperatorOnly, ""); err != nil {
		return nil, err
	}
	for _, file := range files {
		if err := dict.CheckTableName(file.Table); err != nil {
			return nil, err
		}
		if !filepath.IsAbs(file.Path) {
			return nil, api.Errorf(api.BadData, "the file of table %s has no absolute path", file.Table)
		}
	}
	if s.service.adopted == nil {
		return map[string]string{}, nil
	}
	return s.service.adopted.Record(ctx, files)
}

// AdoptedFileWarnings returns the warnings about changed files of the tables that the caller may see.
// They explain why a trace may lack an entry that somebody has just added.
func (s *Session) AdoptedFileWarnings() []api.Warning {
	if s.service.adopted == nil {
		return nil
	}
	var visible []api.Warning
	for _, warning := range s.service.adopted.Warnings() {
		if !s.rights.IsRestricted() || warning.Table != "" && s.rights.CanSeeTable(warning.Table) {
			visible = append(visible, warning)
		}
	}
	return visible
}

// migrationProblems returns the differences that concern the named tables, or all. A caller with restrictions cannot repair them.
func (s *Session) migrationProblems(names []string) api.Problems {
	if s.service.adopted == nil || s.rights.IsRestricted() {
		return nil
	}
	return slices.DeleteFunc(s.service.adopted.Problems(), func(problem api.Problem) bool {
		return len(names) > 0 && !slices.Contains(names, problem.Table)
	})
}
