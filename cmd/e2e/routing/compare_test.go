package routing

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"postraft/cmd/internal/kit"
	"postraft/dict/base/testkit"
	"postraft/ops/route"
	"postraft/proxy/postcmd"
)

// maxHangs is how many messages one site gets for which no reply is expected. Each takes time and blocks a process.
const maxHangs = 3

// A comparison sends messages to one running site, and compares the results with the answers of route.
type comparison struct {
	lab   *lab
	seen  map[string]int // counts the messages, and what they have met
	hangs int

	accepted map[string]answer // by Message-ID
}

// An answer is what route has said about a question.
type answer struct {
	question question
	result   route.Result
}

func newComparison(l *lab, seen map[string]int) *comparison {
	return &comparison{
		lab:      l,
		seen:     seen,
		accepted: make(map[string]answer),
	}
}

// ask compares the SMTP result for one message. It reports whether Postfix has given the predicted reply, as opposed to
// one of a check in the conditions.
func (c *comparison) ask(q question) bool {
	t := c.lab.t
	result, err := c.lab.client.Route(t.Context(), q.Mail)
	kit.Must(t, err)
	mayHang := result.Result == route.Deferred && result.Reply == ""
	if mayHang && c.hangs == maxHangs {
		return false
	}

	id := fmt.Sprintf("m%d@lab.test", c.seen["messages"])
	reply := c.lab.send(q, id, mayHang)
	if result.Result == route.Unknown {
		result = c.routeWithFrontEnd(q)
	}
	c.count(result)
	if reply == noReply {
		c.hangs++
	}

	real := map[byte]route.Outcome{'2': route.Accepted, '4': route.Deferred, '5': route.Rejected}[reply[0]]
	sameReply := reply == result.Reply || (mayHang && (reply == noReply || reply == connectionRefused))
	switch {
	case result.Outcome != result.Result && (result.Outcome != route.Unknown || len(result.Conditions) == 0):
		t.Errorf("the outcome is %s and the result %s for %s", result.Outcome, result.Result, c.lab.explain(q))
	case real == result.Result && sameReply:
		if real == route.Accepted {
			c.accepted[id] = answer{question: q, result: result}
		}
		return true
	case namesCheck(result.Conditions, reply) && result.Outcome != route.Accepted:
		c.seen["decided by a condition"]++
	default:
		t.Errorf("Postfix says %q, but route predicted %s %q (%s) for %s", reply, result.Result, result.Reply, result.Summary, c.lab.explain(q))
	}
	return false
}

// routeWithFrontEnd traces a message while a front end runs. Without one, the agent cannot read the tables that only Postfix may open.
// The front end exits after a request for an unapproved table, which the bounce of an earlier message may cause at any time.
func (c *comparison) routeWithFrontEnd(q question) route.Result {
	t := c.lab.t
	var result route.Result
	testkit.Eventually(t, "one front end outlasts a trace", func() error {
		client := c.lab.Proxymap("proxymap")
		defer client.Close()
		deadline := time.Now().Add(testkit.Patience)
		if err := client.Connect(deadline); err != nil {
			return err
		}
		var err error
		result, err = c.lab.client.Route(t.Context(), q.Mail)
		kit.Must(t, err)

		// The connection ends with the front end, so any reply shows that it is still the same one.
		if err := client.Send([]string{"request", "ping"}, deadline); err != nil {
			return err
		}
		_, err = client.Receive(deadline)
		return err
	})
	return result
}

// namesCheck reports whether a reply comes from a mock, and the conditions name the check that has asked it.
func namesCheck(conditions []route.Condition, reply string) bool {
	return slices.ContainsFunc(conditions, func(c route.Condition) bool {
		asksDNSList := c.Check == "reject_rbl_client" || c.Parameter == "postscreen_dnsbl_sites"
		// With the action drop, postscreen(8) may close the connection before the client has read the reason.
		wasDropped := reply == "421 connection lost" && c.Parameter == "postscreen_dnsbl_sites"
		return wasDropped ||
			(strings.Contains(reply, "greylisted") && strings.HasPrefix(c.Check, "check_policy_service")) ||
			(strings.Contains(reply, "blocked using") && asksDNSList)
	})
}

// count adds what a message has met to the statistics.
func (c *comparison) count(result route.Result) {
	met := map[string]bool{
		"messages":            true,
		string(result.Result): true,
		"several copies":      len(result.Destinations) > 1,
		"conditions":          len(result.Conditions) > 0,
		"problems":            len(result.Problems) > 0,
		"re-injection":        strings.Contains(result.Assumes, "passes the message on"),
		"submission":          strings.HasPrefix(result.Service, "submission"),
	}
	for _, dest := range result.Destinations {
		met["copy "+string(dest.Status)] = true
	}
	for _, step := range result.Steps {
		met[step.Parameter] = met[step.Parameter] || step.Found
	}
	for what, yes := range met {
		if yes {
			c.seen[what]++
		}
	}
}

