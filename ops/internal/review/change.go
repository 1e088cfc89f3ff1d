package review

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strings"
	"time"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check"
	"postraft/ops/internal/site"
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
)

// A Request is the change that a Search is for.
type Request struct {
	DryRun         bool
	AcceptProblems bool // despite the policy of its tables
}

// A Search looks for the problems of one change, across all attempts to commit it. It is not safe for concurrent use.
type Search struct {
	Request
	reviewer *Reviewer
	viewer   Viewer
	started  time.Time
	attempts int

	found
}

// found is the outcome of the latest attempt.
type found struct {
	report      check.Report
	versions    map[string]uint64 // of the tables that the report rests on; nil if there is no report
	routes      []api.PreviewRoute
	view        *site.View // nil if no table of the change is to be checked
	affectsMail bool       // see api.Preview
	enforced    bool       // a table of the change has the policy "refuse"
}

// NewSearch returns the search for a change that is submitted now.
func (r *Reviewer) NewSearch(viewer Viewer, request Request) *Search {
	return &Search{Request: request, reviewer: r, viewer: viewer, started: time.Now()}
}

// Inspect looks for the problems of a plan, and applies the policy of its tables. It returns fsm.ErrConflict to be called again with
// current tables.
func (s *Search) Inspect(ctx context.Context, plan *tables.Plan) error {
	s.attempts++
	if !s.isCurrent(plan) {
		s.run(ctx, plan)
	}

	hasProblems := len(s.report.Problems.Faults()) > 0 || s.report.Hidden > 0
	strict := s.strictTable(plan)
	// The missing recipient may just have been added on another node. The leader's tables are current enough for a warning.
	if hasProblems && plan.MayBeStale() && (strict != "" || s.viewer.Node.Node.Status().State != "leader") {
		return fsm.ErrConflict
	}
	if strict == "" || s.versions == nil {
		return nil
	}
	if hasProblems {
		return s.refusal(strict)
	}
	if err := context.Cause(ctx); err != nil {
		return fmt.Errorf("check the change of table %s for problems: %w", strict, err)
	}
	pinnedAttempts := maxPinnedAttempts
	if isBulk(plan) {
		pinnedAttempts = maxPinnedBulkAttempts
	}
	if !s.DryRun && s.attempts <= pinnedAttempts {
		for name := range s.versions {
			plan.Read(name)
		}
	}
	return nil
}

// isCurrent reports whether the report of an earlier attempt still holds.
func (s *Search) isCurrent(plan *tables.Plan) bool {
	for name, version := range s.versions {
		if versionOf(plan.Peek(name)) != version {
			return false
		}
	}
	return s.versions != nil && !slices.ContainsFunc(plan.Tables, func(table *tables.TableChange) bool {
		_, isCovered := s.versions[table.Name]
		return !isCovered
	})
}

// run reviews the plan.
func (s *Search) run(ctx context.Context, plan *tables.Plan) {
	elapsed := time.Since(s.started)
	s.found = found{}
	entries := map[string]iter.Seq[fsm.Change]{}
	for _, table := range plan.Tables {
		policy := policyOf(plan.Peek(table.Name))
		s.enforced = s.enforced || policy == dict.RefuseProblems
		if policy != dict.IgnoreProblems && !dict.IsReserved(table.Name) {
			entries[table.Name] = table.PeekChanges()
		}
	}
	if len(entries) == 0 || plan.OnlyConfigures() {
		return
	}

	// The deadline is set once the configuration is loaded, which the first change has to wait for.
	s.view = s.reviewer.config.Site.View(ctx)
	limited, cancel := context.WithCancel(ctx)
	defer cancel()
	opened := s.viewer.open(limited, s.view)
	defer opened.close()
	dropped := map[string]bool{}
	for _, table := range plan.Tables {
		s.affectsMail = s.affectsMail || opened.Checks(table.Name)
		if table.Structural && !table.Creates && table.After() == nil {
			dropped[table.Name] = true
		}
	}
	if len(opened.instances) == 0 || (!s.affectsMail && len(dropped) == 0) {
		return
	}
	if s.strictTable(plan) == "" {
		timer := time.AfterFunc(s.timeBudget(ctx, plan, elapsed), cancel)
		defer timer.Stop()
	}

	change := s.describe(plan)
	change.Entries = entries
	change.Dropped = dropped
	s.report = opened.Review(limited, change)
	if covered, ok := s.coveredChange(plan, change); ok {
		later := opened.Review(limited, covered)
		s.report.Problems = check.Merge(s.report.Problems, later.Problems)
		s.report.Hidden += later.Hidden
		s.report.Unchecked += later.Unchecked
	}
	s.report.Problems = namingRelays(s.report.Problems, s.view)
	if s.DryRun {
		s.routes = s.previewRoutes(ctx, change)
	}
}

