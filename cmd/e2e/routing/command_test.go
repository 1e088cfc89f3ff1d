package routing

import (
	"fmt"
	"net"
	"net/textproto"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
)

// smallSite has a policy service, an alias in a plain hash table, and a socketmap in the queue directory.
const smallSite = `
mydestination = local.test
virtual_alias_domains = alias.test
virtual_alias_maps = hash:{dir}/etc/virtual
transport_maps = hash:{dir}/etc/transport
recipient_canonical_maps = socketmap:unix:srs:reverse
smtpd_recipient_restrictions = check_policy_service inet:127.0.0.1:12340
`

// TestRoute_Command ensures that the command prints the verdict first, summarizes a large alias with few runs of postmap(1), and
// chooses its exit code as documented.
func TestRoute_Command(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	l := newLab(t)
	l.reset()
	var members []string
	for i := range 500 {
		members = append(members, fmt.Sprintf("m%d@far%d.test", i, i))
	}
	l.compile("postmap", "hash", "virtual", "all@alias.test "+strings.Join(members, ", ")+"\n"+
		"m300@far300.test leaver@local.test\nold@alias.test leaver@local.test\n")
	l.compile("postmap", "hash", "transport", "far400.test error:closed\n")
	postmapRuns := serveEmptySocketmap(t, l.Path("q/srs"))
	l.configure(smallSite, "smtp inet n - n - - smtpd\n")

	const bounces = "Accepted, then bounces: leaver@local.test is not a local user.\n"
	const stopped = "Postfix is not running"
	expect := func(status int, first string, has, lacks string, args ...string) string {
		t.Helper()
		out, got := l.Agent.Command("", append([]string{"route"}, args...)...)
		if got != status || !strings.HasPrefix(out, first) || !strings.Contains(out, has) || strings.Contains(out, lacks) {
			t.Errorf("route %q: exit code %d, want %d, with %q and without %q:\n%s", args, got, status, has, lacks, out)
		}
		return out
	}
	expect(0, bounces, stopped, "has nothing", "old@alias.test", "--assume-pass")

	l.startPostfix()
	const mayBounce = "If the checks pass that only a real message can show: accepted, then bounces: leaver@local.test is not a local user.\n"
	expect(75, mayBounce, "\nunknown: unless check_policy_service", stopped, "old@alias.test")
	expect(75, mayBounce, "has nothing for leaver@local.test", stopped, "old@alias.test", "-v", "--config-dir", l.Path("etc"))
	expect(1, "Rejected: typo@alias.test is not a known address.\n    550 ", "check_policy_service", stopped, "typo@alias.test")
	expect(75, `Deferred: master.cf has no service "submission"`, "one of pickup, smtp", stopped,
		"old@alias.test", "--service", "submission", "--assume-pass")

	postmapRuns.Store(0)
	out := expect(0, "Accepted, then bounces for 2 of 500 copies", "and 491 more: 491 delivered", "m99@", "all@alias.test", "--assume-pass",
		"--timeout", testkit.Patience.String())
	if runs := postmapRuns.Load(); runs == 0 || runs > 20 {
		t.Errorf("an alias of 500 members takes %d runs of postmap for one table, want 1 to 20", runs)
	}
	if strings.Count(out, "\n") > 40 {
		t.Errorf("the output is too long:\n%s", out)
	}

	c := newComparison(l, make(map[string]int))
	c.ask(newQuestion("old@alias.test", "sam@sender.test", outsideClient))
	c.ask(newQuestion("old@alias.test", "sam@sender.test", greylistedClient))
	c.finish()

	l.Kill()
	expect(0, bounces, stopped, "has nothing", "old@alias.test", "--assume-pass")
}

// serveEmptySocketmap answers every query on a UNIX socket with NOTFOUND, until the test ends. It counts the connections, of
// which each run of postmap(1) opens one.
func serveEmptySocketmap(t *testing.T, path string) *atomic.Int64 {
	var connections atomic.Int64
	listener, err := net.Listen("unix", path)
	kit.Must(t, err)
	kit.Must(t, os.Chmod(path, 0o666))
	kit.Serve(t, listener, func(c *textproto.Conn) {
		connections.Add(1)
		for c.W.Flush() == nil {
			_, err := c.R.ReadString(',')
			if err != nil {
				return
			}
			c.W.WriteString("9:NOTFOUND ,")
		}
	})
	return &connections
}
