package review

import (
	"context"
	"slices"

	"postraft/cluster"
	"postraft/ops/api"
	"postraft/ops/service"
	"postraft/ops/service/auth"
)

// An Auditor returns the problems and remarks that another feature adds to the check of the named tables, or of all.
type Auditor func(ctx context.Context, session *service.Session, names []string) api.Review

// A Session checks and traces on behalf of one caller.
type Session struct {
	reviewer *Reviewer
	caller   *service.Session
}

// Session returns the session for a caller.
func (r *Reviewer) Session(caller *service.Session) Session {
	return Session{reviewer: r, caller: caller}
}

// ViewerOf returns the viewer for the caller of a session.
func ViewerOf(session *service.Session) Viewer {
	return Viewer{Rights: session.Rights(), Node: session.Node()}
}

// RelayHandler returns the cluster.Handler for cluster.TopicRelay.
func (r *Reviewer) RelayHandler() cluster.Handler {
	return r.config.Site.Handler(r.checkOwnHost)
}

// Check returns the problems that the named tables have on any relay, as far as the caller may see them. Without names, it covers all
// tables, and for a caller without restrictions also the configurations. Only an operator gets the problems of the relays' files.
func (s Session) Check(ctx context.Context, names []string) (api.Review, error) {
	if err := s.caller.Rights().RequireReadable(names...); err != nil {
		return api.Review{}, err
	}
	found, err := s.reviewer.Check(ctx, ViewerOf(s.caller), names)
	if err != nil {
		return api.Review{}, err
	}
	found.Problems = append(found.Problems, s.caller.SourceProblems(names)...)
	for _, audit := range s.reviewer.config.Auditors {
		more := audit(ctx, s.caller, names)
		found.Problems = append(found.Problems, more.Problems...)
		found.Remarks = append(found.Remarks, more.Remarks...)
	}
	s.hidePasswordsIn(found.Problems)
	s.hidePasswordsIn(found.Remarks)
	return found, nil
}

// hidePasswordsIn replaces each problem of a hidden table of passwords with one that quotes no entry. The check still fails, so that a
// monitor notices the fault.
func (s Session) hidePasswordsIn(problems api.Problems) {
	state := s.caller.Node().FSM().State()
	for i, problem := range problems {
		_, exists := state.Table(problem.Table)
		if !exists || !s.caller.Rights().HidesPasswordsOf(problem.Table) {
			continue
		}
		redacted := api.Problem{
			Kind:        problem.Kind,
			Table:       problem.Table,
			Message:     "the details are hidden from this token, because the table holds passwords",
			Hint:        `run "postraft check" on a relay`,
			OnAllRelays: problem.OnAllRelays,
		}
		problems[i] = redacted.OnNodes(problem.NodeNames()...)
	}
}

// checkOwnHost returns the problems that only this node can find: those of its settings and its files.
func (r *Reviewer) checkOwnHost(ctx context.Context) (api.Review, error) {
	found, err := r.CheckFiles(ctx)
	if err != nil || r.config.CheckSettings == nil {
		return found, err
	}
	for _, err := range r.config.CheckSettings() {
		problem := api.Problem{
			Kind:    api.InvalidConfig,
			Message: "the agent would not start with its current settings: " + err.Error(),
			Hint:    `correct postraft.cf, and verify it with "postraft agent --check-config"`,
		}
		found.Problems = append(found.Problems, problem.OnNodes(r.config.Node.Name()))
	}
	return found, nil
}

// Relays groups the relays by their Postfix configuration. A caller with restrictions does not learn how they differ.
func (s Session) Relays(ctx context.Context) (api.Relays, error) {
	if err := s.caller.Require(auth.Authenticated, ""); err != nil {
		return api.Relays{}, err
	}
	relays := s.reviewer.config.Site.FullView(ctx).Describe()
	if s.caller.Rights().IsRestricted() {
		relays.Differences = []api.RelayDifference{}
		relays.Unknown = map[string]string{}
		isHidden := func(table string) bool { return !s.caller.Rights().CanSeeTable(table) }
		for i := range relays.Groups {
			relays.Groups[i].Tables = slices.DeleteFunc(relays.Groups[i].Tables, isHidden)
		}
	}
	return relays, nil
}
