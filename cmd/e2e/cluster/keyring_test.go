package cluster

import (
	"crypto/x509"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"postraft/cluster/trust"
	"postraft/cmd/e2e/internal/clitest"
	"postraft/cmd/internal/cli"
	"postraft/dict/base/testkit"
	"postraft/ops/keyring"
)

// TestKeyring replaces the secret of an agent as an operator does, and ensures that no output tells a secret.
func TestKeyring(t *testing.T) {
	t.Parallel()
	n := clitest.StartAgent(t)
	file := filepath.Join(n.Dir, "secret")
	before, err := keyring.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	oldKey := before.Fingerprints()[0]
	newKey := strings.TrimSpace(n.OK("keygen", "--add", file))
	if out := n.OK("keyring", "list"); !strings.Contains(out, "differs") || !strings.Contains(out, newKey) ||
		!strings.Contains(out, "all members agree") {
		t.Errorf("before the reload: %s", out)
	}
	n.Cmd.Process.Signal(syscall.SIGHUP)
	uses := func(want ...string) error {
		var members []struct {
			Name, Uses string
			Accepts    []string
		}
		if err := json.Unmarshal([]byte(n.OK("keyring", "list", "--json")), &members); err != nil {
			return err
		}
		if len(members) != 1 || members[0].Name != "n1" || fmt.Sprint(members[0].Accepts) != fmt.Sprint(want) ||
			members[0].Uses != want[0] {
			return fmt.Errorf("%+v, want %v", members, want)
		}
		return nil
	}
	testkit.Eventually(t, "SIGHUP takes the new key over", func() error { return uses(oldKey, newKey) })
	n.Failed(n.Run("keyring", "remove", oldKey), cli.ExitUsage, []string{"it is in use", "keyring use"})
	n.Failed(n.Run("keyring", "use", "0123456789abcdef"), cli.ExitUsage, []string{"no key 0123456789abcdef", "keyring list"})
	n.Failed(n.Run("keyring", "use"), cli.ExitUsage, []string{"keyring use FINGERPRINT"})
	out := n.OK("keyring", "use", newKey)
	out += n.OK("keyring", "reload")
	out += n.OK("keyring", "remove", oldKey)
	if err := uses(newKey); err != nil {
		t.Error(err)
	}
	after, err := keyring.ReadFile(file)
	if err != nil || len(after) != 1 || after.Fingerprints()[0] != newKey {
		t.Fatalf("file: %v %v", after, err)
	}
	lastKey := strings.TrimSpace(n.OK("keygen", "--add", file))
	for range 2 {
		out += n.OK("keyring", "rotate", lastKey)
		if err := uses(lastKey); err != nil {
			t.Error(err)
		}
	}
	if last, err := keyring.ReadFile(file); err != nil || last.String() != lastKey {
		t.Errorf("file after rotate: %v %v", last, err)
	}
	n.OK("table", "create", "a")
	n.Failed(n.Run("keygen", "--add", file+".none"), cli.ExitData, []string{"no such file"})
	if code, _ := n.End(syscall.SIGTERM); code != 0 {
		t.Errorf("exit %d", code)
	}
	for _, secret := range []string{before[0], after[0]} {
		if strings.Contains(out, secret) || strings.Contains(n.Child.Out.String(), secret) {
			t.Error("a secret was told")
		}
	}
}

// TestKeyring_OfThreeRelays replaces the secret of a cluster step by step, with agents that may write their secret files
// and with some that may not. It ensures that the output names those that disagree, and that it never advises what would undo
// the last step.
func TestKeyring_OfThreeRelays(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	for name, file := range map[string]string{
		"files that the agent may write": "secret",
		"files that it may not write":    strings.Repeat("s", 250), // too long for a temporary file beside it
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			byHand := file != "secret"
			relays := clitest.StartRelaysWith(t, 3, file)
			n1 := relays[0]
			write := func(content string, relays ...*clitest.Node) {
				t.Helper()
				for _, r := range relays {
					if err := os.WriteFile(r.Secret, []byte(content), 0o600); err != nil {
						t.Fatal(err)
					}
				}
			}
			says := func(out string, times int, words ...string) {
				t.Helper()
				for _, w := range words {
					if strings.Count(out, w) != times {
						t.Errorf("not %d times %q in:\n%s", times, w, out)
					}
				}
			}
			next := trust.NewSecret()
			before, err := os.ReadFile(n1.Secret)
			if err != nil {
				t.Fatal(err)
			}
			oldKey, newKey := trust.Fingerprint(strings.TrimSpace(string(before))), trust.Fingerprint(next)
			both, swapped := string(before)+next+"\n", next+"\n"+string(before)

			write(both, relays[:2]...)
			says(n1.OK("keyring", "list"), 2, "keyring reload would load", "line 1 ("+oldKey+"), line 2 ("+newKey+")")
			r := n1.Run("keyring", "reload")
			if r.Code != cli.ExitNotFound || r.Err != "" {
				t.Errorf("reload while one lacks the key: %+v", r)
			}
			says(r.Out, 1, "the members do not agree: "+newKey+" is not accepted by n3\n")
			n1.Fails(cli.ExitUsage, []string{"it is not accepted by n3"}, "keyring", "use", newKey)
			write(both, relays[2])
			says(n1.OK("keyring", "reload"), 1, "all members agree")

			used := n1.OK("keyring", "use", newKey)
			says(used, 1, "all members agree")
			if byHand {
				for _, out := range []string{used, relays[1].OK("keyring", "reload")} {
					says(out, 3, "keeps the change in its data directory")
					says(out, 0, "keyring reload")
				}
				write(swapped, relays...)
			}
			says(n1.OK("keyring", "list"), 3, " same\n")
			removed := n1.OK("keyring", "remove", oldKey)
			says(removed, 1, "all members agree")
			if byHand {
				for _, out := range []string{removed, relays[1].OK("keyring", "list")} {
					says(out, 3, "keeps the change in its data directory")
					says(out, 0, "keyring reload")
				}
				write(next+"\n", relays...)
			}
			out := n1.OK("keyring", "list")
			says(out, 3, newKey+"  same\n")
			says(out, 0, oldKey)
			n1.OK("table", "create", "t")
		})
	}
}

