package adopted

// "postraft put" warns at once of a typing error that makes mail bounce, but the author of an edit sees only postmap(1). So the status
// reports the problems that a merge has introduced, for as long as a check of their tables still finds them. The correction may come from
// anywhere, such as the file of mailboxes that a deployment copies next.

import (
	"context"
	"slices"
	"time"

	"postraft/ops/api"
	"postraft/ops/service/auth"
)

// checkPauseFactor is how many times its own duration the agent waits after a check, because that of a large table takes seconds.
const checkPauseFactor = 20

// A bounceCheck is the last check of the problems of one file.
type bounceCheck struct {
	isConfirmed bool   // some of them still exist
	index       uint64 // the Raft index that this node had applied
	notBefore   time.Time
}

// recheckBounces forgets the problems that have been corrected. It does not hold the lock while it checks, so that merges continue.
func (m *Monitor) recheckBounces(ctx context.Context) {
	session := m.cluster.Service.Session(auth.Job())
	index := session.AppliedIndex()
	for table, problems := range m.bouncesToCheck(index) {
		start := time.Now()
		found, err := m.cluster.Reviewer.Session(session).Check(ctx, m.tablesOf(problems))
		if err != nil {
			continue // The next call tries again.
		}
		isCorrected := func(problem api.Problem) bool {
			return found.Unchecked == 0 && hasSameProblem(problems, problem) && !hasSameProblem(found.Problems, problem)
		}
		check := bounceCheck{index: index, notBefore: time.Now().Add(checkPauseFactor * time.Since(start))}
		m.recordBounceCheck(table, check, isCorrected)
	}
}

// bouncesToCheck returns the problems that may have been corrected since their last check, by the table of their file.
func (m *Monitor) bouncesToCheck(index uint64) map[string]api.Problems {
	m.mu.Lock()
	defer m.mu.Unlock()
	byTable := map[string]api.Problems{}
	for table, f := range m.originals.Files {
		last := m.bounceChecks[table]
		if len(f.Report.Bounces) > 0 && last.index != index && !time.Now().Before(last.notBefore) {
			byTable[table] = slices.Clone(f.Report.Bounces)
		}
	}
	return byTable
}

// tablesOf returns the raft tables of some problems. If they name none, the result is empty, which stands for the whole site.
func (m *Monitor) tablesOf(problems api.Problems) []string {
	var names []string
	for _, problem := range problems {
		if m.config.Table(problem.Table) != nil && !slices.Contains(names, problem.Table) {
			names = append(names, problem.Table)
		}
	}
	return names
}

func hasSameProblem(problems api.Problems, wanted api.Problem) bool {
	return slices.ContainsFunc(problems, func(problem api.Problem) bool {
		return problem.Kind == wanted.Kind && problem.Table == wanted.Table && problem.Key == wanted.Key
	})
}

func (m *Monitor) recordBounceCheck(table string, check bounceCheck, isCorrected func(api.Problem) bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	report := &m.originals.Files[table].Report
	if report.Last != nil && report.Last.Index > check.index {
		return // The check has missed a merge, which may have brought the same problem back.
	}
	report.Bounces = slices.DeleteFunc(report.Bounces, isCorrected)
	check.isConfirmed = len(report.Bounces) > 0
	m.bounceChecks[table] = check
}
