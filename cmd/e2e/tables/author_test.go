package tables

import (
	"os"
	"os/exec"
	"os/user"
	"testing"

	"postraft/cmd/e2e/internal/clitest"
)

// TestHistory_NamesTheLoginUser ensures that the history has the person behind sudo, and prefers what the kernel knows.
func TestHistory_NamesTheLoginUser(t *testing.T) {
	t.Parallel()
	const logIn = `echo "$0" >/proc/self/loginuid`
	account, err := user.LookupId("1")
	if err != nil || exec.Command("sh", "-c", logIn, account.Uid).Run() != nil {
		t.Skip("needs root on Linux, to give a process a login uid")
	}
	n := clitest.StartAgent(t)
	succeed(t, n.CLI, "table", "create", "t")
	for uid, want := range map[string]string{account.Uid: account.Username, "0": "anna", "54321": "anna"} {
		put := exec.Command("sh", "-c", logIn+` && exec "$@"`, uid, os.Args[0], "--run-dir", n.RunDir, "put", "t", uid, "v")
		put.Env = append(os.Environ(), "SUDO_USER=anna")
		if out, err := put.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		clitest.Has(t, n.OK("history", "t", uid, "--by", want), "("+want+")")
		clitest.Has(t, n.OK("history", "t", uid, "--json"), `"user": "`+want+`"`)
	}
}