// finish waits until Postfix has handled the accepted messages, and compares where their copies have ended up.
func (c *comparison) finish() {
	if len(c.accepted) == 0 {
		return
	}

	// The log is complete when the queue is empty. Mail for a daemon that cannot start stays in the active queue.
	deadline := time.Now().Add(testkit.Busy * 5 * time.Second)
	for time.Now().Before(deadline) {
		isIdle := len(c.lab.QueueFiles("incoming", "active", "incoming")) == 0 || strings.Contains(c.lab.Log(), " fatal: ")
		difference, _ := c.difference()
		if isIdle && difference == "" {
			break
		}
		time.Sleep(20 * time.Millisecond)
	}

	c.lab.flushLog("end of the comparison")
	difference, q := c.difference()
	if difference != "" {
		c.lab.t.Error(difference + c.lab.explain(q))
	}
}

// flushLog waits until the log has all lines so far. postlogd(8) writes them in the order of their arrival, so they precede a marker.
func (l *lab) flushLog(marker string) {
	_, err := postcmd.RunPostfix(l.t.Context(), l.Path("etc"), "postlog", nil, nil, marker)
	kit.Must(l.t, err)
	testkit.Eventually(l.t, "the marker", func() error {
		if !strings.Contains(l.Log(), marker) {
			return errors.New("the log lacks it")
		}
		return nil
	})
}

// difference describes the first message whose copies are not those that route has predicted. The text is empty if
// there is none.
func (c *comparison) difference() (text string, q question) {
	fates := c.lab.fates()
	for _, id := range slices.Sorted(maps.Keys(c.accepted)) {
		real := cmp.Or(fates[id], &fate{})
		a := c.accepted[id]
		missing, unexpected := compareCopies(a.result.Destinations, real)
		if len(missing) > 0 || len(unexpected) > 0 || !hasRecipients(a.result, real) {
			return fmt.Sprintf("%s: Postfix lacks %q and has %q, with the recipients %q, for ", id, missing, unexpected, real.recipients), a.question
		}
	}
	return "", question{}
}

// compareCopies returns the predicted copies that the log lacks, and the logged ones that were not predicted.
func compareCopies(predicted []route.Destination, real *fate) (missing, unexpected []string) {
	unexpected = slices.Clone(real.copies)
	for _, dest := range predicted {
		transport, _, _ := strings.Cut(dest.Transport, ":")
		if dest.Cause == route.CauseDiscarded && transport != "discard" && transport != "local" {
			transport = dest.Transport
		}
		want := describeCopy(dest.Address, transport, dest.Status)

		// Postfix logs nothing for a copy that is on hold, that waits for a daemon, or that local(8) fails to forward.
		at := slices.Index(unexpected, want)
		waitsForDaemon := dest.Cause == route.CauseInvalidConfig || dest.Cause == route.CauseUnapprovedTable
		isUnlogged := real.queued && (dest.Cause == route.CauseHeld || waitsForDaemon || transport == "local")
		if at >= 0 {
			unexpected = slices.Delete(unexpected, at, at+1)
		} else if dest.Status != route.StatusDeferred || !isUnlogged {
			missing = append(missing, want)
		}
	}
	return missing, unexpected
}

// hasRecipients reports whether Result.Recipients lists the addresses of the first queue file. The log does not have
// those if local(8) has replaced any, or if some are still waiting.
func hasRecipients(result route.Result, real *fate) bool {
	var predicted []string
	for _, recipient := range result.Recipients {
		if strings.HasPrefix(recipient.Transport, "local:") {
			return true
		}
		predicted = append(predicted, unquote(recipient.Address))
	}
	if slices.ContainsFunc(result.Destinations, func(d route.Destination) bool { return d.Status == route.StatusDeferred }) {
		return true
	}
	slices.Sort(predicted)
	return slices.Equal(predicted, slices.Compact(slices.Sorted(slices.Values(real.recipients))))
}

// arguments returns the command line of route for a message.
func arguments(m route.Mail, more ...string) []string {
	args := []string{"route", "<" + m.To + ">", "--from", m.From, "--client", m.Client, "--helo", m.Helo}
	return append(append(args, "--login", m.Login, "--service", m.Service), more...)
}

// explain returns a question with the full answer of route.
func (l *lab) explain(q question) string {
	out, _ := l.Agent.Command("", arguments(q.Mail, "-v")...)
	return fmt.Sprintf("%+v\n%s", q, out)
}

// dump logs the configuration and the log of a site, for the report of a difference.
func (l *lab) dump() {
	for _, name := range []string{"etc/main.cf", "etc/master.cf", "log"} {
		text, err := os.ReadFile(l.Path(name))
		kit.Must(l.t, err)
		l.t.Logf("%s:\n%s", name, text)
	}
}
