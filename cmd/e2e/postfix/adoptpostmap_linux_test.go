package postfix

// These tests migrate a relay on which the text of a table differs from its database.

import (
	"regexp"
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/testkit"
)

const (
	infoAlias     = "info@alias.test box@relay.test\n"
	workshopAlias = "workshop@alias.test box@relay.test\n"
)

// newAliasRelay returns a stopped relay whose table "virtual" has only infoAlias.
func newAliasRelay(t *testing.T) *relay {
	return newRelay(t, map[string]string{"virtual_alias_maps": "lmdb:$config_directory/virtual"}, map[string]string{"lmdb:virtual": infoAlias})
}

func (r *relay) postmapVirtual() {
	r.shell("postmap -c " + r.Config() + " lmdb:" + r.path("virtual"))
}

// TestAdopt_ForgottenPostmap ensures that a person is told of an alias that only the text has, and that it is carried over after postmap, but
// not before.
func TestAdopt_ForgottenPostmap(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newAliasRelay(t)
	r.write(r.path("virtual"), infoAlias+workshopAlias)
	r.start()

	screen := clitest.NewCLI(t, r.agent.Path("run")).RunOnTerminal("yes", "adopt", "--apply", "--config-dir", r.Config()).Out
	wantAll(t, strings.Join(strings.Fields(screen), " "), `only in the text: "workshop@alias.test"`, "Postfix uses the raft tables")
	r.apply("", "--yes --repair", 0, "nothing to change")
	r.wantNoRepair()
	r.wantRcpt("a@sender.test", "workshop@alias.test", "550")

	r.postmapVirtual()
	r.followWarning("1 added, 0 changed, 0 deleted")
	r.wantRcpt("a@sender.test", "workshop@alias.test", "250")
}

// TestAdopt_TextOlderThanDatabase ensures that repeated runs delete no alias that a program has added only to the database.
func TestAdopt_TextOlderThanDatabase(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newAliasRelay(t)
	addToDatabase := func(line string) {
		r.shell("echo " + strings.TrimSpace(line) + " | postmap -c " + r.Config() + " -i lmdb:" + r.path("virtual"))
	}
	addToDatabase(workshopAlias)

	r.apply("", "--yes", 0, `only in the database: "workshop@alias.test"`)
	r.apply("", "--yes", 0, "nothing to change")
	addToDatabase("later@alias.test box@relay.test")
	r.apply("", "--yes", 0, "nothing to change")
	r.agent.Must("", "get", "virtual", "workshop@alias.test")
}

// TestAdoptLeave_ForgottenPostmap ensures that the way back names the backup with a line that never took effect.
func TestAdoptLeave_ForgottenPostmap(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newAliasRelay(t)
	r.write(r.path("virtual"), infoAlias+workshopAlias)
	r.apply("", "--yes", 0)

	out := r.agent.Must("", "adopt", "--leave", "--apply", "--yes", "--config-dir", r.Config())
	backup := regexp.MustCompile(`now only in (\S+): "workshop@alias.test"`).FindStringSubmatch(out)
	if backup == nil {
		t.Fatalf("no backup is named in:\n%s", out)
	}
	wantAll(t, r.read(backup[1]), workshopAlias)
}
