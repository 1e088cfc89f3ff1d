package plan

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/internal/load"
	"postraft/ops/adopt/internal/observe"
	"postraft/ops/opstest"
)

// local(8) refuses proxy: in alias_maps, so an alias table can be migrated only with a mirror: a local file that the agent keeps equal to
// the raft table. The agent's user owns it, and local(8) delivers to commands and files as the owner of the table. The operator must consent
// to that change of user, by naming the table itself in --only.

// An aliasMigration describes the migration of "alias_maps = hash:/lists", a table with one alias.
type aliasMigration struct {
	deliversTo string   // the value of that alias
	isPrivate  bool     // not all users can read the table
	only       []string // the arguments of --only
}

// plan returns the plan after the decision about a mirror. Its directory for mirrors is /m.
func (m aliasMigration) plan(t *testing.T) *Plan {
	t.Helper()
	host := testRelay{config: []string{"alias_maps = hash:/lists"}}.host(t)
	p := mustPlanForApply(t, host, Options{Only: m.only})
	table := findTable(p.Tables, "hash:/lists")
	table.Source = &load.Source{All: opstest.Pairs("list", m.deliversTo), Aliases: true, Private: m.isPrivate}
	p.chooseMirror(table)
	return p
}

// TestChooseMirror_Granted ensures that a table without a risk, or with consent to it, is imported and gets a mirror.
func TestChooseMirror_Granted(t *testing.T) {
	for name, migration := range map[string]aliasMigration{
		"an address and the null device": {deliversTo: "ann, /dev/null"},
		"a private table":                {deliversTo: "ann", isPrivate: true, only: []string{"hash:/lists"}},
		"a command with consent":         {deliversTo: "|/bin/list", only: []string{"hash:/lists"}},
	} {
		t.Run(name, func(t *testing.T) {
			p := migration.plan(t)
			wantFates(t, p, fate{table: "hash:/lists", importedAs: "lists"})
			adopttest.WantList(t, "the agent's new settings", p.Wanted(p.Shared()).NewSettings, []observe.AgentSetting{
				{Name: "mirror", Value: "aliases:lists=hash:/m/lists"}, // FORMAT:RAFT_TABLE=FILE
			})
		})
	}
}

// TestChooseMirror_Refused ensures that any other table is neither imported nor mirrored, and that the operator learns why.
func TestChooseMirror_Refused(t *testing.T) {
	const (
		noMirror     = "local(8) refuses proxy: here, and it gets no mirror: "
		needsConsent = noMirror + "it delivers to commands, files or :include: lists, which local(8) would use as the agent's user; " +
			"--only hash:/lists accepts that"
	)
	for name, test := range map[string]struct {
		migration  aliasMigration
		wantReason string
	}{
		"a quoted command after an address": {
			migration:  aliasMigration{deliversTo: `ann, "|/bin/list post"`},
			wantReason: needsConsent,
		},
		"a file": {
			migration:  aliasMigration{deliversTo: "/var/archive"},
			wantReason: needsConsent,
		},
		"an included list in mixed case": {
			migration:  aliasMigration{deliversTo: ":Include:/list"},
			wantReason: needsConsent,
		},
		"naming the parameter is no consent": {
			migration:  aliasMigration{deliversTo: "|/bin/list", only: []string{"alias_maps"}},
			wantReason: needsConsent,
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := test.migration.plan(t)
			wantFates(t, p, fate{table: "hash:/lists", skippedBecause: test.wantReason})
			adopttest.WantList(t, "the agent's new settings", p.Wanted(p.Shared()).NewSettings, nil)
		})
	}
}
