package settings

// This file reads the tables that a main.cf parameter names, so that a check need not tell a raft table, such as proxy:raft:passwords,
// from a file, such as hash:/etc/postfix/sasl_passwd. It also reports a problem at the place of its entry.

import (
	"cmp"

	"postraft/dict"
	"postraft/fsm"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/check/internal/pass"
	"postraft/ops/postfix/catalog"
	"postraft/ops/relays/mta"
	"postraft/ops/route/conf"
)

// A tableContent is the content of a raft table or of a file.
type tableContent struct {
	entries *fsm.Table
	name    string         // as in api.Problem.Table
	file    *model.File    // nil for a raft table that was not loaded from a file
	skipped []dict.Problem // the lines that Postfix ignores; their texts may be secret
}

// read returns the content of a table as main.cf names it. isRead is false if that content is not known.
func (c *Checker) read(table string) (content tableContent, isRead bool) {
	if name := c.RaftTable(table); name != "" {
		entries := c.After(name) // The table as it will be after the change under review, or as it is in an audit.
		content = tableContent{entries: entries, name: name, file: cmp.Or(c.Files[name], c.Site.Sources[name])}
		return content, content.entries != nil
	}
	name := dict.TrimProxy(table)
	if !model.HasSourceText(name) {
		return tableContent{}, false
	}
	source, err := c.ReadSource(name)
	if err != nil {
		return tableContent{}, false // Usually only root can read the passwords.
	}
	entries, skipped, err := model.ParseSource(source, name, c.Config)
	if err != nil {
		return tableContent{}, false
	}
	return tableContent{entries: entries, name: name, file: &model.File{Source: source, Table: entries}, skipped: skipped}, true
}

// listTable returns the type and the entries of a table. It adapts the method read for use as the callback of mta.FindRoutes.
func (c *Checker) listTable(use catalog.Use) (listing mta.Listing, isRead bool) {
	content, isRead := c.read(use.Table)
	if !isRead {
		return mta.Listing{}, false
	}
	return mta.Listing{Type: content.entries.Type, Entries: content.entries.All()}, true
}

// A parameterTables has the tables that one parameter names, in any service of master.cf.
type parameterTables struct {
	parameter  string
	uses       []model.Use
	tables     []tableContent // those that could be read
	isComplete bool           // all of them could
}

// readParameter reads the tables of a parameter, each once. It skips the members of a pipemap: each of those gets the result of the
// previous one as its key, so its entries do not have the form that the parameter requires.
func (c *Checker) readParameter(parameter string) parameterTables {
	list := parameterTables{parameter: parameter, isComplete: true}
	isSeen := map[string]bool{}
	for service, use := range conf.TablesOf(c.Config.UsedServices()) {
		if use.Parameter != parameter || use.InPipeline {
			continue
		}
		list.uses = append(list.uses, model.NewUse(use, service))
		if isSeen[use.Table] {
			continue
		}
		isSeen[use.Table] = true
		if content, isRead := c.read(use.Table); isRead {
			list.tables = append(list.tables, content)
		} else {
			list.isComplete = false
		}
	}
	return list
}

// report adds the table, the file and the line of an entry to a problem, and passes it to add. It drops the problem if the note or the comment
// of that entry has "nocheck: KIND". It does not copy the key into the problem, because a malformed line may have a password there.
func (c *Checker) report(table tableContent, key string, problem api.Problem, add func(api.Problem)) {
	problem.Table = table.name
	remarks := table.entries.Item([]byte(key)).Permanent.Note
	if table.file != nil {
		place := table.file.PlaceOf(key)
		problem.File = table.file.Path
		problem.Line = place.Line
		remarks += "\n" + place.Comment
	}
	if !pass.IsAcceptedBy(remarks, problem.Kind) {
		add(problem)
	}
}
