package plan

import (
	"testing"

	"postraft/ops/adopt/internal/adopttest"
	"postraft/ops/adopt/migration"
	"postraft/ops/adopt/verify"
	"postraft/ops/api"
)

// These tests plan a revert, in which Postfix gets its original tables again. The record of the migration says which those are.
// A mirror is a local file that the agent keeps equal to a raft table.

// TestForRevert_FromTemplates covers a relay that has no record, because its configuration was copied from a migrated one.
func TestForRevert_FromTemplates(t *testing.T) {
	host := testRelay{
		config: []string{
			"alias_database = hash:/etc/lists",
			"alias_maps = proxy:raft:lists",
			"service proxymap unix - - n - 1 postraft_proxymap",
			"service local unix - n n - - local -o alias_maps=hash:/var/lib/postraft-mirrors/lists",
		},
		raftTables: []string{"lists"},
	}.host(t)

	t.Run("the operator is asked for the originals", func(t *testing.T) {
		_, err := ForRevert(host, Options{})
		adopttest.WantFailure(t, err, "/etc/postfix/postraft.adopted does not record the originals of these tables: lists; "+
			"nothing was changed; check these destinations, and add them to the command: --name hash:/etc/lists=lists")
	})
	t.Run("--name undoes all parts of the migration", func(t *testing.T) {
		p, err := ForRevert(host, Options{Names: map[string]string{"hash:/etc/lists": "lists"}})
		adopttest.Must(t, err)
		values := p.Wanted().Values
		_, hasOverride := values["local/unix/alias_maps"]
		adopttest.WantEqual(t, "alias_maps", values["alias_maps"], "hash:/etc/lists")
		adopttest.WantEqual(t, "local(8) keeps its override", hasOverride, false)
		adopttest.WantEqual(t, "the number of obsolete mirrors", len(p.ObsoleteMirrors()), 1)
		adopttest.WantEqual(t, "the original has the format of aliases(5)", p.Tables[0].IsAliasFile, true)
	})
}

// TestForRevert_Mirrors ensures that a revert removes the migration's mirror, but not one that the operator has set up by hand.
func TestForRevert_Mirrors(t *testing.T) {
	// The migration has put this table before its mirror, so that Postfix notices a new version. It must go with the mirror.
	const stamp = "pipemap:{inline:{stamp=stamp},lmdb:/m/checks.stamp}"
	host := testRelay{
		config: []string{"header_checks = static:DUNNO, " + stamp + ",pcre:/m/checks", "body_checks = pcre:/by-hand"},
		record: migration.Record{
			State:        migration.Migrated,
			Replacements: []migration.Replacement{{Parameter: "header_checks", Original: "pcre:/original", RaftTable: "checks"}},
			Mirrors:      map[string]string{"pcre:/m/checks": "checks"},
		},
		raftTables: []string{"checks"},
	}.host(t)
	host.Agent.Status.Mirrors = []api.MirrorState{{Table: "checks", Target: "pcre:/by-hand"}}

	p, err := ForRevert(host, Options{Apply: true})
	adopttest.Must(t, err)

	wanted := p.Wanted()
	adopttest.WantEqual(t, "header_checks", wanted.Values["header_checks"], "static:DUNNO, pcre:/original")
	adopttest.WantEqual(t, "body_checks", wanted.Values["body_checks"], "pcre:/by-hand")
	adopttest.WantList(t, "notes", wanted.Notes, []string{
		"the mirror pcre:/m/checks is removed from the agent's settings, and its files are deleted",
	})
}

// TestRevert_Redirect ensures that a table which is exported to another file than its original is described as main.cf will name it. If it
// still counted as proxied, it would be verified through proxymap(8), which does not approve the new file.
func TestRevert_Redirect(t *testing.T) {
	host := testRelay{
		config:     []string{"virtual_alias_maps = proxy:raft:users"},
		record:     recordOf(migration.Replacement{Parameter: "virtual_alias_maps", Original: "proxy:hash:/original", RaftTable: "users"}),
		raftTables: []string{"users"},
	}.host(t)
	p, err := ForRevert(host, Options{})
	adopttest.Must(t, err)
	table := p.Tables[0]

	p.Redirect(table, "/exported")

	adopttest.WantEqual(t, "virtual_alias_maps", p.Wanted().Values["virtual_alias_maps"], "hash:/exported")
	adopttest.WantEqual(t, "counts as proxied", table.IsProxied(), false)
	adopttest.WantEqual(t, "the table with the new name", findTable(p.Tables, "hash:/exported"), table)
}

// TestRevert_FailedOriginal ensures that an original which fails its verification stops a revert, and with --force causes a warning.
func TestRevert_FailedOriginal(t *testing.T) {
	host := testRelay{
		config: []string{"transport_maps = proxy:raft:first proxy:raft:second"},
		record: recordOf(
			migration.Replacement{Parameter: "transport_maps", Original: "hash:/good", RaftTable: "first"},
			migration.Replacement{Parameter: "transport_maps", Original: "hash:/bad", RaftTable: "second"}),
		raftTables: []string{"first", "second"},
	}.host(t)
	p, err := ForRevert(host, Options{})
	adopttest.Must(t, err)
	findTable(p.Tables, "hash:/bad").Check = &verify.Check{Error: "it cannot be read"}

	adopttest.WantFailure(t, p.CheckOriginals(), "hash:/bad does not work in place of the raft table second: it cannot be read; "+
		"Postfix still uses the raft tables; correct the table, or in an emergency switch anyway with --force")

	p.Options.Force = true
	adopttest.Must(t, p.CheckOriginals())
	adopttest.WantList(t, "warnings", p.Wanted().Warnings, []string{
		"Postfix is switched to hash:/bad although it has failed verification: it cannot be read",
	})
}
