package service

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
)

// Purposes says what each table that the caller may read is for.
func (s *Session) Purposes(ctx context.Context) ([]api.TablePurpose, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return nil, err
	}
	usage := s.service.relays.Usage(ctx)
	purposes := []api.TablePurpose{}
	for _, table := range s.TableNames() {
		var users []string
		for _, use := range usage.Uses(table) {
			users = append(users, cmp.Or(use.Restriction, use.Parameter))
		}
		slices.Sort(users)
		current, exists := s.node.FSM().State().Table(table)
		isCache := exists && UseOf(usage, table).IsPostfixCache(current.Settings)
		purposes = append(purposes, api.TablePurpose{
			Table:   table,
			UsedBy:  slices.Compact(users),
			Source:  s.service.sourceType(table),
			IsCache: isCache,
		})
	}
	return purposes, nil
}

// sourceType returns api.TablePurpose.Source. It leaves out paths and servers, which a restricted token must not learn.
func (s *Service) sourceType(table string) string {
	if state, hasSource := s.sources.SourceOf(table); hasSource {
		sourceType, _, _ := strings.Cut(state.Source, ":")
		return sourceType
	}
	if _, isWatched := s.watchedFileWarning(table); isWatched {
		return "file"
	}
	return ""
}
