package service

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/route"
	"postraft/ops/tables"
)

const (
	// A check that cannot refuse the change must not hold it up for long. An upload of many entries gets a share of the time
	// that it has taken so far, and any other change a fixed time, which it needs only if other tables are slow to answer.
	editBudget      = 2 * time.Second
	bulkBudgetShare = 6
	minBulkBudget   = 100 * time.Millisecond
	bulkEntries     = 100_000

	// maxPinnedAttempts is how often a change under the policy "refuse" is made conditional on the tables that its check has
	// read. After that, a busy table could keep it from ever being committed.
	maxPinnedAttempts     = 3
	maxPinnedBulkAttempts = 1

	// maxPreviewEntries is the number of entries in an api.Preview.
	maxPreviewEntries = 20
)

// A problemSearch is the state of guardProblems for one change, across all attempts to commit it.
type problemSearch struct {
	started  time.Time
	attempts int

	report      check.Report
	versions    map[string]uint64 // of the tables that the report rests on; nil if there is no report
	routes      []api.PreviewRoute
	affectsMail bool  // see api.Preview
	noConfig    error // why the configuration of Postfix is not known
	enforced    bool  // a table of the change has the policy "refuse"
}

// guardProblems looks for the problems that a change introduces, and applies the policy of its tables.
func guardProblems(r *review) error {
	search := r.problems
	search.attempts++
	if !search.isCurrent(r.plan) {
		search.run(r)
	}

	report := search.report
	hasProblems := len(report.Problems) > 0 || report.Hidden > 0
	strict := r.strictTable()
	// The missing recipient may just have been added on another node. The leader's tables are current enough for a warning.
	if hasProblems && r.plan.MayBeStale() && (strict != "" || r.session.node.Node.Status().State != "leader") {
		return fsm.ErrConflict
	}
	if strict == "" || search.versions == nil {
		return nil
	}
	if hasProblems {
		return search.refusal(r.session, strict)
	}
	if err := context.Cause(r.ctx); err != nil {
		return fmt.Errorf("check the change of table %s for problems: %w", strict, err)
	}
	pinnedAttempts := maxPinnedAttempts
	if r.isBulk() {
		pinnedAttempts = maxPinnedBulkAttempts
	}
	if !r.change.DryRun && search.attempts <= pinnedAttempts {
		for name := range search.versions {
			r.plan.Read(name)
		}
	}
	return nil
}

// isCurrent reports whether the report of an earlier attempt still holds.
func (p *problemSearch) isCurrent(plan *tables.Plan) bool {
	for name, version := range p.versions {
		if versionOf(plan.Peek(name)) != version {
			return false
		}
	}
	return p.versions != nil && !slices.ContainsFunc(plan.Tables, func(table *tables.TableChange) bool {
		_, isCovered := p.versions[table.Name]
		return !isCovered
	})
}

// run reviews the plan.
func (p *problemSearch) run(r *review) {
	elapsed := time.Since(p.started)
	*p = problemSearch{started: p.started, attempts: p.attempts}
	entries := map[string]iter.Seq[fsm.Change]{}
	for _, table := range r.plan.Tables {
		policy := policyOf(r.plan.Peek(table.Name))
		p.enforced = p.enforced || policy == dict.RefuseProblems
		if policy != dict.IgnoreProblems && table.Name != dict.TokenTable {
			entries[table.Name] = table.PeekChanges()
		}
	}
	if len(entries) == 0 || changesNoEntries(r.change.op) {
		return
	}

	// The deadline is set once the configuration is loaded, which the first change has to wait for.
	ctx, cancel := context.WithCancel(r.ctx)
	defer cancel()
	site := r.session.openSite(ctx)
	defer site.close()
	p.noConfig = site.noConfig
	dropped := map[string]bool{}
	for _, table := range r.plan.Tables {
		p.affectsMail = p.affectsMail || site.Checks(table.Name)
		if table.Structural && !table.Creates && table.After() == nil {
			dropped[table.Name] = true
		}
	}
	if len(site.instances) == 0 || (!p.affectsMail && len(dropped) == 0) {
		return
	}
	if r.strictTable() == "" {
		timer := time.AfterFunc(r.timeBudget(elapsed), cancel)
		defer timer.Stop()
	}

	change := p.describe(r.plan)
	change.Entries = entries
	change.Dropped = dropped
	p.report = site.Review(ctx, change)
	if covered, ok := r.coveredChange(change); ok {
		later := site.Review(ctx, covered)
		p.report.Problems = append(p.report.Problems, later.Problems...)
		p.report.Hidden += later.Hidden
		p.report.Unchecked += later.Unchecked
	}
	if r.change.DryRun {
		p.routes = r.session.previewRoutes(r.ctx, change, p.report.Affected)
	}
}

