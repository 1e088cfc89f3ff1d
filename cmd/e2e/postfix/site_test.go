package postfix

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
)

// relayPassword is in the main.cf of the outbound relay, and must stay on that host.
const relayPassword = "correct-horse-battery"

// startMixedSite starts an MX on n1, an outbound relay with another main.cf on n2, and no Postfix on n3, whose agent gets bareArgs.
func startMixedSite(t *testing.T, bareArgs ...string) (mx *postfix, nodes []*kit.Agent) {
	kit.NeedPostfix(t)
	sink := newSink(t)
	nodes = newClusterWith(t, func(n *kit.Agent) {
		configDir := filepath.Join(n.Dir, "no-postfix")
		switch n.Name {
		case "n1":
			mx = newMX(t, n, sink)
			configDir = mx.Config()
		case "n2":
			configDir = newOutbound(t, n, sink).Config()
		default:
			n.Args = append(n.Args, bareArgs...)
		}
		// The agents need no sockets of their own.
		n.Args = slices.Delete(n.Args, slices.Index(n.Args, "--proxymap-socket"), slices.Index(n.Args, "--proxy-write-maps")+2)
		n.Args = append(n.Args, "--postfix-config", configDir)
	})
	for table, text := range map[string]string{
		"virtual":    "alias@alias.test box@relay.test\n",
		"recipients": "box@relay.test x\nother@relay.test x\n",
		"transport":  "far.test smtp:\n",
	} {
		nodes[2].Must(text, "table", "import", table, "-")
		nodes[2].Must("", "table", "set", table, "--on-problem", "refuse")
	}
	mx.start()
	awaitConfigurations(t, nodes)
	return mx, nodes
}

// awaitConfigurations waits until each node knows the configurations of all others. They are not in the raft log, so no write waits for them.
func awaitConfigurations(t *testing.T, nodes []*kit.Agent) {
	t.Helper()
	for _, n := range nodes {
		testkit.Eventually(t, n.Name+" knows both relays", func() error {
			relays, err := n.Admin(testkit.Patience).Relays(t.Context())
			if err != nil {
				return err
			}
			if len(relays.Groups) != 2 || len(relays.Unknown) > 0 {
				return fmt.Errorf("it knows %+v", relays)
			}
			return nil
		})
	}
}

func newMX(t *testing.T, n *kit.Agent, sink *sink) *postfix {
	p := newPostfix(t, n.Path("run"), sink.port)
	p.settings["transport_maps"] = "proxy:raft:transport"
	for _, unused := range []string{"smtpd_sender_restrictions", "relocated_maps", "proxy_write_maps"} {
		delete(p.settings, unused)
	}
	p.configure()
	return p
}

func newOutbound(t *testing.T, n *kit.Agent, sink *sink) *postfix {
	p := newMX(t, n, sink)
	for _, inbound := range []string{"virtual_alias_domains", "virtual_alias_maps", "relay_domains", "relay_recipient_maps"} {
		p.settings[inbound] = ""
	}
	p.settings["smtp_sasl_password_maps"] = "static:relay:" + relayPassword
	p.master.Extra = "slow unix - - n - 1 smtp"
	p.configure()
	return p
}

// problemsOf returns the problems that a command reports, whatever its exit status.
func problemsOf(t *testing.T, n *kit.Agent, args ...string) api.Problems {
	t.Helper()
	out, _ := n.Command("", append(args, "--json")...)
	var review api.Review
	if err := json.NewDecoder(strings.NewReader(out[max(strings.Index(out, "{\n"), 0):])).Decode(&review); err != nil {
		t.Fatalf("%q on %s: %v: %s", args, n.Name, err, out)
	}
	return review.Problems
}

// verdict returns the problems that a dry run of a change reports on a node.
func verdict(t *testing.T, n *kit.Agent, change []string) string {
	t.Helper()
	var problems []string
	for _, problem := range problemsOf(t, n, append(change, "--dry-run")...) {
		problems = append(problems, fmt.Sprint(problem.Kind, " ", problem.Key, " ", problem.NodeNames()))
	}
	return strings.Join(problems, "; ")
}

func randomChange(random *rand.Rand) []string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	switch random.IntN(4) {
	case 0:
		return []string{"delete", "recipients", pick("box", "other") + "@relay.test"}
	case 1:
		return []string{"put", "transport", pick("relay.test", "far.test", "*"), pick("slow:", "smtp:[next.test]", "smpt:", "smtp:[a]25")}
	default:
		return []string{"put", "virtual", pick("alias@alias.test", "new@alias.test", "@relay.test"),
			pick("box@relay.test", "bxo@relay.test", "none@alias.test", "friend@far.test")}
	}
}

