package settings

import (
	"errors"
	"fmt"
	"io/fs"

	"postraft/dict"
	"postraft/ops/api"
	"postraft/ops/check/internal/model"
	"postraft/ops/relays/mta"
)

// AuditDatabases finds a forgotten postmap or newaliases.
func (c *Checker) AuditDatabases() {
	if c.Site.Offline != nil && !c.Site.Offline.IsHost {
		return
	}
	for _, database := range mta.Databases(c.Config) {
		if c.RaftTable(database.Table) != "" || model.IsInMirrorDir(database.Source) || !c.Tracer.Exists(database.Table) {
			continue // The agent compiles a mirror, and a missing table has been reported.
		}
		problem := api.Problem{
			Kind:  api.StaleDatabase,
			Table: dict.TrimProxy(database.Table),
			File:  database.Source,
			Hint:  fmt.Sprintf("run %q", database.Command()),
		}
		switch database.State(c.Ctx) {
		case mta.NeverCompiled:
			problem.Message = database.Compiled + " does not exist, so Postfix defers the mail that needs this table"
			c.AddProblem(problem)
		case mta.Outdated:
			problem.Message = "the file has changed since " + database.Compiled + " was built, so Postfix still uses the old entries"
			c.AddProblem(problem)
		case mta.Touched:
			problem.Message = database.Compiled + " has the same entries but is older, so Postfix logs warnings"
			c.AddRemark(problem)
		}
	}
	for _, table := range mta.SNITables(c.Config) {
		c.auditSNITable(table)
	}
}

// auditSNITable finds a forgotten "postmap -F" of a table of certificates.
func (c *Checker) auditSNITable(table mta.SNITable) {
	problem := api.Problem{
		Kind:  api.StaleDatabase,
		Table: table.Name.String(),
		File:  table.Source,
		Hint:  fmt.Sprintf("run %q", table.Command()),
	}
	state, err := table.State(c.Ctx)
	switch {
	case err != nil:
		problem.Message = fmt.Sprintf("%s is older than the file or one of its certificates, and could not be compared with them: %v",
			table.Compiled, err)
		problem.Hint = "give each file its absolute path, and restore any missing one before you rebuild the table"
		if errors.Is(err, fs.ErrPermission) {
			problem.Hint = `run "postraft check --offline" as root`
		}
		if errors.Is(err, mta.ErrUnseenFile) {
			problem.Kind = api.Unchecked
			problem.Message = fmt.Sprintf("%s may lack a renewed certificate, but %v", table.Compiled, err)
		}
		c.AddRemark(problem)
	case state == mta.Diverged:
		problem.Message = table.Compiled + " differs from the file or from its certificates, although it was written after them"
		problem.Hint = fmt.Sprintf("if the file is right, run %q; otherwise correct the file, and give each host only one line", table.Command())
		c.AddRemark(problem)
	case state == mta.NeverCompiled:
		problem.Message = table.Compiled + " does not exist, so the TLS handshake fails for each client that sends a server name"
		c.AddProblem(problem)
	case state == mta.Outdated:
		problem.Message = table.Compiled + " differs from the file or from its certificates, so clients may get the wrong certificate"
		c.AddProblem(problem)
	}
}
