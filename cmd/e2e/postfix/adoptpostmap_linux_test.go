package postfix

// These tests migrate a relay on which the text of a table, /etc/postfix/virtual, differs from the database that postmap has built from it.
// Plain Postfix reads only the database. So the migration must import the database, tell the operator about the difference, and treat the
// difference as an edit only after the next postmap.

import (
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
)

const (
	infoAlias     = "info@alias.test box@relay.test\n"
	workshopAlias = "workshop@alias.test box@relay.test\n"
)

// newAliasRelay returns a stopped relay whose table "virtual" has only infoAlias.
func newAliasRelay(t *testing.T) *relay {
	return newRelay(t, map[string]string{"virtual_alias_maps": "lmdb:$config_directory/virtual"}, map[string]string{"lmdb:virtual": infoAlias})
}

// An adoptRun is a run of "postraft adopt --apply" that must succeed without reading any input.
type adoptRun struct {
	flags      string
	wantOutput string // a part of the output; empty accepts any output
}

func (r *relay) mustAdopt(run adoptRun) {
	r.t.Helper()
	const (
		noInput     = ""
		exitSuccess = 0
	)
	r.apply(noInput, run.flags, exitSuccess, run.wantOutput)
}

// postmapVirtual rebuilds the database of the table "virtual" from its text.
func (r *relay) postmapVirtual() {
	r.shell("postmap -c " + r.Config() + " lmdb:" + r.File("virtual"))
}

// TestAdopt_ForgottenPostmap ensures that the operator is told of an alias that only the text contains, and that the alias takes effect
// only with postmap.
func TestAdopt_ForgottenPostmap(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newAliasRelay(t)
	r.write(r.File("virtual"), infoAlias+workshopAlias)
	r.start()

	// The migration reports the alias on a terminal.
	screen := clitest.NewCLI(t, r.Agent.Path("run")).RunOnTerminal("yes", r.ApplyArgs()...).Out
	wantAll(t, strings.Join(strings.Fields(screen), " "), `only in the text: "workshop@alias.test"`, "Postfix uses the raft tables")

	// Before postmap, the status recommends no repair, and Postfix rejects the alias.
	r.mustAdopt(adoptRun{flags: "--yes --repair", wantOutput: "nothing to change"})
	r.wantNoRepair()
	r.wantRcpt("a@sender.test", "workshop@alias.test", "550")

	r.postmapVirtual()
	wantAll(t, r.Agent.Must("", "merge"), "1 added, 0 changed, 0 deleted")
	r.wantRcpt("a@sender.test", "workshop@alias.test", "250")
}

// TestAdopt_TextOlderThanDatabase ensures that repeated runs delete no alias that a program has added only to the database.
func TestAdopt_TextOlderThanDatabase(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newAliasRelay(t)
	addToDatabase := func(line string) {
		r.shell("echo " + strings.TrimSpace(line) + " | postmap -c " + r.Config() + " -i lmdb:" + r.File("virtual"))
	}
	addToDatabase(workshopAlias)

	r.mustAdopt(adoptRun{flags: "--yes", wantOutput: `only in the database: "workshop@alias.test"`})
	r.mustAdopt(adoptRun{flags: "--yes", wantOutput: "nothing to change"})
	addToDatabase("later@alias.test box@relay.test")
	r.mustAdopt(adoptRun{flags: "--yes", wantOutput: "nothing to change"})

	// A deployment renames an identical copy of the text into place.
	r.shell("cd " + r.Config() + " && cp virtual virtual.new && mv virtual.new virtual")
	r.mustAdopt(adoptRun{flags: "--yes", wantOutput: "nothing to change"})
	r.Agent.Must("", "get", "virtual", "workshop@alias.test")
}

// TestAdopt_ManyTextsDiffer ensures that a terminal shows the differing keys of every table, however many tables there are.
func TestAdopt_ManyTextsDiffer(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	names := []string{"one", "two", "three", "four", "five"}
	files := map[string]string{}
	var tables []string
	for _, name := range names {
		files["lmdb:"+name] = infoAlias
		tables = append(tables, "lmdb:$config_directory/"+name)
	}
	r := newRelay(t, map[string]string{"virtual_alias_maps": strings.Join(tables, " ")}, files)
	for _, name := range names {
		r.write(r.File(name), infoAlias+name+"@alias.test box@relay.test\n")
	}

	screen := clitest.NewCLI(t, r.Agent.Path("run")).RunOnTerminal("", "adopt", "--config-dir", r.Config()).Out
	for _, name := range names {
		wantAll(t, strings.Join(strings.Fields(screen), " "), `only in the text: "`+name+`@alias.test"`)
	}
}

// TestAdoptLeave_ForgottenPostmap ensures that "adopt --leave" keeps the line of an alias which was never imported, and that the alias takes
// effect only with the next postmap.
func TestAdoptLeave_ForgottenPostmap(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newAliasRelay(t)
	r.write(r.File("virtual"), infoAlias+workshopAlias)
	r.mustAdopt(adoptRun{flags: "--yes"})
	r.Agent.Must("", "put", "virtual", "new@alias.test", "box@relay.test")

	r.mustAdopt(adoptRun{flags: "--leave --yes", wantOutput: `only after postmap or postalias: "workshop@alias.test"`})

	wantAll(t, r.Read("virtual"), infoAlias+workshopAlias, "new@alias.test")
	listDatabase := "postmap -c " + r.Config() + " -s lmdb:" + r.File("virtual")
	r.shell(listDatabase + " | grep new@alias.test && ! " + listDatabase + " | grep workshop@alias.test")
}
