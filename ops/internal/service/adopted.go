package service

import (
	"context"
	"path/filepath"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/postfix/site"
)

// AdoptedFiles compares the relays with their migrations. Its methods are called concurrently.
type AdoptedFiles interface {
	// Record starts to track files. For each one that it cannot track, it returns the reason under
	// the name of the table.
	Record(ctx context.Context, files []api.AdoptedFile) (failures map[string]string, err error)

	// Warnings and Review describe the differences of all relays. Those of a configuration have no table.
	Warnings() []api.Warning
	Review() api.Review

	// UnusedWarnings returns a warning for each of some changed tables that a relay's Postfix should use, but does not.
	UnusedWarnings(changed []string) []api.Warning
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

// UnusedTableWarnings warns about each of the changed tables that some relay ignores, for example because its main.cf was reverted.
func (s *Session) UnusedTableWarnings(changed ...string) []api.Warning {
	if s.service.adopted == nil {
		return nil
	}
	return s.service.adopted.UnusedWarnings(changed)
}

// migrationReview returns the differences that concern the named tables, or all. A caller with restrictions cannot repair them.
func (s *Session) migrationReview(names []string) api.Review {
	if s.service.adopted == nil || s.rights.IsRestricted() {
		return api.Review{}
	}
	isOfOtherTable := func(problem api.Problem) bool { return len(names) > 0 && !slices.Contains(names, problem.Table) }
	review := s.service.adopted.Review()
	review.Problems = slices.DeleteFunc(review.Problems, isOfOtherTable)
	review.Remarks = slices.DeleteFunc(review.Remarks, isOfOtherTable)
	return review
}

// OtherRelays returns one instance for each configuration that another node has.
func (s *Service) OtherRelays() []*site.Member {
	return s.site.OtherRelays()
}
