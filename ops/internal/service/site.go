package service

import (
	"context"
	"slices"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/internal/access/auth"
	"postraft/ops/internal/feature/review"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/site"
	"postraft/ops/route"
)

// PublishProfile keeps the other nodes informed about this host's Postfix until ctx ends.
func (s *Service) PublishProfile(ctx context.Context) {
	s.site.Run(ctx)
}

// RelayHandler returns the cluster.Handler for cluster.TopicRelay.
func (s *Service) RelayHandler() cluster.Handler {
	return s.site.Handler(s.checkHost)
}

func (s *Session) viewer() review.Viewer {
	return review.Viewer{Rights: s.rights, Node: s.node}
}

// Check returns the problems that the named tables have on any relay, as far as the caller may see them. Without names, it covers all
// tables, and for a caller without restrictions also the configurations. Only an operator gets the problems of the relays' files.
func (s *Session) Check(ctx context.Context, names []string) (api.Review, error) {
	if err := s.rights.RequireReadable(names...); err != nil {
		return api.Review{}, err
	}
	found, err := s.service.reviewer.Check(ctx, s.viewer(), names, s.service.checkHost)
	if err != nil {
		return api.Review{}, err
	}
	found.Problems = append(found.Problems, s.sourceProblems(names)...)
	migration := s.migrationReview(names)
	found.Problems = append(found.Problems, migration.Problems...)
	found.Remarks = append(found.Remarks, migration.Remarks...)
	s.auditClosedMailboxes(ctx, &found, names)
	return found, nil
}

// sourceProblems returns the failing sources of the named tables, or of all.
func (s *Session) sourceProblems(names []string) api.Problems {
	var problems api.Problems
	for _, problem := range s.service.sources.Problems() {
		isAsked := len(names) == 0 || slices.Contains(names, problem.Table)
		if !isAsked || s.rights.IsRestricted() && !s.rights.CanSeeTable(problem.Table) {
			continue
		}
		if s.rights.IsRestricted() {
			// The cause may quote entries and name servers.
			problem.Message = "the table is not synchronized with its source"
			problem.Hint = "tell an administrator"
		}
		problems = append(problems, problem)
	}
	return problems
}

// checkHost returns the problems that only this node can find: those of its settings and its files.
func (s *Service) checkHost(ctx context.Context) (api.Review, error) {
	found, err := s.reviewer.CheckFiles(ctx)
	if err != nil || s.checkSettings == nil {
		return found, err
	}
	for _, err := range s.checkSettings() {
		problem := api.Problem{
			Kind:    api.InvalidConfig,
			Message: "the agent would not start with its current settings: " + err.Error(),
			Hint:    `correct postraft.cf, and verify it with "postraft agent --check-config"`,
		}
		found.Problems = append(found.Problems, problem.OnNodes(s.node.Name()))
	}
	return found, nil
}

// Route traces what a relay would do with a message. For a caller that is restricted to some tables or domains, the trace hides all other
// entries.
func (s *Session) Route(ctx context.Context, mail route.Mail) (route.Result, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return route.Result{}, err
	}
	return s.service.reviewer.Route(ctx, s.viewer(), mail)
}

// Relays groups the relays by their Postfix configuration. A caller with restrictions does not learn how they differ.
func (s *Session) Relays(ctx context.Context) (api.Relays, error) {
	if err := s.Require(auth.Authenticated, ""); err != nil {
		return api.Relays{}, err
	}
	relays := s.service.site.FullView(ctx).Describe()
	if s.rights.IsRestricted() {
		relays.Differences = []api.RelayDifference{}
		relays.Unknown = map[string]string{}
		for i := range relays.Groups {
			relays.Groups[i].Tables = slices.DeleteFunc(relays.Groups[i].Tables, func(name string) bool { return !s.rights.CanSeeTable(name) })
		}
	}
	return relays, nil
}

// UsesOf returns the parameters and restrictions with which the relays name a table.
func (s *Session) UsesOf(ctx context.Context, table string) []catalog.Use {
	if !s.rights.CanSeeTable(table) {
		return nil
	}
	return s.service.site.View(ctx).Uses(table)
}

// Roles returns what the relays use each table for.
func (s *Session) Roles(ctx context.Context) *site.Roles {
	return s.service.site.View(ctx).Roles(s.node.FSM().State())
}
