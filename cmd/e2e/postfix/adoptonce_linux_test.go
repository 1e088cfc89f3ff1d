package postfix

import (
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/dict/base/testkit"
)

// adoptOnTerminal runs "postraft adopt --apply" with an answer for its question, and returns the screen without its line breaks.
func (r *relay) adoptOnTerminal(answer string, flags ...string) string {
	screen := clitest.NewCLI(r.t, r.Agent.Path("run")).RunOnTerminal(answer, r.ApplyArgs(flags...)...).Out
	return strings.Join(strings.Fields(screen), " ")
}

func wantCount(t *testing.T, screen, text string, want int) {
	t.Helper()
	if got := strings.Count(screen, text); got != want {
		t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, screen)
	}
}

// TestAdopt_SaysEachThingOnce follows a relay through its migration and later runs, none of which may repeat itself or an earlier run.
func TestAdopt_SaysEachThingOnce(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	const outage = "without the quorum"
	r := newAliasRelay(t)
	r.start()

	// The cluster already has a different table. Only the refusal explains the choices.
	r.Agent.Must("", "table", "create", "virtual")
	r.Agent.Must("", "put", "virtual", "info@alias.test", "other@relay.test")
	wantCount(t, r.adoptOnTerminal("yes"), "--keep", 1)
	wantCount(t, r.adoptOnTerminal("yes", "--verbose"), "--keep", 1)

	first := r.adoptOnTerminal("yes", "--replace")
	wantCount(t, first, "Migrate this relay now?", 1)
	wantCount(t, first, outage, 1)
	wantCount(t, r.adoptOnTerminal(""), outage, 0)
	wantCount(t, r.adoptOnTerminal("", "--verbose"), outage, 0)

	// A template has put the original table back.
	r.shell("postconf -c " + r.Config() + " 'virtual_alias_maps = lmdb:$config_directory/virtual'")
	wantCount(t, r.adoptOnTerminal("yes"), "Update the configuration of this relay now?", 1)

	// The agent holds an edit, because every user can write the file.
	r.shell("chmod 666 " + r.File("virtual"))
	r.write(r.File("virtual"), "info@alias.test file@relay.test\n")
	r.postmapVirtual()
	plan, _, isAsked := strings.Cut(r.adoptOnTerminal("yes", "--repair"), "Merge these edits")
	if !isAsked {
		t.Errorf("the repair asks no question:\n%s", plan)
	}
	wantCount(t, plan, "info@alias.test", 1)
	wantCount(t, plan, "is held", 1)
	wantAll(t, r.Agent.Must("", "get", "virtual", "info@alias.test"), "file@relay.test")
}
