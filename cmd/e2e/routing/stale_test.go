package routing

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/api"
	"postraft/ops/route"
)

// These tests make one raft table, "synced", stale by breaking its source.

// newStaleLab returns a lab whose table synced is current, and has the one address new@far.test.
func newStaleLab(t *testing.T) *lab {
	// The script does not exist yet. As the program, its appearance would be a new definition, which makes the table stale for a moment.
	l := newLab(t, "--source", "{synced=command:/bin/sh {dir}/etc/source}", "--source-interval", "1s")
	l.reset()
	l.repairSource()
	return l
}

func (l *lab) repairSource() {
	l.setSource("echo new@far.test new@far.test", 0)
}

func (l *lab) breakSource() api.Status {
	return l.setSource("exit 1", 1)
}

// breakSourceAndDefer is breakSource for a site that defers unknown recipients. The agent derives its rule from a new main.cf in the
// background, and promises to defer only once it has that rule.
func (l *lab) breakSourceAndDefer() api.Status {
	l.breakSource()
	return l.Agent.AwaitStatus("it has the rule of this site", func(status api.Status) error {
		if !strings.Contains(strings.Join(status.Warnings, "\n"), "unknown recipients are deferred") {
			return fmt.Errorf("the warnings are %q", status.Warnings)
		}
		return nil
	})
}

// setSource replaces the script of the source, and returns the first status with the expected number of stale tables.
func (l *lab) setSource(script string, staleTables int) api.Status {
	next := l.write("source.new", script+"\n")
	kit.Must(l.t, os.Rename(next, l.Path("etc/source")))

	// A table that does not exist yet is not stale either, so the status counts only after the first sync.
	testkit.Eventually(l.t, "the first sync", func() error {
		out, code := l.Agent.Command("", "get", "synced", "new@far.test")
		if code != 0 {
			return errors.New(out)
		}
		return nil
	})
	return l.Agent.AwaitStatus("the state of the source", func(status api.Status) error {
		isTransient := func(table api.StaleTable) bool { return table.Transient }
		if len(status.StaleTables) != staleTables || slices.ContainsFunc(status.StaleTables, isTransient) {
			return fmt.Errorf("the stale tables are %v", status.StaleTables)
		}
		return nil
	})
}

// messageTo returns a message from a trusted client.
func messageTo(recipient string) question {
	return question{Mail: route.Mail{To: recipient, From: "someone@else.test", Client: localClient, Helo: "client.test"}, port: "25"}
}

// TestStale_AllClasses ensures that a stale table of aliases defers the unknown recipients of each address class, that known ones get
// their mail, and that the operator learns why.
func TestStale_AllClasses(t *testing.T) {
	t.Parallel()
	l := newStaleLab(t)
	l.raftTable("aliases", "hash", "alias.test x\ninfo@alias.test ann@box.test\nall.test x\n@all.test bob@relay.test\n")
	l.raftTable("mailboxes", "hash", "ann@box.test x\n")
	l.raftTable("recipients", "hash", "bob@relay.test x\n")
	l.configure("alias_maps = "+l.compile("postalias", "hash", "aliases", "staff: root\n")+`
mydestination = local.test
recipient_delimiter = +
virtual_alias_maps = proxy:raft:synced proxy:raft:aliases
virtual_mailbox_domains = box.test
virtual_mailbox_maps = proxy:raft:mailboxes
virtual_transport = discard
relay_domains = relay.test
relay_recipient_maps = proxy:raft:recipients
`, "smtp inet n - n - - smtpd\n")
	l.startPostfix()

	const known = "info@alias.test info+x@alias.test any@all.test ann+x@box.test Bob@Relay.test root@local.test staff@local.test x@far.test"
	const unknown = "new@alias.test new+x@ALIAS.test new@box.test new@relay.test new@sub.relay.test new@local.test"
	expect := func(recipients, code string) {
		t.Helper()
		for _, recipient := range strings.Fields(recipients) {
			if reply := l.send(messageTo(recipient), "m@lab.test", false); !strings.HasPrefix(reply, code) {
				t.Errorf("%s: got %q, want %s", recipient, reply, code)
			}
		}
	}
	expect(unknown, "550")

	status := l.breakSourceAndDefer()
	expect(unknown, "451")
	expect(known, "250")
	if !status.Ready {
		t.Errorf("the node is not ready: %s", status.NotReady)
	}
	explanation := regexp.MustCompile(`table synced is stale since .*: its source fails on mx`)
	testkit.Eventually(t, "the explanations", func() error {
		for _, text := range []string{strings.Join(status.Warnings, "\n"), l.explain(messageTo("new@box.test")), l.Log()} {
			if !explanation.MatchString(strings.Join(strings.Fields(text), " ")) {
				return fmt.Errorf("there is none in:\n%s", text)
			}
		}
		return nil
	})

	l.repairSource()
	expect(unknown, "550")
}

