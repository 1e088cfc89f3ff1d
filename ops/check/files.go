package check

// This file loads the local tables of a relay, such as hash:/etc/postfix/virtual, so that an audit can check their entries like those of
// raft tables. A table is parsed from its source text, not from the compiled file. It keeps the name type:path, which no raft table can
// have. What cannot be loaded is reported as not checked.

import (
	"errors"
	"fmt"
	"io/fs"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/postfix/catalog"
	"postraft/ops/postfix/stamp"
	"postraft/ops/route/conf"
)

// A fileLoader loads local tables, and collects the problems that it meets.
type fileLoader struct {
	loaded   map[string]*model.File // by type:path
	problems api.Problems           // the tables that could not be loaded, and the invalid lines of the others
}

func newFileLoader() *fileLoader {
	return &fileLoader{loaded: map[string]*model.File{}}
}

// canReadFiles reports whether the files of an instance are accessible, which means that it is on this host.
func canReadFiles(inst *model.Instance) bool {
	return inst.ReadSource != nil
}

// loadSite loads the local tables of the instances on this host, and returns a site in which they count as raft tables. A path means the
// same file to all of those instances, so each table is loaded once.
func (l *fileLoader) loadSite(site *model.Site) *model.Site {
	byInstance := model.InstanceFiles{}
	isHandled := map[string]bool{} // by type:path
	for _, inst := range site.Instances {
		if !canReadFiles(inst) {
			continue
		}
		for _, use := range checkedLocalUses(inst) {
			name := dict.TrimProxy(use.Table)
			if isHandled[name] {
				continue
			}
			failure := l.loadAny(inst, use)
			if failure != nil && use.Role == catalog.Other {
				continue // No recipient depends on this use. If the table has another, the failure is reported for that.
			}
			isHandled[name] = true
			if failure != nil {
				l.addProblem(inst, failure.problem(use))
			}
		}
		byInstance[inst] = l.loaded
	}
	return site.WithFiles(byInstance)
}

// checkedLocalUses returns each use of a table outside postraft in a role for which there are checks.
func checkedLocalUses(inst *model.Instance) []model.Use {
	var uses []model.Use
	for service, table := range conf.TablesOf(inst.Config.UsedServices()) {
		use := model.NewUse(table, service)
		belongsToPostraft := inst.RaftTable(table.Table) != "" || stamp.Is(dict.TrimProxy(table.Table))
		if use.IsChecked() && !belongsToPostraft {
			uses = append(uses, use)
		}
	}
	return uses
}

// A readFailure says why the entries of a table are not available.
type readFailure struct {
	reason string
	hint   string
}

// problem returns the problem that reports the failure for one use of the table.
func (f *readFailure) problem(use model.Use) api.Problem {
	return api.Problem{
		Kind:    api.Unchecked,
		Table:   dict.TrimProxy(use.Table),
		Message: fmt.Sprintf("the entries of this table in %s were not checked: %s", use.Parameter, f.reason),
		Hint:    f.hint,
	}
}

// loadAny loads a table of any type, if it has entries to check. It returns nil unless those cannot be read.
func (l *fileLoader) loadAny(inst *model.Instance, use model.Use) *readFailure {
	name := dict.TrimProxy(use.Table)
	if model.HasSourceText(name) {
		return l.loadText(inst, use)
	}
	// A list of recipients or domains has no values to check. It is only queried while aliases are traced.
	hasValues := use.Role != catalog.Recipients && use.Role != catalog.Domains
	if model.IsDatabase(name) && hasValues {
		return &readFailure{
			reason: "a database cannot be listed",
			hint:   `"postraft adopt" shows whether it can become a raft table; otherwise accept this with --ignore unchecked`,
		}
	}
	return nil
}

// loadText loads a table from its source text, and records the syntax errors in that. It returns nil unless the text cannot be read.
func (l *fileLoader) loadText(inst *model.Instance, use model.Use) *readFailure {
	name := dict.TrimProxy(use.Table)
	source, err := inst.ReadSource(name)
	if errors.Is(err, fs.ErrNotExist) && !inst.Tracer.Exists(use.Table) {
		return nil // The audit of the configuration reports a missing table.
	}
	if err != nil {
		return &readFailure{reason: err.Error(), hint: "keep its source text beside it, and let the user of the agent read that"}
	}

	table, invalidLines, err := model.ParseSource(source, name, inst.Config)
	if err != nil {
		l.addProblem(inst, parseProblem(name, source.Path, err))
		return nil
	}
	l.loaded[name] = &model.File{Source: source, Table: table}
	for _, line := range invalidLines {
		l.addProblem(inst, findings.LineProblem(name, source.Path, line))
	}
	return nil
}

// parseProblem returns the problem for a file that cannot be parsed at all.
func parseProblem(table, path string, err error) api.Problem {
	if errors.Is(err, model.ErrUTF16) {
		return api.Problem{Kind: api.InvalidValue, Table: table, File: path, Line: 1, Message: err.Error(), Hint: "save it as UTF-8"}
	}
	problem := findings.NotChecked(table, err.Error(), "correct the file")
	problem.File = path
	return problem
}

func (l *fileLoader) addProblem(inst *model.Instance, problem api.Problem) {
	l.problems = append(l.problems, problem.OnNodes(inst.Nodes()...))
}
