package postfix

import (
	"os"
	"slices"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// TestAdoptRepair_MovedDataDir ensures that status notices when master.cf still names the agent's previous data directory. After the repair
// that it advises, mail to existing recipients must be accepted without the agent, from the standby copy in the new directory.
func TestAdoptRepair_MovedDataDir(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	r := newManagedRelay(t)
	r.Start()
	r.apply("", "--yes --only virtual --only aliases", 0)

	oldDir := r.Agent.Path("data")
	newDir := r.Agent.Path("moved data")
	r.Agent.End(syscall.SIGTERM)
	kit.Must(t, os.Rename(oldDir, newDir))
	r.Agent.Args[slices.Index(r.Agent.Args, oldDir)] = newDir
	r.Agent.Start()
	r.Agent.AwaitReady(1)

	r.followWarning("lacks --data-dir " + newDir)
	r.apply("", "--yes --repair", 0, "nothing to change")

	r.Agent.Must("", "put", "virtual", "new@alias.test", "box@relay.test")
	r.Agent.End(syscall.SIGTERM)
	r.wantRcpt("a@sender.test", "new@alias.test", "250")
}
