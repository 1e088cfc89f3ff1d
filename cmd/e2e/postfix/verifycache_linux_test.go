package postfix

import (
	"strings"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestVerifyCache_DeleteOutput ensures that "delete" reports a rejection like any other entry, but offers no undo, which would revert an
// earlier change of the address.
func TestVerifyCache_DeleteOutput(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	agent := kit.NewCluster(t, kit.ClusterConfig{Size: 1, Program: kit.Program(t, "postraft")})[0]
	agent.RunAs("nobody")
	r := startVerifyingRelay(t, agent)
	agent.AwaitReady(1)
	r.apply("", "--caches --yes", 0)
	c := clitest.NewCLI(t, agent.Path("run"))

	const address = "ann@relay.test"
	c.OK("put", "verify_cache", address, "0:0:17:250 ok")
	wantAll(t, c.RunOnTerminal("", "delete", "verify_cache", address).Out, "Deleted "+address, "undo")

	r.cacheRejection(address)
	wantAll(t, c.OK("delete", "--dry-run", "verify_cache", address), "550 5.7.1 blocked", "-> (deleted)")
	wantAll(t, c.OK("delete", "--json", "verify_cache", address), `"changed": true`)

	r.cacheRejection(address)
	shown := c.RunOnTerminal("", "delete", "verify_cache", address)
	if shown.Code != 0 || !strings.Contains(shown.Out, "Deleted "+address) || strings.Contains(shown.Out, "undo") {
		t.Errorf("the deletion of a rejection: %+v", shown)
	}
}