// changesNoEntries reports whether an operation only creates an empty table or configures one, which breaks no mail.
func changesNoEntries(op tables.Operation) bool {
	alter, isAlter := op.(*tables.AlterTable)
	if !isAlter {
		return false
	}
	switch alter.Command.(type) {
	case *fsm.Create, *fsm.Set:
		return true
	default:
		return false
	}
}

// describe returns the tables before and after a plan. It records the version of each table that is read.
func (p *problemSearch) describe(plan *tables.Plan) check.Change {
	p.versions = map[string]uint64{}
	before := func(name string) *fsm.Table {
		table := plan.Peek(name)
		p.versions[name] = versionOf(table)
		return table
	}
	changed := map[string]*tables.TableChange{}
	for _, table := range plan.Tables {
		changed[table.Name] = table
		before(table.Name)
	}

	// A draft is built only for a table that Postfix uses.
	drafts := map[string]*fsm.Table{}
	after := func(name string) *fsm.Table {
		if changed[name] == nil {
			return before(name)
		}
		draft, isBuilt := drafts[name]
		if !isBuilt {
			draft = changed[name].After()
			drafts[name] = draft
		}
		return draft
	}
	return check.Change{Before: before, After: after}
}

// strictTable returns a table of the change whose policy is to refuse problems, or "" if there is none or the change is forced.
func (r *review) strictTable() string {
	if r.change.AcceptProblems {
		return ""
	}
	for _, table := range r.plan.Tables {
		if policyOf(r.plan.Peek(table.Name)) == dict.RefuseProblems {
			return table.Name
		}
	}
	return ""
}

// isBulk reports whether the change is the import of a large table.
func (r *review) isBulk() bool {
	return r.plan.Imported() >= bulkEntries
}

// timeBudget returns how long a check that cannot refuse the change may take. elapsed is the time that the change has taken
// so far.
func (r *review) timeBudget(elapsed time.Duration) time.Duration {
	budget := editBudget
	switch {
	case r.change.DryRun:
		// Whoever asks for a dry run wants to know everything.
		budget = api.MaxTimeout
	case r.isBulk() && r.session.caller.kind != job:
		budget = max(minBulkBudget, elapsed/bulkBudgetShare)
	}
	return withinDeadline(r.ctx, budget)
}

// withinDeadline reduces a budget so that most of a request's time remains for the change itself.
func withinDeadline(ctx context.Context, budget time.Duration) time.Duration {
	deadline, hasDeadline := ctx.Deadline()
	if hasDeadline {
		return min(budget, time.Until(deadline)/3)
	}
	return budget
}

// refusal returns the error for a change whose problems a table's policy does not allow.
func (p *problemSearch) refusal(s *Session, table string) error {
	what := "problems in entries that the token may not see"
	if len(p.report.Problems) > 0 {
		what = p.report.Problems.Summary()
	}
	refusal := api.Errorf(api.BadData, "the change of table %s is refused, because it would cause %s", table, what).
		Because(api.ReasonProblems).About(api.Subject{Table: table})
	refusal.Review = &api.Review{Problems: p.report.Problems}
	if s.caller.kind == job {
		return refusal.Advise("nothing was changed; to see the problems, repeat the sync or the import with --dry-run; --force accepts them")
	}
	return refusal
}

