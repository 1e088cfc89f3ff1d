package settings

// This file reports what keeps a daemon from starting, or from using one of its tables.

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"postraft/dict"
	"postraft/ops/api"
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

// AuditConfiguration reports the raft tables that a daemon cannot use, and the serious problems of the configuration.
// isWanted is called with "" for the latter.
func (c *Checker) AuditConfiguration(isWanted func(table string) bool) {
	isReported := map[conf.Problem]bool{} // Several parameters can name one faulty table.
	for _, problem := range c.Config.Check(c.TracerAfter.Exists) {
		table := c.RaftTable(problem.Table)
		id := conf.Problem{Kind: problem.Kind, Table: dict.TrimProxy(problem.Table)}
		if (table != "" || problem.IsSerious()) && isWanted(table) && !isReported[id] {
			isReported[id] = problem.Table != ""
			c.addConfigProblem(table, problem)
		}
	}

	mentions := c.Mentions()
	for _, table := range slices.Sorted(maps.Keys(mentions)) {
		if len(c.Uses[table]) == 0 && c.After(table) == nil && isWanted(table) {
			c.addConfigProblem(table, conf.Problem{
				Kind:    conf.MissingTable,
				Message: fmt.Sprintf("the table in %s does not exist", mentions[table]),
				Hint:    fmt.Sprintf(`correct the name, or run "postraft table import %s FILE"`, table),
			})
		}
	}
}

// addConfigProblem reports a problem of the configuration, once for each table and kind.
func (c *Checker) addConfigProblem(table string, problem conf.Problem) {
	kind := api.ProblemKind(problem.Kind)
	prefix := c.Config.Dir() + ": "
	reported := api.Problem{Kind: kind, Table: table, Message: prefix + problem.Message, Hint: problem.Hint}
	if problem.Line > 0 {
		reported.File = filepath.Join(c.Config.Dir(), "master.cf")
		reported.Line = problem.Line
		reported.Message = problem.Message
	}
	position := slices.IndexFunc(c.Found.Report.Problems, func(p api.Problem) bool {
		return table != "" && p.Table == table && p.Kind == kind && strings.HasPrefix(p.Message, prefix)
	})
	if position >= 0 {
		reported = c.Found.Report.Problems[position]
	}
	c.AddProblem(reported)
}
