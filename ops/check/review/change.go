package review

import (
	"context"
	"fmt"
	"time"

	"postraft/fsm"
	"postraft/ops/service"
	"postraft/ops/tables"
)

// A Change is the review of one submitted change. It finds the problems that the change would cause, such as an alias whose last
// recipient is deleted. It is not safe for concurrent use.
//
// A commit is conditional, so a change may be planned several times. The service calls Inspect with each plan, which takes three steps:
//
//  1. Read from the tables' settings whether problems refuse the change, or are only reported (policy.go).
//  2. Examine the plan, unless the findings for the previous plan still apply (findings.go).
//  3. Enforce the policy.
//
// Afterwards, Report adds what the caller is told (reply.go).
//
// Invariant: a change is refused only for problems that it has in current tables.
type Change struct {
	request  service.WriteOptions
	reviewer *Reviewer
	viewer   Viewer
	started  time.Time

	attempts int         // calls of Inspect so far
	policy   policy      // for the latest plan
	findings examination // for the latest plan
	notices  []string    // for the latest plan; see emptytable.go
}

// Advise starts the review of a change. It is a service.NewAdviser.
func (r *Reviewer) Advise(session *service.Session, opts service.WriteOptions) service.Adviser {
	return &Change{request: opts, reviewer: r, viewer: ViewerOf(session), started: time.Now()}
}

// Inspect returns an error unless a plan may be committed. After fsm.ErrConflict, the caller must plan again with current tables.
func (c *Change) Inspect(ctx context.Context, plan *tables.Plan) error {
	c.attempts++
	c.policy = policyFor(plan, c.request)
	c.notices = c.emptyTableNotices(ctx, plan)
	if !c.findings.applyTo(plan) {
		c.findings = c.examine(ctx, plan)
	}
	if c.needsCurrentTables(plan) {
		return fsm.ErrConflict
	}
	if !c.policy.refusesProblems() || !c.findings.wasTraced() {
		return nil
	}
	return c.enforce(ctx, plan)
}

// needsCurrentTables reports whether the problems might exist only because this node lags. For example, the recipient that an alias
// seems to lack may just have been added on another node.
func (c *Change) needsCurrentTables(plan *tables.Plan) bool {
	if !c.findings.hasFaults() || !plan.MayBeStale() {
		return false
	}
	// A leader lags only if it has been deposed unawares. That risk is acceptable for a warning, but not for a refusal.
	return c.policy.refusesProblems() || !c.viewer.Node.Contact().IsLeader
}

// enforce lets a plan pass only if a complete examination has found no fault.
func (c *Change) enforce(ctx context.Context, plan *tables.Plan) error {
	if c.findings.hasFaults() {
		return c.refusal()
	}
	if err := context.Cause(ctx); err != nil {
		return fmt.Errorf("the change was still being checked, which may wait for a database: %w", err)
	}
	if c.attempts > c.policy.conditionalAttempts() {
		return nil
	}

	// Somebody could delete a recipient between this check and the commit. Reading its table through the plan makes the commit fail then.
	for name := range c.findings.versions {
		plan.Read(name)
	}
	return nil
}