// TestSite_SameVerdict ensures that a change is judged against all relays wherever it is submitted, also while one of them is down.
func TestSite_SameVerdict(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	mxPostfix, nodes := startMixedSite(t)
	mx, outbound, bare := nodes[0], nodes[1], nodes[2]

	random := rand.New(rand.NewPCG(1, 1))
	var changes [][]string
	var verdicts []string
	for range testkit.Size(8, 300) {
		change := randomChange(random)
		want := verdict(t, mx, change)
		for _, n := range []*kit.Agent{outbound, bare} {
			if got := verdict(t, n, change); got != want {
				t.Errorf("%q has the problems %q on the MX, but %q on %s", change, want, got, n.Name)
			}
		}
		changes = append(changes, change)
		verdicts = append(verdicts, want)
	}
	if !slices.Contains(verdicts, "") || len(slices.Compact(slices.Sorted(slices.Values(verdicts)))) < 3 {
		t.Errorf("the verdicts are too much alike: %q", verdicts)
	}

	confirmRefusal(t, mxPostfix, nodes, []string{"put", "virtual", "typo@alias.test", "none@alias.test"}, "User unknown in virtual alias table")
	confirmRefusal(t, mxPostfix, nodes, []string{"put", "transport", "other@relay.test", "slow:"}, "mail transport unavailable")
	describesSite(t, bare)

	mx.End(syscall.SIGKILL)
	leader(t, nodes[1:])
	for i, change := range changes {
		for _, n := range []*kit.Agent{outbound, bare} {
			if got := verdict(t, n, change); got != verdicts[i] {
				t.Errorf("%q had the problems %q, but has %q on %s while the MX is down", change, verdicts[i], got, n.Name)
			}
		}
	}
}

// confirmRefusal ensures that n2 refuses a put because of the MX, and that the MX indeed logs a failure once it has been forced.
func confirmRefusal(t *testing.T, mx *postfix, nodes []*kit.Agent, put []string, failure string) {
	t.Helper()
	n := nodes[1]
	if out, status := n.Command("", put...); status == 0 || !strings.Contains(out, "(on n1)") {
		t.Errorf("%q on %s: exit status %d: %s", put, n.Name, status, out)
	}
	n.Must("", append(put, "--force")...)
	table, key := put[1], put[2]
	nodes[0].Must("", "get", table, key)
	if out, status := nodes[2].Command("", "check"); status != 1 || !strings.Contains(out, "(on n1)") {
		t.Errorf("check after %q: exit status %d: %s", put, status, out)
	}

	mx.Send(key, "probe") // The log shows the failure, whether or not the message is accepted.
	mx.AwaitLog(failure)
	n.Must("", "delete", table, key)
}

// describesSite ensures that a node without Postfix traces mail on the relays and shows how they differ, but learns no password.
func describesSite(t *testing.T, n *kit.Agent) {
	t.Helper()
	for _, c := range []struct {
		args []string
		want []string
	}{
		{args: []string{"route", "alias@alias.test", "--expect", "box@relay.test"}, want: []string{"relay n1"}},
		{args: []string{"route", "alias@alias.test", "--on", "n2", "--assume-pass"}, want: []string{"relay n2"}},
		{args: []string{"members", "--postfix"}, want: []string{"without Postfix: n3", "relay_domains\n", "(n1): relay.test", "slow/unix"}},
	} {
		out, status := n.Command("", c.args...)
		isMissing := func(text string) bool { return !strings.Contains(out, text) }
		if slices.ContainsFunc(c.want, isMissing) || strings.Contains(out, relayPassword) || (status != 0 && !slices.Contains(c.args, "--on")) {
			t.Errorf("%q: exit status %d, want %q in:\n%s", c.args, status, c.want, out)
		}
	}

	filepath.WalkDir(filepath.Join(n.Dir, "data"), func(path string, _ fs.DirEntry, _ error) error {
		if content, _ := os.ReadFile(path); bytes.Contains(content, []byte(relayPassword)) {
			t.Errorf("%s has the password of another host", path)
		}
		return nil
	})
}

// TestSite_MissingFile ensures that check reports a missing file once for each relay that lacks it, and not for the other relays with
// the same configuration.
func TestSite_MissingFile(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	kit.NeedPostfix(t)
	sink := newSink(t)
	nodes := newClusterWith(t, func(n *kit.Agent) {
		p := newPostfix(t, n.Path("run"), sink.port)
		p.settings["relocated_maps"] = "texthash:$config_directory/relocated"
		p.configure()
		if n.Name == "n2" {
			if err := os.WriteFile(filepath.Join(p.Config(), "relocated"), nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
		// These instances are never started, so they can name the same port, which makes them a group.
		masterCF := "smtp inet n - n - - smtpd\ncleanup unix n - n - 0 cleanup\nrewrite unix - - n - - trivial-rewrite\n"
		if err := os.WriteFile(filepath.Join(p.Config(), "master.cf"), []byte(masterCF), 0o644); err != nil {
			t.Fatal(err)
		}
		n.Args = append(n.Args, "--postfix-config", p.Config())
	})
	testkit.Eventually(t, "the relays form one group", func() error {
		if out := nodes[1].Must("", "members", "--postfix"); !strings.Contains(out, "n1,n2,n3") {
			return fmt.Errorf("members --postfix: %s", out)
		}
		return nil
	})

	var blamed []string
	for _, problem := range problemsOf(t, nodes[1], "check") {
		if strings.Contains(problem.Message, "relocated_maps") {
			blamed = append(blamed, problem.NodeNames()...)
		}
	}
	if want := []string{"n1", "n3"}; !slices.Equal(blamed, want) {
		t.Errorf("the file is said to be missing on %q, want %q", blamed, want)
	}
}