// TestStale_Unvalidated ensures that a new alias is deferred where smtpd(8) does not search the mailboxes, and that mail to existing
// recipients is not, even for a list with a member that no table has.
func TestStale_Unvalidated(t *testing.T) {
	t.Parallel()
	l := newStaleLab(t)
	l.raftTable("aliases", "hash", "all@box.test ann@box.test, gone@box.test\n")
	l.raftTable("mailboxes", "hash", "ann@box.test x\nsales-eu@box.test x\nbob@relay.test x\n")
	l.raftTable("routes", "hash", "bob@relay.test discard:\n")
	l.configure(`
mydestination =
recipient_delimiter = -
virtual_alias_maps = proxy:raft:synced proxy:raft:aliases
virtual_mailbox_domains = box.test
virtual_mailbox_maps = proxy:raft:mailboxes
virtual_transport = discard
relay_domains = relay.test
relay_recipient_maps = proxy:raft:mailboxes
relay_transport = error
transport_maps = proxy:raft:routes
`, "smtp inet n - n - - smtpd\nsubmission inet n - n - - smtpd -o smtpd_reject_unlisted_recipient=no\n")
	l.startPostfix()
	expect := func(port, recipients, code string) {
		t.Helper()
		for _, recipient := range strings.Fields(recipients) {
			q := messageTo(recipient)
			q.port = port
			if reply := l.send(q, "m@lab.test", false); !strings.HasPrefix(reply, code) {
				t.Errorf("%s on port %s: got %q, want %s", recipient, port, reply, code)
			}
		}
	}
	expect("25", "new@relay.test", "550")
	expect("587", "new@box.test", "250")

	status := l.breakSourceAndDefer()
	for _, port := range []string{"25", "587"} {
		expect(port, "new@relay.test new@box.test new-x@box.test", "451")
		expect(port, "all@box.test ann-x@box.test sales-eu@box.test bob@relay.test x@far.test", "250")
	}
	const effect = "its source fails on mx; unknown recipients are deferred, except where a note says otherwise"
	if !strings.HasSuffix(strings.Join(status.Warnings, "\n"), effect) {
		t.Errorf("the warnings are %q", status.Warnings)
	}
	// The table lists domains too, and a new domain is the only exception.
	isForRecipients := func(note string) bool {
		return strings.Contains(note, " is stale") && !strings.Contains(note, "a new domain")
	}
	if slices.ContainsFunc(status.Notes, isForRecipients) {
		t.Errorf("the notes are %q", status.Notes)
	}
}

// TestStale_LikeCurrentRelay sends the same messages to random sites before and after a table becomes stale. Invariants:
//
//  1. A message has the same reply and the same copies, unless a rejection, a bounce, or mail for a recipient that its
//     class does not list, has become a deferral.
//  2. An unknown recipient is still rejected only if the status warns of that parameter.
//  3. route predicts the reply.
//
// ROUTE_SEED chooses other sites.
func TestStale_LikeCurrentRelay(t *testing.T) {
	testkit.Long(t)
	t.Parallel()
	seed, err := strconv.ParseUint(cmp.Or(os.Getenv("ROUTE_SEED"), "1"), 10, 64)
	kit.Must(t, err)
	l := newStaleLab(t)

	seen := make(map[string]int)
	for number := range testkit.Size(10, 60) {
		l.reset()
		site := newSharingSite(l, seed, number)
		l.startPostfix()
		var questions []question
		for range 50 {
			questions = append(questions, site.ownSenderQuestion())
		}

		current := l.sendAll("current", questions)
		warnings := strings.Join(l.breakSource().Warnings, "\n")
		for i, stale := range l.sendAll("stale", questions) {
			verdict, err := compareWithCurrent(stale, current[i], warnings)
			if err != nil {
				l.dump()
				t.Fatalf("seed %d, site %d: %v\ncurrent: %+v\nstale: %+v\n%s\n%s\n%s", seed, number, err, current[i], stale,
					l.explain(questions[i]), warnings, strings.Join(site.tables, "\n"))
			}
			seen[verdict]++
		}
		l.repairSource()
	}

	t.Log(seen)
	for _, verdict := range []string{"accepted", "rejection deferred", "rejected with a warning"} {
		if seen[verdict] == 0 {
			t.Errorf("no message has the verdict %q", verdict)
		}
	}
}