// TestKeyring_Rotate rotates the secret twice in a cluster whose agents cannot write their secret files. It ensures
// that an interrupted rotation can be finished from another node, and that a restart does not bring an old key back.
func TestKeyring_Rotate(t *testing.T) {
	t.Parallel()
	// The name is too long for a temporary file beside it, even for root.
	relays := clitest.StartRelaysWith(t, 3, strings.Repeat("s", 250))
	n1, n2, n3 := relays[0], relays[1], relays[2]
	addSecret := func(secret string, relays ...*clitest.Node) {
		for _, relay := range relays {
			clitest.WriteFile(t, relay.Secret, append(clitest.ReadFile(t, relay.Secret), secret+"\n"...))
		}
	}
	restart := func(relay *clitest.Node) {
		relay.Kill()
		relay.Start()
		relay.WaitFor(relay.Name+" is back", func(status map[string]any) bool {
			return status["ready"] == true && status["leader"] != ""
		})
	}
	wantOnly := func(key string) {
		t.Helper()
		testkit.Eventually(t, "all members have only the new key", func() error {
			members, err := n1.Admin(2*time.Second).Keyring(t.Context(), keyring.List, "")
			if err != nil {
				return err
			}
			for _, member := range members {
				if !slices.Equal(member.Accepts, []string{key}) {
					return fmt.Errorf("%+v", member)
				}
			}
			return nil
		})
	}

	second := trust.NewSecret()
	secondKey := trust.Fingerprint(second)
	addSecret(second, n1, n2)
	n1.Fails(cli.ExitUsage, []string{"missing on n3", "copy the secret file"}, "keyring", "rotate", secondKey)
	addSecret(second, n3)

	// This is the state after a rotation that was interrupted halfway.
	n1.OK("keyring", "reload")
	n1.OK("keyring", "use", secondKey)
	restart(n3)
	testkit.Eventually(t, "the rotation is finished", func() error {
		if result := n2.Run("keyring", "rotate", secondKey); result.Code != cli.ExitOK {
			return fmt.Errorf("%+v", result)
		}
		return nil
	})
	wantOnly(secondKey)
	clitest.Has(t, n3.OK("status"), "still contains a removed key", "keyring rotate "+secondKey)

	third := trust.NewSecret()
	thirdKey := trust.Fingerprint(third)
	addSecret(third, relays...)
	n3.Run("keyring", "rotate", thirdKey)
	restart(n2)
	wantOnly(thirdKey)

	clitest.WriteFile(t, n3.Secret, []byte(third+"\n"))
	if status := n3.OK("status"); strings.Contains(status, "removed key") {
		t.Errorf("the warning outlives the update of the file: %s", status)
	}
}

// TestAgent_Certificates ensures that an agent runs with the operator's certificates, and takes a renewed one over on SIGHUP.
func TestAgent_Certificates(t *testing.T) {
	t.Parallel()
	ca := testkit.NewCA(t)
	soon := func(c *x509.Certificate) { c.NotAfter = time.Now().Add(100 * time.Hour) }
	f := ca.Issue("n1", soon)
	flags := []string{"--tls-cert", f.Cert, "--tls-key", f.Key, "--tls-ca", f.CA}
	n := clitest.StartAgent(t, flags...)
	warned := func(want bool) func(map[string]any) bool {
		return func(s map[string]any) bool { return strings.Contains(fmt.Sprint(s["warnings"]), "expires on") == want }
	}
	n.WaitFor("the status warns", warned(true))
	ca.Issue("n1", nil)
	n.Cmd.Process.Signal(syscall.SIGHUP)
	n.WaitFor("the status warns no more", warned(false))
}
