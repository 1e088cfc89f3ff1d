package engine

// This file lets an audit treat the tables that stayed local like raft tables. Such a table is loaded from its source text, and is named
// type:path, which no raft table can be.

import (
	"errors"
	"fmt"
	"io/fs"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check/internal/findings"
	"postraft/ops/check/internal/model"
	"postraft/ops/internal/postfix/catalog"
	"postraft/ops/internal/postfix/stamp"
)

// files holds the tables that an audit has loaded.
type files struct {
	byTable map[string]*model.File // nil for a table that cannot be loaded
	skipped api.Problems           // says what could not be loaded
}

func newFiles() *files {
	return &files{byTable: map[string]*model.File{}}
}

// loadFiles loads the tables outside postraft that have a role, and returns the site in which they count as raft tables. The instances
// that can read their files are those of this host, so they share what is loaded.
func loadFiles(site *model.Site, loaded *files) *model.Site {
	byInstance := model.InstanceFiles{}
	for _, inst := range site.Instances {
		if inst.ReadSource != nil {
			loaded.loadAll(inst)
			byInstance[inst] = loaded.byTable
		}
	}
	return site.WithFiles(byInstance)
}

func (f *files) loadAll(inst *model.Instance) {
	for _, service := range inst.Config.UsedServices() {
		for _, table := range service.Tables() {
			name := dict.TrimProxy(table.Table)
			u := model.NewUse(table, service)
			if _, isKnown := f.byTable[name]; isKnown || !u.IsChecked() || stamp.Is(name) || inst.RaftTable(table.Table) != "" {
				continue
			}
			f.byTable[name] = nil

			switch {
			case model.HasSourceText(name):
				f.load(inst, u)
			case model.IsDatabase(name) && u.Role != catalog.Recipients && u.Role != catalog.Domains:
				// A list of recipients or domains has no values to check, and is consulted for the aliases.
				f.skip(inst, u, errors.New("a database cannot be listed"),
					`"postraft adopt" shows whether it can become a raft table; otherwise accept this with --ignore unchecked`)
			}
		}
	}
}

// load loads one table. If it is missing, that is a problem of the configuration instead.
func (f *files) load(inst *model.Instance, u model.Use) {
	name := dict.TrimProxy(u.Table)
	source, err := inst.ReadSource(name)
	if errors.Is(err, fs.ErrNotExist) && !inst.Tracer.Exists(u.Table) {
		return
	}
	if err != nil {
		f.skip(inst, u, err, "keep its source text beside it, and let the user of the agent read that")
		return
	}

	table, skipped, err := model.ParseSource(source, name, inst.Config)
	if err != nil {
		problem := findings.NotChecked(name, err.Error(), "correct the file")
		problem.File = source.Path
		if errors.Is(err, model.ErrUTF16) {
			problem = api.Problem{Kind: api.InvalidValue, Table: name, File: source.Path, Line: 1, Message: err.Error(), Hint: "save it as UTF-8"}
		}
		f.skipped = append(f.skipped, problem.OnNodes(inst.Nodes()...))
		return
	}
	f.byTable[name] = &model.File{Source: source, Table: table}
	for _, line := range skipped {
		f.skipped = append(f.skipped, findings.LineProblem(name, source.Path, line).OnNodes(inst.Nodes()...))
	}
}

func (f *files) skip(inst *model.Instance, u model.Use, reason error, hint string) {
	if u.Role == catalog.Other {
		delete(f.byTable, dict.TrimProxy(u.Table)) // No recipient depends on this use, but the table may have another.
		return
	}
	problem := api.Problem{
		Kind:    api.Unchecked,
		Table:   dict.TrimProxy(u.Table),
		Message: fmt.Sprintf("the entries of this table in %s were not checked: %v", u.Parameter, reason),
		Hint:    hint,
	}
	f.skipped = append(f.skipped, problem.OnNodes(inst.Nodes()...))
}