// A receipt is what has become of one message.
type receipt struct {
	reply      string
	predicted  string   // the reply according to route
	isUnlisted bool     // according to route, the message is passed on for a recipient that its class does not list
	copies     []string // sorted; see describeCopy
}

// sendAll sends some messages, and waits for their delivery. The name of the round must be new in the log.
func (l *lab) sendAll(round string, questions []question) []receipt {
	messageID := func(i int) string { return fmt.Sprintf("%s%d@lab.test", round, i) }
	receipts := make([]receipt, len(questions))
	for i, q := range questions {
		result, err := l.client.Route(l.t.Context(), q.Mail)
		kit.Must(l.t, err)
		receipts[i] = receipt{predicted: result.Reply, reply: l.send(q, messageID(i), false)}
		receipts[i].isUnlisted = slices.ContainsFunc(result.Destinations, func(copied route.Destination) bool {
			return copied.Cause == route.CauseUnlistedRecipient && !strings.HasPrefix(copied.Address, "final")
		})
	}
	testkit.Eventually(l.t, "the deliveries", func() error {
		if files := l.QueueFiles("incoming", "active", "incoming"); len(files) > 0 {
			return fmt.Errorf("the queue has %v", files)
		}
		return nil
	})
	l.flushLog("end of the round " + round)

	fates := l.fates()
	for i := range receipts {
		if fate := fates[messageID(i)]; fate != nil {
			receipts[i].copies = slices.Sorted(slices.Values(fate.copies))
		}
	}
	return receipts
}

// unknownUser captures the words of the parameter that has rejected an address, such as "relay recipient".
var unknownUser = regexp.MustCompile(`Recipient address rejected: User unknown in (\w+) (\w+) table`)

// compareWithCurrent checks the invariants of TestStale_LikeCurrentRelay for one message, and names its case for the statistics.
func compareWithCurrent(stale, current receipt, warnings string) (verdict string, err error) {
	isDeferred := stale.reply[0] == '4'
	unknown := unknownUser.FindStringSubmatch(stale.reply)
	switch {
	case stale.predicted != stale.reply:
		return "", errors.New("route is wrong")
	case isDeferred && current.reply[0] == '5':
		return "rejection deferred", nil
	case isDeferred && strings.Contains(strings.Join(current.copies, "\n"), " bounced "):
		return "bounce deferred", nil
	case isDeferred && current.isUnlisted:
		return "unlisted recipient deferred", nil
	case stale.reply != current.reply || !slices.Equal(stale.copies, current.copies):
		return "", errors.New("the message has another fate")
	case stale.reply[0] == '2':
		return "accepted", nil
	case unknown == nil:
		return "refused for another reason", nil
	case strings.Contains(warnings, "stale, "+unknown[1]+"_"+unknown[2]+"_maps"):
		return "rejected with a warning", nil
	default:
		return "", errors.New("an unknown recipient is rejected without a warning")
	}
}

// TestStale_UnusedTable ensures that a trace does not mention a stale table that it has not searched.
func TestStale_UnusedTable(t *testing.T) {
	t.Parallel()
	l := newStaleLab(t)
	l.raftTable("aliases", "hash", "alias.test x\ninfo@alias.test ann@far.test\n")
	l.configure("virtual_alias_maps = proxy:raft:aliases\n", "smtp inet n - n - - smtpd\n")
	l.breakSource()
	if text := l.explain(messageTo("info@alias.test")); !strings.Contains(text, "ann@far.test") || strings.Contains(text, "stale") {
		t.Errorf("the trace is:\n%s", text)
	}
}