// describe returns the tables before and after a plan. It records the version of each table that is read.
func (s *Search) describe(plan *tables.Plan) check.Change {
	s.versions = map[string]uint64{}
	before := func(name string) *fsm.Table {
		table := plan.Peek(name)
		s.versions[name] = versionOf(table)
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
func (s *Search) strictTable(plan *tables.Plan) string {
	if s.AcceptProblems {
		return ""
	}
	for _, table := range plan.Tables {
		if policyOf(plan.Peek(table.Name)) == dict.RefuseProblems {
			return table.Name
		}
	}
	return ""
}

// isBulk reports whether the change is the import of a large table.
func isBulk(plan *tables.Plan) bool {
	return plan.Imported() >= bulkEntries
}

// timeBudget returns how long a check that cannot refuse the change may take. elapsed is the time that the change has taken
// so far.
func (s *Search) timeBudget(ctx context.Context, plan *tables.Plan, elapsed time.Duration) time.Duration {
	budget := editBudget
	switch {
	case s.DryRun:
		// Whoever asks for a dry run wants to know everything.
		budget = api.MaxTimeout
	case isBulk(plan) && !s.viewer.IsJob():
		budget = max(minBulkBudget, elapsed/bulkBudgetShare)
	}
	return site.WithinDeadline(ctx, budget)
}

// refusal returns the error for a change whose problems a table's policy does not allow.
func (s *Search) refusal(table string) error {
	what := "problems in entries that the token may not see"
	if faults := s.report.Problems.Faults(); len(faults) > 0 {
		what = faults.Summary()
	}
	refusal := api.Errorf(api.BadData, "the change of table %s is refused, because it would cause %s", table, what).
		Because(api.ReasonProblems).About(api.Subject{Table: table})
	refusal.Review = &api.Review{Problems: s.report.Problems}
	if s.viewer.IsJob() {
		return refusal.Advise("nothing was changed; to see the problems, repeat the sync or the import with --dry-run; --force accepts them")
	}
	return refusal
}

// review returns what the caller is told in any case.
func (s *Search) review() api.Review {
	review := api.Review{Problems: s.report.Problems, Unchecked: s.report.Unchecked}
	if s.view == nil {
		return review
	}
	// During an upgrade, a warning after each change would only teach people to ignore it.
	if s.DryRun || s.enforced {
		for _, unknown := range s.viewer.unknownRelays(s.view) {
			review.Notices = append(review.Notices, "on "+strings.Join(unknown.NodeNames(), ", ")+", "+unknown.Message)
		}
	}
	if s.lacksPostfix() && (s.DryRun || s.enforced) {
		review.Notices = append(review.Notices, noPostfixNotice)
	}
	return review
}

func (s *Search) lacksPostfix() bool {
	return s.view != nil && s.view.LacksPostfix()
}

// Committed returns what the caller is told about a change of some tables that has been made, and logs what nobody else gets to see.
func (s *Search) Committed(changed []string) api.Review {
	logger := s.reviewer.config.Logger
	faults := len(s.report.Problems.Faults())
	if s.report.Hidden > 0 || s.viewer.IsJob() && faults > 0 {
		logger.Warn("a change has introduced problems; list them with: postraft check", "tables", changed, "problems", faults+s.report.Hidden)
	}
	if left := s.report.Unchecked + s.report.Undecided; s.viewer.IsJob() && left > 0 {
		logger.Info("a change could not be checked completely", "tables", changed, "unchecked", left)
	}

	review := s.review()
	if !s.lacksPostfix() {
		return review
	}
	// Scripts that change tables in a cluster without Postfix should not get a warning every time.
	s.reviewer.noPostfixLogged.Do(func() { logger.Info("changes are not checked for problems, because " + noPostfix) })
	if !s.enforced && !s.viewer.IsJob() && s.reviewer.noPostfixReported.CompareAndSwap(false, true) {
		review.Notices = append(review.Notices, noPostfixNotice)
	}
	return review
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

// coveredChange returns the part of a change that takes effect only when temporary values expire. Nothing checks an expiry, so
// that part has to be checked now. ok is false if there is none.
func (s *Search) coveredChange(plan *tables.Plan, change check.Change) (covered check.Change, ok bool) {

	covered.Entries = map[string]iter.Seq[fsm.Change]{}
	before := map[string]*fsm.Table{}
	after := map[string]*fsm.Table{}
	for _, table := range plan.Tables {
		current := plan.Peek(table.Name)
		if change.Entries[table.Name] == nil || table.Structural || current == nil || current.Type != dict.TypeHash {
			continue
		}
		for range table.PeekCoveredChanges() {
			covered.Entries[table.Name] = table.PeekCoveredChanges()
			before[table.Name] = withoutTemporary(change.Before(table.Name))
			after[table.Name] = withoutTemporary(change.After(table.Name))
			break
		}
	}
	covered.Before = func(name string) *fsm.Table { return cmp.Or(before[name], change.Before(name)) }
	covered.After = func(name string) *fsm.Table { return cmp.Or(after[name], change.After(name)) }
	return covered, len(covered.Entries) > 0
}

func withoutTemporary(table *fsm.Table) *fsm.Table {
	return fsm.DraftTable(table.Permanent(), table.Type, table.Settings)
}