// reviewOf returns what the caller is told about a change that has been made, or about a dry run.
func (s *Session) reviewOf(change submission, search *problemSearch) api.Review {
	review := api.Review{
		Problems:  search.report.Problems,
		Unchecked: search.report.Unchecked,
	}
	if change.DryRun || search.enforced {
		review.Notices = s.notices(search.report, search.noConfig)
	}
	if search.noConfig == nil || change.DryRun {
		return review
	}

	// Scripts that change tables on a host without Postfix should not get a warning every time.
	s.service.noConfigLogged.Do(func() {
		s.service.logger.Info("changes are not checked for problems, because the configuration of Postfix cannot be read",
			"err", search.noConfig)
	})
	if s.caller.kind != job && s.service.noConfigReported.CompareAndSwap(false, true) {
		review.Notices = s.notices(search.report, search.noConfig)
	}
	return review
}

// logProblems logs the problems of a committed change that its caller does not get to see.
func (s *Session) logProblems(changed []string, report check.Report) {
	if report.Hidden > 0 || (s.caller.kind == job && len(report.Problems) > 0) {
		s.service.logger.Warn("a change has introduced problems; list them with: postraft check",
			"tables", changed, "problems", len(report.Problems)+report.Hidden)
	}
	if s.caller.kind == job && report.Unchecked > 0 {
		s.service.logger.Info("a change was too large to be checked completely", "tables", changed, "unchecked", report.Unchecked)
	}
}

// previewRoutes traces mail for some addresses before and after a change, as far as the caller may.
func (s *Session) previewRoutes(ctx context.Context, change check.Change, addresses []string) []api.PreviewRoute {
	if len(addresses) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, withinDeadline(ctx, editBudget))
	defer cancel()
	site := s.openSite(ctx)
	defer site.close()

	var routes []api.PreviewRoute
	for _, address := range addresses {
		if s.isForeignAddress(address) {
			continue
		}
		preview, ok := site.previewRoute(change, address)
		if ok {
			routes = append(routes, preview)
		}
	}
	return routes
}

// previewRoute traces mail for an address in the first instance in which a change affects it, or else in the first of all.
func (o *openedSite) previewRoute(change check.Change, address string) (preview api.PreviewRoute, ok bool) {
	for _, instance := range o.instances {
		verdict := func(version check.Tables) string {
			var result route.Result
			instance.Batch(func() {
				// An address that no client could send has an empty verdict.
				result, _ = instance.TracerAt(version).Trace(route.Mail{To: address})
			})
			return result.Verdict
		}
		traced := api.PreviewRoute{
			Address: address,
			Before:  verdict(change.Before),
			After:   verdict(change.After),
		}
		if traced.Before != traced.After {
			return traced, true
		}
		if preview.Before == "" {
			preview = traced
		}
	}
	return preview, preview.Before != ""
}

// newPreview returns the preview of a dry run.
func (s *Session) newPreview(result Result, search *problemSearch) *api.Preview {
	preview := &api.Preview{
		Entries:     []api.PreviewEntry{},
		Routes:      append([]api.PreviewRoute{}, search.routes...),
		AffectsMail: search.affectsMail,
	}
	if result.Refusal != nil {
		preview.Refused = api.ForOperator(result.Refusal).Error()
	}
	for table, change := range result.Preview {
		switch {
		case change.IsEmpty() || table == dict.TokenTable:
		case len(preview.Entries) == maxPreviewEntries:
			preview.MoreEntries++
		default:
			preview.Entries = append(preview.Entries, api.PreviewEntry{Table: table, EntryChange: api.NewEntryChange(change)})
		}
	}
	return preview
}

func policyOf(table *fsm.Table) dict.ProblemPolicy {
	if table == nil {
		return dict.WarnOfProblems
	}
	return table.Settings.OnProblem
}

func versionOf(table *fsm.Table) uint64 {
	if table == nil {
		return 0
	}
	return table.Version
}
