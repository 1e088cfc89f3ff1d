package settings

// This file reports what keeps a Postfix daemon from starting, or from using one of its tables. An example is
// "virtual_alias_maps = proxy:raft:virtual" in main.cf when the cluster has no table named virtual.
//
// Many daemons and parameters can share one faulty table. One correction repairs them all, so each fault of a table is reported once.

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/pass"
	"postraft/ops/route/conf"
)

// A Checker audits the configuration of one pass.
type Checker struct {
	*pass.Pass
}

// New returns a Checker for a pass, which must be an audit.
func New(p *pass.Pass) *Checker {
	return &Checker{Pass: p}
}

// A tableFault identifies a problem of a table, whichever parameter names the table.
type tableFault struct {
	kind  conf.ProblemKind
	table string // as main.cf names it, without "proxy:"
}

// AuditConfiguration reports the raft tables that a daemon cannot use, and the serious problems that the daemons would meet when they start,
// as far as they are in the scope.
func (c *Checker) AuditConfiguration(scope pass.Scope) {
	isReported := map[tableFault]bool{}
	for _, problem := range c.Config.Check(c.TracerAfter.Exists) {
		raftTable := c.RaftTable(problem.Table)
		isRelevant := raftTable != "" || problem.IsSerious()
		fault := tableFault{kind: problem.Kind, table: dict.TrimProxy(problem.Table)}
		if !isRelevant || !scope.Includes(raftTable) || isReported[fault] {
			continue
		}
		if problem.Table != "" {
			isReported[fault] = true
		}
		c.addConfigProblem(raftTable, problem)
	}
	c.auditOtherParameters(scope)
}

// auditOtherParameters reports the missing raft tables that main.cf names in parameters which the model of the daemons does not cover.
func (c *Checker) auditOtherParameters(scope pass.Scope) {
	parameterOf := c.Mentions()
	for _, table := range slices.Sorted(maps.Keys(parameterOf)) {
		isOpenedByDaemon := len(c.Uses[table]) > 0
		if isOpenedByDaemon || c.After(table) != nil || !scope.Includes(table) {
			continue
		}
		c.addConfigProblem(table, conf.Problem{
			Kind:    conf.MissingTable,
			Message: fmt.Sprintf("the table in %s does not exist", parameterOf[table]),
			Fault:   "does not exist",
			Hint:    `correct the name, or run "postraft status" on the relay, which says how to restore or create the table`,
		})
	}
}

// addConfigProblem reports a problem of the configuration. raftTable is empty unless it is about a raft table.
func (c *Checker) addConfigProblem(raftTable string, problem conf.Problem) {
	kind := api.ProblemKind(problem.Kind)

	// Another relay may have reported the same fault in other words, because it names the table in another parameter. Adding that
	// problem again does not duplicate it, but adds the relays of this instance to it.
	if earlier, isReported := c.findReported(raftTable, kind); isReported {
		c.AddProblem(earlier)
		return
	}

	reported := api.Problem{
		Kind:      kind,
		Table:     raftTable,
		ConfigDir: c.Config.Dir(),
		Message:   c.dirPrefix() + problem.Message,
		Hint:      problem.Hint,
	}
	if raftTable != "" && problem.Fault != "" {
		hint := problem.Hint
		if problem.HintedTable == dict.RaftType+":"+raftTable {
			hint += ", and do likewise for the others"
		}
		reported = findings.WithCause(reported, c.dirPrefix()+"a table "+problem.Fault, hint)
	}
	if problem.Line > 0 {
		// The file name shows the directory already.
		reported.File = filepath.Join(c.Config.Dir(), "master.cf")
		reported.Line = problem.Line
		reported.ConfigDir = ""
		reported.Message = problem.Message
	}
	c.AddProblem(reported)
}

// findReported returns the problem of a kind that has been reported for a raft table in the same configuration directory.
func (c *Checker) findReported(raftTable string, kind api.ProblemKind) (earlier api.Problem, isReported bool) {
	if raftTable == "" {
		return api.Problem{}, false
	}
	for _, problem := range c.Found.Report.Problems {
		if problem.Table == raftTable && problem.Kind == kind && problem.ConfigDir == c.Config.Dir() {
			return problem, true
		}
	}
	return api.Problem{}, false
}

// dirPrefix returns the start of a message that tells the instances of a host apart.
func (c *Checker) dirPrefix() string {
	return c.Config.Dir() + ": "
}
